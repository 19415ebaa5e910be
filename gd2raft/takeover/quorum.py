"""Turns server quorum off while the peers switch daemons one at a time, and restores it.

To a glusterd, the peers that run gd2raft appear to be down, so it could lose server quorum and stop
its bricks. The option is changed with the `gluster` command, which applies it to all glusterds.
"""

import time
from collections.abc import Sequence

from gd2raft.core.pool.server_quorum import TYPE
from gd2raft.gluster.glusterd_directory import GlusterdDirectory
from gd2raft.takeover import stock
from gd2raft.takeover.check import IN_CLUSTER
from gd2raft.takeover.services import ServiceError

CONNECT_S, POLL_S = 30.0, 0.3
SETTLE_S = 4.0
"""Time for the other glusterds to connect to this one. They retry every three seconds."""
TRIES, PAUSE_S = 5, 2.0
"""Retries are needed because newly connected glusterds may still be comparing volumes."""


def asking(directory: GlusterdDirectory) -> tuple[str, ...]:
    return tuple(v.name for v in directory.volumes if v.info.get(TYPE) == "server")


def set_type(volumes: Sequence[str], value: str) -> None:
    """Set the server quorum type of the volumes. Raises ServiceError."""
    for volume in volumes:
        for left in reversed(range(TRIES)):
            try:
                stock.gluster("volume", "set", volume, TYPE, value)
                break
            except ServiceError as error:
                if not left:
                    raise ServiceError(f"{error}. Repeat this command") from None
            time.sleep(PAUSE_S)


def restore(volumes: Sequence[str]) -> bool:
    """Turn server quorum on again once all peers run glusterd and are connected.

    If a peer still runs gd2raft, its own undo will do this. Returns False if a peer is offline and
    no other peer is left to restore the option.
    """
    deadline = time.monotonic() + CONNECT_S
    while time.monotonic() < deadline:
        peers = stock.other_peers()
        if any(peer.over for peer in peers or ()):
            return True
        if peers is not None and all(p.connected and p.state == IN_CLUSTER for p in peers):
            time.sleep(SETTLE_S if peers else 0)
            set_type(volumes, "server")
            return True
        time.sleep(POLL_S)
    return False
