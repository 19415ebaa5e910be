"""The checks of ok-to-stop that rest on the stored state, and the advice that follows from them."""

import msgspec
import pytest
from moves_kit import bricks, ended, job, started
from pool_kit import Pool, peer_id

from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.brick_survey import BrickReport, Survey, revision_of, subvolume_faults
from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.copies.rating import Fault
from gd2raft.core.events import Event, text_of
from gd2raft.core.monitoring.pool import two_servers
from gd2raft.core.plan import Ids, Refused
from gd2raft.core.pool.links import Faults, Link, Pair, State
from gd2raft.core.pool.links import Survey as LinkSurvey
from gd2raft.core.transactions.command_events import about
from gd2raft.features.maintenance import commands, obstacles
from gd2raft.features.maintenance.verdict import Stop, Verdict, judge

pytestmark = pytest.mark.fast


def complete(pool: Pool) -> Survey:
    """Return a survey that found every brick complete."""
    view = pool.view()
    return Survey(volumes={volume.name: revision_of(view, volume) for volume in view.volumes()})


def verdict(pool: Pool, *numbers: int, accept: tuple[str, ...] = ()) -> Verdict:
    stop = Stop({peer_id(n) for n in numbers}, pool.online, accept=accept)
    return judge(pool.view(), complete(pool), stop)


def test_a_running_job_keeps_the_peers_of_its_volume_until_it_has_ended() -> None:
    pool = Pool(5)
    started(pool, *bricks(1, 2, 3, 4), replica=2)
    assert pool.do("rebalance-start", volume="v").outcome == "done"
    found = verdict(pool, 2, accept=("v",))
    (obstacle,) = found.obstacles
    assert (obstacle.reason, obstacle.brick, found.waiting_helps) == ("job", "node2:/b/2", True)
    assert "rebalance" in obstacle.what and job(pool).id in obstacle.do
    assert verdict(pool, 5).ok
    ended(pool)
    assert verdict(pool, 2).ok


def test_a_replica_set_keeps_either_both_bricks_or_its_thin_arbiter() -> None:
    pool = Pool(4)
    started(pool, *bricks(1, 2, 3), replica=2, thin_arbiter=1)
    assert verdict(pool, 2).ok and verdict(pool, 3).ok
    (together,) = verdict(pool, 2, 3).obstacles
    assert (together.reason, together.brick) == ("client-quorum", "node2:/b/2")
    assert verdict(pool, 2, 3, accept=("v",)).ok
    for offline, stopping in ((3, 2), (2, 3)):
        pool.online = {peer_id(n) for n in range(1, 5) if n != offline}
        (obstacle,) = verdict(pool, stopping, accept=("v",)).obstacles
        assert "thin arbiter" in obstacle.what
        assert verdict(pool, 4).ok


@pytest.mark.parametrize(("accept", "advised"), [([], "q,v"), (["v"], "v,q")])
def test_a_refusal_advises_to_accept_every_volume_without_redundancy(
    accept: list[str], advised: str
) -> None:
    pool = Pool(2)
    started(pool, *bricks(1))
    pool.volume("q", *bricks(1, name="q"), force=True)
    pool.do("volume-start", volume="q")
    request = commands.PeerMaintenanceEnter(peer="node1", accept=accept, survey=complete(pool))
    with pytest.raises(Refused) as refused:
        commands.plan_enter(pool.view(), request, pool.ids())
    assert refused.value.hint.count("`accept") == 1 and f"`accept {advised}`" in refused.value.hint
    request = msgspec.structs.replace(request, accept=advised.split(","))
    assert commands.plan_enter(pool.view(), request, pool.ids()).changes


def test_the_notice_for_two_servers_counts_the_bricks_that_maintenance_has_stopped() -> None:
    pool = Pool(2)
    started(pool, *bricks(1, 2), replica=2)
    (notice,) = two_servers.notice(pool.view(), [peer_id(2)])
    assert "Without node2, all volumes stay available." in notice.what
    assert pool.do("peer-maintenance-enter", peer="node1", force=True).outcome == "done"
    (notice,) = two_servers.notice(pool.view(), [peer_id(2)])
    assert "Without node2, clients lose access to v." in notice.what
    assert "Without node1, all volumes stay available." in notice.what


@pytest.mark.parametrize(
    ("online_s", "mounts", "hosts", "waits"),
    [(1, 3, 2, False), (1, 2, 2, True), (10, 2, 2, False), (10, 2, 1, True), (40, 0, 0, False)],
)
def test_a_new_brick_waits_briefly_for_connections_and_longer_for_client_machines(
    online_s: float, mounts: int, hosts: int, waits: bool
) -> None:
    volume = started(Pool(2), *bricks(1, 2), replica=2)
    old, new = volume.bricks()
    reports = {
        old.id: BrickReport(online=True, online_s=900, mounts=3, hosts=2, marks=Marks()),
        new.id: BrickReport(
            online=True, online_s=online_s, mounts=mounts, hosts=hosts, marks=Marks()
        ),
    }
    later = {brick: Marks() for brick in reports}
    faults = subvolume_faults(volume, volume.subvols[0], reports, {}, later)
    assert list(faults) == ([new.id] if waits else [])


def test_an_obstacle_names_the_peer_that_must_return_first() -> None:
    pool = Pool(3)
    started(pool, *bricks(1, 2, 3), replica=3)
    (volume,) = pool.view().volumes()
    first, _, third = volume.bricks()
    faults = {first.id: Fault(Copy.UNKNOWN, "is on an offline peer", passing=False)}
    (obstacle,) = obstacles.of_bricks(pool.view(), volume, faults, {third.id})
    assert obstacle.do == "The bricks on node1 must return first. See `gd2 health`."


def test_the_event_of_an_exit_after_a_plain_reboot_names_the_peer() -> None:
    view = Pool(2).view()
    request = commands.PeerMaintenanceExit(peer="node2")
    data = about(view, commands.plan_exit(view, request, Ids(lambda: "", 0.0)))
    event = Event(name="PEER_MAINTENANCE_EXIT", at=0.0, data=data)
    assert text_of(event) == "peer node2 was returned to service"


@pytest.mark.parametrize(
    "links",
    [
        LinkSurvey(links={Pair(peer_id(2), peer_id(3)): Link(State.SILENT, "no answer")}),
        LinkSurvey(behind={peer_id(3)}),
    ],
    ids=["a broken pair", "a voter that is behind"],
)
def test_a_voter_must_stay_while_the_other_two_cannot_work_together(links: LinkSurvey) -> None:
    pool = Pool(3)
    survey = Survey(voters=tuple(sorted(pool.online)))
    first = judge(pool.view(), survey, Stop({peer_id(1)}, pool.online, links=links.faults()))
    assert [obstacle.reason for obstacle in first.obstacles] == ["voters"]
    assert judge(pool.view(), survey, Stop({peer_id(3)}, pool.online, links=links.faults())).ok


@pytest.mark.parametrize(("flapping", "is_needed"), [(2, True), (4, True), (6, False), (1, False)])
def test_a_peer_whose_link_flaps_stands_in_for_no_brick_and_no_voter(
    flapping: int, is_needed: bool
) -> None:
    pool = Pool(6)
    started(pool, *bricks(1, 2, 3), replica=3)
    survey = msgspec.structs.replace(complete(pool), voters=tuple(map(peer_id, (1, 4, 5))))
    stop = Stop({peer_id(1)}, pool.online, links=Faults(flapping=(peer_id(flapping),)))
    found = judge(pool.view(), survey, stop)
    assert (found.ok, found.waiting_helps) == (not is_needed, is_needed)
    assert all(f"node{flapping} would be needed" in each.what for each in found.obstacles)
