"""A set of brick directories with self-heal's marks, and the peer that answers for them."""

import asyncio
import math
import os
import struct
import uuid
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
from memory_store import MemoryStore

from gd2raft.brick import marks
from gd2raft.core import model
from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.brick_survey import BrickReport
from gd2raft.core.copies.rating import copies_of
from gd2raft.core.kv import Commit, Put
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes.brick_layout import INDEX, handle_of
from gd2raft.gluster import survey
from gd2raft.gluster.evidence import heal_marks
from gd2raft.gluster.marks_search import MarksSearch
from gd2raft.observe.bricks import split_brain_search
from gd2raft.queries.kind import Answered
from gd2raft.steps import brick_redundant

MISSED = struct.pack(">iii", 1, 0, 0)


class Peer:
    """A peer with one set, whose bricks are named by letters. Their processes count as healthy."""

    peer_id = "peer"
    processes = SimpleNamespace(status=lambda path: SimpleNamespace(pid=1, online=True))

    def __init__(self, root: Path, names: str, **layout: Any) -> None:
        self.root, self.is_older, self._store = root, False, MemoryStore()
        self.rolled_back = self.silent = ""
        self._searches = heal_marks.Searches(self)
        self.bricks = {
            name: model.Brick(id=name, peer_id="peer", path=str(root / name), index=index)
            for index, name in enumerate(names)
        }
        subvol = model.Subvolume(bricks=tuple(self.bricks.values()), **layout)
        self.volume = model.Volume(
            id=str(uuid.UUID(int=7)), name="v", state=model.VolumeState.STARTED,
            username="", password="", subvols=(subvol,),
        )  # fmt: skip
        self.change()
        for name in names:
            os.makedirs(root / name)
            os.setxattr(root / name, "trusted.glusterfs.volume-id", uuid.UUID(int=7).bytes)

    def store(self, key: str, record: model.Record) -> None:
        asyncio.run(self._store.commit(Commit(put=(Put(key, model.dump(record)),)), timeout_s=1))

    def change(self, bricks: str = "", **fields: Any) -> None:
        """Change the record of the volume, or those of these bricks."""
        changed = partial(msgspec.structs.replace, **fields)
        if bricks:
            self.volume = self.volume.with_bricks(lambda b: changed(b) if b.id in bricks else b)
        else:
            self.volume = changed(self.volume)
        self.store(model.volume_key("v"), self.volume)

    def backlog(self, bricks: str, count: int, index: str = INDEX) -> list[str]:
        """List files on these bricks, and return their gfids in the order of the first index."""
        gfids = [str(uuid.UUID(int=100 + number)) for number in range(count)]
        for brick in (self.root / name for name in bricks):
            os.makedirs(brick / index)
            os.makedirs((brick / handle_of(gfids[0])).parent)
            for gfid in gfids:
                os.mknod(handle := f"{brick}/{handle_of(gfid)}")
                os.link(handle, f"{brick}/{index}/{gfid}")
        return os.listdir(self.root / bricks[0] / index)

    def mark(self, bricks: str, gfid: str, name: str, value: bytes = MISSED) -> None:
        for brick in bricks:
            os.setxattr(self.root / brick / handle_of(gfid), name, value)

    def accuse(self, brick: str, gfid: str, accused: str) -> None:
        self.mark(brick, gfid, marks.against(self.volume.pending_name(self.bricks[accused])))

    def view(self) -> model.View:
        return model.View(self._store)

    def instance(self, kind: type) -> object:
        start_check = SimpleNamespace(
            is_stale=lambda _, b: asyncio.sleep(0, b.id in self.rolled_back)
        )
        return self._searches if kind is heal_marks.Searches else start_check

    async def query_peers(self, volume, query, arguments, *, peers, timeout_s):
        value = msgspec.to_builtins(await self._answer(query, arguments))
        return dict.fromkeys(peers, Answered(value=value))

    async def _answer(self, query: str, arguments: Any) -> object:
        if query == "file-marks":
            wanted = msgspec.convert(arguments, split_brain_search.FileMarksQuery)
            return await split_brain_search.answer(self, self.volume, wanted)
        found = await heal_marks.read(self, self.volume, {"set": 0, **arguments})
        found = {brick: each for brick, each in found.items() if brick not in self.silent}
        if self.is_older:
            found = {b: msgspec.structs.replace(each, more=None) for b, each in found.items()}
        reports = {b: BrickReport(online=True, mounts=1, marks=each) for b, each in found.items()}
        return found if query == "heal-marks" else reports

    def behind_without(self, leaving: str, deadline: float = math.inf) -> str | Incomplete[None]:
        search = MarksSearch(self.view, self, self.volume, 0, wait=False)
        found = asyncio.run(brick_redundant._need(search, list(leaving), deadline))
        return found if isinstance(found, Incomplete) else "".join(b.id for b in found[0].behind)

    def copies(self) -> dict[str, Copy]:
        surveyor = survey.Surveyor(self.view, lambda: ["peer"], self, ())
        return dict(copies_of(asyncio.run(surveyor.faults(self.volume, {"a"}))))


def replica_set(root: Path, names: str = "abc") -> Peer:
    return Peer(root, names, type=model.SubvolumeType.REPLICATE, replica_count=len(names))


def disperse_set(root: Path, names: str = "abc") -> Peer:
    kind, count = model.SubvolumeType.DISPERSE, len(names)
    return Peer(root, names, type=kind, disperse_count=count, redundancy_count=count // 3)
