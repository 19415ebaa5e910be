"""Networks that fail in part: health names the fault, and gives up no server that is running."""

import contextlib
import random
import signal
import time
from collections.abc import Iterator
from typing import Any

import pytest
from kit.machine import run_well
from kit.network import defaults, dns, firewall, health_says, healthy, ip, probe
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.chaos.lasting import GIVES_UP
from bench.chaos.network import Network, both_ways
from bench.rig.waiting import pause, until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

TYPE = "cluster.server-quorum-type"


def careful_findings(peer: Peer) -> list[dict[str, Any]]:
    """Return the peer's findings, none of which may give up a server."""
    found: list[dict[str, Any]] = peer.get("/v1/health")["findings"]
    assert not [each for each in found if GIVES_UP.search(each["do"] + each["command"])]
    return found


def by_role(pool: Pool) -> tuple[Peer, ...]:
    """Return the peers with the leader first."""
    leader = pool.leader()
    return leader, *(peer for peer in pool.peers if peer is not leader)


@contextlib.contextmanager
def separated(one: Peer, other: Peer) -> Iterator[None]:
    with (
        firewall(one.machine, f"ip saddr {other.address} drop"),
        firewall(other.machine, f"ip saddr {one.address} drop"),
    ):
        yield


def test_a_partial_partition_and_a_blocked_port_are_named_and_nobody_is_given_up(
    make_pool: MakePool,
) -> None:
    """The parts share one pool."""
    pool = make_pool(3, "namespaces").start().form()
    pool.made("v", replica=3)
    a_partial_partition_is_the_first_finding_everywhere(pool)
    pool.whole()
    a_blocked_peer_port_is_no_reason_for_a_recovery(pool)


def a_partial_partition_is_the_first_finding_everywhere(pool: Pool) -> None:
    leader, between, cut_off = by_role(pool)
    with separated(leader, cut_off):
        until(lambda: cut_off.status["cut-off"], "the peer misses the leader")
        health_says(leader, "PEER_OFFLINE", "its daemon is running")
        for peer in pool.peers:
            first = careful_findings(peer)[0]
            assert first["code"] == "PEER_UNREACHABLE"
            assert leader.address in first["what"] and cut_off.address in first["what"]
        found = careful_findings(cut_off)
        assert any("cannot reach the leader" in each["what"] for each in found)
        assert between.id not in [each["about"]["peer-id"] for each in found]
        assert "may be out of date" in cut_off.gd2("volume", "info", "v").err
        refused = cut_off.call("POST", "/v1/volumes/v/options", {"options": {"user.a": "1"}})
        assert refused.status == 503 and "cannot reach the leader" in refused.message


def a_blocked_peer_port_is_no_reason_for_a_recovery(pool: Pool) -> None:
    with contextlib.ExitStack() as rules:
        for peer in pool.peers:
            rules.enter_context(firewall(peer.machine, "tcp dport 24008 drop"))
        until(lambda: not any(peer.status["quorum"] for peer in pool.peers), "the quorum is lost")
        first = careful_findings(pool[0])[0]
        assert ":24008 does not answer" in first["what"] and "on port 24007" in first["what"]
        shown = pool[0].gd2_done("cluster", "recover", "show").out
        assert "not advised" in shown and ":24008" in shown and "Offline:   none" in shown


def test_a_learner_is_not_assured_by_a_firewall_that_rejects_its_connections(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2, "namespaces").start().form()
    voter, learner = by_role(pool)
    voter.gd2_done("volume", "create", "v", voter.brick("v"), "force")
    new_connections = "tcp dport { 24007, 24008 } tcp flags & (syn | ack) == syn"

    def may_lack_changes() -> bool:
        return learner.get("/v1/cluster/recovery")["changes-may-be-missing"]

    rule = f"ip saddr {learner.address} {new_connections} reject with tcp reset"
    with firewall(voter.machine, rule):
        voter.kill(signal.SIGTERM)
        until(lambda: not may_lack_changes(), "the learner has seen the voter exit")
        voter.start().ready()
        voter.gd2_done("volume", "set", "v", "user.alone", "1")
        assert may_lack_changes()


def test_a_switch_port_without_jumbo_frames_is_named_and_stops_no_brick(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces")
    for peer in pool.peers:
        peer.machine.set_switch_mtu(9000)
        ip(peer.machine, "link set eth0 mtu 9000 gso_max_segs 1")
        peer.altered(
            "from gd2raft.core.pool import server_quorum; server_quorum.GRACE_S = 5.0",
            after_imports=True,
        )
    pool.start().form().made("v", replica=3, options={TYPE: "server"})
    leader, other, narrow = by_role(pool)
    bricks = narrow.brick_pids()

    narrow.machine.set_switch_mtu(1500)
    health_says(other, "PEER_UNREACHABLE", narrow.address, "MTU of 9000")
    leader.gd2_done("volume", "set", "v", "user.note", "x" * 1000, "user.more", "y" * 1000)
    health_says(other, "PEER_BEHIND", narrow.address)
    ends_at = time.monotonic() + 20  # Every 15 seconds, a new connection delivers a heartbeat.
    while time.monotonic() < ends_at:
        refused = narrow.call("POST", "/v1/volumes/v/options", {"options": {"user.a": "1"}})
        assert refused.status == 503 and "user.a" not in leader.volumes()["v"]["options"]
        pause(0.2)
    for peer in pool.peers:
        assert "MTU of 9000" in careful_findings(peer)[0]["what"]
    assert narrow.get("/v1/cluster/recovery")["warning"]
    verdict = leader.get(f"/v1/peers/{other.id}/ok-to-stop", **{"keep-bricks": "true"})
    assert [each["reason"] for each in verdict["obstacles"]] == ["voters"]
    entered = leader.gd2("peer", "maintenance", other.address, "enter", "keep-bricks")
    assert "do not all reach each other" in entered.err

    narrow.restart().ready()  # No handshake completes any more.
    pause(10)
    assert narrow.brick_pids() == bricks
    narrow.machine.set_switch_mtu(9000)
    pool.whole()
    healthy(leader)


@pytest.mark.parametrize("one_way_s", [0.3, pytest.param(0.4, marks=pytest.mark.long)])
def test_a_peer_with_a_long_round_trip_comes_online_and_takes_bricks(
    make_pool: MakePool, one_way_s: float
) -> None:
    pool = make_pool(3, "namespaces").start().form()
    leader, _, far = by_role(pool)
    number = pool.peers.index(far)
    with Network([peer.machine.host for peer in pool.peers], random.Random(0)) as network:
        network.slow(both_ways([number], list({0, 1, 2} - {number})), (one_way_s, one_way_s))
        far.restart().ready()
        until(lambda: far.status["upstream"] == leader.id, "the peer follows the leader")
        pool.whole()
        pool.made("v", replica=3)
        for peer in pool.peers:
            healthy(peer)


def test_a_voter_that_acknowledges_entries_is_online_although_it_cannot_dial_the_leader(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces").start().form()
    leader, _, voter = by_role(pool)
    with firewall(
        leader.machine, f"ip saddr {voter.address} tcp dport 24008 reject with tcp reset"
    ):
        voter.restart().ready()
        health_says(leader, "PEER_UNREACHABLE", f"from {voter.address}", "refused")
        until(lambda: all(peer["online"] for peer in leader.peers()), "the voter is online")
        assert voter.id not in leader.status["followers"]


@pytest.mark.long
def test_a_learner_leaves_a_voter_that_does_not_reach_the_leader(make_pool: MakePool) -> None:
    pool = make_pool(6, "namespaces").start().form()
    leader = pool.leader()
    by_id = {peer.id: peer for peer in pool.peers}
    learner = until(
        lambda: next(
            (
                p
                for p in pool.peers
                if p.status["role"] == "learner" and p.status["upstream"] != leader.id
            ),
            None,
        ),
        "a learner follows another voter than the leader",
    )
    voter = by_id[learner.status["upstream"]]
    with separated(leader, voter):
        until(lambda: learner.status["upstream"] not in ("", voter.id), "the learner has moved")
        until(lambda: learner.must("POST", "/v1/cluster/voters", {"voters": 3}), "it is in contact")
        careful_findings(learner)


@pytest.mark.long
def test_a_log_snapshot_crosses_a_slow_link_once(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces")
    for peer in pool.peers:
        peer.altered(
            "from gd2raft.store.raft import settings; "
            "import msgspec; settings.Settings.times = lambda self, _: msgspec.structs.replace("
            "self, compact_entries=50, compact_entries_least=50, keep_entries=5)",
            after_imports=True,
        )
    pool.start().form()
    leader, _, late = by_role(pool)
    late.kill()
    for number in range(300):
        options = {f"user.{key}": "x" * 1000 for key in "abcd"}
        body = {"name": f"v{number}", "bricks": [leader.brick(f"v{number}")], "force": True}
        leader.must("POST", "/v1/volumes", {**body, "options": options})
    export = leader.directory / "export"
    leader.gd2_done("cluster", "export", export)
    shape = "tc qdisc add dev eth0 root tbf rate 2mbit burst 16kb latency 400ms"
    run_well(leader.machine, shape.split())
    leader.machine.host.count_sent()
    revision = leader.status["revision"]
    late.start()
    until(lambda: late.status["revision"] >= revision, "the peer has caught up", 120, every=0.5)
    assert leader.machine.host.sent()[1] < 2 * export.stat().st_size


@pytest.mark.long
def test_a_daemon_exits_while_the_name_server_hangs(make_pool: MakePool) -> None:
    pool = defaults(make_pool(3, "namespaces", spare=1))
    names = {f"node{number}": peer.address for number, peer in enumerate(pool.peers, 1)}
    with dns(pool.spare[0], [peer.machine for peer in pool.peers]) as answers:
        answers(names)
        pool.start()
        probe(pool[0], "node2")
        probe(pool[0], "node3")
        pool.whole()
        leader, *others = by_role(pool)
        answers(names, delay_s=300)
        others[-1].kill()
        pause(40)
        leader.kill(signal.SIGTERM)
        assert leader.ended() == 0
