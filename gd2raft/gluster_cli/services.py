"""The services that `gluster` lists for a volume.

gd2raft runs them on the peers that have the volume's bricks. glusterd runs them on all peers, so
the list also includes those that glusterd left running at a takeover.
"""

from gd2raft.core import model
from gd2raft.core.volumes.volume_services import expected
from gd2raft.gluster_cli.call import GlusterCall
from gd2raft.queries.built_in import SERVICES
from gd2raft.rest.v1.diagnostics import SERVICES_S, ServiceStatus, services_of

BRICKLESS_MAX = 100


async def volume_services(call: GlusterCall, volume: model.Volume) -> list[ServiceStatus]:
    found = await call.get("/v1/volumes/{volume}/services", volume=volume.name)
    return [*found, *await left_by_glusterd(call, volume)]


async def own_services(call: GlusterCall, volume: model.Volume) -> list[ServiceStatus]:
    me = call.api.peer_id
    found = await SERVICES.send(call, volume, {}, peers=[me], timeout_s=SERVICES_S)
    return services_of(me, call.view().host(me), found, [])


async def left_by_glusterd(call: GlusterCall, volume: model.Volume) -> list[ServiceStatus]:
    """Return the services that glusterd left running on peers without a brick of the volume.

    Those peers are queried only if this peer was taken over since its machine last booted.
    """
    api = call.api
    own = await SERVICES.send(call, volume, {}, peers=[api.peer_id], timeout_s=SERVICES_S)
    inherited = any(reply.get("inherited") for reply in own.values.values())
    if not (expected(volume, api.services) and inherited):
        return []
    others = sorted(api.online().keys() - set(volume.peer_ids()))[:BRICKLESS_MAX]
    found = await SERVICES.send(call, volume, {}, peers=others, timeout_s=SERVICES_S)
    view = call.view()
    return [
        service for peer in found.peers for service in services_of(peer, view.host(peer), found, [])
    ]
