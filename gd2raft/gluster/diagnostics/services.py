"""Reports the status of a volume's services (its daemons other than bricks) on this peer."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from gd2raft.core import model
from gd2raft.core.volumes.volume_services import listed
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import Answer


async def status(
    context: FeatureContext, volume: model.Volume, arguments: Mapping[str, Any]
) -> Answer:
    """Return {"services": [{name, online, pid, port}]} for services that run or should run here.

    "inherited" is true if this peer was taken over from glusterd, which runs services on all peers.
    """
    inherited = context.processes.inherited
    keys = set(context.processes.keys())
    # glusterd lists the shared services even where they do not run.
    if context.peer_id not in volume.peer_ids():
        shared = {service.key for service in context.services if service.is_shared}
        keys = keys | shared if volume.name in inherited.elsewhere else set()
    found = []
    for service in listed(context.services):
        key = service.key_for(volume)
        if key in keys and (not service.option or service.has(volume)):
            process = context.processes.status(key)
            found.append(
                {
                    "name": service.name,
                    "online": process.online,
                    "pid": process.pid if process.online else 0,
                    "port": process.port,
                }
            )
    return {"services": found, "inherited": inherited.taken_over}
