"""Dispatches `gluster volume geo-replication`, and translates refusals into glusterd's wording."""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial

from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.core.plan import CommandError
from gd2raft.features.georep.commands.common import SESSION_PATH
from gd2raft.features.georep.stock import config, create, status
from gd2raft.features.georep.stock.names import session_of
from gd2raft.gluster_cli.call import NOT_SUPPORTED, GlusterCall, Refusal
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.gluster_cli.wire import Values

NUMBER = 22
START, STOP, CONFIG, STATUS, CREATE, DELETE, PAUSE, RESUME = 1, 2, 3, 4, 6, 7, 8, 9

_BETWEEN = "session between {primary} and {secondary}"
_NOT_RUNNING = "geo-replication session b/w {primary} & {secondary} is not running on this node."
WRONG_STATE = {
    START: "geo-replication session between {primary} & {secondary} already started",
    DELETE: "geo-replication session between {primary} & {secondary} is still active. Please stop "
    "the session and retry.",
}


async def _change_state(action: str, call: GlusterCall) -> Values:
    # glusterd accepts `stop` for a session that is not running, and scripts rely on that.
    body = {"force": action == "stop" or bool(call.number("force"))}
    secondary = session_of(call).secondary_id
    await call.change("POST", f"{SESSION_PATH}/{action}", body, secondary=secondary)
    return {}


async def _delete(call: GlusterCall) -> Values:
    body = {"reset-sync-time": bool(call.number("reset-sync-time"))}
    await call.change("DELETE", SESSION_PATH, body, secondary=session_of(call).secondary_id)
    return {}


HANDLERS: Mapping[int, Callable[[GlusterCall], Awaitable[Values]]] = {
    START: partial(_change_state, "start"),
    STOP: partial(_change_state, "stop"),
    PAUSE: partial(_change_state, "pause"),
    RESUME: partial(_change_state, "resume"),
    CONFIG: config.config,
    STATUS: status.status,
    CREATE: create.create,
    DELETE: _delete,
}


async def _run(call: GlusterCall) -> Values:
    if (handler := HANDLERS.get(call.number("type"))) is None:
        raise Refusal(
            "gd2raft does not know this geo-replication command; see `gd2 georep --help` for an "
            "equivalent",
            NOT_SUPPORTED,
        )
    return {"glusterd_workdir": WORKDIR, **await handler(call)}


def _not_found(call: GlusterCall, error: CommandError) -> str:
    if call.number("type") == START:
        words = "Session between {primary} and {secondary} has not been created. Please create "
        return f"{words}session and retry.".format_map(call.values)
    return f"Geo-replication {_BETWEEN} does not exist.".format_map(call.values)


def _wrong_state(call: GlusterCall, error: CommandError) -> str:
    state = session_of(call).state
    if state in ("Started", "Paused") and call.number("type") in (PAUSE, RESUME):
        problem = "already Paused" if state == "Paused" else "is not Paused"
        return f"Geo-replication {_BETWEEN} {problem}.".format_map(call.values)
    return WRONG_STATE.get(call.number("type"), _NOT_RUNNING).format_map(call.values)


PROCEDURE = Procedure(
    _run,
    changes=True,
    refusals={
        "session-not-found": _not_found,
        "session-state": _wrong_state,
        "session-exists": "Session between {primary} and {secondary} is already created.",
    },
)
