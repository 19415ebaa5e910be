"""Handles `gluster volume statedump`, `log rotate`, `clear-locks` and `sync`."""

from typing import Any

from gd2raft.commands import lookup
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.wire import Values
from gd2raft.rest.v1.diagnostics import DUMPED, SECTIONS
from gd2raft.rest.v1.maintenance import ClearedLocks, RotatedLog


async def statedump(call: GlusterCall) -> Values:
    """Dump the state of bricks, quotad or a client. `options` is a space-separated list."""
    words = call.values.get("options", "").split()
    if len(words) == 3 and words[0] == "client" and words[2].isdecimal():
        client = {"host": words[1], "pid": int(words[2])}
        await call.change("POST", "/v1/volumes/{volume}/statedump", {"client": client})
        return {}
    if unknown := [word for word in words if word not in (*SECTIONS, *DUMPED)]:
        raise Refusal(
            f"statedump has no option {unknown[0]}; `gluster volume help` lists the valid options"
        )
    what = next((word for word in words if word in DUMPED), "bricks")
    body: dict[str, Any] = {what: True, "sections": [w for w in words if w in SECTIONS]}
    await call.change("POST", "/v1/volumes/{volume}/statedump", body)
    return {}


async def log_rotate(call: GlusterCall) -> Values:
    body = {"brick": brick} if (brick := call.values.get("brick", "")) else {}
    found: list[RotatedLog] = await call.change("POST", "/v1/volumes/{volume}/rotate-logs", body)
    if wrong := [one for one in found if one.error and one.info.peer_id in call.api.online()]:
        first = wrong[0]
        raise Refusal(f"{first.info.host}:{first.info.path}: {first.error}")
    return {}


async def clear_locks(call: GlusterCall) -> Values:
    kind, only = call.text("type"), call.values.get("opts", "")
    body = {"path": "/" + call.text("path").lstrip("/"), "kind": call.text("kind"), "type": kind}
    if only:
        body["basename" if kind == "entry" else "range"] = only
    found: ClearedLocks = await call.change("POST", "/v1/volumes/{volume}/clear-locks", body)
    return {"lk-summary": "\n".join(found.lines)}


async def sync(call: GlusterCall) -> Values:
    """Validate the arguments and do nothing else, because all peers already share one state."""
    view = call.view()
    if lookup.peer(view, call.text("hostname")).id == call.api.peer_id:
        raise Refusal("sync from localhost not allowed", 0)
    if (name := call.values.get("volname", "")) and view.volume(name) is None:
        host = call.text("hostname")
        raise Refusal(f"Staging failed on {host}. Error: Volume {name} does not exist")
    return {}
