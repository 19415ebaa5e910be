"""A fresh daemon replaces a peer whose state is lost, as the message advises. No data is lost."""

import re
import shlex
import shutil
from pathlib import Path

import pytest
from kit.peer import Peer
from kit.pool import MakePool, Pool
from kit.repair import fill, healed, kill_machine, tree

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def damage_log(pool: Pool, peer: Peer) -> str:
    """Damage acknowledged entries in the log, and return the daemon's error at its next start."""
    for n in range(20):  # the first part of the log is in its snapshot too: damage there is no loss
        pool[0].must("POST", "/v1/volumes/v1/options", {"options": {"user.n": str(n)}})
    pool.settled()
    peer.kill()
    (wal,) = (peer.state / "raft").glob("*/raft.wal")
    data = bytearray(wal.read_bytes())
    data[len(data.rstrip(b"\0")) // 2] ^= 0xFF  # zeros are written ahead of the records
    wal.write_bytes(data)
    peer.start()
    assert peer.ended() != 0
    return peer.log_tail()


def restart_wiped(pool: Pool, peer: Peer, number: int) -> None:
    peer.state.rename(peer.directory / f"state.away{number}")
    peer.start().ready()
    until(
        lambda: not any(all(p["online"] for p in o.peers()) for o in pool.peers if o is not peer),
        "the others see the old peer as offline",
    )


def way_out(message: str, peer: Peer, address: Peer) -> list[str]:
    """Return the command that the message suggests, with its two placeholders filled in."""
    found = re.search(r"gd2 (peer replace) PEER ADDRESS", message)
    assert found is not None and "move the state directory" in message, message
    return [*shlex.split(found[1]), peer.address, address.address]


def serves(pool: Pool, root: Path, wanted: dict[str, str]) -> None:
    until(
        lambda: len(pool[0].peers()) == 3 and all(p["online"] for p in pool[0].peers()),
        "three peers are online",
    )
    pool.online("v1")
    assert tree(root) == wanted
    until(lambda: len(pool[0].status["voters"]) == 3, "three peers vote", 60.0)


def test_a_peer_with_a_damaged_log_is_replaced_as_the_message_advises(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    pool.made("v1", peers=(0, 1, 2), replica=3)
    pool.online("v1")
    mount = pool.mount("v1")
    fill(mount.path, "before")
    lost, old = pool[2], pool[2].id
    message = damage_log(pool, lost)
    fill(mount.path, "while-away", directories=1)
    wanted = tree(mount.path)
    restart_wiped(pool, lost, 1)
    pool[0].gd2_done(*way_out(message, lost, lost))
    assert lost.id != old, "it came back under the identity that it had voted by"
    serves(pool, mount.path, wanted)
    healed(lost.brick_directory("v1"), mount)
    assert len(lost.brick_pids()) == 1, "one process for the brick"

    kill_machine(lost)  # now the disk of the brick is lost too
    shutil.rmtree(lost.brick_directory("v1"))
    restart_wiped(pool, lost, 2)
    command = way_out(message, lost, lost)
    refused = pool[1].gd2(*command)
    assert refused.code == 1 and "does not exist" in refused.err, refused.err
    assert "add force" in refused.err and "reset-brick" not in refused.err
    assert len(pool[1].peers()) == 3, "a peer that was refused stayed in the pool"
    until(lambda: len(lost.peers()) == 1, "the refused daemon is a pool of one again")
    pool[1].gd2_done(*command, "force")
    serves(pool, mount.path, wanted)
    healed(lost.brick_directory("v1"), mount)


def test_a_refused_replacement_can_be_repeated_at_once(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    pool.made("v1", peers=(0, 1, 2), replica=3)
    lost = pool[2]
    path, body = f"/v1/peers/{lost.id}/replace", {"addresses": [lost.address]}
    kill_machine(lost)
    shutil.rmtree(lost.brick_directory("v1"))
    restart_wiped(pool, lost, 1)
    for _ in range(3):
        assert "does not exist" in pool[0].call("POST", path, body).message
    pool[0].must("POST", path, {**body, "force": True})
    pool.online("v1")


def test_a_wiped_voter_that_runs_again_is_reported_as_waiting_for_replacement(
    make_pool: MakePool,
    tmp_path: Path,
) -> None:
    pool = make_pool(3).start().form()
    wiped = pool.leader()
    old = wiped.id
    others = [peer for peer in pool.peers if peer is not wiped]
    wiped.kill()
    shutil.rmtree(wiped.state)
    wiped.start().ready()
    message = [foreign_daemon_notice(peer, wiped) for peer in others]
    assert len(set(message)) == 1
    assert (
        old in message[0]
        and f"a fresh daemon of another pool (peer {wiped.id}, pool " in message[0]
        and "Its disk may have been wiped" in message[0]
    )
    leader = pool.leader(others)
    assert (
        leader.log.read_text(errors="replace").count(
            "another service answers at the address of an offline peer"
        )
        == 1
    )
    command = message[0].partition("gd2 peer replace ")[2].split()
    others[0].gd2_done("peer", "replace", *command)
    assert "PEER_STRANGER" not in others[0].gd2_done("health").out
    pool.whole()
    until(
        lambda: others[1].gd2_done("--json", "health").json["healthy"],
        "the pool is healthy again",
        every=0.5,
    )
    a_wiped_peer_with_another_join_secret_is_reported_too(pool, tmp_path)


def a_wiped_peer_with_another_join_secret_is_reported_too(pool: Pool, tmp_path: Path) -> None:
    leader = pool.leader()  # later the wiped one leads a pool, too
    wiped = next(peer for peer in pool.peers if peer is not leader)
    wiped.kill()
    shutil.rmtree(wiped.state)
    secret = tmp_path / "secret"
    secret.write_text("only it knows this")
    secret.chmod(0o600)
    wiped.configure(joinsecretfile=str(secret))
    wiped.start().ready()
    message = foreign_daemon_notice(leader, wiped)
    assert "with a different join secret" in message and f"| ssh {wiped} gd2 peer join -" in message


def foreign_daemon_notice(asked: Peer, where: Peer) -> str:
    """Return health's message about the daemon that responds at that address."""

    def found() -> str:
        findings = asked.get("/v1/health")["findings"]
        return next((str(f["what"]) for f in findings if f["code"] == "PEER_STRANGER"), "")

    message = until(found, f"{asked} tells who answers at {where}", every=0.5)
    assert message.startswith(f"{where.address}:24008, the address of peer ")
    return message


def test_a_peer_that_is_online_is_not_replaced(make_pool: MakePool) -> None:
    pool = make_pool(3).start()
    pool[0].gd2_done("peer", "probe", pool[1].address)
    refused = pool[0].gd2("peer", "replace", pool[1].address, pool[2].address)
    assert refused.code == 1 and "is online, and only a lost peer can be replaced" in refused.err
    assert len(pool[0].peers()) == 2 and len(pool[2].peers()) == 1
