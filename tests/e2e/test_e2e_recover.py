"""Recovery from a permanent loss of quorum without stopping any brick, export and restore."""

import json
import signal
from pathlib import Path
from typing import Any

import pytest
from kit.peer import Peer
from kit.pool import MakePool, Pool
from kit.recovery import done, offline, recover

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def shown(peer: Peer) -> dict[str, Any]:
    found: dict[str, Any] = json.loads(
        done(offline(peer, "--json", "cluster", "recover", "show", "config", peer.config)).out
    )
    return found


def all_bricks(pool: Pool) -> set[tuple[Path, int]]:
    """List the bricks by pid and machine directory, since a pid alone is not unique."""
    return {(peer.directory, pid) for peer in pool.peers for pid in peer.brick_pids()}


@pytest.mark.timeout(300)
def test_a_pool_of_five_that_lost_three_is_recovered_offline_and_the_others_rejoin(
    make_pool: MakePool,
) -> None:
    pool = make_pool(5).start().form()
    learners = [p for p in pool.peers if p.id in pool[0].status["learners"]]
    lost = [p for p in pool.peers if p not in learners]
    alone, follows = learners
    pool.made("precious", peers=[pool.peers.index(p) for p in (alone, follows, lost[0])])
    pool.online("precious")
    pool.settled()
    bricks = all_bricks(pool)
    assert len(bricks) == 3
    for peer in lost:
        peer.kill()
    until(lambda: not alone.status["quorum"], "no quorum is online")
    assert (
        alone.call(
            "POST", "/v1/cluster/options", {"options": {"cluster.server-quorum-ratio": "51%"}}
        ).status
        == 503
    )

    assert "Recovery:  possible" in done(recover(alone, "show")).out, "the daemon is asked"
    alone.kill(signal.SIGTERM)
    found = shown(alone)
    assert (found["volumes"], len(found["peers"]), len(found["voters"])) == (["precious"], 5, 3)
    ran = done(recover(alone, "begin"))
    assert "PERMANENTLY LOST" in ran.err
    assert "follow FILE" in ran.out
    again = done(recover(alone, "begin"))
    assert "already begun" in again.out
    assert ran.out in again.out, "another pool was made"
    invitation = alone.state / "recovered-pool.json"
    assert invitation.stat().st_mode & 0o077 == 0

    alone.start().ready()
    until(lambda: alone.status["quorum"], "the peer leads its pool of one voter")
    assert alone.status["voters"] == [alone.id]
    assert len(alone.peers()) == 5
    assert alone.volumes()["precious"]["state"] == "Started"
    alone.must("POST", "/v1/cluster/options", {"options": {"cluster.server-quorum-ratio": "61%"}})

    # One peer follows with the file. The others rejoin on their own, although two of them return
    # as a majority of the old pool.
    assert "follows the recovered pool" in done(recover(lost[0], "follow", invitation)).out
    assert recover(lost[0], "follow", invitation).code == 1, "twice is refused"
    for peer in lost:
        peer.start()
    pool.whole()
    assert {peer.status["cluster-id"] for peer in pool} == {alone.status["cluster-id"]}
    assert list((follows.state / "left").iterdir()), "its old log is archived"
    assert set(pool.settled()) == {"precious"}
    pool.online("precious")
    assert all_bricks(pool) == bricks, "a brick was restarted"
    options = {o["key"]: o for o in lost[0].get("/v1/cluster/options")}
    assert options["cluster.server-quorum-ratio"]["value"] == "61%", (
        "what was decided by the recovered pool counts"
    )
    pool.remove("precious")


@pytest.mark.timeout(300)
def test_an_exported_pool_is_checked_and_restored_elsewhere_with_its_peers_and_volumes(
    make_pool: MakePool, tmp_path: Path
) -> None:
    pool = make_pool(2).start().form()
    first, other = pool.peers
    pool.made("kept", peers=[0, 1])
    pool.online("kept")
    bricks = all_bricks(pool)
    file = tmp_path / "pool.export"
    first.gd2_done("user", "add", "ann", "role", "viewer")
    first.gd2_done("cluster", "export", file)
    assert first.gd2("cluster", "export", file).code == 1, "nothing was overwritten"
    assert file.stat().st_mode & 0o077 == 0
    found = json.loads(done(offline(first, "--json", "cluster", "verify", file)).out)
    assert (found["volumes"], len(found["peers"])) == (["kept"], 2)

    data = file.read_bytes()
    for at in (3, len(data) // 2, len(data) - 2):
        damaged = tmp_path / "damaged"
        damaged.write_bytes(data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :])
        ran = offline(first, "cluster", "verify", damaged)
        assert ran.code == 1
        assert str(damaged) in ran.err
        assert "byte" in ran.err

    restore = ("cluster", "restore", file, "as", first.address, "config", first.config)
    first.kill(signal.SIGTERM)
    ran = offline(first, *restore)
    assert ran.code == 1
    assert "nothing was overwritten" in ran.err
    other.kill(signal.SIGTERM)
    for peer in pool.peers:
        peer.state.rename(peer.directory / "lost-state")
    assert "users ann" not in done(offline(first, *restore, "revoke")).out
    first.state.rename(first.directory / "revoked-state")
    assert "users ann" in done(offline(first, *restore)).out
    first.start().ready()
    until(lambda: first.status["quorum"], "the peer leads")
    assert first.volumes()["kept"]["state"] == "Started"
    done(recover(other, "follow", first.state / "recovered-pool.json", "as", other.address))
    other.start().ready()
    pool.whole()
    pool.online("kept")
    assert all_bricks(pool) == bricks
    assert "KEYS_RESTORED" in str(first.get("/v1/health"))
    first.gd2_done("user", "renew", "ann")
    assert "KEYS_RESTORED" not in str(first.get("/v1/health"))
    pool.remove("kept")
    first.kill(signal.SIGTERM)
    assert "already begun" not in done(recover(first, "begin")).out, (
        "its daemon has run since the restore"
    )


def test_a_daemon_without_its_state_directory_stops_no_brick(make_pool: MakePool) -> None:
    """Its disk is not mounted, or `localstatedir` is misspelt.

    Files stay accessible, and the right directory restores everything.
    """
    pool = make_pool(1).start()
    peer = pool[0]
    pool.made("solo", peers=[0])
    before = pool.online("solo")
    file = pool.mount("solo").path / "file"
    file.write_text("kept")
    peer.kill()
    away = peer.state.rename(peer.state.with_name("state.away"))
    for number in (1, 2):  # The second start finds the directory that the first created.
        peer.start().ready()
        until(
            lambda number=number: peer.log.read_text().count("left alone") == number,
            "the daemon reports that it leaves the bricks alone",
        )
        assert peer.volumes() == {}
        # a change, which it follows
        peer.must(
            "POST", "/v1/cluster/options", {"options": {"cluster.server-quorum-ratio": "60%"}}
        )
        assert peer.brick_pids() == set(before.values())
        assert file.read_text() == "kept"
        peer.kill()
    peer.state.rename(peer.state.with_name("state.wrong"))
    away.rename(peer.state)
    peer.start().ready()
    assert pool.online("solo") == before
    assert file.read_text() == "kept"
