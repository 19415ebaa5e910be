"""A volume is checked when a server returns whose brick was replaced in its absence."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from pool_kit import Pool, peer_id

from gd2raft.core import model
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.extension.controller import Key
from gd2raft.features.check import former_bricks, records
from gd2raft.features.check.former_bricks import SETTLE_S, WATCH_S, Sighting, advance, sighting
from gd2raft.queries.kind import Answered

pytestmark = pytest.mark.fast

AWAY = records.FormerBrick(index=1, name="node2:/b", peer_id="2", absent_at=100.0)
BACK = replace(AWAY, absent_at=190.0, returned_at=200.0)
STRAY = replace(BACK, stray="old")
LATER = 200.0 + SETTLE_S


def replaced(*, offline: bool, level: int = FEATURE_LEVEL) -> Pool:
    pool = Pool(3)
    pool.store(model.CLUSTER, model.Cluster(id="pool", feature_level=level))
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
    assert records.former_bricks(replaced(offline=True, level=9).view(), "v") == ()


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
        pytest.param(STRAY, Sighting(False, ""), LATER, (None, True), id="it has left"),
    ],
)
def test_a_check_follows_the_last_write_that_can_have_missed(former, seen, now, expected):
    assert advance(former, seen, now, absent_at=190.0) == expected


def test_the_check_covers_the_whole_absence_and_is_stored_before_the_watch_ends():
    pool = replaced(offline=True)
    former = replace(BACK, peer_id=peer_id(2), absent_at=1000.0, returned_at=5000.0)
    pool.store(records.FORMER + "v", records.FormerBricks(volume="v", bricks=(former,)))
    volume = pool.view().volume("v")
    formers_at_commits = []

    async def commit(commit, timeout_s):
        formers_at_commits.append(records.former_bricks(pool.view(), "v"))
        pool.commit(commit)
        return SimpleNamespace(outcome="done")

    async def query_peers(volume, name, arguments, *, peers, timeout_s):
        return {b.peer_id: Answered(value={b.id: ["old"]}) for b in volume.bricks()}

    context = SimpleNamespace(
        peer_id=peer_id(3),
        view=pool.view,
        online=lambda: pool.online,
        bricks=lambda _: [brick for brick in volume.bricks() if brick.peer_id == peer_id(3)],
        store=SimpleNamespace(commit=commit),
        query_peers=query_peers,
    )
    asyncio.run(former_bricks.Watch(context).reconcile(Key("v", former.name)))
    due = records.due_of(pool.view(), "v")
    assert (due.crashed, due.missed_since) == ((peer_id(3),), 1000.0 - former_bricks.CLOCK_MARGIN_S)
    assert formers_at_commits == [(former,), (former,)]
    assert records.former_bricks(pool.view(), "v") == ()
