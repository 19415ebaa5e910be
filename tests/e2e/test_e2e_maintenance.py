"""ok-to-stop, maintenance and the guard on bricks, with real daemons, bricks and a mount."""

import signal
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from kit.peer import Peer
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.traffic import writing

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def verdict(by: Peer, *words: object) -> dict[str, Any]:
    ran = by.gd2("peer", "ok-to-stop", *words, "--json")
    assert ran.code == (0 if ran.json["ok"] else 1), ran
    found: dict[str, Any] = ran.json
    return found


def reasons(found: dict[str, Any]) -> set[tuple[str, str]]:
    return {(obstacle["volume"], obstacle["reason"]) for obstacle in found["obstacles"]}


def codes(by: Peer, field: str) -> set[str]:
    return {finding["code"] for finding in by.get("/v1/health")[field]}


def reboot(pool: Pool, peer: Peer) -> None:
    other = next(p for p in pool.peers if p is not peer)
    peer.kill()
    other.must("POST", "/v1/volumes/v/options", {"options": {"user.rebooted": peer.address}})
    peer.start().ready()
    pool.whole()


def test_three_peers_go_through_maintenance_one_at_a_time(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", replica=3)
    pool.made("scratch", peers=[0])
    first, second, third = pool.peers

    found = verdict(second, first.address)
    assert reasons(found) == {("scratch", "no-redundancy")} and not found["waiting-helps"]
    assert found["obstacles"][0]["brick"].endswith("/scratch")
    assert verdict(second, first.address, "accept", "scratch", "--wait", "for", "1m")["ok"]
    assert verdict(second, first.address, "keep-bricks")["ok"]
    both = verdict(first, second.address, third.address)
    assert reasons(both) == {("v", "no-redundancy"), ("", "voters")}

    with writing(pool.mount("v").path, every_s=0.3, files=4) as writer:
        # Two administrators ask at the same moment, each on another peer.
        def enter(peer: Peer) -> int:
            path = f"/v1/peers/{peer.id}/maintenance/enter"
            return peer.call("POST", path, {"accept": ["scratch"]}).status

        with ThreadPoolExecutor() as threads:
            statuses = list(threads.map(enter, (second, third)))
        assert sorted(statuses) == [200, 400]
        won, lost = (second, third) if statuses[0] == 200 else (third, second)
        found = verdict(first, lost.address)
        assert reasons(found) == {("v", "client-quorum"), ("", "voters")} and found["waiting-helps"]
        until(lambda: not won.brick_pids(), "the bricks are stopped")
        writer.more()

        # Only the findings about that peer are silenced.
        until(lambda: "BRICK_OFFLINE" in codes(first, "muted"), "the stopped brick is noticed")
        assert first.get("/v1/health")["healthy"] and "PEER_MAINTENANCE" in codes(first, "findings")
        metrics = first.text("/metrics")
        assert f'gd2raft_peer_maintenance{{peer_id="{won.id}"}} 1' in metrics
        assert 'gd2raft_health_findings{code="BRICK_OFFLINE",severity="warning"} 0' in metrics
        first.kill_process(pool.brick_status("scratch")[0]["pid"], signal.SIGTERM)
        until(lambda: "BRICK_OFFLINE" in codes(first, "findings"), "another brick is reported")
        first.gd2_done("volume", "start", "scratch", "force")

        # Stale bricks keep the next peer waiting, and nothing heals while self-heal is off.
        first.gd2_done("volume", "set", "v", "cluster.self-heal-daemon", "off")
        first.gd2_done("peer", "maintenance", won.address, "exit")
        until(
            lambda: reasons(verdict(first, lost.address)) == {("v", "heal-pending")},
            "the pending heals are the only obstacle",
        )
        assert not verdict(first, lost.address)["waiting-helps"]
        first.gd2_done("volume", "set", "v", "cluster.self-heal-daemon", "on")

        # The daemon finishes the healing although no command waits for it.
        assert pool.leader() is first
        first.gd2_done("peer", "maintenance", first.address, "enter", "accept", "scratch", "--wait")
        assert pool.leader() is not first and not first.brick_pids()
        reboot(pool, first)
        second.gd2_done("volume", "start", "v", "force")
        writer.more()
        assert not first.brick_pids()
        assert "(maintenance)" in second.gd2_done("peer", "list").out
        refused = second.gd2(
            "volume",
            "replace-brick",
            "v",
            won.brick("v"),
            first.brick("x"),
            "commit",
            "force",
            "-y",
        )
        assert "is in maintenance" in refused.err

        done = second.gd2_done("peer", "maintenance", first.address, "exit", "--wait")
        assert "fully healed" in done.out and "waiting: volume v: brick" in done.err
    assert all(writer.is_on(peer.brick_directory("v")) for peer in pool.peers)
    states = [first.get(f"/v1/peers/{peer.id}/maintenance")["state"] for peer in pool.peers]
    assert states == ["none"] * 3

    # Taking a second brick away needs a yes, and a script that gives it gets a warning.
    first.gd2_done("volume", "reset-brick", "v", third.brick("v"), "start")
    reset = ("volume", "reset-brick", "v", second.brick("v"), "start")
    asked = first.gd2(*reset, yes=False)
    assert asked.code == 1 and "client quorum" in asked.err and second.brick_pids()
    assert "warning: clients may lose access" in first.gd2_done(*reset, "-y").err


def test_a_pool_of_two_hands_the_vote_over_and_keeps_accepting_changes(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    pool.made("v", replica=2)
    first, second = pool.peers
    assert [note["reason"] for note in verdict(second, first.address)["warnings"]] == ["voters"]
    first.gd2_done("volume", "set", "v", "cluster.server-quorum-type", "server")
    assert reasons(verdict(first, second.address)) == {("v", "server-quorum")}
    first.gd2_done("volume", "set", "v", "cluster.server-quorum-type", "none")

    with writing(pool.mount("v").path, every_s=0.3, files=4) as writer:
        for peer, other in ((first, second), (second, first)):
            peer.gd2_done("peer", "maintenance", peer.address, "enter", "--wait")
            assert peer.status["voters"] == [other.id]
            assert ("", "voters") in reasons(verdict(other, other.address))
            reboot(pool, peer)
            status = peer.gd2_done("peer", "maintenance", peer.address, "status")
            assert "can be stopped" in status.out and not peer.brick_pids()
            writer.more()
            peer.gd2_done("peer", "maintenance", peer.address, "exit", "--wait")
            assert "VOLUME_DEGRADED" not in codes(peer, "findings")
    assert all(writer.is_on(peer.brick_directory("v")) for peer in pool.peers)

    # A brick that is being reset stays offline, so its peer is not healed.
    brick, maintenance = second.brick("v"), ("peer", "maintenance", second.address)
    first.gd2_done("volume", "reset-brick", "v", brick, "start")
    first.gd2_done(*maintenance, "enter", "--wait")
    unhealed = first.gd2(*maintenance, "exit", "--wait", "for", "2s")
    assert unhealed.code == 1 and f"reset-brick v {brick} {brick} commit" in unhealed.err
    assert "fully healed" not in first.gd2_done(*maintenance, "status").out
    first.gd2_done("volume", "reset-brick", "v", brick, brick, "commit", "force")
    assert "fully healed" in first.gd2_done(*maintenance, "exit", "--wait").out


def test_the_old_connections_of_an_idle_mount_are_not_waited_for(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    pool.made("v", peers=[0], options=NO_SPINNING)
    first, second = pool.peers
    (pool.mount("v").path / "file").write_text("data")
    first.gd2_done("volume", "add-brick", "v", "replica", "2", second.brick("v"), "force")
    maintenance = ("peer", "maintenance", second.address)
    first.gd2_done(*maintenance, "enter", "--wait")
    first.gd2_done(*maintenance, "exit", "--wait", "for", "25s")  # Less than RECONNECT_S.
    assert (second.brick_directory("v") / "file").read_text() == "data"


def test_a_dispersed_volume_is_healed_under_a_writing_client(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", disperse=3)
    first, second, third = pool.peers
    with writing(pool.mount("v").path, every_s=0.2, files=4) as writer:
        first.gd2_done("peer", "maintenance", second.address, "enter", "--wait")
        assert ("v", "disperse-redundancy") in reasons(verdict(first, third.address))
        writer.more()
        first.gd2_done("peer", "maintenance", second.address, "exit", "--wait")
        first.gd2_done("peer", "maintenance", third.address, "enter", "--wait")
        writer.more()
    pool.mounts[0].detach()
    writer.mount = pool.mount("v").path  # A new client has nothing cached.
    writer.check()
