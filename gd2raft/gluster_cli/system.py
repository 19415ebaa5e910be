"""Handles the `gluster system:: ...` commands, which describe this peer."""

from collections.abc import Awaitable, Callable
from functools import partial

from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.gluster_cli.wire import Values

UUID_RESET = 35
ResetId = Callable[[], Awaitable[str]]
"""Gives this peer a new id, and returns why it cannot, or ""."""


async def getwd(call: GlusterCall) -> Values:
    return {"path": str(call.context.glusterd_workdir)}


async def uuid_get(call: GlusterCall) -> Values:
    return {"uuid": call.api.peer_id}


def uuid_reset(reset_id: ResetId) -> Procedure:
    return Procedure(partial(_uuid_reset, reset_id), changes=True)


async def _uuid_reset(reset_id: ResetId, call: GlusterCall) -> Values:
    if call.view().volumes():
        text = "volumes are already present in the cluster. Resetting uuid is not allowed"
        raise Refusal(text, 0)
    if len(call.view().peers()) > 1:
        text = "Please detach this peer from the pool and reset its uuid."
        raise Refusal(f"trusted storage pool has been already formed. {text}", 0)
    if why := await reset_id():
        raise Refusal(f"the UUID of this peer cannot be reset, because {why}; remove that first", 0)
    return {}


async def fsm_log(call: GlusterCall) -> Values:
    """Return an empty log. A peer joins in a single commit, with no intermediate states."""
    if (name := call.values.get("name", "")) and not call.view().find_peers(name):
        raise Refusal(f"{name} is not a peer", 0)
    return {"count": "0"}
