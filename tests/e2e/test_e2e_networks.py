"""Networks as people have them: names, addresses and clients that find every brick.

Each machine has a network, and an /etc/hosts, of its own; daemons have their defaults.
"""

from __future__ import annotations

import shutil
from concurrent.futures import ThreadPoolExecutor

from kit.machine import run_well
from kit.network import brick, defaults, knows, mounted, reaches_all
from kit.peer import BIN, PEER_PORT, REST_PORT
from kit.pool import MakePool
from kit.waiting import until


def test_clients_have_another_network_than_servers_and_reach_every_brick(
    make_pool: MakePool,
) -> None:
    pool = defaults(make_pool(3, "namespaces", spare=1), peeraddress=f"0.0.0.0:{PEER_PORT}")
    pool[0].configure(peeraddress=f"[::]:{PEER_PORT}", clientaddress=f"0.0.0.0:{REST_PORT}")
    client = pool.spare[0]
    for number, peer in enumerate(pool.peers, 1):
        run_well(peer.machine, ["ip", "address", "add", f"10.8.0.{number}/24", "dev", "eth0"])
        knows(peer.machine, *(f"10.8.0.{n} node{n}" for n in (1, 2, 3)))
        run_well(peer.machine, ["hostname", f"node{number}"])
    knows(client, *(f"{peer.address} node{n}" for n, peer in enumerate(pool.peers, 1)))
    pool.start()
    first = pool[0]

    # every name and address of a lone machine is that machine
    for n, host in enumerate(("NODE1.", first.address, "::ffff:10.8.0.1", "node1")):
        first.gd2_done("volume", "create", f"lone{n}", brick(first, host, f"lone{n}"), "force")
        first.gd2_done("volume", "delete", f"lone{n}")

    for name in ("node2", "node3"):
        first.gd2_done("peer", "probe", name)
    pool.whole()
    bricks = [brick(peer, f"node{n}", "d") for n, peer in enumerate(pool.peers, 1)]
    first.gd2_done("volume", "create", "d", "replica", 3, *bricks, "force")
    first.gd2_done("volume", "start", "d")
    assert set(pool.online("d")) == set(bricks), "it is shown as it was typed"
    with mounted(client, "node2:/d") as path:
        reaches_all(path, "before", [peer.brick_folder("d") for peer in pool.peers])
        pids = pool.online("d")
        pool[1].gd2_done("peer", "probe", "node1")  # as users of glusterd do
        assert "node1" in {p["name"] for p in pool[1].peers()}
        reaches_all(path, "after", [peer.brick_folder("d") for peer in pool.peers])
        assert pool.online("d") == pids, "a brick was started anew"


def test_machines_with_ipv6_only_need_no_settings(make_pool: MakePool) -> None:
    pool = defaults(make_pool(2, "namespaces", spare=1))
    machines = [*(peer.machine for peer in pool.peers), pool.spare[0]]
    for number, machine in enumerate(machines, 1):
        for words in (
            f"address add fd00::{number}/64 dev eth0 nodad",
            "-4 address flush dev eth0",
        ):
            run_well(machine, ["ip", *words.split()])
        knows(machine, *(f"fd00::{n} node{n}" for n in (1, 2)))
        run_well(machine, ["hostname", f"node{number}"])
    for number, peer in enumerate(pool.peers, 1):
        peer.address = f"fd00::{number}"
        peer.start()
    first = pool[0]

    def gd2(*words: object) -> str:
        options = ["--secret-file", first.state / "auth", "-y"]
        done = first.machine.run([BIN / "gd2", *options, *map(str, words)])
        assert done.returncode == 0, f"{words}: {done.stderr}"
        return done.stdout

    until(lambda: all("event='ready'" in peer.log_tail() for peer in pool.peers), "they are up")
    gd2("peer", "probe", "node2")
    assert "[fd00::1]:24008" in gd2("peer", "list")
    bricks = [brick(peer, f"node{n}", "v") for n, peer in enumerate(pool.peers, 1)]
    gd2("volume", "create", "v", "replica", 2, *bricks, "force")
    gd2("volume", "start", "v")
    with mounted(pool.spare[0], "node2:/v", "xlator-option=*.address-family=inet6") as path:
        reaches_all(path, "f", [peer.brick_folder("v") for peer in pool.peers])


def test_clones_that_do_not_know_each_others_names_join_and_go_on_without_the_first(
    make_pool: MakePool,
) -> None:
    """/etc/hosts as Debian's installer leaves it, and one that only the first machine has."""
    pool = defaults(make_pool(3, "namespaces"))
    first, *others = pool.peers
    for number, peer in enumerate(pool.peers, 1):
        run_well(peer.machine, ["hostname", f"node{number}"])
        knows(peer.machine, f"127.0.1.1 node{number}")
    knows(
        first.machine,
        "127.0.1.1 node1",
        *(f"{peer.address} node{n}" for n, peer in enumerate(others, 2)),
    )
    first.start().ready()
    first.kill()
    for peer in others:
        shutil.copytree(first.state, peer.state)
    pool.start()
    assert {peer.id for peer in pool.peers} == {first.id}, "they are clones"
    for name in ("node2", "node3"):
        first.gd2_done("peer", "probe", name)
    pool.whole()
    assert len({peer.id for peer in pool.peers}) == 3
    ids = {peer.id for peer in others}
    first.kill()
    until(lambda: others[0].status["leader"] in ids, "one of the others leads")
    others[0].must("POST", f"/v1/peers/{others[1].id}", {"metadata": {"rack": "7"}})


def test_a_mount_at_boot_waits_until_enough_machines_are_up(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces").start().form()
    pool.made("v", replica=3)
    pool.online("v")
    first, *others = pool.peers
    for peer in pool.peers:  # a power cut
        peer.kill()
        for pid in peer.machine.gluster_processes():
            peer.kill_process(pid)
    first.start().ready()
    with ThreadPoolExecutor(1) as at_boot:
        mounting = at_boot.submit(pool.mount, "v")
        until(lambda: "a client waits for bricks" in first.log_tail(), "the client waits")
        assert not mounting.done()
        for peer in others:
            peer.start()
        mount = mounting.result(60)
    (mount.path / "f").write_text("x")
