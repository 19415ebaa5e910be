"""A replaced server returns with its old graph, and its successor gets the writes that it missed."""

import signal

import pytest
from kit.backups import findings
from kit.disks import shell
from kit.pool import MakePool, Pool

from bench.rig.mounts import connected_bricks
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(500)]

NAMES = [f"f{number}" for number in range(20)]


QUICK_TIMEOUT = {"network.ping-timeout": "3"}


def lists_clients_of(pool: Pool, address: str) -> bool:
    return f"{address}:" in pool[0].gd2_done("volume", "status", "v", "clients").out.replace(
        f"{address}:/", ""
    )


@pytest.mark.parametrize(
    ("command", "options"),
    [("peer replace", {}), ("replace-brick", QUICK_TIMEOUT), ("adopt-brick", QUICK_TIMEOUT)],
    ids=["peer replace", "replace-brick", "adopt-brick"],
)
def test_writes_through_an_old_graph_reach_the_successor(
    make_pool: MakePool, command: str, options: dict[str, str]
) -> None:
    """With the default timeouts, the bricks still list the dead clients after the replacement."""
    pool = make_pool(4, "namespaces").start().form(3 if command == "peer replace" else 4)
    first, _, former, successor = pool.peers
    pool.made("v", peers=(0, 1, 2), replica=3, options=options)
    pool.online("v")
    old_mount = pool.mount("v", 2).path
    for name in NAMES:
        (old_mount / name).write_text("old")

    former.machine.unplug()
    former.process.send_signal(signal.SIGSTOP)
    until(lambda: "PEER_OFFLINE" in findings(first), "the peer is offline", 60, every=1)
    if command == "peer replace":
        shell(successor, f"mount -t tmpfs disk {former.bricks}")  # The machines share their files.
        first.gd2_done("peer", "replace", former.address, successor.address, "force")
        new_brick = successor.machine.seen(former.brick_directory("v"))
    elif command == "adopt-brick":
        new_brick = successor.brick_directory("v")
        shell(successor, f"cp -a {former.brick_directory('v')} {new_brick}")
        first.gd2_done("volume", "adopt-brick", "v", former.brick("v"), successor.brick("v"))
    else:
        bricks = former.brick("v"), successor.brick("v")
        first.gd2_done("volume", "replace-brick", "v", *bricks, "commit", "force")
        new_brick = successor.brick_directory("v")
    assert options or lists_clients_of(pool, former.address)

    def has_forgotten_clients() -> bool:
        alarms.update({"FORMER_BRICK"} & findings(first).keys())
        return not lists_clients_of(pool, former.address)

    alarms: set[str] = set()
    until(has_forgotten_clients, "the dead connections have timed out", 120, every=1)
    assert not alarms
    until(lambda: all((new_brick / n).read_text() == "old" for n in NAMES), "it is filled", 90)
    first.gd2_done("volume", "heal", "v", "--wait")

    former.machine.plug()
    until(lambda: connected_bricks(old_mount) == 3, "it reconnects", 60)
    for name in NAMES:
        with (old_mount / name).open("r+") as file:
            file.write("new")
    assert {(new_brick / name).read_text() for name in NAMES} == {"old"}
    until(lambda: "FORMER_BRICK" in findings(first), "health reports the former brick", every=1)

    former.process.send_signal(signal.SIGCONT)
    until(lambda: all((new_brick / n).read_text() == "new" for n in NAMES), "it is repaired", 120)
    pool.mounts[0].detach()
    unsettled = {"FORMER_BRICK", "CHECK_PENDING", "VOLUME_DAMAGED"}
    until(lambda: not unsettled & findings(first).keys(), "the volume is settled", 120, every=1)
    new_mount = pool.mount("v", 3).path
    assert {(new_mount / name).read_text() for name in NAMES} == {"new"}
