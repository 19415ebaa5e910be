"""Handles the `gluster system:: ...` commands, which describe this peer."""

from __future__ import annotations

from gd2raft.gluster_cli.call import NOT_SUPPORTED, Call, Refusal
from gd2raft.gluster_cli.wire import Values


async def getwd(call: Call) -> Values:
    return {"path": str(call.context.glusterd_workdir)}


async def uuid_get(call: Call) -> Values:
    return {"uuid": call.api.peer_id}


async def uuid_reset(call: Call) -> Values:
    if call.view().volumes():
        text = "volumes are already present in the cluster. Resetting uuid is not allowed"
        raise Refusal(text, 0)
    if len(call.view().peers()) > 1:
        text = "Please detach this peer from the pool and reset its uuid."
        raise Refusal(f"trusted storage pool has been already formed. {text}", 0)
    raise Refusal("gd2raft does not support resetting the UUID of a peer", NOT_SUPPORTED)


async def fsm_log(call: Call) -> Values:
    """Return an empty log. A peer joins in a single commit, with no intermediate states."""
    if (name := call.values.get("name", "")) and not call.view().find_peers(name):
        raise Refusal(f"{name} is not a peer", 0)
    return {"count": "0"}
