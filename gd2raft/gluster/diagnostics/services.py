"""Reports the status of a volume's services (its daemons other than bricks) on this peer."""

from gd2raft.core import model
from gd2raft.core.volumes.volume_services import listed
from gd2raft.feature_context import FeatureContext
from gd2raft.queries.built_in import Nothing, Service, Services


async def status(context: FeatureContext, volume: model.Volume, arguments: Nothing) -> Services:
    """Return the services that run or should run on this peer."""
    inherited = context.processes.inherited
    keys = set(context.processes.keys())
    # glusterd lists the shared services even where they do not run.
    if context.peer_id not in volume.peer_ids():
        shared = {service.key for service in context.services if service.is_shared}
        keys = keys | shared if volume.name in inherited.elsewhere else set()
    found: list[Service] = []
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
