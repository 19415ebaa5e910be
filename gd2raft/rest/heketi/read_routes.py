"""heketi's routes that read clusters, nodes, devices, volumes and operations.

They read this peer's copy of the state.
"""

from collections.abc import Callable

import msgspec

from gd2raft.core import model
from gd2raft.core.storage import devices, heketi
from gd2raft.core.storage.devices import hex_of
from gd2raft.core.storage.heketi import Outcome
from gd2raft.rest.call import Call
from gd2raft.rest.heketi import schemas
from gd2raft.rest.heketi.replies import TEXT_TYPE, id_not_found, json_reply
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes

ROUTES = Routes()


@ROUTES.read("GET /hello", "hello", public=True, media=TEXT_TYPE)
async def hello(call: Call) -> Reply:
    """Check that the daemon responds."""
    return Reply(body=b"Hello from Heketi", content_type=TEXT_TYPE)


@ROUTES.read("GET /clusters", "cluster-list", schemas.Clusters)
async def list_clusters(call: Call) -> Reply:
    """List the clusters. The pool is the only one."""
    return json_reply(schemas.Clusters(clusters=[hex_of(call.api.cluster_id())]))


@ROUTES.read("GET /clusters/{id}", "cluster-info", schemas.Cluster, errors=(404, 503))
async def get_cluster(call: Call) -> Reply:
    """Get the pool with its nodes and volumes."""
    check_cluster(call)
    return json_reply(schemas.cluster(call.view(), call.api.cluster_id(), call.api.peer_id))


def check_cluster(call: Call) -> None:
    if call.fields["id"].lower() != hex_of(call.api.cluster_id()):
        raise id_not_found()


@ROUTES.read("GET /nodes", "node-list", schemas.Nodes)
async def list_nodes(call: Call) -> Reply:
    """List the ids of the pool's peers."""
    return json_reply(schemas.Nodes(nodes=schemas.node_ids(call.view(), call.api.peer_id)))


@ROUTES.read("GET /nodes/{id}", "node-info", schemas.Node, errors=(404, 503))
async def get_node(call: Call) -> Reply:
    """Get a peer with its devices."""
    peer = await node_of(call)
    return json_reply(schemas.node(call.view(), peer, call.api.cluster_id()))


@ROUTES.read("GET /devices/{id}", "device-info", schemas.Device, errors=(404, 503))
async def get_device(call: Call) -> Reply:
    """Get a device with its bricks."""
    return json_reply(schemas.device(call.view(), await device_of(call)))


@ROUTES.read("GET /volumes", "volume-list", schemas.Volumes)
async def list_volumes(call: Call) -> Reply:
    """List the ids of all volumes."""
    return json_reply(schemas.Volumes(volumes=schemas.volume_ids(call.view())))


@ROUTES.read("GET /volumes/{id}", "volume-info", schemas.Volume, errors=(404, 503))
async def get_volume(call: Call) -> Reply:
    """Get a volume."""
    return json_reply(schemas.volume(call.view(), await volume_of(call), call.api.cluster_id()))


@ROUTES.read("GET /blockvolumes", "blockvolume-list", schemas.BlockVolumes)
async def list_blockvolumes(call: Call) -> Reply:
    """Return an empty list, because block volumes are not supported."""
    return json_reply(schemas.BlockVolumes())


@ROUTES.read("GET /blockvolumes/{id}", "blockvolume-info", errors=(404,))
async def no_blockvolume(call: Call) -> Reply:
    """Return 404, because block volumes are not supported."""
    raise id_not_found()


@ROUTES.read("GET /operations", "operations", schemas.OperationCounts)
async def get_operations(call: Call) -> Reply:
    """Count the unfinished operations."""
    going, online = schemas.going(call.view()), call.api.online()
    stale = sum(1 for o in going if o.driver not in online)
    return json_reply(
        schemas.OperationCounts(
            total=len(going), in_flight=len(going) - stale, stale=stale, new=len(going) - stale
        )
    )


@ROUTES.read("GET /operations/pending", "operation-list", schemas.PendingOperations)
async def list_pending(call: Call) -> Reply:
    """List the unfinished operations."""
    going, online = schemas.going(call.view()), call.api.online()
    return json_reply(
        schemas.PendingOperations(pendingoperations=[schemas.pending(o, online) for o in going])
    )


@ROUTES.read(
    "GET /operations/pending/{id}", "operation-info", schemas.PendingDetails, errors=(404,)
)
async def get_pending(call: Call) -> Reply:
    """Get an unfinished operation."""
    found = heketi.operation(call.view(), call.fields["id"].lower())
    if found is None or found.outcome is not Outcome.PENDING:
        raise id_not_found()
    base = msgspec.structs.asdict(schemas.pending(found, call.api.online()))
    return json_reply(schemas.PendingDetails(**base, changes=schemas.changes(found)))


# Lookups


async def node_of(call: Call) -> model.Peer:
    identity = heketi.uuid_of(call.fields["id"])
    return await found_in(
        call, lambda view: next((peer for peer in schemas.nodes(view) if peer.id == identity), None)
    )


async def device_of(call: Call) -> devices.Device:
    return await found_in(call, lambda view: devices.find(view, call.fields["id"].lower()))


async def volume_of(call: Call) -> model.Volume:
    return await found_in(call, lambda view: volume_by_id(view, call.fields["id"]))


def volume_by_id(view: model.View, text: str) -> model.Volume | None:
    identity = heketi.uuid_of(text)
    return (
        next((volume for volume in view.volumes() if volume.id == identity), None)
        if identity
        else None
    )


async def found_in[T](call: Call, find: Callable[[model.View], T | None]) -> T:
    """Return what `find` finds in the state, or raise NotFound.

    After a miss, this peer catches up and looks again, because another peer may have just given the
    id to the client.
    """
    if (found := find(call.view())) is not None:
        return found
    await call.api.linearizable(call.limits.catch_up_s)
    if (found := find(call.view())) is None:
        raise id_not_found()
    return found
