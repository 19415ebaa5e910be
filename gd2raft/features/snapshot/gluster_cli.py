"""Handles `gluster snapshot`.

For `delete` and `status` of several snapshots, `gluster` first requests their names and then sends
one request for each.
"""

from collections.abc import Awaitable, Callable
from typing import Any

from gd2raft.core.options.option_values import truth
from gd2raft.core.plan import CommandError
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.schemas import SnapBrickStatus, SnapConfig, SnapInfo, SnapStatus
from gd2raft.gluster_cli.call import NO_VOLUME, GlusterCall, Refusal
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.gluster_cli.wire import Values
from gd2raft.gluster_cli.words import StatusMessage, Table

NUMBER = 39
CREATE, DELETE, RESTORE, ACTIVATE, DEACTIVATE, LIST, STATUS, CONFIG, CLONE, INFO = range(1, 11)
CONFIG_SET = 1
FORCE = 1
BRICK_DOWN, HARD_LIMIT, NO_SNAPSHOT, RUNNING = 30803, 30805, 30807, 30809
NOT_RUNNING, VOLUME_EXISTS, EXISTS = 30810, 30811, 30812
"""GlusterFS's error numbers, which appear in the XML."""
ONE = "/v1/snapshots/{snapshot}"


async def snapshot(call: GlusterCall) -> Values:
    if (handler := HANDLERS.get(call.number("type"))) is None:
        raise Refusal("gd2raft does not know this snapshot command; use `gd2 snapshot` instead")
    return await handler(call)


def _named(info: SnapInfo) -> dict[str, str]:
    return {"snapname": info.name, "snapuuid": info.id, "volname1": info.parentname}


async def _one(call: GlusterCall) -> SnapInfo:
    info: SnapInfo = await call.get(ONE, snapshot=call.text("snapname"))
    return info


async def _selected(call: GlusterCall) -> list[SnapInfo]:
    """Return the snapshots that the command names, oldest first."""
    if "snapname" in call.values:
        return [await _one(call)]
    groups = await call.get("/v1/snapshots", _volume_query(call))
    return sorted((info for group in groups for info in group.snaps), key=lambda i: i.created_at)


def _volume_query(call: GlusterCall) -> dict[str, str]:
    return {"volume": name} if (name := call.values.get("volname")) else {}


async def _act(call: GlusterCall, action: str, body: dict[str, Any]) -> Any:
    return await call.change("POST", f"{ONE}/{action}", body, snapshot=call.text("snapname"))


async def _create(call: GlusterCall) -> Values:
    if call.number("volcount") != 1:
        raise Refusal("a snapshot is taken of exactly one volume; name only one")
    body = {
        "volname": call.text("volname1"),
        "snapname": call.text("snapname"),
        "timestamp": "no-timestamp" not in call.values,
        "description": call.values.get("description", ""),
        "force": bool(call.number("flags") & FORCE),
    }
    info: SnapInfo = await call.change("POST", "/v1/snapshots", body)
    view, volume = call.view(), info.parentname
    over = len(view.snapshot_names(volume)) > records.soft_limit(view, volume)
    return _named(info) | ({"soft-limit-reach": "1"} if over else {})


async def _delete(call: GlusterCall) -> Values:
    if "snapname" not in call.values:
        return await _list(call)
    info = await _one(call)
    await call.change("DELETE", ONE, snapshot=info.id)
    return _named(info)


async def _restore(call: GlusterCall) -> Values:
    info, volume = await _one(call), await _act(call, "restore", {})
    return _named(info) | {"volname": volume.name, "volid": volume.id}


async def _activate(call: GlusterCall) -> Values:
    return _named(await _act(call, "activate", {"force": bool(call.number("flags") & FORCE)}))


async def _deactivate(call: GlusterCall) -> Values:
    return _named(await _act(call, "deactivate", {}))


async def _clone(call: GlusterCall) -> Values:
    volume = await _act(call, "clone", {"clonename": call.text("clonename")})
    return {"snapuuid": volume.id, "volname1": volume.name}


async def _list(call: GlusterCall) -> Values:
    names = {f"snapname{n}": info.name for n, info in enumerate(await _selected(call), 1)}
    return {"snapcount": str(len(names)), **names}


def _room(call: GlusterCall, volume: str) -> dict[str, str]:
    view = call.view()
    count = len(view.snapshot_names(volume))
    available = max(0, records.hard_limit(view, volume) - count)
    return {"origin-volname": volume, "snapcount": str(count), "snaps-available": str(available)}


async def _info(call: GlusterCall) -> Values:
    selected, volume = await _selected(call), call.values.get("volname", "")
    found = _room(call, volume) if volume else {"snap-driven": "1", "snapcount": str(len(selected))}
    for number, info in enumerate(selected, 1):
        served = {
            "volname": info.snapinfo.id.replace("-", ""),
            "vol-id": info.snapinfo.id,
            "vol-status": info.snapinfo.state.value,
            **_room(call, info.parentname),
        }
        remark = "; ".join(filter(None, (info.description, info.warning)))
        own = {
            "snapname": info.name,
            "snap-id": info.id,
            "snap-time": info.created_at.strftime("%Y-%m-%d %H:%M:%S %z"),
            "snap-status": "In-use",
            "vol-count": "1",
            **({"snap-desc": remark} if remark else {}),
            **_below("vol1", served),
        }
        found |= _below(f"snap{number}", own)
    return found


async def _status(call: GlusterCall) -> Values:
    if "snapname" not in call.values:
        names = {f"snap{n}.snapname": info.name for n, info in enumerate(await _selected(call))}
        return _below("status", {"snapcount": str(len(names)), **names})
    status: SnapStatus = await call.get(f"{ONE}/status", snapshot=call.text("snapname"))
    found = {"snapname": status.snaps, "uuid": status.id, "volcount": "1"}
    found["vol0.brickcount"] = str(len(status.snapbrickstatus))
    for number, brick in enumerate(status.snapbrickstatus):
        found |= _below(f"vol0.brick{number}", _brick_row(brick, active=status.active))
    return {"status.snapcount": "1", **_below("status.snap0", found)}


def _brick_row(status: SnapBrickStatus, *, active: bool) -> Values:
    """Return one brick's values. `gluster --xml` needs all of them, even if they are unknown."""
    brick, storage = status.brick, status.lvs_data
    percent = storage.datapercentage
    return {
        "path": f"{brick.info.host}:{brick.info.path}",
        "vgname": (storage.vgname or "N/A") if active else "N/A (Deactivated Snapshot)",
        "status": "Yes" if brick.online else "No",
        "pid": str(brick.pid) if brick.online else "-1",
        "data": "N/A" if percent is None else f"{percent:.2f}",
        "lvsize": storage.lvsize or "N/A",
    }


async def _config(call: GlusterCall) -> Values:
    if call.number("config-command") == CONFIG_SET:
        await call.change("POST", "/v1/snapshots/config", _settings(call))
        return {}
    config: SnapConfig = await call.get("/v1/snapshots/config", _volume_query(call))
    found = {
        "snap-max-hard-limit": str(config.snap_max_hard_limit),
        "snap-max-soft-limit": str(config.snap_max_soft_limit),
        "auto-delete": "enable" if config.auto_delete else "disable",
        "snap-activate-on-create": "enable" if config.activate_on_create else "disable",
        "voldisplaycount": str(len(config.volumes)),
    }
    for number, limits in enumerate(config.volumes):
        found[f"volume{number}-volname"] = limits.volume
        found[f"volume{number}-snap-max-hard-limit"] = str(limits.snap_max_hard_limit)
        found[f"volume{number}-active-hard-limit"] = str(limits.effective_hard_limit)
        found[f"volume{number}-snap-max-soft-limit"] = str(limits.effective_soft_limit)
    return found


def _settings(call: GlusterCall) -> dict[str, Any]:
    body: dict[str, Any] = dict(_volume_query(call))
    for key in ("snap-max-hard-limit", "snap-max-soft-limit"):
        if key in call.values:
            body[key] = call.number(key)
    for key in ("auto-delete", "snap-activate-on-create"):
        if key in call.values:
            name = key.removeprefix("snap-")
            if (value := truth(call.values[key])) is None:
                raise Refusal(f"Please enter a valid boolean value for {name}")
            body[name] = value
    return body


def _below(prefix: str, values: Values) -> dict[str, str]:
    return {f"{prefix}.{key}": value for key, value in values.items()}


HANDLERS: dict[int, Callable[[GlusterCall], Awaitable[Values]]] = {
    CREATE: _create,
    DELETE: _delete,
    RESTORE: _restore,
    ACTIVATE: _activate,
    DEACTIVATE: _deactivate,
    LIST: _list,
    STATUS: _status,
    CONFIG: _config,
    CLONE: _clone,
    INFO: _info,
}


def _no_volume(call: GlusterCall, _error: CommandError) -> str:
    return f"Volume ({call.values.get('volname') or call.values.get('volname1')}) does not exist"


def _unchanged(call: GlusterCall, _error: CommandError) -> str:
    state = "activated" if call.number("type") == ACTIVATE else "deactivated"
    return f"Snapshot {call.text('snapname')} is already {state}."


def _started(_call: GlusterCall, error: CommandError) -> str:
    return (
        f"Volume ({error.fields['volume']}) has been started. Volume needs to be stopped before "
        "restoring a snapshot."
    )


def _at_limit(_call: GlusterCall, error: CommandError) -> str:
    return (
        "The number of existing snaps has reached the effective maximum limit of "
        f"{error.fields['limit']}, for the volume ({error.fields['volume']})."
    )


def _bad_limit(_call: GlusterCall, error: CommandError) -> str:
    fields = error.fields
    return f"Invalid {fields['setting']} {fields['value']}. Expected range 1 - {fields['most']}"


REFUSALS: Table = {
    "volume-not-found": StatusMessage(_no_volume, NO_VOLUME),
    "snapshot-not-found": StatusMessage("Snapshot ({snapname}) does not exist", NO_SNAPSHOT),
    "snapshot-exists": StatusMessage("Snapshot {snapname} already exists", EXISTS),
    "volume-exists": StatusMessage("Volume with name:{clonename} already exists", VOLUME_EXISTS),
    "not-started": StatusMessage("volume {volname1} is not started", NOT_RUNNING),
    "started": StatusMessage(_started, RUNNING),
    "bricks-down": StatusMessage("", BRICK_DOWN),
    "snapshot-limit": StatusMessage(_at_limit, HARD_LIMIT),
    "bad-limit": _bad_limit,
    "already-so": _unchanged,
}
PROCEDURE = Procedure(snapshot, changes=True, refusals=REFUSALS)
