"""A peer with one data disk, on which a test puts the directories of bricks. This needs root."""

import os
import uuid
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from pool_kit import Pool, peer_id
from shapes_kit import shaped, with_brick

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.kv import Commit
from gd2raft.core.restored_bricks.generations import Stamp
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.gluster.restored_bricks import stamp_file
from gd2raft.gluster.restored_bricks.exchange import Exchange
from gd2raft.gluster.restored_bricks.start_check import StartCheck
from gd2raft.process.specs import ProcessStatus
from gd2raft.queries.kind import Answered
from gd2raft.steps.step import RunningBrick

VOLUME_ID = uuid.UUID(int=1)
OTHER_VOLUME_ID = uuid.UUID(int=2)


class Machine:
    """The step's and the features' context on peer 4. Its only disk is mounted at `disk`."""

    def __init__(self, directory: Path, patch: pytest.MonkeyPatch) -> None:
        self.disk = directory / "disk"
        self.localstatedir = self.state_dir = directory / "state"
        self.peer_id = peer_id(4)
        self.pool = Pool(4)
        self.features = self
        self.running: list[RunningBrick] = []
        self.pid = 0
        self.processes = SimpleNamespace(status=lambda key: ProcessStatus(key=key, pid=self.pid))
        self.store = SimpleNamespace(commit=self._commit)
        self.mounts = [mount_table.Mount("7:0", "/", str(self.disk), "xfs", "/dev/loop0", "")]
        patch.setattr(mount_table, "mounts", lambda: self.mounts)
        self._instances: dict[type, Any] = {}
        self.store_volume(shaped(id=str(VOLUME_ID)))
        self.change("b1", path=str(self.disk / "b1"))

    async def _commit(self, commit: Commit, timeout_s: float) -> None:
        self.pool.commit(commit)

    def store_volume(self, volume: model.Volume) -> None:
        self.pool.store(model.volume_key("v"), volume)

    def change(self, brick_id: str, **fields: object) -> None:
        self.store_volume(with_brick(self.view().volume("v"), brick_id, **fields))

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

    def instance(self, kind: type) -> Any:
        async def stay_silent(*_: object) -> Answered:
            return Answered(error="down")

        if kind is not StartCheck:
            return self._instances.setdefault(kind, kind(self))
        start_check = kind(self)
        start_check.exchange = Exchange(start_check.bricks, stay_silent)
        return start_check
