"""Replica sets of real brick directories, whose peers answer each other's queries in this process.

Only the bricks' processes are replaced. Bricks and peers are named by their numbers, from 1.
"""

import contextlib
import os
import struct
import time
import uuid
from collections.abc import AsyncIterator, Mapping, Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace
from pool_kit import Pool, peer_id
from shapes_kit import shaped

from gd2raft.brick import heal_index, marks
from gd2raft.brick.tree import GFID, attribute
from gd2raft.core import model
from gd2raft.core.copies.entries import DIRTY
from gd2raft.core.volumes.brick_layout import NAME_INDEX, handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.gluster import brick_connection
from gd2raft.gluster.diagnostics.query import DiskQuery
from gd2raft.gluster.evidence import brick_listing
from gd2raft.healing import assistance, half_created, marking, missed_writes, missing_links
from gd2raft.queries.kind import Answered

Counts = tuple[int, ...]
QUERIES = (
    brick_listing.LIST,
    half_created.REMOVE,
    marking.REPLICA_ROOT,
    marking.UNRECORDED,
    missed_writes.ACCUSE,
    missed_writes.WRITTEN,
    missing_links.MISSING,
)


def add_counts(file: Path | str, name: str, deltas: Counts) -> None:
    counts = struct.unpack(">iii", attribute(str(file), name) or bytes(12))
    total = struct.pack(">iii", *map(int.__add__, counts, deltas, strict=False))
    os.setxattr(file, name, total, follow_symlinks=False)


class Replicas:
    """`offline` has the numbers of silent peers, and all bricks have run since `started_at`."""

    def __init__(self, root: Path, monkeypatch: pytest.MonkeyPatch, **shape: Any) -> None:
        self.root = root
        self.volume = shaped(**shape).with_bricks(lambda b: replace(b, path=str(root / b.id)))
        self.offline: set[int] = set()
        self.started_at = time.time() + 60
        for brick in self.volume.bricks():
            handle = Path(brick.path, handle_of(ROOT_GFID))
            handle.parent.mkdir(parents=True)
            handle.symlink_to("../../..")
        monkeypatch.setattr(brick_connection, "connected", _connected)
        monkeypatch.setattr(assistance, "record", lambda *_: None)

    def brick(self, number: int) -> model.Brick:
        return list(self.volume.bricks())[number - 1]

    def path(self, number: int, name: str = "") -> Path:
        return Path(self.brick(number).path, name)

    def give_gfid(self, number: int, name: str) -> str:
        """Give a file its gfid and its handle, and put it into the index."""
        identity = uuid.uuid5(uuid.NAMESPACE_URL, name)
        file = self.path(number, name)
        handle = self.path(number, handle_of(str(identity)))
        handle.parent.mkdir(parents=True, exist_ok=True)
        os.link(file, handle, follow_symlinks=False)
        os.setxattr(file, GFID, identity.bytes, follow_symlinks=False)
        heal_index.add(self.brick(number).path, str(identity))
        return str(identity)

    def accuse(self, number: int, name: str, accused: int | str, counts: Counts) -> None:
        """Mark a file against the brick `accused`, or as DIRTY."""
        client = DIRTY if accused == DIRTY else self.volume.pending_name(self.brick(accused))
        add_counts(self.path(number, name), marks.against(client), counts)

    def accused_by(self, number: int, name: str = "") -> dict[int, Counts]:
        found = marks.read(str(self.path(number, name)))
        numbers = {self.volume.pending_name(b): b.index + 1 for b in self.volume.bricks()}
        return {numbers[client]: counts for client, counts in found.items() if client != DIRTY}

    def record_name(self, number: int, name: str) -> None:
        """Record for a granular heal that another replica has missed a name in the root."""
        record = self.path(number, f"{NAME_INDEX}/{ROOT_GFID}")
        record.mkdir(parents=True, exist_ok=True)
        (record / name).touch()

    def context(self, number: int) -> Any:
        status = SimpleNamespace(since=self.started_at)
        return SimpleNamespace(
            peer_id=peer_id(number),
            view=lambda: Pool(3).view(),
            bricks=lambda _volume: [self.brick(number)],
            processes=SimpleNamespace(status=lambda _path: status),
            query_peers=self._query_peers,
        )

    async def ask_peer(
        self, peer: str, _volume: str, name: str, arguments: Any, _timeout_s: float
    ) -> Answered:
        number = int(peer[:8])
        query: Any = next((query for query in QUERIES if query.name == name), None)
        if query is None or number in self.offline:
            return Answered(error="no answer")
        wanted = msgspec.convert(arguments, query.arguments)
        if isinstance(query, DiskQuery):
            reply = await query.answer(wanted)
        else:
            reply = await query.answer(self.context(number), self.volume, wanted)
        return Answered(value=msgspec.to_builtins(reply))

    async def _query_peers(
        self, _volume: object, name: str, arguments: Any, *, peers: Sequence[str], timeout_s: float
    ) -> dict[str, Answered]:
        return {peer: await self.ask_peer(peer, "v", name, arguments, timeout_s) for peer in peers}


@contextlib.asynccontextmanager
async def _connected(
    _context: object, _volume: object, brick: model.Brick, _lifetime_s: float
) -> AsyncIterator[Any]:
    async def add_to_counters(gfid: str, deltas: Mapping[str, Counts], *, wide: bool) -> None:
        assert not wide, "the counters of a replica have 32 bits"
        for name, counts in deltas.items():
            add_counts(heal_index.file_of(brick.path, gfid), name, counts)

    yield SimpleNamespace(add_to_counters=add_to_counters)
