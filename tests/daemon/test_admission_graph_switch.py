"""A command that gives clients a new graph waits for needed daemons, and respects open files."""

from types import SimpleNamespace
from typing import Any

import pytest
from evacuation_kit import Fleet
from pool_kit import host, peer_id

from bench.simulation.store.simworld import SimLoop
from gd2raft.core import model
from gd2raft.core.guards.consent import NONE, OPEN_FILES_HEADER, UNATTENDED, Consent, settle
from gd2raft.core.plan import Conflict, Plan
from gd2raft.core.volumes.open_files import PROTECT
from gd2raft.daemon.admission import graph_switch
from gd2raft.daemon.admission.graph_switch import ELECTION_S, ERRORS, SPLIT_BRAIN, WAIT_S
from gd2raft.gluster.rebalance.brick_readiness import AGAIN_S
from gd2raft.tasks import loop_time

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
        self.store.status = lambda: SimpleNamespace(quorum=self.has_quorum, voters=(), leader="")

    def run(self, work: Any) -> Any:
        loop = SimLoop()
        loop.now = 100.0
        try:
            return loop.run_until_complete(work)
        finally:
            self.waited_s = loop.now - 100.0
            loop.close()

    def admit(self, plan: Plan, consent: Consent = NONE, timeout_s: float = 60):
        self.timeout_s = timeout_s
        found = self.run(self.examine(plan, consent))
        return settle(self.view(), found, consent).warnings

    def new_graph(self) -> Plan:
        return self.pool.plan("volume-set", volume="v", options={"performance.io-cache": "on"})

    def eviction(self) -> dict[str, str]:
        return {"volume": "v", "src_peerid": host(2), "src_brickpath": self.brick(2).path}

    def protect(self) -> None:
        assert self.pool.do("volume-set", None, volume="v", options={PROTECT: "on"})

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
    with pytest.raises(Conflict, match="/db"):
        peer.admit(plan)
    with pytest.raises(Conflict, match="/db"):
        peer.run(graph_switch.look_again(peer, plan, NONE, is_final=False))
    (warning,) = peer.admit(plan, UNATTENDED)
    assert "/db" in warning


def test_a_standing_consent_starts_a_job_but_does_not_release_its_graph(peer):
    peer.pool.do("volume-create", None, name="v", bricks=[f"{host(n)}:/b" for n in (1, 2)])
    peer.pool.do("volume-start", None, volume="v")
    peer.pool.do("volume-set", None, volume="v", options={"user.accept": "open-files,mounts"})
    peer.in_use.add("v")
    assert any("/db" in text for text in peer.admit(peer.pool.plan("rebalance-start", volume="v")))
    peer.pool.do("rebalance-start", None, volume="v")
    graph = peer.pool.plan("volume-refresh-layouts", volume="v")
    with pytest.raises(Conflict, match="/db") as raised:
        peer.admit(graph)
    assert "user.accept" not in raised.value.hint
    with pytest.raises(Conflict, match="/db"):
        peer.run(graph_switch.look_again(peer, graph, NONE, is_final=True))
    peer.in_use.clear()
    assert peer.admit(graph) == []


def test_a_log_file_is_only_a_remark_unless_the_volume_is_protected(peer):
    peer.create("v", (1, 2, 3), replica=3)
    peer.logging.add("v")
    (warning,) = peer.admit(peer.new_graph())
    assert "/log" in warning
    peer.protect()
    with pytest.raises(Conflict, match="/log") as raised:
        peer.admit(peer.new_graph(), UNATTENDED)
    assert raised.value.code == "open-files-protected"


@pytest.mark.parametrize(
    ("shape", "kind", "danger"),
    [({"replica": 2}, "split-brain", SPLIT_BRAIN), ({}, "mounts", ERRORS)],
    ids=["replica", "distribute"],
)
def test_a_missing_daemon_is_a_harm_only_while_a_mount_uses_its_brick(peer, shape, kind, danger):
    bricks = [f"{host(number)}:/b" for number in (1, 2)]
    peer.pool.do("volume-create", None, name="v", bricks=bricks, **shape)
    peer.pool.do("volume-start", None, volume="v")
    plan = peer.new_graph()
    peer.switch_off(2)
    peer.mounted.add("v")
    assert danger in peer.admit(plan)[0], "the server is dead"
    peer.listening.add(peer_id(2))
    with pytest.raises(Conflict) as raised:
        peer.admit(plan)
    assert raised.value.fields["harms"] == kind
    peer.mounted.clear()
    assert danger in peer.admit(plan)[0]


def test_a_script_may_fail_a_device_of_a_protected_volume(peer):
    peer.create("v", (1, 2, 3), replica=3)
    peer.protect()
    peer.in_use.add("v")
    plan = peer.pool.plan("device-edit", peer=host(2), device="/disk", state="failed")
    (warning,) = peer.admit(plan)
    assert "stays for now" in warning and "/db" in warning


@pytest.mark.parametrize(
    ("consent", "is_refused", "is_refused_if_protected"),
    [(NONE, True, True), (UNATTENDED, False, True), (OPEN_FILES_HEADER["accept"], False, False)],
)
def test_the_last_look_refuses_a_file_that_was_opened_since(
    peer, consent, is_refused, is_refused_if_protected
):
    def refuses() -> bool:
        try:
            peer.run(graph_switch.look_again(peer, peer.new_graph(), consent, is_final=True))
        except Conflict:
            return True
        return False

    peer.create("v", (1, 2, 3), replica=3)
    assert not refuses()
    peer.in_use.add("v")
    assert refuses() == is_refused
    peer.protect()
    assert refuses() == is_refused_if_protected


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
    warning = peer.admit(plan)[0]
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
