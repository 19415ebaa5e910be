"""Server quorum while peers change hands one by one: to the glusterds that are left (or back already)
the others are gone, and they would end their bricks. So volumes that ask for a server quorum don't
while the cluster is on its way. Done with the stock `gluster` command, on all glusterds at once.
"""

from __future__ import annotations

import time
from collections.abc import Sequence

from gd2raft.core.pool.server_quorum import TYPE
from gd2raft.takeover import stock
from gd2raft.takeover.check import IN_CLUSTER
from gd2raft.takeover.folder import GlusterdFolder
from gd2raft.takeover.services import ServiceError

CONNECT_S, POLL_S = 30.0, 0.3
SETTLE_S = 4.0
"""The others connect to this glusterd by themselves, at their next try: every three seconds."""
TRIES, PAUSE_S = 5, 2.0
"""glusterds that have just found each other may be comparing volumes yet."""


def asking(folder: GlusterdFolder) -> tuple[str, ...]:
    return tuple(v.name for v in folder.volumes if v.info.get(TYPE) == "server")


def set_type(volumes: Sequence[str], value: str) -> None:
    """Raises ServiceError."""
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
    """Once all glusterds are there. False: one is away, and no peer is left that will see to it."""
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
