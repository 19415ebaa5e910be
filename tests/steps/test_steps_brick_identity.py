"""A directory is adopted or inherited only if its stamp proves it to be the current brick."""

import asyncio
import errno
import os
import socket

import pytest
from msgspec.structs import replace
from pool_kit import peer_id, peer_record
from shapes_kit import report_offline, shaped
from stamps_kit import OTHER_VOLUME_ID, VOLUME_ID, Machine

from gd2raft import mount_table
from gd2raft.commands.step_kinds import AdoptBrick, HoldBrick, InheritBrick, MarkLeft
from gd2raft.core import model
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.gluster import crash_note
from gd2raft.gluster.restored_bricks import search, stamp_file
from gd2raft.steps import brick_identity
from gd2raft.steps.step import RunningBrick, StepFailed

pytestmark = pytest.mark.root


@pytest.fixture
def machine(tmp_path, monkeypatch) -> Machine:
    return Machine(tmp_path, monkeypatch)


def adopt(machine: Machine, path: str, **fields: bool) -> None:
    arguments = AdoptBrick(volume="v", brick="b1", path=path, **fields)
    asyncio.run(brick_identity.adopt(machine, arguments))


def inherit(machine: Machine) -> None:
    asyncio.run(brick_identity.inherit(machine, InheritBrick(volume="v", brick="b1")))


def mark_left(machine: Machine, path: str) -> bool:
    """Run the step, and return whether the directory is marked afterwards."""
    asyncio.run(brick_identity.mark_left(machine, MarkLeft(volume="v", brick="b1", path=path)))
    return search.marked(path).was_left


def test_only_the_directory_with_the_bricks_own_stamp_is_adopted(machine):
    adopt(machine, machine.put("own", "b1"))
    for path, why in (
        (str(machine.disk), "no mark or no stamp"),
        (machine.put("replica", "b2"), "is the directory of brick node2:/b2"),
        (machine.put("former", "b9"), "names another brick"),
        (machine.put("clone", "b1", OTHER_VOLUME_ID), "names another brick"),
    ):
        with pytest.raises(StepFailed, match=why):
            adopt(machine, path, accept_loss=True)


def test_a_start_accepts_another_bricks_directory_only_in_a_complete_exchange(machine):
    def start(path: str) -> None:
        asyncio.run(brick_identity.check_may_start(machine, machine.view().volume("v"), path))

    machine.change("b1", peer_id=machine.peer_id, path=machine.put("own", "b1"))
    start(str(machine.disk / "own"))
    one = machine.put("b1", "b2")
    with pytest.raises(StepFailed, match="directory of brick"):
        start(one)
    volume = machine.view().volume("v")
    first, second, *_ = volume.bricks()
    for name, volume_id in (("foreign", OTHER_VOLUME_ID), ("exchanged", VOLUME_ID)):
        other = replace(second, peer_id=first.peer_id, path=machine.put(name, "b1", volume_id))
        subvols = [
            model.Subvolume(type=model.SubvolumeType.DISTRIBUTE, bricks=(brick,))
            for brick in (replace(first, path=one), other)
        ]
        machine.store_volume(replace(volume, subvols=tuple(subvols)))
        if volume_id == OTHER_VOLUME_ID:
            with pytest.raises(StepFailed, match="directory of brick"):
                start(one)
    start(one)


def test_an_outdated_or_served_directory_is_not_adopted(machine):
    path = machine.put("own", "b1")
    machine.change("b1", epoch=1)
    with pytest.raises(StepFailed, match="stale copy") as refusal:
        adopt(machine, path)
    assert "replace-brick" in refusal.value.hint
    adopt(machine, path, accept_loss=True)
    machine.running.append(RunningBrick(os.getpid(), path, "other"))
    with pytest.raises(StepFailed, match="in use"):
        adopt(machine, path, accept_loss=True)


def test_a_copy_is_not_adopted_while_the_brick_runs_without_its_daemon(machine):
    machine.pool.store(model.peer_key(peer_id(1)), peer_record(1, hostname="127.0.0.1"))
    with socket.create_server(("127.0.0.1", 0)) as brick:
        path = machine.put("copy", "b1", port=brick.getsockname()[1])
        adopt(machine, path)  # The brick's daemon is online, and answers for it in another step.
        machine.pool.online.remove(peer_id(1))
        with pytest.raises(StepFailed, match="still runs without its daemon"):
            adopt(machine, path)


def test_a_running_brick_has_not_left_its_place(machine):
    machine.peer_id = peer_id(2)
    machine.pool.store(model.brick_key(peer_id(2), "/b2"), model.BrickClaim(volume="v", brick="b2"))
    arguments = HoldBrick(volume="v", path="/b2")
    asyncio.run(brick_identity.vacated(machine, arguments))
    machine.pid = 123
    with pytest.raises(StepFailed, match="is running"):
        asyncio.run(brick_identity.vacated(machine, arguments))


def test_a_directory_is_taken_for_another_brick_only_away_from_that_bricks_place(machine):
    path = machine.put("b1", "b1")
    volume = machine.view().volume("v")
    with pytest.raises(StepFailed, match="is the directory of brick"):
        asyncio.run(brick_identity.check_not_another_brick(machine, volume, path))
    machine.peer_id = peer_id(1)
    asyncio.run(brick_identity.check_not_another_brick(machine, volume, path))


@pytest.mark.parametrize(
    ("name", "owner", "hint"),
    [
        ("b1", "b1", ""),
        ("b1", "b9", ""),
        ("b1", "b2", "comes from peer node2"),
        ("", "b1", "mount that disk"),
        ("b2", "b2", ""),
        ("b3", "b3", "comes from peer node3"),
    ],
)
def test_a_successor_has_the_lost_peers_disk_in_its_place_or_no_disk(machine, name, owner, hint):
    report_offline(machine.pool, 3)
    inherit(machine)
    machine.put(name, owner)
    if not hint:
        inherit(machine)
        return
    with pytest.raises(StepFailed) as refusal:
        inherit(machine)
    assert hint in refusal.value.hint


def test_a_successor_may_have_the_lost_peers_other_bricks_and_devices(machine):
    machine.change("b2", peer_id=peer_id(1), path=machine.put("b2", "b2"))
    machine.change("b3", peer_id=peer_id(1), device="d")
    machine.put("b3", "b3")
    inherit(machine)


def test_the_search_passes_over_clones_and_a_brick_that_is_seen_in_its_place(machine):
    path = machine.put("b1", "b1")
    machine.put("", "b1", OTHER_VOLUME_ID)
    volume = machine.view().volume("v")
    wanted = search.missing(machine.view(), volume, next(volume.bricks()))

    def found(claim: model.BrickClaim) -> list[str]:
        mounts = search.disks(machine.localstatedir)
        directories = asyncio.run(search.find(mounts, [wanted._replace(claim=claim)]))
        return [directory.path for directory in directories]

    assert found(wanted.claim) == [path]
    same = replace(wanted.claim, fsid=os.statvfs(path).f_fsid, inode=os.stat(path).st_ino)
    assert found(same) == []
    assert search.disks(machine.disk.parent) == (), "the daemon's own mounts are not searched"


def test_a_disk_that_was_moved_to_the_same_path_of_another_server_is_found(machine):
    path = machine.put("b1", "b1")
    machine.change("b1", path=path)
    volume = machine.view().volume("v")
    wanted = search.missing(machine.view(), volume, next(volume.bricks()))
    same = replace(wanted.claim, fsid=os.statvfs(path).f_fsid, inode=os.stat(path).st_ino)
    wanted = wanted._replace(claim=same)

    def found(missing: search.Missing) -> list[str]:
        return [each.path for each in asyncio.run(search.find(machine.mounts, [missing]))]

    stamp = search.marked(path).stamp
    stamp_file.write(path, replace(stamp, boot=crash_note.boot_id()))
    assert found(wanted) == []
    assert found(wanted._replace(is_vacated=True)) == [path]
    stamp_file.write(path, replace(stamp, boot="the boot of another server"))
    assert found(wanted) == [path]


def test_a_directory_is_not_in_place_at_another_path_or_with_another_inode(machine):
    path = machine.put("b1", "b1")
    volume = machine.view().volume("v")
    wanted = search.missing(machine.view(), volume, next(volume.bricks()))
    same = replace(wanted.claim, fsid=os.statvfs(path).f_fsid, inode=os.stat(path).st_ino)
    assert not search.is_claimed(path, replace(same, inode=same.inode + 1))
    assert not search.is_claimed(path, replace(same, fsid=same.fsid + 1))
    elsewhere = search.Missing(volume, replace(wanted.brick, path="/old/b1"), same)
    assert [each.path for each in asyncio.run(search.find(machine.mounts, [elsewhere]))] == [path]


def test_the_search_continues_past_other_bricks_and_a_failed_disk(machine, monkeypatch):
    machine.put("", "b2")
    path = machine.put("b1", "b1")
    volume = machine.view().volume("v")
    wanted = search.missing(machine.view(), volume, next(volume.bricks()))
    find_below = search._find_below

    def fail_on_one_disk(point, bricks):
        if point == "/failed":
            raise OSError(errno.EIO, "Input/output error")
        return find_below(point, bricks)

    monkeypatch.setattr(search, "_find_below", fail_on_one_disk)
    mounts = [mount_table.Mount("7:1", "/", "/failed", "xfs", "/dev/loop1", ""), *machine.mounts]
    assert [each.path for each in asyncio.run(search.find(mounts, [wanted]))] == [path]


def test_neither_the_root_nor_a_network_file_system_is_searched(machine):
    (disk,) = machine.mounts
    machine.mounts.append(mount_table.Mount("8:0", "/", "/", "ext4", "/dev/sda", ""))
    machine.mounts.append(mount_table.Mount("0:9", "/", "/mnt/v", "fuse.glusterfs", "n:/v", ""))
    assert search.disks(machine.localstatedir) == (disk,)


def test_a_directory_without_a_stamp_has_no_identity(machine):
    path = machine.put("own", "b1")
    os.unlink(f"{path}/{STAMP}")
    assert search.marked(path) is None


def test_the_directory_of_another_volume_is_no_other_brick_of_this_one(machine):
    machine.put("b1", "b2", OTHER_VOLUME_ID)
    inherit(machine)


def test_a_successor_with_the_disks_of_two_volumes_swapped_is_told_where_they_belong(machine):
    other = replace(shaped("distribute", 1, id=str(OTHER_VOLUME_ID)), name="w")
    other = other.with_bricks(lambda brick: replace(brick, id="w1", path="/w1"))
    machine.pool.store(model.volume_key("w"), other)
    machine.put("b1", "w1", OTHER_VOLUME_ID)
    with pytest.raises(StepFailed, match="node1:/w1 of volume w") as refusal:
        inherit(machine)
    assert "mount that disk so that the directory is at /w1" in refusal.value.hint


def test_a_peer_does_not_take_its_own_port_for_a_brick_without_a_daemon(machine):
    machine.peer_id = peer_id(1)
    machine.pool.store(model.peer_key(peer_id(1)), peer_record(1, hostname="127.0.0.1"))
    machine.pool.online.clear()
    with socket.create_server(("127.0.0.1", 0)) as other:
        adopt(machine, machine.put("own", "b1", port=other.getsockname()[1]))


def test_the_directory_that_a_distribute_brick_has_left_is_adopted_only_with_a_loss(machine):
    machine.store_volume(shaped("distribute", 1, id=str(VOLUME_ID)))
    path = machine.put("former", "b1")
    adopt(machine, path)
    assert mark_left(machine, path)
    with pytest.raises(StepFailed, match="stale copy") as refusal:
        adopt(machine, path)
    assert "accept-loss" in refusal.value.hint


def test_only_a_former_copy_of_the_brick_is_marked_as_left(machine):
    assert not mark_left(machine, machine.put("other", "b2"))
    assert not mark_left(machine, machine.put("clone", "b1", OTHER_VOLUME_ID))
    served = machine.put("b1", "b1")
    identity = {"fsid": os.statvfs(served).f_fsid, "inode": os.stat(served).st_ino}
    claim = model.BrickClaim(volume="v", brick="b1", **identity)
    machine.pool.store(model.brick_key(peer_id(1), served), claim)
    machine.peer_id = peer_id(1)
    assert not mark_left(machine, served)
    assert mark_left(machine, machine.put("former", "b1"))
    machine.peer_id = peer_id(4)  # A cloned disk on another machine has the same numbers.
    assert mark_left(machine, served)
