"""A command that gives clients a new graph waits for needed daemons, and respects open files."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest
from evacuation_kit import Fleet
from pool_kit import host, peer_id
from shapes_kit import report_offline

from gd2raft.core import model
from gd2raft.core.plan import Conflict, Plan
from gd2raft.core.records import Drain
from gd2raft.core.volumes.open_files import PROTECT, Consent
from gd2raft.daemon.admission import graph_switch
from gd2raft.daemon.admission.graph_switch import ELECTION_S, ERRORS, SPLIT_BRAIN, WAIT_S
from gd2raft.daemon.registry import commands
from gd2raft.gluster.rebalance.brick_readiness import AGAIN_S
from gd2raft.tasks import loop_time
from tests.store.simworld import SimLoop

pytestmark = pytest.mark.fast


class Initiator(Fleet):
    """The first peer, on a virtual clock. `crashed` has the peers that only appear to be online."""

    def __init__(self) -> None:
        super().__init__(4)
        self.crashed: set[str] = set()
        self.asked: list[str] = []
        self.return_after_s = 1000.0
        self.has_quorum = True
        self.waited_s = 0.0
        self.store.status = lambda: SimpleNamespace(quorum=self.has_quorum)
        self.check = graph_switch.GraphCheck(self, SimpleNamespace(commands=commands()), self)

    def run(self, work: Any) -> Any:
        loop = SimLoop()
        loop.now = 100.0
        try:
            return loop.run_until_complete(work)
        finally:
            self.waited_s = loop.now - 100.0
            loop.close()

    def admit(self, plan: Plan | None, consent: Consent = Consent.ASK, timeout_s: float = 60):
        return self.run(self.check.admit(plan, consent, timeout_s))

    def new_graph(self) -> Plan:
        return self.pool.plan("volume-set", volume="v", options={"features.shard": "on"})

    def eviction(self) -> dict[str, str]:
        return {"volume": "v", "src_peerid": host(2), "src_brickpath": self.brick(2).path}

    def protect(self) -> None:
        assert self.pool.do("volume-set", None, volume="v", options={PROTECT: "on"})

    def refuses_own_move(self) -> bool:
        request = self.pool.request("volume-replace-brick", **self.eviction())
        try:
            self.run(self.check.admit_own("volume-replace-brick", request))
        except Conflict:
            return True
        return False

    async def is_alive(self, peer: model.Peer) -> bool:
        self.asked.append(peer.name)
        return peer.id not in self.crashed

    async def without_port(self, _view: object, bricks: list[model.Brick]) -> list[model.Brick]:
        return bricks if loop_time() - 100.0 < self.return_after_s else []


@pytest.fixture
def peer(monkeypatch) -> Initiator:
    initiator = Initiator()
    monkeypatch.setattr(graph_switch, "without_port", initiator.without_port)
    return initiator


def test_open_files_refuse_a_new_graph_unless_the_caller_consents(peer):
    peer.create("v", (1, 2, 3), replica=3)
    plan = peer.new_graph()
    assert peer.admit(plan) == []
    peer.in_use.add("v")
    assert peer.admit(None) == []
    with pytest.raises(Conflict, match="/db"):
        peer.admit(plan)
    with pytest.raises(Conflict, match="/db"):
        peer.run(peer.check.admit_again(plan, Consent.ASK))
    (warning,) = peer.admit(plan, Consent.WARN)
    assert "/db" in warning


def test_a_script_may_fail_a_device_of_a_protected_volume(peer):
    peer.create("v", (1, 2, 3), replica=3)
    peer.protect()
    peer.in_use.add("v")
    plan = peer.pool.plan("device-edit", peer=host(2), device="/disk", state="failed")
    (warning,) = peer.admit(plan, Consent.WARN)
    assert "/db" in warning


@pytest.mark.parametrize(
    ("reason", "is_refused", "is_refused_if_protected"),
    [
        ("none", True, True),
        ("failed device", False, True),
        ("accepted drain", False, True),
        ("offline peer", False, False),
    ],
)
def test_the_daemon_endangers_open_files_only_for_a_reason(
    peer, reason, is_refused, is_refused_if_protected
):
    peer.create("v", (1, 2, 3), replica=3)
    assert not peer.refuses_own_move()
    peer.in_use.add("v")
    if reason == "failed device":
        peer.fail(2)
    elif reason == "accepted drain":
        peer.edit_peer(2, drain=Drain(since=1.0, ordered=1.0, accept=("v",)))
    elif reason == "offline peer":
        report_offline(peer.pool, 2)
    assert peer.refuses_own_move() == is_refused
    peer.protect()
    assert peer.refuses_own_move() == is_refused_if_protected


def test_a_command_is_judged_although_it_must_wait_for_an_offline_peer(peer):
    peer.create("v", (1, 2, 3), replica=3)
    peer.in_use.add("v")
    peer.switch_off(4)
    assert peer.refuses_own_move()


def test_the_first_volume_is_planned_only_on_request(peer):
    request = peer.pool.request("volume-create", name="v", bricks=["node1:/a", "node2:/b"])
    assert peer.check.expected_plan("volume-create", request, {}) is None
    plan = peer.check.expected_plan("volume-create", request, {}, always=True)
    assert model.volume_key("v") in {change.key for change in plan.changes}


def test_a_daemon_that_the_volume_can_spare_is_neither_asked_nor_awaited(peer):
    peer.create("v", (1, 2, 3), replica=3)
    plan = peer.new_graph()
    assert (peer.admit(plan), peer.asked) == ([], [])
    peer.switch_off(3)
    assert (peer.admit(plan), peer.asked, peer.waited_s) == ([], ["node2"], 0)


@pytest.mark.parametrize(
    ("has_quorum", "timeout_s", "expected_s"),
    [(True, 60, WAIT_S), (False, 60, ELECTION_S), (True, 6, 3)],
)
def test_a_needed_daemon_is_awaited_for_a_limited_time(peer, has_quorum, timeout_s, expected_s):
    peer.create("v", (1, 2), replica=2)
    plan = peer.new_graph()
    peer.switch_off(2)
    peer.has_quorum = has_quorum
    (warning,) = peer.admit(plan, timeout_s=timeout_s)
    assert "of node2 until" in warning and SPLIT_BRAIN in warning
    assert peer.waited_s == pytest.approx(expected_s, abs=1.1 * AGAIN_S)


def test_a_daemon_that_has_just_crashed_is_awaited_until_it_returns(peer):
    peer.create("v", (1, 2, 3), replica=3)
    plan = peer.new_graph()
    peer.switch_off(3)
    peer.crashed.add(peer_id(2))
    (warning,) = peer.admit(plan)
    assert "node2" in warning and "node3" in warning and ERRORS in warning
    peer.return_after_s = 4.0
    assert peer.admit(plan) == []
    assert peer.waited_s == pytest.approx(4.0, abs=AGAIN_S)


def test_a_brick_that_leaves_makes_the_others_needed_and_is_not_awaited_itself(peer):
    peer.create("v", (1, 2, 3), replica=3)
    plan = peer.pool.plan("volume-replace-brick", **peer.eviction())
    peer.switch_off(2)
    assert (peer.admit(plan), peer.waited_s) == ([], 0)
    peer.pool.online.add(peer_id(2))
    peer.crashed.add(peer_id(3))
    (warning,) = peer.admit(plan)
    assert "of node3 until" in warning and ERRORS in warning
