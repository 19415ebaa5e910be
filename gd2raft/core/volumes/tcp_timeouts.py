"""The TCP timers with which clients and bricks notice a dead machine within seconds.

A short network.ping-timeout would also disconnect a brick that is merely busy. These timers expire
only if the other machine's kernel stops accepting packets. They are stored as ordinary options, so
every release of gd2raft, and glusterd too, generates the same volfiles from them.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from gd2raft.core.records import VolumeType
from gd2raft.core.volumes.shared_storage import is_for_peers_only

# On a LAN, Linux retransmits about 3.3 s and 6.6 s after a loss, so a timeout of 7 s survives a
# much longer break than one of 6 s. It ignores the keepalive count once there is a user timeout.
_TIMERS = {"tcp-user-timeout": "7", "keepalive-time": "2", "keepalive-interval": "1"}
OF_CLIENTS = {f"client.{name}": value for name, value in _TIMERS.items()}
OPTIONS = OF_CLIENTS | {f"server.{name}": value for name, value in _TIMERS.items()}
CLIENT_TIMEOUT = "client.tcp-user-timeout"
_VIRT = {"features.shard": "on", "server.tcp-user-timeout": "20", "server.keepalive-time": "10"}


def are_useful(volume_name: str, volume_type: VolumeType) -> bool:
    """Return whether a volume should have the timers.

    Without redundancy, they would only turn a pause into an error. Locks on the shared storage
    volume elect geo-replication's workers, which do not notice when they lose one.
    """
    return volume_type != "distribute" and not is_for_peers_only(volume_name)


def in_use(stored: Mapping[str, str]) -> set[str]:
    """Return the options that hold our timers, or none if the clients' timers are different."""
    found = {name for name, _ in OPTIONS.items() & stored.items()}
    return found if found >= OF_CLIENTS.keys() else set()


def preserved(group: Mapping[str, str], stored: Mapping[str, str]) -> dict[str, str]:
    """Return a group's options, without those with which `virt` would lengthen our timers.

    The group is recognized by its contents, because `gluster` expands it and does not send its name.
    """
    kept = in_use(stored) if _VIRT.items() <= group.items() else ()
    return {name: value for name, value in group.items() if name not in kept}


def awaiting_remount(changed: Collection[str]) -> str:
    """Return a warning if a change of these options does not reach running mounts, or ""."""
    warning = "existing mounts keep their old timeouts until you mount them again"
    return warning if CLIENT_TIMEOUT in changed else ""


def set_command(volume_name: str, options: Mapping[str, str] = OPTIONS) -> str:
    pairs = (f"{name} {value}" for name, value in options.items())
    return " ".join(("gd2", "volume", "set", volume_name, *pairs))
