"""With `user.isolate-dead-peers`, the mounts on peers without bricks do not wait for a server that has died.

All timeouts of the clients are longer than the tests, so only a reset lets a write continue.
"""

from __future__ import annotations

import json
import os
import re
import signal

import pytest
from kit.network import firewall
from kit.peer import PEER_PORT, REST_PORT, Peer
from kit.pool import MakePool, Mount
from kit.waiting import until

from gd2raft.features.dead_peers.local_clients import FILE
from gd2raft.features.dead_peers.rules import OPTION

pytestmark = pytest.mark.real

SERVERS = (0, 1, 2)
GUEST = 3
PATIENT = {OPTION: "on", "network.ping-timeout": "1000", "client.keepalive-time": "1000"}


def known_connections(peer: Peer, count: int) -> set[str]:
    """Wait until the daemon has identified this many connections, and return their inodes."""

    def all_known() -> set[str] | None:
        found = set(json.loads((peer.run_directory / FILE).read_text())["connections"])
        return found if len(found) == count else None

    return until(all_known, f"{peer} knows {count} connections to bricks")


def connections_to_bricks(peer: Peer, server: Peer) -> set[str]:
    ports = f"dport != :{PEER_PORT} and dport != :{REST_PORT} and sport != :{PEER_PORT}"
    query = ["ss", "-Htne", "state", "established", f"dst {server.address} and {ports}"]
    return set(re.findall(r"ino:(\d+)", peer.machine.run(query).stdout))


def write(mount: Mount, name: str, text: str) -> None:
    script = f"echo {text} > {mount.target}/{name} && sync {mount.target}/{name}"
    assert mount.peer.machine.run(["sh", "-c", script]).returncode == 0


def isolations(peer: Peer) -> list[dict[str, str]]:
    return [e["data"] for e in peer.get("/v1/events") if e["name"] == "DEAD_PEER_ISOLATED"]


def declines(peer: Peer, reason: str) -> None:
    until(lambda: reason in peer.log.read_text(), f"{peer} declines because {reason}")


def test_mounts_continue_without_the_dead_leader_but_give_up_no_second_server(
    make_pool: MakePool,
) -> None:
    pool = make_pool(4, "namespaces").start().form()
    dead = pool.peers.index(pool.leader())
    server, other, guest = (number for number in range(4) if number != dead)
    pool.made("v", peers=[dead, server, other], replica=3, options=PATIENT)
    pool.made("w", peers=[dead, server, other], disperse=3, options=PATIENT)
    mounts = [pool.mount("w", guest), pool.mount("v", guest)]
    known_connections(pool[guest], 6)
    until(lambda: not pool[server].gd2("peer", "ok-to-stop", pool[dead].id).code, "all is well")

    pool[dead].machine.unplug()
    for number, mount in enumerate(mounts):
        write(mount, f"file{number}", "during")
    until(lambda: len(isolations(pool[server])) == 2, "each reset is an event")
    assert {each["server"] for each in isolations(pool[server])} == {pool[dead].address}
    pool[dead].machine.plug()
    returned = pool[dead].brick_directory("v") / "file1"
    until(lambda: returned.read_text() == "during\n", "the brick is healed")

    known_connections(pool[guest], 6)
    pool[guest].restart()
    pool.whole()
    write(mounts[1], "file1", "after")
    until(lambda: not pool[server].gd2("peer", "ok-to-stop", pool[other].id).code, "all is well")
    pool[other].machine.unplug()
    declines(pool[guest], "it has already been disconnected from another brick")
    pool[other].machine.plug()


def test_the_writes_to_an_open_image_are_marked_before_the_silent_server_returns(
    make_pool: MakePool,
) -> None:
    """The client itself would mark nothing, because it never pauses for its post-op delay."""
    pool = make_pool(4, "namespaces").start().form()
    options = PATIENT | {"cluster.post-op-delay-secs": "1000"}
    pool.made("v", peers=SERVERS, replica=3, options=options)
    mount = pool.mount("v", GUEST)
    (mount.path / "image").touch()
    known_connections(pool[GUEST], 3)
    until(lambda: not pool[0].gd2("peer", "ok-to-stop", pool[2].id).code, "all is well")
    pool[2].machine.unplug()
    write(mount, "other", "during")
    with (mount.path / "image").open("r+b", buffering=0) as image:

        def is_marked() -> bool:
            image.write(b"block")
            copy = pool[1].brick_directory("v") / "image"
            return any(os.getxattr(copy, "trusted.afr.v-client-2")[:4])

        until(is_marked, "the second copy accuses the third", every=0.2)
    until(lambda: "had missed" in pool[1].log.read_text(), "the daemon has set that mark")
    pool[2].machine.plug()


def test_a_machine_that_answers_anybody_keeps_its_clients(make_pool: MakePool) -> None:
    pool = make_pool(4, "namespaces").start().form()
    pool.made("v", peers=SERVERS, replica=3, options=PATIENT)
    mount = pool.mount("v", GUEST)
    before = known_connections(pool[GUEST], 3)
    reason = "its machine answers a peer of the set"
    until(lambda: not pool[0].gd2("peer", "ok-to-stop", pool[2].id).code, "all is well")
    rule = f"tcp sport {PEER_PORT} drop; tcp dport {PEER_PORT} drop"
    with firewall(pool[2].machine, rule):
        declines(pool[GUEST], reason)
        write(mount, "file", "blocked")
    pool.whole()
    pool[2].kill(signal.SIGTERM)
    write(mount, "file", "stopped")
    assert (pool[2].brick_directory("v") / "file").read_text() == "stopped\n"
    assert (known_connections(pool[GUEST], 3), isolations(pool[0])) == (before, [])


@pytest.mark.parametrize("server", [0, 2])
def test_nothing_is_reset_while_a_server_of_the_set_has_a_mount(
    make_pool: MakePool, server: int
) -> None:
    """A mount on the silent server would read old data from its own brick."""
    pool = make_pool(4, "namespaces").start().form()
    pool.made("v", peers=SERVERS, replica=3, options=PATIENT)
    for number in (GUEST, server):
        pool.mount("v", number)
    before = known_connections(pool[GUEST], 3)
    known_connections(pool[server], 3)
    until(lambda: not pool[0].gd2("peer", "ok-to-stop", pool[2].id).code, "all is well")
    pool[2].machine.unplug()
    declines(pool[GUEST], "is no peer, or is a server of the set")
    assert (known_connections(pool[GUEST], 3), isolations(pool[0])) == (before, [])
    pool[2].machine.plug()


def test_a_volume_without_the_option_keeps_its_connection_to_a_shared_process(
    make_pool: MakePool,
) -> None:
    pool = make_pool(4, "namespaces").start().form()
    pool[0].gd2_done("volume", "set", "all", "cluster.brick-multiplex", "on")
    pool.made("v", peers=SERVERS, replica=3, options=PATIENT)
    pool.made("plain", peers=SERVERS, replica=3, options=PATIENT | {OPTION: "off"})
    assert len(pool[2].brick_pids()) == 1
    mount = pool.mount("v", GUEST)
    pool.mount("plain", GUEST)
    of_mount = known_connections(pool[GUEST], 3)
    until(lambda: not pool[0].gd2("peer", "ok-to-stop", pool[2].id).code, "all is well")
    before = connections_to_bricks(pool[GUEST], pool[2])
    pool[2].machine.unplug()
    write(mount, "file", "during")
    after = connections_to_bricks(pool[GUEST], pool[2])
    assert after == before - of_mount and (len(before), len(after)) == (2, 1)
    pool[2].machine.plug()
