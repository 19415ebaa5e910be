"""Times the refill of a replaced replica under gd2raft and under glusterd, with default options.

`FACTS` describes the method. The disks are in memory, and need four times the size of the files.
"""

import contextlib
import hashlib
import os
import random
import statistics
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

from bench.integrity import disks
from bench.integrity.pool import PEERS, Pool, pools
from bench.rig.pool import GD2RAFT, GLUSTERD
from bench.rig.waiting import NotDone, wait_for

MIB, BLOCK = 1 << 20, 4096
LARGE_MIB, LARGE_FILES, SMALL_FILES, PER_DIRECTORY = 2048, 8, 5000, 100
DELAY_MS = 4
WORKERS = 10
REQUEST_PAUSE_S, PASS_EVERY_S, REFILL_S = 0.02, 2.0, 1800.0
JOURNAL, JOURNAL_BLOCKS = "journal", 64
"""The file that the client rewrites during the refill."""
FACTS = (
    "Each figure is gd2raft's against glusterd's. The time runs from `replace-brick`, just after "
    f"{WORKERS} threads have used the volume, until nothing is pending. glusterd is asked for a heal "
    f"every {PASS_EVERY_S:g} seconds. All bytes of the new brick are then verified.",
    "The disks are in memory. The only options are those of `debug.delay-gen`, which delays each "
    f"read and fsync of a brick by {DELAY_MS} ms. The delays overlap, unlike those of a single disk.",
    "Meanwhile, one client alternates between reading 4 KiB and a synced write of 4 KiB.",
)


class Load(NamedTuple):
    """The files of the volume `name`. Each has `size` bytes."""

    name: str
    files: int
    size: int

    def path(self, number: int) -> str:
        return f"d{number // PER_DIRECTORY}/f{number}"


def measure(large_mib: int = LARGE_MIB, small_files: int = SMALL_FILES) -> dict[str, Any]:
    """Return the ratios of the times and of the client's p99, and each side's figures."""
    size = large_mib * MIB // LARGE_FILES
    loads = Load("large", LARGE_FILES, size), Load("small", small_files, BLOCK)
    raw: dict[str, dict[str, dict[str, float]]] = {load.name: {} for load in loads}
    for load in loads:
        for daemon in (GLUSTERD, GD2RAFT):
            with pool_for(daemon, load) as pool:
                raw[load.name][daemon] = refill(pool, load)
    ratios = {
        f"refill_{name}{suffix}": round(sides[GD2RAFT][figure] / sides[GLUSTERD][figure], 2)
        for suffix, figure in (("", "seconds"), ("_p99", "p99_ms"))
        for name, sides in raw.items()
    }
    sizes = {"large_mib": large_mib, "small_files": small_files, "delay_ms": DELAY_MS}
    return {"ours_over_theirs": ratios, "refill": {**sizes, **raw}}


@contextlib.contextmanager
def pool_for(daemon: str, load: Load) -> Iterator[Pool]:
    """Form a pool whose disks have room for an old brick and a new one."""
    larger = 'umount "$1"; truncate -s "+$2" "$0"; mkfs.xfs -qf "$0"; mount -o loop,wsync "$0" "$1"'
    room = str(3 * load.files * load.size + 64 * MIB)
    with (  # The machines have their own /var, so their files cannot be in /var/tmp.
        tempfile.TemporaryDirectory(prefix="refill-", dir="/tmp") as directory,
        pools(Path(directory), [PEERS], disks.XFS, daemon) as (pool,),
    ):
        for disk in pool.brick_disks:
            disk.host.run(["sh", "-ec", larger, disk.image, disk.mount_point, room])
        yield pool


def refill(pool: Pool, load: Load) -> dict[str, float]:
    """Fill a volume, replace its first brick, and return the figures. Raises NotDone."""
    old, *sources = _create(pool, load.name)
    (new,) = pool.new_bricks(load.name, range(1), "-new")
    mount = pool.fresh_mount(load.name, "--direct-io-mode=enable")
    pool.clients.until_connected(mount)
    client = Client(pool.client.path(mount), load)
    digests = client.prepare()
    pool.write_back(range(PEERS), disks.BRICKS)
    began, cpu_s = time.monotonic(), _cpu_s(pool)
    with client.working():
        pool.gluster("volume", "replace-brick", load.name, old, new, "commit", "force")
        _until_filled(pool, load, sources, new)
        seconds, cpu_s = time.monotonic() - began, _cpu_s(pool) - cpu_s
    _until_filled(pool, load, sources, new)
    verify(_directory(pool, new), {**digests, JOURNAL: hashlib.sha256(client.journal).digest()})
    pool.clients.unmount(mount)
    percentiles = statistics.quantiles(client.latencies_s, n=100, method="inclusive")
    return {
        "seconds": round(seconds, 1),
        "cpu_s": round(cpu_s, 1),
        "requests": len(client.latencies_s),
        "p50_ms": round(percentiles[49] * 1000, 1),
        "p99_ms": round(percentiles[98] * 1000, 1),
        "max_ms": round(max(client.latencies_s) * 1000, 1),
    }


def verify(brick: Path, digests: Mapping[str, bytes]) -> None:
    """Raise NotDone unless the brick has what the client wrote. A mount could hide a bad copy."""
    for name, digest in digests.items():
        file = brick / name
        if not file.is_file() or hashlib.sha256(file.read_bytes()).digest() != digest:
            raise NotDone(f"self-heal has finished, but the new brick lacks the bytes of {name}")


class Client:
    def __init__(self, root: Path, load: Load) -> None:
        self._root, self._load = root, load
        self._random = random.Random(0)
        self.journal = bytearray(JOURNAL_BLOCKS * BLOCK)
        self.latencies_s: list[float] = []

    def prepare(self) -> dict[str, bytes]:
        """Write the files, and return their digests. Parallel requests start the bricks' threads."""
        names = [self._load.path(number) for number in range(self._load.files)]
        for name in names[::PER_DIRECTORY]:
            (self._root / name).parent.mkdir()
        (self._root / JOURNAL).write_bytes(self.journal)
        with ThreadPoolExecutor(WORKERS) as threads:
            digests = dict(zip(names, threads.map(self._create, names), strict=True))
            list(threads.map(lambda _: self._read(), range(20 * WORKERS)))
        return digests

    def _create(self, name: str) -> bytes:
        digest, load = hashlib.sha256(), self._load
        with (self._root / name).open("wb") as file:
            for offset in range(0, load.size, MIB):
                file.write(data := os.urandom(min(MIB, load.size - offset)))
                digest.update(data)
        return digest.digest()

    @contextlib.contextmanager
    def working(self) -> Iterator[None]:
        stop = threading.Event()
        with ThreadPoolExecutor(1) as thread:
            work = thread.submit(self._work, stop)
            try:
                yield
            finally:
                stop.set()
            work.result()

    def _work(self, stop: threading.Event) -> None:
        while not stop.wait(REQUEST_PAUSE_S):
            for request in (self._read, self._write):
                began = time.monotonic()
                request()
                self.latencies_s.append(time.monotonic() - began)

    def _read(self) -> None:
        name = self._load.path(self._random.randrange(self._load.files))
        with (self._root / name).open("rb", buffering=0) as file:
            os.pread(file.fileno(), BLOCK, self._random.randrange(0, self._load.size, BLOCK))

    def _write(self) -> None:
        offset, data = self._random.randrange(JOURNAL_BLOCKS) * BLOCK, os.urandom(BLOCK)
        with (self._root / JOURNAL).open("r+b", buffering=0) as file:
            os.pwrite(file.fileno(), data, offset)
            os.fsync(file.fileno())
        self.journal[offset : offset + BLOCK] = data


def _create(pool: Pool, volume: str) -> list[str]:
    bricks = pool.new_bricks(volume, range(PEERS))
    pool.gluster("volume", "create", volume, "replica", str(PEERS), *bricks, "force")
    slow_disk = {
        "debug.delay-gen": "posix",
        "delay-gen.enable": "read,fsync",
        "delay-gen.delay-percentage": "100",
        "delay-gen.delay-duration": str(DELAY_MS * 1000),
    }
    for option, value in slow_disk.items():
        pool.gluster("volume", "set", volume, option, value)
    pool.gluster("volume", "start", volume)
    return bricks


def _until_filled(pool: Pool, load: Load, sources: list[str], new: str) -> None:
    """Wait for empty heal indices. glusterd gets further passes, which gd2raft starts by itself."""
    indices = [_directory(pool, brick) / ".glusterfs/indices/xattrop" for brick in sources]
    pass_at = 0.0

    def is_filled() -> bool:
        nonlocal pass_at
        if pool.daemon == GLUSTERD and time.monotonic() >= pass_at:
            pool.gluster("volume", "heal", load.name, check=False)
            pass_at = time.monotonic() + PASS_EVERY_S
        return (_directory(pool, new) / load.path(0)).exists() and all(map(_is_empty, indices))

    wait_for(f"the refill under {pool.daemon}", is_filled, REFILL_S, every=0.1)


def _is_empty(index: Path) -> bool:
    with os.scandir(index) as entries:
        return all(entry.name.startswith("xattrop-") for entry in entries)


def _directory(pool: Pool, brick: str) -> Path:
    at, path = pool.locate(brick)
    return pool.hosts[at].path(path)


def _cpu_s(pool: Pool) -> float:
    """Return the CPU time of all processes of the servers, including those that have exited."""
    ticks = 0
    for host in pool.hosts:
        for file in host.path("/proc").glob("[0-9]*/stat"):
            with contextlib.suppress(OSError):
                ticks += sum(map(int, file.read_text().rpartition(")")[2].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")
