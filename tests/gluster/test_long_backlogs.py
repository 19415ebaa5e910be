"""Each limit on reading a heal index, with a brick directory that exceeds it."""

from __future__ import annotations

import asyncio
import math
import os
import struct
import uuid
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from memory_store import MemoryStore

from gd2raft.brick import interrupted_writes, marks
from gd2raft.commands.step_kinds import BrickRedundant
from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes.availability import Copy
from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, INDEX, handle_of
from gd2raft.core.volumes.brick_survey import BrickReport
from gd2raft.core.volumes.rating import copies_of
from gd2raft.gluster import survey
from gd2raft.gluster.evidence import heal_marks
from gd2raft.gluster.marks_search import MarksSearch
from gd2raft.observe import split_brain_search
from gd2raft.queries.kind import Answered
from gd2raft.steps import brick_redundant

pytestmark = pytest.mark.root
MISSED = struct.pack(">iii", 1, 0, 0)


class Peer:
    """A peer with one set, whose bricks are named by letters. Their processes count as healthy."""

    peer_id = "peer"
    processes = SimpleNamespace(status=lambda path: SimpleNamespace(pid=1, online=True))

    def __init__(self, root: Path, names: str, **layout: Any) -> None:
        self.root, self.is_older, self._store = root, False, MemoryStore()
        self.rolled_back = ""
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
        commit = Commit(put=(Put(model.volume_key("v"), model.dump(self.volume)),))
        asyncio.run(self._store.commit(commit, timeout_s=1))
        for name in names:
            os.makedirs(root / name)
            os.setxattr(root / name, "trusted.glusterfs.volume-id", uuid.UUID(int=7).bytes)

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
        gate = SimpleNamespace(is_stale=lambda _, b: asyncio.sleep(0, b.id in self.rolled_back))
        return self._searches if kind is heal_marks.Searches else gate

    async def query_peers(self, volume, query, arguments, *, peers, timeout_s):
        return {"peer": Answered(value=msgspec.to_builtins(await self._answer(query, arguments)))}

    async def _answer(self, query: str, arguments: Any) -> object:
        if query == "file-marks":
            wanted = msgspec.convert(arguments, split_brain_search.Wanted)
            return await split_brain_search.answer(self, self.volume, wanted)
        found = await heal_marks.read(self, self.volume, {"set": 0, **arguments})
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


@pytest.fixture
def dispersed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Peer:
    """Return a 4+2 set whose brick f lacks all files, and whose brick e missed the last write."""
    monkeypatch.setattr(heal_marks, "MESSAGE_FRAGMENTS_MAX", 0)
    kind = model.SubvolumeType.DISPERSE
    peer = Peer(tmp_path, "abcdef", type=kind, disperse_count=6, redundancy_count=2)
    last = peer.backlog("abcde", 2 * heal_marks.FRAGMENTS_MAX + 10)[-1]
    peer.mark("abcd", last, marks.EC_VERSION, struct.pack(">QQ", 2, 2))
    return peer


@pytest.fixture
def replicas(tmp_path: Path) -> Peer:
    return Peer(tmp_path, "abc", type=model.SubvolumeType.REPLICATE, replica_count=3)


def test_the_last_file_of_a_backlog_keeps_its_fragments(dispersed: Peer) -> None:
    assert dispersed.behind_without("d") == "ef"
    assert dispersed.copies() == {"e": Copy.STALE, "f": Copy.STALE}


def test_a_backlog_does_not_block_the_replacement_of_a_dead_disk(dispersed: Peer) -> None:
    os.rmdir(dispersed.root / "f")
    assert dispersed.behind_without("f") == ""


def test_a_write_in_flight_does_not_block_the_refill_of_one_of_two_restored_bricks(
    dispersed: Peer, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def write_arrives(*_: object) -> None:
        last = os.listdir(dispersed.root / "a" / INDEX)[-1]
        dispersed.mark("e", last, marks.EC_VERSION, struct.pack(">QQ", 2, 2))

    dispersed.rolled_back = "df"
    assert dispersed.behind_without("d") == "ef"
    monkeypatch.setattr(brick_redundant, "hurry", write_arrives)
    context = SimpleNamespace(view=dispersed.view, features=dispersed)
    step = BrickRedundant(volume="v", subvolume=0, leaving=["d"])
    assert asyncio.run(brick_redundant.do(context, step)) == {}


def test_fragments_are_unknown_when_the_time_is_up(
    dispersed: Peer, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert "too long to be examined in time" in dispersed.behind_without("d", deadline=0).why
    monkeypatch.setattr(survey, "SEARCH_S", 0)
    assert dispersed.copies() == dict.fromkeys("abcde", Copy.UNKNOWN) | {"f": Copy.STALE}


def test_daemons_of_different_releases_do_not_trust_each_others_samples(dispersed: Peer) -> None:
    sample = asyncio.run(heal_marks.read(dispersed, dispersed.volume, {"set": 0}))
    assert sample["a"].index_incomplete
    dispersed.is_older = True
    assert "older daemon" in dispersed.behind_without("d").why


def test_a_replicas_index_is_read_beyond_the_deadline_of_one_page(
    replicas: Peer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(heal_marks, "SEARCH_S", -1)
    first, *_, last = replicas.backlog("a", 5)
    replicas.accuse("a", first, "c")
    replicas.accuse("a", first, "a")
    assert replicas.behind_without("a") == ""
    replicas.accuse("a", last, "b")
    assert replicas.behind_without("a") == "bc"
    assert replicas.copies()["b"] is Copy.STALE
    assert isinstance(replicas.behind_without("a", deadline=0), Incomplete)
    os.rmdir(replicas.root / "c")
    assert replicas.behind_without("c", deadline=0) == "", "a dead replica needs no search"


def test_an_interrupted_write_is_found_behind_many_finished_ones(replicas: Peer) -> None:
    last = replicas.backlog("a", interrupted_writes.ENTRIES_MAX + 1, DIRTY_INDEX)[-1]
    replicas.mark("a", last, marks.AFR_DIRTY)
    found = interrupted_writes.find(str(replicas.root / "a"), frozenset("a"), running=False)
    assert list(found) == [last]


def test_the_split_brain_search_reaches_both_ends_of_a_backlog(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(split_brain_search, "ROUND_S", 0)
    peer = Peer(tmp_path, "ab", type=model.SubvolumeType.REPLICATE, replica_count=2)
    first, *_, last = peer.backlog("ab", split_brain_search.PAGE_FILES + 1)
    for gfid in (first, last):
        peer.accuse("a", gfid, "b")
        peer.accuse("b", gfid, "a")
    search = split_brain_search.SplitBrainSearch(peer, lambda: None)
    for _ in range(2):
        asyncio.run(search.advance(peer.volume, peer.bricks["a"]))
    assert search.found == {peer.bricks["a"].path: {first, last}}
