"""Routes that regain control of a pool that has lost its quorum or whose history has diverged.

They are not commands, because they must work without a leader.
"""

from gd2raft.core.plan import Request
from gd2raft.core.pool.recovery_reports import ChoiceInfo, RecoveryInfo
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes

ROUTES = Routes()


class BeginRecovery(Request, frozen=True, kw_only=True):
    """If `peer_id` is given, any other peer refuses the request."""

    peer_id: str = ""


@ROUTES.read("GET /v1/cluster/recovery", "cluster-recovery-get", RecoveryInfo, errors=(400, 503))
async def get_recovery(call: Call) -> Reply:
    """Show whether this peer can recover the pool, and whether it may lack changes."""
    return Reply(body=await call.api.recovery.assess())


@ROUTES.change(
    "POST /v1/cluster/recovery",
    "cluster-recover",
    RecoveryInfo,
    role="admin",
    request=BeginRecovery,
    errors=(400, 409, 503),
)
async def begin_recovery(call: Call) -> Reply:
    """Make this peer the only voter of a pool that has lost its quorum."""
    request = await call.parsed(BeginRecovery)
    return Reply(body=await call.api.recovery.begin(request.peer_id))


@ROUTES.read(
    "GET /v1/cluster/histories/{peer}",
    "cluster-history-get",
    ChoiceInfo,
    role="admin",
    errors=(400, 404, 409, 503),
)
async def preview_choice(call: Call) -> Reply:
    """List the changes that are discarded if this peer's history is kept."""
    return Reply(body=await call.api.recovery.preview(call.fields["peer"]))


@ROUTES.change(
    "POST /v1/cluster/histories/{peer}/keep",
    "cluster-history-keep",
    ChoiceInfo,
    role="admin",
    errors=(400, 404, 409, 503),
)
async def keep_history(call: Call) -> Reply:
    """Keep this peer's history, and discard the changes of the peers that have diverged from it."""
    return Reply(body=await call.api.recovery.keep(call.fields["peer"]))
