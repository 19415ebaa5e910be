"""Clients that only read cause no writes to a brick's stamp, and every kind of change causes one."""

import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from kit import stale_copies as copies
from kit.disks import shell
from kit.pool import MakePool, Pool
from searches import long_only

from bench.rig.waiting import pause, until
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.gluster.restored_bricks import counter, stamp_file

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

ONLY_CHANGES = "import gd2raft.gluster.restored_bricks.counter as c; c.READ_S = 1e9; "
OPTIONS = {
    "storage.health-check-interval": "0",
    "performance.quick-read": "off",
    "performance.stat-prefetch": "off",
    "performance.write-behind": "off",
    "performance.open-behind": "off",
}
SETTLED_S = counter.STEADY_S + 2 * counter.LOOK_S


def stamps(pool: Pool) -> list[tuple[int, int]]:
    """Return how often each brick's stamp has been written, and its generation."""
    found = (stamp_file.latest(peer.brick_directory("v") / STAMP) for peer in pool.peers)
    return [(writes, stamp.own.number) for writes, stamp in found]


def stays_unwritten(pool: Pool, action: Callable[[], object], seconds: float) -> bool:
    before = stamps(pool)
    for _ in range(round(seconds / 0.05)):
        action()
        pause(0.05)
    return stamps(pool) == before


def changes(root: Path) -> Iterator[str]:
    with open(root / "kept", "r+b", buffering=0) as file:
        file.write(b"S")
        yield "write"
        file.truncate(1)
        yield "truncate"
    (root / "kept").chmod(0o600)
    yield "chmod"
    os.setxattr(root / "dir", "user.colour", b"red")
    yield "setxattr"
    (root / "kept").rename(root / "moved")
    yield "rename"
    (root / "new").mkdir()
    yield "mkdir"
    (root / "moved").unlink()
    yield "unlink"


@pytest.mark.parametrize(
    "layout",
    [{"replica": 2}, pytest.param({"disperse": 3, "disperse_redundancy": 1}, marks=long_only)],
    ids=["replica", "disperse"],
)
def test_a_reader_causes_no_write_of_a_stamp(make_pool: MakePool, layout) -> None:
    pool = make_pool(max(layout.values()))
    for peer in pool.peers:
        peer.altered(ONLY_CHANGES, after_imports=True)
    root = copies.filled(pool.start().form(), "v", OPTIONS, **layout)

    def read() -> None:
        assert copies.files(root) == copies.OLD and os.statvfs(root)

    until(lambda: stays_unwritten(pool, read, SETTLED_S), "reads leave the stamps alone")


def test_a_pool_at_rest_leaves_its_state_and_logs_alone(make_pool: MakePool) -> None:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(ONLY_CHANGES.replace("1e9", "1.0"), after_imports=True)
    copies.filled(pool.start().form(), "v", {"storage.health-check-interval": "1"}, replica=3)

    def written_at() -> dict[Path, int]:
        tops = (peer.brick_directory("v").parents[1] for peer in pool.peers)
        files = (file for top in tops for file in top.rglob("*") if "bricks" not in file.parts)
        return {file: file.lstat().st_mtime_ns for file in files}

    def is_at_rest() -> bool:
        before, generations = written_at(), stamps(pool)
        pause(2 * SETTLED_S)
        assert stamps(pool) != generations
        assert [file for file, at in written_at().items() if before.get(file) != at] == []
        return True

    until(is_at_rest, "nothing but the bricks is written", 90)


@long_only
def test_each_kind_of_change_raises_the_generation(make_pool: MakePool) -> None:
    pool = make_pool(1)
    pool[0].altered(ONLY_CHANGES, after_imports=True)
    # Without ctime, a change does not also set an attribute, which would be noticed in its place.
    root = copies.filled(pool.start(), "v", OPTIONS | {"features.ctime": "off"})

    def settled() -> int:
        until(lambda: stays_unwritten(pool, lambda: None, SETTLED_S), "the stamp has settled")
        return stamps(pool)[0][1]

    before = settled()
    for change in changes(root):
        until(lambda before=before: stamps(pool)[0][1] > before, f"{change} raises the generation")
        before = settled()


@pytest.mark.parametrize(
    "cause", ["no notifications", pytest.param("asynchronous writes", marks=long_only)]
)
def test_every_use_raises_the_generation_if_changes_may_go_unreported(
    make_pool: MakePool, cause: str
) -> None:
    pool = make_pool(1)
    refused = "import gd2raft.process.file_watch as f; f.Writers.watch = lambda *_: False; "
    pool[0].altered(ONLY_CHANGES + refused * (cause == "no notifications"), after_imports=True)
    aio = {"storage.linux-io_uring": "on"} if cause == "asynchronous writes" else {}
    root = copies.filled(pool.start(), "v", OPTIONS | aio)
    before = stamps(pool)[0][1]
    until(lambda: os.statvfs(root) and stamps(pool)[0][1] > before + 5, "the generation rises")


@long_only
def test_a_light_writer_causes_few_flushes(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces")
    pool[0].bricks.mkdir(exist_ok=True)
    image = pool[0].directory / "disk.img"
    shell(
        pool[0],
        f"truncate -s 1G {image}; mkfs.xfs -q {image}",
    )
    shell(pool[0], f"mount -o loop {image} {pool[0].bricks}")
    device = Path(shell(pool[0], f"findmnt -no SOURCE {pool[0].bricks}")).name
    root = copies.filled(pool.start().form(), "v", replica=3)

    def flushes() -> int:
        return int(Path(f"/sys/block/{device}/stat").read_text().split()[15])

    with (root / "log").open("ab", buffering=0) as log:
        pause(10)
        before, began = flushes(), time.monotonic()
        for _ in range(60):
            log.write(b"a line\n")
            pause(1)
        hourly = (flushes() - before) * 3600 / (time.monotonic() - began)
    print(f"{hourly:.0f} flushes an hour")
    assert 0 < hourly <= 1900
