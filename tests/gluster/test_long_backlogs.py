"""Each limit on reading a heal index, with a brick directory that exceeds it."""

import asyncio
import os
import struct
from pathlib import Path
from types import SimpleNamespace

import pytest
from marked_set_kit import Peer, disperse_set, replica_set

from gd2raft.brick import interrupted_writes, marks
from gd2raft.commands.step_kinds import BrickRedundant
from gd2raft.core.copies.availability import Copy
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, INDEX
from gd2raft.gluster import survey
from gd2raft.gluster.evidence import heal_marks
from gd2raft.observe.bricks import split_brain_search
from gd2raft.steps import brick_redundant

pytestmark = pytest.mark.root


@pytest.fixture
def dispersed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Peer:
    """Return a 4+2 set whose brick f lacks all files, and whose brick e missed the last write."""
    monkeypatch.setattr(heal_marks, "MESSAGE_FRAGMENTS_MAX", 0)
    peer = disperse_set(tmp_path, "abcdef")
    last = peer.backlog("abcde", 2 * heal_marks.FRAGMENTS_MAX + 10)[-1]
    peer.mark("abcd", last, marks.EC_VERSION, struct.pack(">QQ", 2, 2))
    return peer


@pytest.fixture
def replicas(tmp_path: Path) -> Peer:
    return replica_set(tmp_path)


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
    peer = replica_set(tmp_path, "ab")
    first, *_, last = peer.backlog("ab", split_brain_search.PAGE_FILES + 1)
    for gfid in (first, last):
        peer.accuse("a", gfid, "b")
        peer.accuse("b", gfid, "a")
    search = split_brain_search.SplitBrainSearch(peer, lambda: None)
    for _ in range(2):
        asyncio.run(search.advance(peer.volume, peer.bricks["a"]))
    assert search.found == {peer.bricks["a"].path: {first, last}}
