"""Routes that show the pool's upgrade status and control when its feature level rises.

The mode is written directly as a record. A command would not work, because the leader may be an old
daemon that does not know it. See core/pool/feature_levels.py.
"""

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
    """When the pool's feature level rises.

    `auto` raises it some time after all peers support the new level. `hold` keeps the current
    level. `finish` raises it as soon as all peers support the new level.
    """

    AUTO = "auto"
    HOLD = "hold"
    FINISH = "finish"


class SetUpgrade(Request, frozen=True, kw_only=True):
    mode: Mode


class UpgradeInfo(schemas.Shape, frozen=True, kw_only=True):
    """The upgrade status of the pool.

    `feature-level` is the level that the pool uses, and `newest` is the level that its newest
    daemon supports. `waiting-for` explains why they differ, and is empty if they are equal.
    """

    feature_level: int
    newest: int
    mode: Mode
    waiting_for: list[str]


@ROUTES.read("GET /v1/cluster/upgrade", "cluster-upgrade-get", UpgradeInfo)
async def get_upgrade(call: Call) -> Reply:
    """Show the pool's feature level and what its upgrade is waiting for."""
    found = feature_levels.upgrade_status(call.view(), call.api.online().keys())
    if not found:
        raise Failed(
            "this peer has not loaded the pool's configuration yet", hint="try again", http=503
        )
    return Reply(body=msgspec.convert(found, UpgradeInfo))


@ROUTES.change(
    "POST /v1/cluster/upgrade",
    "cluster-upgrade",
    UpgradeInfo,
    role="admin",
    request=SetUpgrade,
    errors=(400, 409, 503),
)
async def set_upgrade(call: Call) -> Reply:
    """Hold the pool's feature level so that peers can be downgraded, or let it rise."""
    request = await call.parsed(SetUpgrade)
    for _ in range(TRIES):
        view = call.view()
        item, cluster = view.reader.get(model.CLUSTER), view.cluster()
        if item is None or cluster is None:
            return await get_upgrade(call)  # This raises the appropriate error.
        wanted = msgspec.structs.replace(cluster, upgrade=request.mode.value)
        try:
            await call.api.keep(model.CLUSTER, wanted, item.modified)
            return await get_upgrade(call)
        except Moved:
            continue
    raise Moved("another request is changing the pool's settings", hint="try again", http=409)
