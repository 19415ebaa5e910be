"""Self-heal, logs and a web farm need no consent for a rebalance or a drain, and lose nothing."""

import contextlib
import os
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.disks import shell
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.rebalance import JOB_S, data_files, job_of

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(400)]

DISK = "/run/disk"
LARGE_BYTES = 32 << 20
HEAL_WINDOW = "cluster.self-heal-window-size"
SLOW_HEAL = {
    HEAL_WINDOW: "1",
    "debug.delay-gen": "posix",
    "delay-gen.enable": "write",
    "delay-gen.delay-percentage": "100",
    "delay-gen.delay-duration": "300000",
}
WEB_MOUNT = (
    "attribute-timeout=2",
    "entry-timeout=2",
    "negative-timeout=2",
    "auto-invalidation=yes",
)


def brick(pool: Pool, peer: int, name: str) -> str:
    return f"{pool[peer].address}:{DISK}/{name}"


def started(make_pool: MakePool, peers: int, *group: str) -> Pool:
    """Return a pool with the `replica 3` volume v on its first three peers."""
    pool = make_pool(peers, "namespaces").start().form()
    for peer in pool.peers:
        shell(peer, f"mkdir {DISK}; mount -t tmpfs disk {DISK}")
    bricks = [brick(pool, peer, "v") for peer in range(3)]
    pool[0].gd2_done("volume", "create", "v", "replica", 3, *group, *bricks, "force")
    pool[0].must("POST", "/v1/volumes/v/options", {"options": NO_SPINNING})
    pool[0].gd2_done("volume", "start", "v")
    pool.online("v")
    return pool


def add_set(pool: Pool) -> None:
    pool[0].gd2_done(
        "volume", "add-brick", "v", *(brick(pool, n, "more") for n in range(3)), "force"
    )


def write_files(root: Path, count: int) -> dict[str, bytes]:
    (root / "site").mkdir()
    files = {f"site/page{number}": os.urandom(3000) for number in range(count)}
    for name, data in files.items():
        (root / name).write_bytes(data)
    return files


def wrong_files(root: Path, files: dict[str, bytes]) -> list[str]:
    return [name for name, data in files.items() if (root / name).read_bytes() != data]


@contextlib.contextmanager
def serving(root: Path, files: dict[str, bytes], log_name: str) -> Iterator[None]:
    """Read the pages, and append a line for each to an open log, which joins `files` at the end."""
    done = threading.Event()
    pages = {name: data for name, data in files.items() if name.startswith("site/")}

    def serve() -> bytes:
        lines = []
        with (root / log_name).open("ab", buffering=0) as log:
            while not done.is_set():
                for name, data in pages.items():
                    if done.wait(0.1):
                        break
                    assert (root / name).read_bytes() == data, name
                    lines.append(f"{len(lines)} {name}\n".encode())
                    log.write(lines[-1])
        return b"".join(lines)

    with ThreadPoolExecutor(1) as thread:
        served = thread.submit(serve)
        try:
            yield
        finally:
            done.set()
    files[log_name] = served.result()


def test_a_web_farm_keeps_its_bytes_through_add_brick_and_a_rebalance(make_pool: MakePool) -> None:
    pool = started(make_pool, 3, "group", "read-mostly")
    servers = [pool.mount("v", peer, options=WEB_MOUNT).path for peer in (0, 1)]
    files = write_files(servers[0], 30)
    with serving(servers[0], files, "log0"), serving(servers[1], files, "log1"):
        add_set(pool)
        pool[0].gd2_done("volume", "rebalance", "v", "start", "--wait")
        assert data_files(pool[0].machine.seen(Path(DISK, "more/site"))), "some pages have moved"
        assert "LAYOUTS_STALE" not in pool[0].gd2("health").out
    for root in (*servers, pool.mount("v").path):
        until(lambda root=root: not wrong_files(root, files), "the caches have expired", 10)


@pytest.mark.parametrize("move", ["rebalance", "drain"])
def test_a_move_that_starts_during_a_self_heal_needs_no_consent(make_pool: MakePool, move) -> None:
    pool = started(make_pool, 4 if move == "drain" else 3)
    first, mount = pool[0], pool.mount("v")
    root = mount.path
    files = write_files(root, 12) | {"large": os.urandom(LARGE_BYTES)}
    (root / "large").write_bytes(files["large"])
    first.must("POST", "/v1/volumes/v/options", {"options": SLOW_HEAL})
    first.gd2_done("volume", "reset-brick", "v", brick(pool, 2, "v"), "refill")
    copy = pool[2].machine.seen(Path(DISK, "v/large"))

    def healed_bytes() -> int:
        return copy.stat().st_blocks * 512 if copy.exists() else 0

    until(lambda: healed_bytes() > 128 << 10, "self-heal is copying the file", 60)
    with serving(root, files, "log"):
        if move == "rebalance":
            add_set(pool)
            first.gd2_done("volume", "rebalance", "v", "start")
            until(
                lambda: "v-graph1-dht" in mount.xlators(),
                "the job's graph is not withheld",
                60,
                every=1,
            )
        else:
            drain = ("peer", "drain", pool[1].address, "to", pool[3].address)
            assert "accept" not in first.gd2_done(*drain).prose
        assert healed_bytes() < LARGE_BYTES, "self-heal is still copying"
        first.gd2_done("volume", "set", "v", HEAL_WINDOW, "64")
        if move == "drain":
            done = first.gd2(*drain, "--wait", timeout_s=240)
            assert done.code == 0 and brick(pool, 3, "v") in pool.online("v"), done.prose
        else:
            until(lambda: job_of(first, "v")["status"] == "completed", "it ends", JOB_S, every=1)
    assert first.gd2("volume", "heal", "v", "--wait", timeout_s=150).code == 0
    assert wrong_files(pool.mount("v").path, files) == []
