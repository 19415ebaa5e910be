"""The routes that return a peer's versions and logs."""

from gd2raft.commands import lookup
from gd2raft.core.plan import Failed, NotFound
from gd2raft.features.support import queries
from gd2raft.gluster.diagnostics.query import PeerQuery
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes

ROUTES = Routes(role="admin", errors=(404,))


@ROUTES.read("GET /v1/peers/{peer}/system", "peer-system", queries.System)
async def system(call: Call) -> Reply:
    """Show the versions of a peer's software, and the names of its logs."""
    return Reply(body=await _ask(call, queries.SYSTEM, {}))


@ROUTES.read("GET /v1/peers/{peer}/logs/{log}", "peer-log", queries.LogTail)
async def log(call: Call) -> Reply:
    """Get the last MiB of one of a peer's logs, without secrets. Write / in its name as %2F."""
    name = call.fields["log"]
    try:
        return Reply(body=await _ask(call, queries.LOG, queries.LogName(name)))
    except Failed:
        if name in (await _ask(call, queries.SYSTEM, {})).logs:
            raise
    raise NotFound(
        f"the peer has no log named {name[:200]}",
        hint="GET /v1/peers/PEER/system lists its logs",
        code="not-found",
    )


async def _ask[A, R](call: Call, query: PeerQuery[A, R], arguments: A) -> R:
    peer = lookup.peer(call.view(), call.fields["peer"])
    replies = await query.send(call, None, arguments, peers=[peer.id])
    if error := replies.errors.get(peer.id):
        raise Failed(
            f"cannot query peer {peer.name}: {error}",
            hint="check that its daemon is running; its logs are in /var/log/gd2raft by default",
            code="peer-silent",
        )
    return replies.values[peer.id]
