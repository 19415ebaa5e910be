"""Carries out the actions for one path. The caller holds the set's lock and has confirmed them.

Names, links and attributes are written directly, because a lookup would follow old marks and can
delete a name. Self-heal copies the data.
"""

import uuid
from collections.abc import Sequence
from typing import Any

from gd2raft.core.copies.entries import DATA, METADATA, NAMES, RANGE_BYTES
from gd2raft.features.check import heal_marks
from gd2raft.features.check.bricks import Bricks
from gd2raft.features.check.file_exam import FileExam
from gd2raft.features.check.heal_marks import Deltas
from gd2raft.features.check.rules import data, marks
from gd2raft.features.check.rules.evidence import File
from gd2raft.features.check.rules.gate import losses
from gd2raft.features.check.rules.verdicts import Verdict
from gd2raft.features.check.scan import requests
from gd2raft.features.check.scan.requests import Attributes, Impossible

NO_DIRECTORY = "its directory must be repaired first"


class Actor:
    """Acts in one set. The verdicts number the bricks within that set.

    kept: The directory on the bricks that receives whatever is replaced.
    owner: The user's file, if the path is one of its shards.
    fills: Whether self-heal fills a directory that is created.
    """

    def __init__(
        self, bricks: Bricks, exam: FileExam, kept: str, owner: str, *, fills: bool
    ) -> None:
        self._bricks = bricks
        self._exam = exam
        self._kept = kept
        self._owner = owner
        self._fills = fills
        self._subvol = exam.subvol
        self._shape = exam.subvol.shape

    async def keep_ranges(self, action: Verdict) -> None:
        """Save the ranges that an action overwrites. This needs no lock."""
        file = self._file(action)
        differing = sorted(self._exam.offsets.get(file.identity, ()))
        for position in action.bad:
            if position == self._shape.arbiter:
                continue
            offsets: Sequence[int] = differing
            if losses.is_kept_whole(file, action, position):
                offsets = range(0, file.entries[position].size, RANGE_BYTES)
            for offset in offsets:
                await self._change(
                    position, "keep-range", action, gfid=file.entries[position].gfid, offset=offset
                )

    async def act(self, action: Verdict) -> None:
        found = self._exam.found
        if action.remedy in ("adopt", "merge", "name", "create"):
            # A brick records a name under its directory's gfid, so all must agree on that first.
            parents = {look.parent for look in found.looks.values()}
            if len(parents) > 1 or "" in parents:
                raise Impossible(NO_DIRECTORY)
        match action.remedy:
            case "remove":
                await self._remove(action)
            case "attributes":
                await self._attributes(action)
            case "data":
                await self._outdate(action)
            case "rebuild":
                await self._rebuild(action)
            case "create":
                await self._create(action, action.bad)
            case "align":
                file = self._file(action)
                await self._mark(file, heal_marks.aligning(file, action))
            case "index":
                file = self._file(action)
                await self._mark(file, heal_marks.listing(self._shape, file))
            case _:
                gfid = action.gfid or self._new_gfid()
                for position in action.bad:
                    gone = {"inode": 0} if action.remedy == "name" else {}
                    await self._change(position, action.remedy, action, gfid=gfid, **gone)

    def _new_gfid(self) -> str:
        """Return the gfid for an adopted entry, which is the same in all sets and after a restart."""
        seed = f"{self._bricks.volume.id}/{self._kept}{self._exam.path}"
        return str(uuid.uuid5(uuid.NAMESPACE_URL, seed))

    def _file(self, action: Verdict) -> File:
        files = self._exam.found.files
        if action.directory:
            return next(file for file in files if file.is_directory)
        return next(file for file in files if file.gfid == action.gfid and not file.is_directory)

    async def _change(self, position: int, verb: str, action: Verdict, **fields: Any) -> list[str]:
        usual: dict[str, Any] = {
            "path": self._exam.path,
            "inode": self._exam.found.looks[position].inode,
            "last": bool(action.loss),
            "locked": self._subvol.has_locks and verb != "keep-range",
        }
        change = requests.Change(action=verb, kept=self._kept, owner=self._owner, **usual | fields)
        return await self._bricks.ask(self._subvol.bricks[position], change, list[str])

    async def _describe(self, file: File, action: Verdict) -> Attributes:
        position = action.good[0]
        request = requests.Describe(gfid=file.entries[position].gfid, path=self._exam.path)
        return await self._bricks.ask(self._subvol.bricks[position], request, Attributes)

    async def _mark(self, file: File, changes: list[tuple[int, Deltas]]) -> None:
        for position, deltas in changes:
            if deltas:
                mark = requests.Mark(gfid=file.entries[position].gfid, deltas=deltas, locked=True)
                await self._bricks.ask(self._subvol.bricks[position], mark, type(None))

    async def _remove(self, action: Verdict) -> None:
        for position in action.bad:
            file = self._exam.found.named_at(position)
            assert file is not None
            if action.kind == "shard":
                await self._change(
                    position, "remove-shard", action, gfid=file.gfid, expendable=bool(action.doubt)
                )
                continue
            wanted = any(look.names for n, look in file.copies.items() if n not in file.named)
            # What was no file on its own, such as a single fragment, is not known to be worthless.
            last = bool(action.loss) or (self._shape.is_dispersed and not file.is_pointer)
            await self._change(position, "remove", action, gfid=file.gfid, wanted=wanted, last=last)

    async def _attributes(self, action: Verdict) -> None:
        file = self._file(action)
        wanted = await self._describe(file, action)
        for position in action.bad:
            await self._change(position, "attributes", action, gfid=action.gfid, attributes=wanted)
        if not self._shape.is_dispersed and marks.accused(self._shape, file, METADATA):
            await self._mark(file, heal_marks.outdating(self._shape, file, action, METADATA))

    async def _outdate(self, action: Verdict) -> None:
        file = self._file(action)
        if heal_marks.can_outdate(self._shape, file, action):
            await self._mark(file, heal_marks.outdating(self._shape, file, action, DATA))
        else:
            await self._rebuild(action)

    async def _rebuild(self, action: Verdict) -> None:
        for position in action.bad:
            other_names = await self._change(position, "remove-copy", action, gfid=action.gfid)
            await self._create(action, (position,))
            for path in other_names:
                await self._change(position, "name", action, gfid=action.gfid, path=path, inode=0)

    async def _create(self, action: Verdict, bricks: tuple[int, ...]) -> None:
        """Create empty copies. A replica is marked first, so it never looks complete."""
        file = self._file(action)
        wanted = await self._describe(file, action)
        shape = self._shape
        stale = self._fills if file.is_directory else file.is_regular and wanted.size > 0
        # With granular entry heal, only the data counter makes self-heal read a whole directory.
        counters = (DATA, METADATA, NAMES) if file.is_directory else (DATA,)
        empty = []
        if stale:
            empty = [
                position for position in bricks if file.is_directory or position != shape.arbiter
            ]
        accusations = heal_marks.accusing(shape, action.good, empty, counters)
        if not shape.is_dispersed:
            if file.is_regular and data.stale(shape, file) >= set(action.good):
                # Self-heal copies from no accused replica, so the new copy would stay empty.
                await self._mark(file, heal_marks.acquitting(shape, file, action.good, DATA))
            await self._mark(file, accusations)
        gfid = file.entries[action.good[0]].gfid
        for position in bricks:
            await self._change(
                position, "create", action, gfid=gfid, inode=0, attributes=wanted, stale=stale
            )
        if shape.is_dispersed:
            await self._mark(file, accusations)
