"""How far the upgrade of the pool is, and the operator's word on how it ends (core.features).

The wish is written as a record, not run as a command: an old daemon may lead, which doesn't know of
it.
"""

from __future__ import annotations

from enum import StrEnum

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import Failed, Moved, Request
from gd2raft.core.pool import feature_levels
from gd2raft.rest import schemas
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes

TRIES = 5
ROUTES = Routes()


class Mode(StrEnum):
    """AUTO: the level rises a while after all peers follow; HOLD: it stays; FINISH: it rises as
    soon as they do.
    """

    AUTO = "auto"
    HOLD = "hold"
    FINISH = "finish"


class SetUpgrade(Request, frozen=True, kw_only=True):
    mode: Mode


class UpgradeInfo(schemas.Shape, frozen=True, kw_only=True):
    """`feature_level`: what the pool uses; `newest`: how far its newest daemon goes.

    `waiting_for`: why the two differ, in words; empty when they don't.
    """

    feature_level: int
    newest: int
    mode: Mode
    waiting_for: list[str]


@ROUTES.add("GET /v1/cluster/upgrade", "cluster-upgrade-get", UpgradeInfo)
async def get_upgrade(call: Call) -> Reply:
    """Whether the pool uses all that its newest daemon can, and what that waits for."""
    found = feature_levels.upgrade_status(call.view(), call.api.online().keys())
    if not found:
        raise Failed("this peer doesn't know its pool yet", hint="try again", http=503)
    return Reply(body=msgspec.convert(found, UpgradeInfo))


@ROUTES.add(
    "POST /v1/cluster/upgrade",
    "cluster-upgrade",
    UpgradeInfo,
    role="admin",
    request=SetUpgrade,
    errors=(400, 409, 503),
)
async def set_upgrade(call: Call) -> Reply:
    """Hold the pool's feature level, so that peers can go back, or let it rise."""
    request = await call.parsed(SetUpgrade)
    for _ in range(TRIES):
        view = call.view()
        item, cluster = view.reader.get(model.CLUSTER), view.cluster()
        if item is None or cluster is None:
            return await get_upgrade(call)  # says so
        wanted = msgspec.structs.replace(cluster, upgrade=request.mode.value)
        try:
            await call.api.keep(model.CLUSTER, wanted, item.modified)
            return await get_upgrade(call)
        except Moved:
            continue
    raise Moved("the pool's record is being changed by others", hint="try again", http=409)
