"""Reports the status of a volume's services (its daemons other than bricks) on this peer."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from gd2raft.core import model
from gd2raft.core.volumes.volume_services import VOLUME_SERVICES
from gd2raft.gluster.diagnostics.query import Answer, QueryContext
from gd2raft.gluster.node_services import BITD, SCRUB


async def status(here: QueryContext, volume: model.Volume, arguments: Mapping[str, Any]) -> Answer:
    """Return {"services": [{name, online, pid}]} for services that run or should run here.

    "inherited" is true if this peer was taken over from glusterd, which runs services on all peers.
    """
    inherited = here.processes.inherited
    keys = set(here.processes.keys())
    # glusterd lists the bitrot services even where they do not run.
    if here.peer_id not in volume.peer_ids():
        keys = keys | {BITD, SCRUB} if volume.name in inherited.elsewhere else set()
    found = []
    for service in VOLUME_SERVICES:
        key = service.key.format(volume=volume.name)
        if key in keys and (not service.option or service.has(volume)):
            process = here.processes.status(key)
            found.append(
                {
                    "name": service.name,
                    "online": process.online,
                    "pid": process.pid if process.online else 0,
                }
            )
    return {"services": found, "inherited": inherited.taken_over}
