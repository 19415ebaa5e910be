"""A zone enters maintenance whole or not at all, and only while its volumes can spare it."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest
from devices_kit import refused
from evacuation_kit import Fleet
from msgspec.structs import replace
from pool_kit import peer_id, peer_record

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.copies.brick_survey import BrickReport, Survey
from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.pool.links import Faults as LinkFaults
from gd2raft.core.records import Maintenance
from gd2raft.features.maintenance import health, zone_commands
from gd2raft.features.maintenance.obstacles import Obstacle
from gd2raft.features.maintenance.verdict import Stop, verdict_of
from gd2raft.features.maintenance.zone_commands import Judgement, judgement_of
from gd2raft.gluster.evidence import zone_reports
from gd2raft.gluster.survey import Surveyor
from gd2raft.store.interface import StoreError

pytestmark = pytest.mark.fast
ENTER = "zone-maintenance-enter"


@pytest.fixture
def fleet() -> Fleet:
    fleet = Fleet(6, "abcabc")
    fleet.create("v", (1, 2, 3), replica=3)
    fleet.create("w", (4, 5, 6), replica=3)
    return fleet


def peers_of(fleet: Fleet, zone: str) -> set[str]:
    return {peer.id for peer in lookup.zone(fleet.view(), zone)}


def survey(fleet: Fleet, zone: str, voters: tuple[str, ...] = ()) -> Survey:
    surveyor = Surveyor(fleet.view, fleet.online, fleet, voters)
    return asyncio.run(surveyor.around_zone(fleet.view(), zone, peers_of(fleet, zone)))


def judged(fleet: Fleet, zone: str, accept: tuple[str, ...] = (), **more: Any) -> Judgement:
    stop = Stop(peers_of(fleet, zone), fleet.online(), accept=accept)
    return judgement_of(fleet.view(), survey(fleet, zone, **more), stop)


def enter(fleet: Fleet, zone: str, accept: tuple[str, ...] = ()) -> None:
    request = {"zone": zone, "accept": list(accept), "judgement": judged(fleet, zone, accept)}
    assert fleet.pool.do(ENTER, None, **request).outcome == "done"


def in_maintenance(fleet: Fleet) -> set[str]:
    return {peer.id for peer in fleet.view().peers() if peer.in_maintenance}


def test_all_peers_of_a_zone_enter_and_leave_together(fleet: Fleet) -> None:
    enter(fleet, "b")
    assert in_maintenance(fleet) == peers_of(fleet, "b")
    (notice,) = health.CHECK.find(fleet.view())
    assert notice.command == "gd2 peer maintenance zone b exit --wait"
    why = refused(fleet.pool, ENTER, zone="c", judgement=judged(fleet, "c"))
    assert why.code == "not-ok-to-stop" and why.message.startswith("zone c cannot be stopped now")
    assert fleet.pool.do("zone-maintenance-exit", None, zone="b").outcome == "done"
    assert in_maintenance(fleet) == set()


def test_one_needed_brick_keeps_the_whole_zone_in_service(fleet: Fleet) -> None:
    fleet.stale.add(fleet.brick(4, "w").id)
    why = refused(fleet.pool, ENTER, zone="b", judgement=judged(fleet, "b"))
    assert "volume w" in why.message and "volume v" not in why.message
    assert why.fields["waiting-helps"] == "true" and in_maintenance(fleet) == set()


def test_a_set_that_cannot_lose_the_zone_must_be_accepted(fleet: Fleet) -> None:
    fleet.create("uneven", (1, 2, 5), replica=3)
    assert (
        "`accept uneven`" in refused(fleet.pool, ENTER, zone="b", judgement=judged(fleet, "b")).hint
    )
    enter(fleet, "b", accept=("uneven",))


def test_a_zone_with_most_voters_is_refused(fleet: Fleet) -> None:
    judgement = judged(fleet, "b", voters=(peer_id(1), peer_id(2), peer_id(5)))
    assert "voters" in refused(fleet.pool, ENTER, zone="b", judgement=judgement).message


def test_two_zones_cannot_count_on_each_other(fleet: Fleet) -> None:
    earlier = judged(fleet, "c")
    enter(fleet, "b")
    assert refused(fleet.pool, ENTER, zone="c", judgement=earlier).code == "not-ok-to-stop"


def test_a_judgement_does_not_cover_what_has_changed_since(fleet: Fleet) -> None:
    earlier = judged(fleet, "b")
    fleet.create("new", (1, 2, 3), replica=3)
    assert "volume new" in refused(fleet.pool, ENTER, zone="b", judgement=earlier).message
    earlier = judged(fleet, "b")
    fleet.pool.store(model.volume_key("v"), replace(fleet.volume(), metadata={"a": "b"}))
    assert "volume v" in refused(fleet.pool, ENTER, zone="b", judgement=earlier).message
    earlier = judged(fleet, "b")
    fleet.edit_peer(3, zone="b")
    assert refused(fleet.pool, ENTER, zone="b", judgement=earlier).code == "not-ok-to-stop"


def test_a_zone_does_not_take_over_the_maintenance_of_one_of_its_peers(fleet: Fleet) -> None:
    assert fleet.pool.do("peer-maintenance-enter", None, peer="node2", force=True).outcome == "done"
    why = refused(fleet.pool, ENTER, zone="b", judgement=judged(fleet, "b"))
    assert why.code == "in-maintenance" and "maintenance node2 exit" in why.hint
    fleet.edit_peer(5, maintenance=Maintenance(since=1.0))
    assert "maintenance zone b exit" in refused(fleet.pool, ENTER, zone="b", force=True).hint


def test_force_overrides_the_judgement(fleet: Fleet) -> None:
    assert fleet.pool.do(ENTER, None, zone="b", force=True, keep_bricks=True).outcome == "done"
    record = Maintenance(since=fleet.pool.now, keep_bricks=True)
    assert [peer.maintenance for peer in lookup.zone(fleet.view(), "b")] == [record] * 2


def test_only_the_peers_in_maintenance_return_and_they_heal_first(fleet: Fleet) -> None:
    fleet.edit_peer(2, maintenance=Maintenance(since=1.0))
    assert fleet.pool.do("zone-maintenance-exit", None, zone="b").outcome == "done"
    states = [peer.maintenance for peer in lookup.zone(fleet.view(), "b")]
    assert states == [Maintenance(since=1.0, healing=True), None]
    assert not fleet.pool.plan("zone-maintenance-exit", zone="b").changes


def test_a_judgement_outlasts_the_return_of_a_peer_but_not_the_loss_of_a_voter(
    fleet: Fleet,
) -> None:
    fleet.pool.store(model.peer_key(peer_id(7)), peer_record(7, maintenance=Maintenance(since=1.0)))
    earlier = judged(fleet, "b", voters=(peer_id(1), peer_id(2), peer_id(3)))
    fleet.pool.plan(ENTER, zone="b", judgement=earlier)
    fleet.edit_peer(7, maintenance=None)
    fleet.pool.plan(ENTER, zone="b", judgement=earlier)
    fleet.switch_off(3)
    assert "voters" in refused(fleet.pool, ENTER, zone="b", judgement=earlier).message


def test_a_long_list_of_obstacles_keeps_those_that_last(
    fleet: Fleet, monkeypatch: pytest.MonkeyPatch
) -> None:
    lasting = Obstacle(reason="voters", what="", do="")
    found = [replace(lasting, waiting_helps=True)] * zone_commands.OBSTACLES_MAX + [lasting]
    monkeypatch.setattr(zone_commands, "judge", lambda *_: verdict_of(found))
    obstacles = judged(fleet, "b").obstacles
    assert (len(obstacles), obstacles[0]) == (zone_commands.OBSTACLES_MAX, lasting)


def test_the_initiator_asks_the_bricks_unless_they_keep_running_or_it_is_forced(
    fleet: Fleet,
) -> None:
    async def without_quorum(timeout_s: float) -> None:
        raise StoreError("no quorum")

    async def faults_among_voters() -> LinkFaults:
        return LinkFaults()

    def prepared(**fields: Any) -> Judgement:
        request = fleet.pool.request(ENTER, zone="b", **fields)
        return asyncio.run(zone_commands.ADMISSION.prepare(fleet, request)).judgement

    revision = fleet.pool.state.revision
    fleet.store = SimpleNamespace(
        **vars(fleet.store), revision=revision, linearizable=without_quorum
    )
    fleet.faults_among_voters = faults_among_voters
    fleet.stale.add(fleet.brick(1).id)
    assert prepared(force=True) == Judgement()
    assert not prepared(keep_bricks=True).obstacles and not fleet.queries.total()
    assert [obstacle.volume for obstacle in prepared().obstacles] == ["v"]


def test_a_zone_is_surveyed_with_one_query_for_each_peer_and_the_same_result(fleet: Fleet) -> None:
    for number in range(5):
        fleet.create(f"more{number}", (1, 2, 3), replica=3)
    fleet.stale.add(fleet.brick(1).id)
    fleet.stopped.add(fleet.brick(3, "more0").id)
    fleet.switch_off(6)
    found = survey(fleet, "b")
    assert fleet.queries == {"zone-copies": 6} and len(found.faults) == 3
    one_by_one = Surveyor(fleet.view, fleet.online, fleet, ()).around_peers(peers_of(fleet, "b"))
    assert found == asyncio.run(one_by_one)


@pytest.mark.parametrize("flaw", [{"revision": 1}, {"needs_search": True}, {"bricks": {}}])
def test_a_volume_that_a_reply_does_not_settle_is_examined_by_itself(
    fleet: Fleet, flaw: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    clean = {peer: fleet._reports_of(peer) for peer in fleet.online()}
    clean[peer_id(1)]["v"] = replace(clean[peer_id(1)]["v"], **flaw)
    monkeypatch.setattr(fleet, "_reports_of", clean.get)
    fleet.stale.add(fleet.brick(3).id)
    assert list(survey(fleet, "b").faults) == [fleet.brick(3).id]
    assert fleet.queries["brick-copies"] == 3


@pytest.mark.parametrize("marks", [Marks(more=True), Marks(more=False, versions={"f": (1, 1)})])
def test_a_peer_does_not_pass_off_a_sample_of_its_backlog_as_the_whole(marks: Marks) -> None:
    assert zone_reports._without_backlog(1, {"b": BrickReport(marks=marks)}).needs_search
