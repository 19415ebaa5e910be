"""A volume is checked when a server returns whose brick was replaced in its absence."""

import asyncio
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from pool_kit import Pool, peer_id, peer_record
from shapes_kit import shaped, with_brick

from gd2raft.core import model, plan
from gd2raft.extension.controller import Key
from gd2raft.features.check import former_bricks, records
from gd2raft.features.check.former_bricks import SETTLE_S, WATCH_S, Sighting, advance, sighting
from gd2raft.queries.built_in import Nothing
from gd2raft.queries.kind import Answered

pytestmark = pytest.mark.fast

AWAY = records.FormerBrick(index=1, name="node2:/b", peer_id="2", absent_at=100.0)
BACK = replace(AWAY, absent_at=190.0, returned_at=200.0)
STRAY = replace(BACK, stray="old")
LATER = 200.0 + SETTLE_S
AWAY_AGAIN = replace(AWAY, absent_at=LATER)
ADDRESS = "10.0.0.2"
WATCHED = replace(AWAY, peer_id=peer_id(2), addresses=(ADDRESS,), absent_at=1000.0)


def replaced(*, offline: bool) -> Pool:
    pool = Pool(3)
    pool.volume("v", "node1:/b", "node2:/b", replica=2)
    pool.do("volume-start", volume="v")
    if offline:
        pool.online.discard(peer_id(2))
    places = {"src_peerid": "node2", "src_brickpath": "/b", "dst_peerid": "node3"}
    done = pool.do("volume-replace-brick", volume="v", dst_brickpath="/b", **places)
    assert done.outcome == "done"
    return pool


def test_only_a_brick_that_nobody_could_stop_is_recorded():
    (former,) = records.former_bricks(replaced(offline=True).view(), "v")
    assert (former.index, former.name, former.peer_id) == (1, "node2:/b", peer_id(2))
    assert records.former_bricks(replaced(offline=False).view(), "v") == ()


def test_a_moved_brick_is_recorded_after_other_changes_of_the_same_plan():
    pool = replaced(offline=False)
    pool.online.discard(peer_id(3))
    view = pool.view()
    volume = view.volume("v")
    moved = with_brick(volume, volume.subvols[0].bricks[1].id, peer_id=peer_id(2))
    changes = (
        plan.delete(model.brick_key(peer_id(3), "/b")),
        plan.put(view, model.volume_key("v"), moved),
    )
    amended = former_bricks.note_former_bricks(view, plan.Request(), plan.Plan(changes=changes))
    assert amended.changes[-1].key == records.FORMER + "v"


def test_health_reports_a_former_brick_from_the_return_of_its_server():
    pool = replaced(offline=True)
    assert list(former_bricks._findings(pool.view())) == []
    pool.store(records.FORMER + "v", records.FormerBricks(volume="v", bricks=(STRAY,)))
    (finding,) = former_bricks._findings(pool.view())
    assert "node3:/b of volume v may miss writes; a client on old" in finding.what


@pytest.mark.parametrize(
    ("successor", "others", "is_online", "expected"),
    [
        ([], [["other"]], False, Sighting(False, "")),
        ([], [["other"]], True, Sighting(True, "")),
        ([], [[], ["old"]], False, Sighting(True, "old")),
        (["old"], [["old"]], False, Sighting(True, "")),
        (None, [["old"]], False, Sighting(True, None)),
        ([], [], False, Sighting(False, None)),
    ],
)
def test_a_client_that_misses_the_successor_has_the_old_graph(
    successor, others, is_online, expected
):
    assert sighting({"old"}, successor, others, is_online=is_online) == expected


@pytest.mark.parametrize(
    ("former", "seen", "now", "expected"),
    [
        pytest.param(AWAY, Sighting(False, ""), 200.0, (AWAY, False), id="away"),
        pytest.param(AWAY, Sighting(False, ""), 100.0 + WATCH_S, (None, False), id="gone"),
        pytest.param(AWAY, Sighting(True, None), 200.0, (BACK, False), id="returns"),
        pytest.param(BACK, Sighting(True, ""), LATER - 1, (BACK, False), id="settles"),
        pytest.param(BACK, Sighting(True, None), LATER, (BACK, False), id="unknown"),
        pytest.param(BACK, Sighting(True, ""), LATER, (None, True), id="settled"),
        pytest.param(BACK, Sighting(True, "old"), LATER, (STRAY, True), id="a client stays"),
        pytest.param(STRAY, Sighting(True, "old"), LATER, (STRAY, False), id="it is still there"),
        pytest.param(STRAY, Sighting(False, ""), LATER, (AWAY_AGAIN, True), id="it has left"),
    ],
)
def test_a_check_follows_the_last_write_that_can_have_missed(former, seen, now, expected):
    assert advance(former, seen, now, absent_at=190.0) == expected


class Successor:
    """The features' context on node3, whose brick has replaced that of node2.

    `clients` holds the client addresses of each brick that answers, by the number of its peer.
    """

    def __init__(self, patch: pytest.MonkeyPatch, *formers: records.FormerBrick) -> None:
        self.pool = replaced(offline=True)
        self.pool.store(records.FORMER + "v", records.FormerBricks(volume="v", bricks=formers))
        self.peer_id = peer_id(3)
        self.view = self.pool.view
        self.store = SimpleNamespace(commit=self._commit)
        self.clients = {1: [], 3: []}
        self.silent_s = 0.0
        self.formers_at_commits = []
        self._now = 0.0
        self._watch = former_bricks.Watch(self)
        patch.setattr(former_bricks, "time", SimpleNamespace(time=lambda: self._now))

    def look(self, now: float) -> float | None:
        self._now = now
        return asyncio.run(self._watch.reconcile(Key("v", WATCHED.name)))

    def formers(self) -> tuple[records.FormerBrick, ...]:
        return records.former_bricks(self.view(), "v")

    def online(self) -> set[str]:
        return self.pool.online

    def bricks(self, volume: model.Volume) -> list[model.Brick]:
        return [brick for brick in volume.bricks() if brick.peer_id == self.peer_id]

    async def _commit(self, commit, timeout_s):
        self.formers_at_commits.append(self.formers())
        return self.pool.commit(commit)

    async def query_peers(self, volume, name, arguments, *, peers, timeout_s):
        answers = dict.fromkeys(peers, Answered(error="no answer"))
        brick_ids = {brick.peer_id: brick.id for brick in volume.bricks()}
        for number, addresses in self.clients.items():
            silences = dict.fromkeys(addresses, self.silent_s)
            answers[peer_id(number)] = Answered(value={brick_ids[peer_id(number)]: silences})
        return answers


def test_the_check_covers_the_whole_absence_and_is_stored_before_the_watch_ends(monkeypatch):
    former = replace(WATCHED, returned_at=5000.0)
    successor = Successor(monkeypatch, former)
    successor.clients = {1: [ADDRESS], 3: [ADDRESS]}
    successor.look(5000.0 + SETTLE_S)
    due = records.due_of(successor.view(), "v")
    assert (due.crashed, due.missed_since) == ((peer_id(3),), 1000.0 - former_bricks.CLOCK_MARGIN_S)
    assert successor.formers_at_commits == [(former,), (former,)]
    assert successor.pool.get(records.FORMER + "v") is None
    assert successor.look(6000.0) is None


def test_a_client_that_reaches_only_the_other_bricks_keeps_the_watch_going(monkeypatch):
    former = replace(WATCHED, returned_at=5000.0)
    successor = Successor(monkeypatch, former)
    successor.clients[1] = [ADDRESS]
    successor.look(5000.0 + SETTLE_S)
    assert successor.formers() == (replace(former, stray=ADDRESS),)
    assert records.due_of(successor.view(), "v") is not None


def test_only_a_client_that_was_heard_after_the_replacement_proves_a_return(monkeypatch):
    successor = Successor(monkeypatch, WATCHED)
    successor.clients[1] = [ADDRESS]
    successor.silent_s = 15.0
    successor.look(WATCHED.absent_at + 5)
    assert successor.formers() == (WATCHED,)
    successor.look(WATCHED.absent_at + 16)
    assert successor.formers()[0].returned_at


def test_the_absence_lasts_until_the_last_look_that_the_bricks_answered(monkeypatch):
    """A client may have written to the former brick while the other bricks were silent."""
    successor = Successor(monkeypatch, WATCHED)
    successor.look(2000.0)
    assert successor.formers() == (WATCHED,)
    del successor.clients[1]
    successor.look(3000.0)
    successor.pool.online.add(peer_id(2))
    successor.look(4000.0)
    assert successor.formers() == (replace(WATCHED, absent_at=2000.0, returned_at=4000.0),)


@pytest.mark.parametrize("is_address_reused", [False, True])
def test_a_detached_server_is_watched_until_another_peer_has_its_address(
    monkeypatch, is_address_reused
):
    successor = Successor(monkeypatch, WATCHED)
    assert successor.pool.do("peer-remove", peer="node2", force=True).outcome == "done"
    if is_address_reused:
        newcomer = peer_record(4, addresses=(f"{ADDRESS}:24008",))
        successor.pool.store(model.peer_key(newcomer.id), newcomer)
    successor.look(2000.0)
    assert successor.formers() == (() if is_address_reused else (WATCHED,))


def test_the_clients_are_watched_closely_on_the_first_day(monkeypatch):
    successor = Successor(monkeypatch, WATCHED)
    assert successor.look(2000.0) == former_bricks.LOOK_S
    assert successor.look(2000.0 + former_bricks.DAY_S) == former_bricks.LATER_LOOK_S


def test_the_watch_pauses_while_the_volume_is_stopped(monkeypatch):
    successor = Successor(monkeypatch, STRAY)
    stopped = replace(successor.view().volume("v"), state=model.VolumeState.STOPPED)
    successor.pool.store(model.volume_key("v"), stopped)
    assert successor.look(2000.0) is None
    assert successor.formers() == (STRAY,)
    assert list(former_bricks._findings(successor.view())) == []


def test_a_former_brick_without_a_finding_hides_no_other_one():
    pool = replaced(offline=True)
    for name, formers in (("deleted", (BACK,)), ("v", (AWAY, BACK))):
        pool.store(records.FORMER + name, records.FormerBricks(volume=name, bricks=formers))
    assert len(list(former_bricks._findings(pool.view()))) == 1


@pytest.mark.parametrize(
    ("volume", "indices"),
    [
        (shaped(), [2]),
        (shaped(state=model.VolumeState.STOPPED), []),
        (shaped("distribute"), []),
    ],
)
def test_only_a_moved_brick_of_a_running_set_is_watched(volume, indices):
    pool = Pool(4)
    pool.online -= {peer_id(2), peer_id(3)}
    moved = with_brick(volume, "b3", peer_id=peer_id(4))
    formers = former_bricks._left_running(pool.view(), volume, moved)
    assert [former.index for former in formers] == indices


def test_a_brick_that_does_not_answer_differs_from_one_without_clients(monkeypatch):
    async def connected_clients(volume, brick, processes):
        return {"b1": [(ADDRESS, "fuse")], "b2": [], "b3": None}[brick.id]

    monkeypatch.setattr(former_bricks, "connected_clients", connected_clients)
    context = SimpleNamespace(bricks=model.Volume.bricks, processes=None)
    found = asyncio.run(former_bricks._client_addresses(context, shaped(), Nothing()))
    assert found == {"b1": [ADDRESS], "b2": []}
