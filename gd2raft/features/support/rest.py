"""The routes that return a peer's versions and logs."""

from __future__ import annotations

from typing import Any

from gd2raft.commands import lookup
from gd2raft.core.plan import Failed
from gd2raft.features.support import queries
from gd2raft.rest.call import Call
from gd2raft.rest.peer_queries import ASK_S
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes

ROUTES = Routes(role="admin", errors=(404,))


@ROUTES.read("GET /v1/peers/{peer}/system", "peer-system", queries.System)
async def system(call: Call) -> Reply:
    """Show the versions of a peer's software, and the names of its logs."""
    return await _ask(call, queries.SYSTEM.name, {})


@ROUTES.read("GET /v1/peers/{peer}/logs/{log}", "peer-log", queries.LogTail)
async def log(call: Call) -> Reply:
    """Get the last MiB of one of a peer's logs, without secrets. Write / in its name as %2F."""
    return await _ask(call, queries.LOG.name, {"name": call.fields["log"]})


async def _ask(call: Call, query: str, arguments: dict[str, Any]) -> Reply:
    peer = lookup.peer(call.view(), call.fields["peer"])
    answers = await call.api.ask(None, query, arguments, peers=(peer.id,), timeout_s=ASK_S)
    if error := answers[peer.id].error:
        raise Failed(
            f"cannot query peer {peer.name}: {error}",
            hint="check that its daemon is running and is 0.7.0 or later; its logs are in "
            "/var/log/gd2raft by default",
            code="peer-silent",
        )
    return Reply(body=answers[peer.id].value)
