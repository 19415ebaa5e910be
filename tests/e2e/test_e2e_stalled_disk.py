"""A state disk that stalls delays a daemon and never ends it."""

import contextlib
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.disks import shell
from kit.peer import Peer
from kit.pool import MakePool

from bench.rig.waiting import pause, until

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(400)]

STALL_S = 30.0
WATCHDOG_S = 6
FREEZES = """
import os, subprocess
from gd2raft.peers.pool_switch import PoolSwitch
os.environ.update(NOTIFY_SOCKET="{directory}/notify", WATCHDOG_USEC="{watchdog_s}000000")
async def frozen_first(self, found=PoolSwitch._found_pool):
    if os.path.exists("{directory}/freeze"):
        subprocess.run(["fsfreeze", "--freeze", "{directory}/state"], check=True)
        os.unlink("{directory}/freeze")
    await found(self)
PoolSwitch._found_pool = frozen_first
"""
"""Freezes the disk at the worst moment, just before the first commit in the peer's next pool."""


@contextlib.contextmanager
def stall(peer: Peer, systemd: socket.socket) -> Iterator[None]:
    """Freeze the disk during the pool switch that the block causes, and thaw it after STALL_S."""
    (trigger := peer.directory / "freeze").touch()
    try:
        yield
        until(lambda: not trigger.exists(), "the disk is frozen")
        for _ in range(round(STALL_S / WATCHDOG_S)):
            received(systemd)
            pause(WATCHDOG_S)
            assert received(systemd), "systemd would have killed the daemon"
    finally:
        peer.machine.run(["fsfreeze", "--unfreeze", str(peer.state)])


def received(systemd: socket.socket) -> set[bytes]:
    found = set()
    with contextlib.suppress(BlockingIOError):
        while True:
            found.add(systemd.recv(100, socket.MSG_DONTWAIT))
    return found


def is_alone(peer: Peer) -> bool:
    return peer.answers() and [each["id"] for each in peer.peers()] == [peer.id]


def test_a_daemon_survives_a_stall_during_its_first_start_a_join_and_a_detach(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2, "namespaces")
    first, slow = pool[0].start(), pool[1]
    image: Path = slow.directory / "disk.img"
    shell(slow, f"truncate -s 400M {image}; mkfs.xfs -q {image}; mkdir {slow.state}")
    shell(slow, f"mount -o loop {image} {slow.state}")
    freezes = FREEZES.format(directory=slow.directory, watchdog_s=WATCHDOG_S)
    slow.altered(freezes, after_imports=True)
    probe = ("POST", "/v1/peers", {"addresses": [slow.address]})
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(slow.directory / "notify"))
        with stall(slow, systemd):
            slow.start()
        until(lambda: is_alone(slow), "the daemon has founded its pool")

        with stall(slow, systemd), contextlib.suppress(TimeoutError):
            first.ready().call(*probe, timeout_s=2.0)
        until(lambda: slow.answers() and not first.status["transactions"], "the probe has ended")
        until(lambda: len(first.peers()) == 2 or first.call(*probe).status == 201, "it has joined")
        pool.whole()

        with stall(slow, systemd):
            first.must("DELETE", f"/v1/peers/{slow.id}")
        until(lambda: is_alone(slow), "the daemon has founded a new pool")
    slow.must("POST", "/v1/volumes", {"name": "v", "bricks": [slow.brick("v")], "force": True})
