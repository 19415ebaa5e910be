"""A fingerprint lets a rolled-back brick start only if none of its files has changed."""

import asyncio
import os
import subprocess
from pathlib import Path

import msgspec
import pytest
from stamps_kit import Machine

from gd2raft.core import model
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.core.restored_bricks.generations import Generation, Stamp
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.gluster.restored_bricks import fingerprint, stamp_file
from gd2raft.gluster.restored_bricks.exchange import Exchange, Report, Reports
from gd2raft.gluster.restored_bricks.start_check import StartCheck
from gd2raft.queries.kind import Answered

pytestmark = pytest.mark.root


def overwrite_and_keep_the_times(brick: Path) -> None:
    before = (brick / "d/f").stat()
    (brick / "d/f").write_text("new")
    os.utime(brick / "d/f", ns=(before.st_atime_ns, before.st_mtime_ns))


def copy_the_files(brick: Path) -> None:
    subprocess.run(["cp", "-a", brick / "d", brick / "copy"], check=True)
    subprocess.run(["rm", "-r", brick / "d"], check=True)
    (brick / "copy").rename(brick / "d")


def start_and_read(brick: Path) -> None:
    (brick / ".glusterfs/health_check").write_text("now")
    os.setxattr(brick, "trusted.glusterfs.test", b"working")
    os.removexattr(brick, "trusted.glusterfs.test")
    (brick / "d/f").read_text()


CHANGES = {
    "write": overwrite_and_keep_the_times,
    "chmod": lambda brick: (brick / "d/f").chmod(0o700),
    "setxattr": lambda brick: os.setxattr(brick / "d", "user.colour", b"red"),
    "chmod of the root": lambda brick: brick.chmod(0o700),
    "rename": lambda brick: (brick / "d").rename(brick / "e"),
    "backup": copy_the_files,
}


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    machine = Machine(tmp_path, monkeypatch)
    machine.change("b1", peer_id=machine.peer_id)
    cluster = model.Cluster(id="pool", feature_level=FEATURE_LEVEL)
    machine.pool.store(model.CLUSTER, cluster)
    machine.processes.withdraw = lambda path: None
    brick = Path(machine.put("b1", "b1"))
    (brick / "d").mkdir()
    (brick / "d/f").write_text("old")
    clock = tmp_path / "clock"
    while not clock.exists() or clock.stat().st_ctime_ns <= (brick / "d/f").stat().st_ctime_ns:
        clock.touch()  # The kernel's file times advance only every few milliseconds.
    return machine


def is_held(machine: Machine, files: str, *, unchanged: bool = True) -> bool:
    """Judge the brick while a witness remembers a later run with this fingerprint."""
    later = Generation(run="later", number=5, files=files)
    witness = Stamp(brick="b2", seen={"b1": later})
    reports = Reports([Report("v", witness, running=True, unchanged=unchanged)])

    async def answer(*_: object) -> Answered:
        return Answered(value=msgspec.to_builtins(reports))

    async def judge() -> bool:
        start_check = StartCheck(machine)
        start_check.exchange = Exchange(start_check.bricks, answer)
        volume = machine.view().volume("v")
        try:
            held = await start_check.is_stale(
                volume, next(b for b in volume.bricks() if b.id == "b1")
            )
        finally:
            await start_check.bricks.close()
        assert stamp_file.latest(machine.disk / "b1" / STAMP)[1].includes(later) is not held
        return held

    return asyncio.run(judge())


def test_starts_and_reads_are_no_changes(machine: Machine) -> None:
    files = fingerprint.take(str(machine.disk / "b1")).text
    start_and_read(machine.disk / "b1")
    assert not is_held(machine, files)


@pytest.mark.parametrize("change", CHANGES)
def test_after_any_other_difference_the_brick_is_held(machine: Machine, change: str) -> None:
    files = fingerprint.take(str(machine.disk / "b1")).text
    CHANGES[change](machine.disk / "b1")
    assert is_held(machine, files)


def test_a_witness_that_has_changed_since_does_not_confirm_a_fingerprint(machine: Machine) -> None:
    assert is_held(machine, fingerprint.take(str(machine.disk / "b1")).text, unchanged=False)


def test_a_witness_forgets_the_fingerprints_of_its_set_when_its_files_change(
    machine: Machine,
) -> None:
    machine.processes.port_of = lambda path: 0
    brick = machine.disk / "b1"
    other = Generation(run="other", number=1, files="fingerprint")

    async def scenario() -> None:
        bricks = StartCheck(machine).bricks
        volume = machine.view().volume("v")
        local = bricks.of(volume, next(b for b in volume.bricks() if b.id == "b1"))
        async with local.lock:
            local.begin(await local.read())
            await local.store(advance=True)
            local.seen["b2"] = other
            start_and_read(brick)
            await local.store(advance=True, changed=True)
            assert local.stamp.seen["b2"] == other and await local.is_unchanged(local.stamp)
            (brick / "d/f").write_text("longer")
            assert not await local.is_unchanged(local.stamp)
            await local.store(advance=True, changed=True)
            assert local.stamp.seen["b2"] == Generation(run="other", number=1)
        await bricks.close()

    asyncio.run(scenario())


def test_the_generation_of_an_earlier_release_proves_nothing(machine: Machine) -> None:
    assert is_held(machine, "")


def test_recent_writes_that_clients_do_not_flush_need_a_comparison(machine: Machine) -> None:
    volume = machine.view().volume("v")
    options = {"cluster.ensure-durability": "off"}
    machine.store_volume(msgspec.structs.replace(volume, options=options))
    assert is_held(machine, fingerprint.take(str(machine.disk / "b1")).text)


def test_a_large_brick_has_no_fingerprint(machine: Machine, monkeypatch) -> None:
    monkeypatch.setattr(fingerprint, "ENTRIES_MAX", 2)
    with pytest.raises(fingerprint.TooLarge):
        fingerprint.take(str(machine.disk / "b1"))
