"""heketi's cluster routes. There is exactly one cluster, which is the pool.

The cluster's flags are stored and reported. A client that creates a cluster receives the pool.
"""

from gd2raft.core.plan import Conflict
from gd2raft.rest.call import Call
from gd2raft.rest.heketi import schemas
from gd2raft.rest.heketi.bodies import ClusterCreate, ClusterFlags, parse
from gd2raft.rest.heketi.maintenance import change_settings
from gd2raft.rest.heketi.read_routes import check_cluster
from gd2raft.rest.heketi.replies import json_reply
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes

ROUTES = Routes()


@ROUTES.change(
    "POST /clusters",
    "cluster-create",
    schemas.Cluster,
    status=201,
    request=ClusterCreate,
    errors=(422, 503),
)
async def create(call: Call) -> Reply:
    """Set the pool's flags and return the pool as the new cluster.

    The status is 201 every time.
    """
    flags = parse(ClusterCreate, await call.body(any_type=True))
    await change_settings(call, file=flags.file, block=flags.block)
    return json_reply(schemas.cluster(call.view(), call.api.cluster_id(), call.api.peer_id), 201)


@ROUTES.change(
    "POST /clusters/{id}/flags", "cluster-flags", request=ClusterFlags, errors=(404, 422, 503)
)
async def set_flags(call: Call) -> Reply:
    """Change the cluster's flags."""
    check_cluster(call)
    flags = parse(ClusterFlags, await call.body(any_type=True))
    await change_settings(call, file=flags.file, block=flags.block)
    return Reply()


@ROUTES.change("DELETE /clusters/{id}", "cluster-delete", errors=(404, 409, 503))
async def delete(call: Call) -> Reply:
    """Reset the flags of a cluster that has no nodes.

    The cluster itself remains, because it is this daemon's pool.
    """
    check_cluster(call)
    view = call.view()
    if schemas.nodes(view):
        raise Conflict("the cluster has nodes", hint="delete them first")
    await change_settings(call, file=True, block=False)
    return Reply()
