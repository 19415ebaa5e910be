"""A directory is adopted or inherited only if its stamp proves it to be the current brick."""

from __future__ import annotations

import asyncio
import os
import socket
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from pool_kit import Pool, peer_id, peer_record
from shapes_kit import report_offline, shaped, with_brick

from gd2raft import mount_table
from gd2raft.commands.step_kinds import AdoptBrick, HoldBrick, InheritBrick
from gd2raft.core import model
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.core.volumes.generations import Stamp
from gd2raft.gluster.generations import search, stamp_file
from gd2raft.gluster.generations.exchange import Exchange
from gd2raft.gluster.generations.gate import Gate
from gd2raft.process.specs import ProcessStatus
from gd2raft.queries.kind import Answered
from gd2raft.steps import brick_identity
from gd2raft.steps.step import RunningBrick, StepFailed

pytestmark = pytest.mark.root
VOLUME_ID, OTHER_VOLUME_ID = uuid.UUID(int=1), uuid.UUID(int=2)


class Machine:
    """The step's and the features' context on peer 4. Its only disk is mounted at `disk`."""

    def __init__(self, directory: Path) -> None:
        self.disk = directory / "disk"
        self.localstatedir = self.state_dir = directory / "state"
        self.peer_id = peer_id(4)
        self.pool = Pool(4)
        self.features = self
        self.running: list[RunningBrick] = []
        self.pid = 0
        self.processes = SimpleNamespace(status=lambda key: ProcessStatus(key=key, pid=self.pid))
        self.store(shaped(id=str(VOLUME_ID)))
        self.change("b1", path=str(self.disk / "b1"))

    def store(self, volume: model.Volume) -> None:
        self.pool.store(model.volume_key("v"), volume)

    def change(self, brick_id: str, **fields: object) -> None:
        self.store(with_brick(self.view().volume("v"), brick_id, **fields))

    def put(self, name: str, owner: str, volume_id: uuid.UUID = VOLUME_ID, port: int = 0) -> str:
        """Make a directory with the stamp of the brick `owner`, and return its path."""
        path = self.disk / name
        (path / STAMP).parent.mkdir(parents=True)
        os.setxattr(path, "trusted.glusterfs.volume-id", volume_id.bytes)
        stamp = Stamp(brick=owner).started("run", 0).advanced(at=1, source=False, port=port)
        stamp_file.write(str(path), stamp)
        return str(path)

    def view(self) -> model.View:
        return self.pool.view().glance

    def online(self) -> set[str]:
        return self.pool.online

    def running_bricks(self) -> list[RunningBrick]:
        return self.running

    def instance(self, kind: type[Gate]) -> Gate:
        async def stay_silent(*_: object) -> Answered:
            return Answered(error="down")

        gate = kind(self)
        gate.exchange = Exchange(gate.bricks, stay_silent)
        return gate

    def adopt(self, path: str, **fields: bool) -> None:
        arguments = AdoptBrick(volume="v", brick="b1", path=path, **fields)
        asyncio.run(brick_identity.adopt(self, arguments))

    def inherit(self) -> None:
        asyncio.run(brick_identity.inherit(self, InheritBrick(volume="v", brick="b1")))


@pytest.fixture
def machine(tmp_path, monkeypatch) -> Machine:
    made = Machine(tmp_path)
    mount = mount_table.Mount("7:0", "/", str(made.disk), "xfs", "/dev/loop0", "")
    monkeypatch.setattr(mount_table, "mounts", lambda: [mount])
    return made


def test_only_the_directory_with_the_bricks_own_stamp_is_adopted(machine):
    machine.adopt(machine.put("own", "b1"))
    for path, why in (
        (str(machine.disk), "no mark or no stamp"),
        (machine.put("replica", "b2"), "is the directory of brick node2:/b2"),
        (machine.put("former", "b9"), "names another brick"),
        (machine.put("clone", "b1", OTHER_VOLUME_ID), "names another brick"),
    ):
        with pytest.raises(StepFailed, match=why):
            machine.adopt(path, accept_loss=True)


def test_an_outdated_or_served_directory_is_not_adopted(machine):
    path = machine.put("own", "b1")
    machine.change("b1", epoch=1)
    with pytest.raises(StepFailed, match="stale copy"):
        machine.adopt(path)
    machine.adopt(path, accept_loss=True)
    machine.running.append(RunningBrick(os.getpid(), path, "other"))
    with pytest.raises(StepFailed, match="in use"):
        machine.adopt(path, accept_loss=True)


def test_a_copy_is_not_adopted_while_the_brick_runs_without_its_daemon(machine):
    machine.pool.store(model.peer_key(peer_id(1)), peer_record(1, hostname="127.0.0.1"))
    with socket.create_server(("127.0.0.1", 0)) as brick:
        path = machine.put("copy", "b1", port=brick.getsockname()[1])
        machine.adopt(path)  # The brick's daemon is online, and answers for it in another step.
        machine.pool.online.remove(peer_id(1))
        with pytest.raises(StepFailed, match="still runs without its daemon"):
            machine.adopt(path)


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
    machine.inherit()
    machine.put(name, owner)
    if not hint:
        machine.inherit()
        return
    with pytest.raises(StepFailed) as refusal:
        machine.inherit()
    assert hint in refusal.value.hint


def test_a_successor_may_have_the_lost_peers_other_bricks_and_devices(machine):
    machine.change("b2", peer_id=peer_id(1), path=machine.put("b2", "b2"))
    machine.change("b3", peer_id=peer_id(1), device="d")
    machine.put("b3", "b3")
    machine.inherit()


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
