"""The step that refuses to take a brick out of its set, from the marks on the disks to its advice."""

import asyncio
import os
import re
import shutil
import struct
import threading
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from marked_set_kit import Peer, disperse_set, replica_set
from msgspec.structs import replace

from gd2raft.brick import heal_index, interrupted_writes, marks
from gd2raft.commands.step_kinds import BrickOnline, BrickRecoverable, BrickRedundant
from gd2raft.core import model
from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import BRICK_LINKS_BROKEN
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.restored_bricks.generations import Generation, Rollback
from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, INDEX, UNLISTED_MARKS, handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.gluster import marks_search
from gd2raft.gluster.evidence import heal_marks
from gd2raft.steps import brick_leave, brick_redundant
from gd2raft.steps.brick_paths import VOLUME_ID
from gd2raft.steps.step import StepFailed

pytestmark = pytest.mark.root
NEEDED, UNKNOWN = "volume v still needs", "it is unknown whether"


@pytest.fixture(autouse=True)
def heal(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Replace self-heal by passes that call `work` and take six seconds on the step's clock."""
    heal = SimpleNamespace(passes=0, work=lambda: None)

    async def hurry(*_: object) -> None:
        heal.passes += 1
        heal.work()

    monkeypatch.setattr(brick_redundant, "hurry", hurry)
    monkeypatch.setattr(brick_redundant, "POLL_S", 0)
    monkeypatch.setattr(marks_search, "IN_FLIGHT_S", 0)
    for module in (brick_redundant, marks_search):
        monkeypatch.setattr(module, "loop_time", lambda: 1000.0 + 6 * heal.passes)
    return heal


@pytest.fixture
def pair(tmp_path: Path) -> Peer:
    return replica_set(tmp_path, "ab")


@pytest.fixture
def one_entry_per_page(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(heal_marks, "SEARCH_S", -1)


def refusal(peer: Peer, leaving: str = "a", **successor: str) -> str:
    """Return the step's message and hint, with bricks named as <a>, or "" if the step agrees."""
    kind = BrickRecoverable if successor else BrickRedundant
    step = kind(volume="v", subvolume=0, leaving=list(leaving), **successor)
    try:
        asyncio.run(brick_redundant.do(SimpleNamespace(view=peer.view, features=peer), step))
    except StepFailed as error:
        return re.sub(rf"\S*{re.escape(str(peer.root))}/(\w)", r"<\1>", f"{error}. {error.hint}")
    return ""


def read(peer: Peer, **wanted: object) -> dict[str, Marks]:
    return asyncio.run(heal_marks.read(peer, peer.volume, {"set": 0, **wanted}))


def report(peer: Peer, code: str, brick: str) -> None:
    found = conditions.Condition(code=code, name=peer.bricks[brick].path, volume="v", brick=brick)
    peer.store(conditions.key_of("peer"), conditions.Conditions(found=(found,)))


def version(peer: Peer, bricks: str, gfid: str, data: int, metadata: int = 1) -> None:
    peer.mark(bricks, gfid, marks.EC_VERSION, struct.pack(">QQ", data, metadata))


def test_the_only_current_replica_is_needed_until_self_heal_has_copied_it(pair, heal):
    (gfid,) = pair.backlog("a", 1)
    pair.accuse("a", gfid, "b")
    assert (refusal(pair, "b"), heal.passes) == ("", 0)
    text = refusal(pair)
    assert text.startswith(f"{NEEDED} <a>, because some of that data may be missing on <b>. with")
    assert text.endswith("add accept-loss") and heal.passes == 2
    heal.work = lambda: pair.mark("a", gfid, marks.against("v-client-1"), bytes(12))
    assert (refusal(pair), heal.passes) == ("", 3)


def test_a_stopped_volume_is_judged_at_once(pair, heal):
    pair.accuse("a", *pair.backlog("a", 1), "b")
    pair.change(state=model.VolumeState.STOPPED)
    assert "gd2 volume start v force" in refusal(pair) and heal.passes == 0


@pytest.mark.usefixtures("one_entry_per_page")
@pytest.mark.parametrize("make", [replica_set, disperse_set])
def test_a_search_that_runs_out_of_time_permits_nothing(tmp_path, monkeypatch, make):
    (peer := make(tmp_path)).backlog("abc", 2)
    assert refusal(peer) == ""
    monkeypatch.setattr(brick_redundant, "SEARCH_S", -1)
    assert refusal(peer).startswith(f"{UNKNOWN} {NEEDED} <a>, because")
    shutil.rmtree(tmp_path / "a")
    assert bool(refusal(peer)) == (make is disperse_set), "only fragments depend on each other"


@pytest.mark.usefixtures("one_entry_per_page")
def test_a_search_whose_disk_fails_on_a_later_page_permits_nothing(pair):
    first, last = pair.backlog("a", 2)
    os.unlink(pair.root / "a" / handle_of(first))
    assert refusal(pair) == "", "a deleted file is no failure"
    heal_index.add(pair.bricks["a"].path, broken := "ffff" + last[4:])
    os.symlink("ff", pair.root / "a/.glusterfs" / broken[:2])
    assert "could not be read to its end" in refusal(pair)


@pytest.mark.parametrize("make", [replica_set, disperse_set])
def test_a_brick_that_cannot_read_a_listed_file_is_lost(tmp_path, make):
    peer = make(tmp_path)
    heal_index.add(peer.bricks["a"].path, "ffff" + ROOT_GFID[4:])
    os.symlink("ff", tmp_path / "a/.glusterfs/ff")
    assert {name: each.lost for name, each in read(peer).items()} == {
        "a": True,
        "b": False,
        "c": False,
    }


@pytest.mark.parametrize(
    ("fault", "advice"),
    [
        (lambda peer: os.rmdir(peer.root / "b"), "mount the disk of <b>, or replace"),
        (lambda peer: os.removexattr(peer.root / "b", VOLUME_ID), "mount the disk of <b>"),
        (lambda peer: os.setxattr(peer.root / "b", VOLUME_ID, bytes(16)), "mount the disk of <b>"),
        (lambda peer: setattr(peer, "silent", "b"), "bring back the peer or disk of <b>"),
        (lambda peer: setattr(peer, "rolled_back", "b"), "<b> holds a stale copy"),
        (lambda peer: peer.change("b", reset=True), "gd2 volume reset-brick v <b>"),
    ],
)
def test_a_brick_that_cannot_show_its_data_is_no_copy_and_may_leave(pair, fault, advice):
    fault(pair)
    assert f". {advice}" in refusal(pair)
    assert refusal(pair, "b") == ""


def test_a_dead_source_is_needed_if_its_last_report_listed_heals(pair):
    report(pair, "HEAL_PENDING", "a")
    assert refusal(pair) == ""
    pair.rolled_back = "a"
    assert "or keep this brick with" in refusal(pair)
    os.rmdir(pair.root / "a")
    assert "waiting for self-heal at the last report. mount the disk of <a>;" in refusal(pair)


def test_known_damage_is_refused_without_waiting_for_self_heal(tmp_path, heal):
    report(peer := replica_set(tmp_path), BRICK_LINKS_BROKEN.name, "c")
    assert "could lose the only good copy" in refusal(peer, "ab")
    assert "too few good copies to outvote" in refusal(peer)
    assert (refusal(peer, "c"), heal.passes) == ("", 0)
    peer.accuse("a", *peer.backlog("a", 1), "b")
    assert "<c> has damaged files" in (text := refusal(peer)) and "gd2 volume repair v" in text


def test_a_successor_must_have_every_brick_that_the_set_needs(tmp_path):
    peer = replica_set(tmp_path)
    peer.accuse("a", *peer.backlog("a", 1), "c")
    assert refusal(peer, "ab", successor="new") == ""
    peer.silent = "b"
    assert "mount the disk of <b> on the new machine" in refusal(peer, "ab", successor="new")
    peer.silent = ""
    os.rmdir(tmp_path / "b")
    assert "start accept-loss`, and commit" in refusal(peer, "ab", successor="new")
    assert refusal(peer, "b", successor="new") == ""


def test_an_arbiter_is_no_copy_but_its_marks_count(tmp_path):
    peer = replica_set(tmp_path)
    peer.change(subvols=(replace(peer.volume.subvols[0], arbiter_count=1),))
    peer.change("c", type=model.BrickType.ARBITER)
    peer.accuse("c", *peer.backlog("c", 1), "b")
    assert "remove-brick v replica 1" in refusal(peer)


@pytest.mark.parametrize("cause", ["stopped", "restarted", "abandoned"])
def test_an_interrupted_write_needs_all_replicas_unlike_one_in_flight(pair, monkeypatch, cause):
    pair.mark("a", *pair.backlog("a", 1, DIRTY_INDEX), marks.AFR_DIRTY)
    assert refusal(pair) == ""
    if cause == "stopped":
        pair.processes = SimpleNamespace(status=lambda _: SimpleNamespace(pid=0, online=False))
    elif cause == "restarted":
        interrupted_writes.note_start(pair.bricks["a"].path)
    else:
        monkeypatch.setattr(interrupted_writes, "ABANDONED_S", -1)
    assert "<b> is waiting for self-heal of interrupted writes" in refusal(pair)
    assert read(pair)["a"].online == (cause != "stopped")


def test_a_brick_that_is_still_completing_its_index_is_needed(pair):
    os.makedirs(pair.root / "a" / UNLISTED_MARKS)
    assert "full disk has yet to list" in refusal(pair)


def test_the_marks_of_the_root_count_without_an_index(pair):
    os.makedirs(pair.root / "a" / handle_of(ROOT_GFID))
    pair.accuse("a", ROOT_GFID, "b")
    assert refusal(pair).startswith(NEEDED)


def test_a_file_that_self_heal_lists_during_the_search_is_found(pair, monkeypatch):
    directory, child = pair.backlog("a", 2, DIRTY_INDEX)
    pair.accuse("a", child, "b")
    heal_index.add(brick := pair.bricks["a"].path, directory)
    real = marks.read
    monkeypatch.setattr(marks, "read", lambda file: heal_index.add(brick, child) or real(file))
    assert read(pair)["a"].pending == ["b"]


@pytest.mark.parametrize("behind", [(1, 2), (2, 1), (2 | marks.BEING_HEALED, 2), None])
def test_an_old_unfinished_or_missing_fragment_is_no_copy(tmp_path, behind):
    (gfid,) = (peer := disperse_set(tmp_path)).backlog("abc", 1)
    version(peer, "abc", gfid, 2, 2)
    assert refusal(peer) == ""
    if behind:
        version(peer, "c", gfid, *behind)
    else:
        os.unlink(tmp_path / "c" / handle_of(gfid))
    assert "may be missing on <c>" in (text := refusal(peer)) and text.endswith("from a backup")
    assert refusal(peer, "c") == ""


def test_a_hung_disk_is_left_out(pair, monkeypatch):
    real, answered = os.getxattr, threading.Event()
    monkeypatch.setattr(os, "getxattr", lambda *words: answered.wait() and real(*words))
    monkeypatch.setattr(heal_marks, "DISK_S", 0.01)
    try:
        assert read(pair) == {}
    finally:
        answered.set()


def test_a_brick_whose_generation_cannot_be_checked_is_left_out(pair, monkeypatch):
    hanging, real = SimpleNamespace(is_stale=lambda *_: asyncio.Event().wait()), pair.instance
    pair.instance = lambda kind: real(kind) if kind is heal_marks.Searches else hanging
    monkeypatch.setattr(heal_marks, "DISK_S", 0.05)
    assert read(pair) == {}


def test_a_peer_reads_the_brick_of_another_only_on_request_and_never_as_online(pair):
    pair.change("b", peer_id="former")
    pair.rolled_back = "b"
    assert read(pair) == {"a": Marks(online=True, more=False)}
    assert read(pair, bricks=["b"]) == {"b": Marks(more=False)}


def test_searches_have_their_own_positions_until_they_are_abandoned(tmp_path, monkeypatch):
    async def pages(*names: str) -> list[str]:
        found = []
        for name in names:
            page = await heal_marks.read(peer, peer.volume, {"set": 0, "search": name})
            found += page["a"].versions
            await asyncio.sleep(0.001)
        return found

    first, second = (peer := disperse_set(tmp_path)).backlog("a", 2)
    monkeypatch.setattr(heal_marks, "FRAGMENTS_MAX", 0)
    monkeypatch.setattr(heal_marks, "MESSAGE_FRAGMENTS_MAX", 9)
    assert asyncio.run(pages("x", "y", "x")) == [first, first, second]
    monkeypatch.setattr(heal_marks, "ABANDONED_S", 0)
    assert asyncio.run(pages("z", "z")) == [first, first]


@pytest.mark.parametrize("make", [replica_set, disperse_set])
def test_a_set_grows_only_from_bricks_that_are_online_and_list_no_heals(
    tmp_path, monkeypatch, make
):
    def run(*, online: bool = True, healed: bool = True) -> object:
        peer.brick_online = AsyncMock(return_value=online)
        step = BrickOnline(volume="v", path=peer.bricks["b"].path, healed=healed)
        return asyncio.run(brick_leave.online(peer, step))

    peer = make(tmp_path)
    monkeypatch.setattr(brick_leave, "HEALED_S", -1)
    assert run() == {}
    with pytest.raises(StepFailed, match="is down"):
        run(online=False, healed=False)
    peer.backlog("b", 1)
    peer.pending_heals = AsyncMock(return_value=1)
    assert run(healed=False) == {}
    with pytest.raises(StepFailed, match="waiting to be healed"):
        run()
    shutil.rmtree(index := tmp_path / "b" / INDEX)
    index.symlink_to(index)
    with pytest.raises(StepFailed):
        run()


def test_the_marks_of_a_brick_that_the_pool_knows_as_rolled_back_do_not_count(pair):
    pair.accuse("b", *pair.backlog("b", 1), "a")
    suspect = restored_copies.RestoredCopy(
        volume="v", rollback=Rollback(lacks=Generation(), held=True)
    )
    pair.store(
        restored_copies.key_of("peer"), restored_copies.RestoredCopies(bricks={"b": suspect})
    )
    assert "<b> holds a stale copy" in refusal(pair) and refusal(pair, "b") == ""


def test_a_write_gets_time_to_reach_all_fragments_before_the_last_word(tmp_path, monkeypatch):
    async def sleep(seconds: float, result: object = None) -> object:
        if seconds:
            version(peer, "c", gfid, 2)
        return result

    (gfid,) = (peer := disperse_set(tmp_path)).backlog("abc", 1)
    version(peer, "ab", gfid, 2)
    monkeypatch.setattr(marks_search, "IN_FLIGHT_S", 1)
    monkeypatch.setattr(asyncio, "sleep", sleep)
    assert refusal(peer) == ""
