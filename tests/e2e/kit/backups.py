"""Power cuts, backups and restores of a peer's machine."""

import contextlib
import shutil
import signal
from pathlib import Path
from typing import Any

from bench.rig.waiting import until
from gd2raft.devices.pause import is_stopped

from .peer import Peer


def power_off(*peers: Peer) -> None:
    """Kill the daemons and every GlusterFS process of these machines."""
    for peer in peers:
        peer.kill()
    for peer in peers:
        if pids := list(peer.machine.gluster_processes()):
            peer.machine.run(["kill", "-KILL", *map(str, pids)])
        until(lambda peer=peer: not peer.machine.gluster_processes(), f"{peer} is off")


def copy_state(peer: Peer, target: Path) -> Path:
    """Copy the state directory at one instant, as a snapshot of a virtual machine does."""
    assert peer.process is not None
    peer.process.send_signal(signal.SIGSTOP)
    try:
        # Each thread finishes its current file operation after SIGSTOP.
        until(lambda: is_stopped(peer.pid), f"the daemon of {peer} has stopped")
        return Path(shutil.copytree(peer.state, target, symlinks=True))
    finally:
        with contextlib.suppress(ProcessLookupError):
            peer.process.send_signal(signal.SIGCONT)


def back_up(peer: Peer, name: str = "backup") -> Path:
    return copy_state(peer, peer.directory / name)


def restore(peer: Peer, backup: Path) -> Peer:
    """Power the machine off and put the backup in place. The daemon is not started."""
    power_off(peer)
    shutil.rmtree(peer.state)
    shutil.copytree(backup, peer.state, symlinks=True)
    return peer


def findings(peer: Peer) -> dict[str, dict[str, Any]]:
    """Return the peer's health findings by code."""
    return {found["code"]: found for found in peer.get("/v1/health")["findings"]}


def option(peer: Peer, volume: str, name: str) -> str | None:
    found: str | None = peer.volumes()[volume]["options"].get(name)
    return found


def set_option(peer: Peer, volume: str, name: str, value: str) -> None:
    peer.must("POST", f"/v1/volumes/{volume}/options", {"options": {name: value}})
