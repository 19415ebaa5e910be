"""A peer knows who is online only from a current report that comes from a leader."""

from types import SimpleNamespace

import pytest

from gd2raft.peers.links import log_traffic
from gd2raft.peers.links.log_traffic import LogTraffic
from gd2raft.peers.membership.online_peers import STATE_VALID_S, OnlinePeers
from gd2raft.rpc.methods import PoolState

pytestmark = pytest.mark.fast


class Voter:
    """A voter that started at the time 0. Its store names a leader and sees a quorum."""

    def __init__(self) -> None:
        self.now = 0.0
        self.reports = OnlinePeers("me")
        status = SimpleNamespace(role="follower", leader="leader", quorum=True)
        store = SimpleNamespace(status=lambda: status)
        member = SimpleNamespace(began_at=0.0, online_peers=self.reports, store=store)
        self.traffic = LogTraffic(member)

    def hears(self, leader: str) -> None:
        self.reports.hear(PoolState(leader, 1, True, [], []), self.now)


@pytest.fixture
def voter(monkeypatch: pytest.MonkeyPatch) -> Voter:
    voter = Voter()
    monkeypatch.setattr(log_traffic, "loop_time", lambda: voter.now)
    return voter


def test_a_voter_is_cut_off_once_the_leaders_report_has_expired(voter: Voter) -> None:
    voter.now = 100.0
    voter.hears("leader")
    assert voter.traffic.knows_who_is_online() and not voter.traffic.is_cut_off()
    voter.now += STATE_VALID_S + 1
    assert voter.traffic.is_cut_off() and not voter.traffic.knows_who_is_online()


def test_a_report_without_a_leader_says_nothing_about_the_others(voter: Voter) -> None:
    voter.hears("")
    assert not voter.traffic.knows_who_is_online()


def test_a_starting_peer_and_a_former_leader_get_time_to_connect(voter: Voter) -> None:
    voter.now = 1.0
    assert not voter.traffic.is_cut_off() and not voter.traffic.knows_who_is_online()
    voter.now = 100.0
    voter.traffic.role_changed(was_leader=True)
    assert not voter.traffic.is_cut_off()
    voter.now += STATE_VALID_S + 1
    assert voter.traffic.is_cut_off()
