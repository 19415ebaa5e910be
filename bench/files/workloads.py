"""The workloads of `bench files`. Their docstrings are published with the results."""

import io
import json
import os
import random
import subprocess
import tarfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from bench.files import database
from bench.rig.namespaces import Host
from bench.rig.waiting import NotDone

DIRECTORIES = 10
EXPIRY_S = 2.2
"""After this pause, no side has names or attributes in its caches."""
DEADLINE_S = 300.0
BLOCK, TABLE_BLOCKS = 4096, 2048


class Size(NamedTuple):
    files: int
    reread_s: float
    large_mib: int
    synced_writes: int
    bursts: int
    transactions: int


FULL, SMALL = Size(334, 6.0, 128, 300, 100, 500), Size(20, 1.0, 2, 5, 2, 5)


class Cost(NamedTuple):
    seconds: float
    packets: float


def _run(*command: str | Path, given: bytes = b"") -> bytes:
    done = subprocess.run(command, input=given, capture_output=True, timeout=DEADLINE_S)
    if done.returncode:
        raise NotDone(f"{command[0]} failed: {done.stderr.decode(errors='replace')[-400:]}")
    return done.stdout


def _archive(files: dict[str, bytes]) -> bytes:
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as archive:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mtime = len(data), int(time.time())
            archive.addfile(entry, io.BytesIO(data))
    return packed.getvalue()


class Client:
    """A mount that is measured. `other` writes the small files, so that they start uncached."""

    def __init__(self, host: Host, mount: Path, other: Path, size: Size) -> None:
        self._host, self._mount, self._other, self._size = host, mount, other, size
        names = (f"{n % DIRECTORIES}/{n}.php" for n in range(size.files))
        self._files = {name: random.Random(name).randbytes(4096) for name in names}
        self._archive, self._top = _archive(self._files), mount
        self._used_at = 0.0
        self.wrong: set[str] = set()

    def begin_round(self, number: int) -> None:
        (self._top / "large").unlink(missing_ok=True)
        self._top = self._mount / str(number)
        (site := self._other / str(number) / "site").mkdir(parents=True)
        _run("tar", "-xC", site, given=self._archive)

    def _measured(self, work: Callable[[], object], for_s: float = 0.0) -> Cost:
        """Return the mean cost of the work, which is repeated for at least `for_s`."""
        packets, began, times = self._host.sent()[0], time.monotonic(), 0
        while not times or time.monotonic() - began < for_s:
            work()
            times += 1
        self._used_at = time.monotonic()
        return Cost((self._used_at - began) / times, (self._host.sent()[0] - packets) / times)

    def _let_caches_expire(self) -> None:
        time.sleep(max(0.0, self._used_at + EXPIRY_S - time.monotonic()))

    def _page(self) -> None:
        for name, data in self._files.items():
            path = self._top / "site" / name
            if path.with_suffix(".missing").exists() or path.read_bytes() != data:
                self.wrong.add(name)

    def _fio(self, direction: str, *job: str) -> Cost:
        """Run a job on the large file. The time is fio's own, which leaves out its start."""
        packets = self._host.sent()[0]
        file = (f"--filename={self._top}/large", f"--size={self._size.large_mib}m")
        output = _run("fio", "--name=job", "--output-format=json", "--fallocate=none", *file, *job)
        runtime_ms = json.loads(output)["jobs"][0][direction]["runtime"]
        return Cost(runtime_ms / 1000, self._host.sent()[0] - packets)

    def reread(self) -> Cost:
        """Repeat `first_read` without a pause for 6 seconds, as a busy site does. This is the mean."""
        self._let_caches_expire()
        return self._measured(self._page, self._size.reread_s)

    def reread_after_pause(self) -> Cost:
        """Repeat `first_read` once after more than 2 seconds, as a quiet site does."""
        self._let_caches_expire()
        return self._measured(self._page)

    def first_read(self) -> Cost:
        """Read each small file, and look for as many missing ones."""
        return self._measured(self._page)

    def unpack(self) -> Cost:
        """Unpack the small files with tar."""
        (target := self._top / "unpacked").mkdir()
        return self._measured(lambda: _run("tar", "-xC", target, given=self._archive))

    def listing(self) -> Cost:
        """List the small files with `ls -lR`."""
        self._let_caches_expire()
        return self._measured(lambda: _run("ls", "-lR", self._top / "site"))

    def large_write(self) -> Cost:
        """Write and sync the large file with fio."""
        return self._fio("write", "--rw=write", "--bs=1m", "--end_fsync=1")

    def large_read(self) -> Cost:
        """Read the large file with fio, after dropping the client's pages."""
        return self._fio("read", "--rw=read", "--bs=1m", "--invalidate=1")

    def synced_writes(self) -> Cost:
        """Write 300 random blocks of 4 KiB with fio, and sync each one."""
        amount = f"--io_size={4 * self._size.synced_writes}k"
        return self._fio("write", "--rw=randwrite", "--bs=4k", "--fsync=1", amount)

    def scattered_writes(self) -> Cost:
        """Write 1,200 random blocks of 4 KiB with fio, and sync once at the end."""
        amount = f"--io_size={16 * self._size.synced_writes}k"
        return self._fio("write", "--rw=randwrite", "--bs=4k", "--end_fsync=1", amount)

    def read_own(self) -> Cost:
        """Read a file of 8 MiB that this mount has just written and closed."""
        (path := self._top / "table").write_bytes(bytes(BLOCK * TABLE_BLOCKS))
        return self._measured(path.read_bytes)

    def bursts(self) -> Cost:
        """In that cached file, write 8 random blocks of 4 KiB and read 64, 100 times. Then sync."""
        places = random.Random(0)

        def work() -> None:
            for _ in range(self._size.bursts):
                for block in places.sample(range(TABLE_BLOCKS), 8):
                    os.pwrite(file.fileno(), bytes(BLOCK), block * BLOCK)
                for block in places.sample(range(TABLE_BLOCKS), 64):
                    os.pread(file.fileno(), BLOCK, block * BLOCK)
            os.fsync(file.fileno())

        with open(self._top / "table", "r+b", buffering=0) as file:
            file.readall()
            return self._measured(work)

    def pgbench(self) -> Cost:
        """Run 500 transactions of pgbench at scale 1, with its tables on the volume and 1 MB of buffers."""
        with database.served(self._host, self._mount) as run_pgbench:
            return self._measured(lambda: run_pgbench(self._size.transactions))


WORKLOADS: dict[str, Callable[[Client], Cost]] = {
    work.__name__: work
    for work in (
        *(Client.reread, Client.reread_after_pause, Client.first_read),
        *(Client.unpack, Client.listing),
        *(Client.large_write, Client.large_read, Client.synced_writes),
        *(Client.scattered_writes, Client.read_own, Client.bursts, Client.pgbench),
    )
}
ORDER = sorted(WORKLOADS, key=lambda name: name != "first_read")
