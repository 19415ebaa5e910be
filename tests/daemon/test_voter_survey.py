"""In a large pool, the cluster status queries only the voters that the leader found troubled."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from gd2raft.core.findings import ASKED_MAX
from gd2raft.daemon.controllers.voter_survey import VoterSurvey
from gd2raft.daemon.rest_backend import DaemonApi
from gd2raft.log_shipping.feed import state_message
from gd2raft.peers.membership.online_peers import STATE_VALID_S, OnlinePeers
from gd2raft.rpc.methods import Notice, PeerState

pytestmark = pytest.mark.fast

STATES = {
    "well": PeerState("follower", 1, 1, 1),
    "full": PeerState("follower", 1, 1, 1, disk_full=True),
    "noted": PeerState("follower", 1, 1, 1, notices=[Notice("TASK_FAILING", "noted", "why")]),
    "silent": None,
}
VOTERS = ["leader", *STATES]


def parts(learners: int) -> tuple[Mock, Mock, Mock]:
    """Return the pool, the peer client and the machine of a leader."""
    members = frozenset([*VOTERS, *map(str, range(learners))])
    member = Mock(
        members=lambda: members, online=lambda: members, known_voters=lambda: VOTERS, notices=list
    )
    member.store.status.return_value = Mock(leader="leader", disk_full=False)
    peers = Mock(report=AsyncMock(side_effect=STATES.get))
    return Mock(member=member, peer_id="leader"), peers, Mock(notices=AsyncMock(return_value=[]))


@pytest.mark.parametrize(
    ("learners", "found"), [(0, None), (ASKED_MAX, ["full", "noted", "silent"])]
)
def test_only_the_leader_of_a_large_pool_keeps_a_survey(learners, found) -> None:
    pool, peers, machine = parts(learners)
    controller = VoterSurvey(pool, peers, machine).controller()
    repeats = asyncio.run(controller.reconcile(Mock())) is not None
    assert pool.member.found_troubled == found and repeats == bool(learners)
    asyncio.run(controller.stop(Mock()))
    assert pool.member.found_troubled is None


@pytest.mark.parametrize(
    ("troubled", "age_s", "queries"),
    [([], 0, 0), (["full"], 0, 1), (None, 0, 4), ([], STATE_VALID_S + 1, 4)],
    ids=["healthy", "a full disk", "an older upstream", "a silent upstream"],
)
def test_voters_are_queried_unless_known_to_be_healthy(troubled, age_s, queries) -> None:
    pool, peers, machine = parts(ASKED_MAX)
    heard = OnlinePeers("0")
    heard.hear(state_message(("leader", 1, True, VOTERS, 0, troubled), None, frozenset()), 0)
    pool.member.troubled_voters = lambda: heard.reported_troubled(age_s)
    pool.member.log_traffic.is_cut_off = lambda: False
    api = Mock(_pool=pool, _peers=peers, _machine=machine, peer_id="leader")
    reports = asyncio.run(DaemonApi.peer_reports(api, only_troubled=True))
    assert peers.report.call_count == queries
    assert reports.full_disks == ({"full"} if queries else set())
