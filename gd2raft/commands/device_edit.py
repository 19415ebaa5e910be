"""device set: change the state of a device.

An online device receives new bricks and an offline device does not. The bricks of a failed device
are also moved to other devices (see daemon/controllers/device_evacuation/).
"""

from collections.abc import Iterator

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import model, plan
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.core.storage import device_choice, devices, evacuation
from gd2raft.core.storage.devices import State

WARNINGS_MAX = 5


class DeviceEdit(Request, frozen=True, kw_only=True):
    peer: str
    device: str
    state: State


def plan_edit(view: View, request: DeviceEdit, ids: Ids) -> Plan:
    device = lookup.device(view, request.peer, request.device)
    lost = device.lost and request.state is State.FAILED
    planned = change_device(view, device, state=request.state, note="", lost=lost)
    if request.state is not State.FAILED:
        return planned
    return msgspec.structs.replace(planned, concerns=tuple(_bricks_that_stay(view.glance, device)))


def _bricks_that_stay(view: model.View, device: devices.Device) -> list[str]:
    """Say which bricks the evacuation will not move for now."""
    if not evacuation.refills_per_peer(view):
        return [evacuation.PAUSED]
    warnings = list(_reasons_to_stay(view, device))
    if len(warnings) > WARNINGS_MAX:
        return [*warnings[:WARNINGS_MAX], f"{len(warnings) - WARNINGS_MAX} more bricks stay too"]
    return warnings


def _reasons_to_stay(view: model.View, device: devices.Device) -> Iterator[str]:
    online = conditions.recorded_online(view)
    successors = device_choice.Successors(view, device_choice.candidates(view, online))
    for volume, brick, target in evacuation.preview(view, device.id, online):
        stays = f"brick {brick_name(view, brick)} of volume {volume.name} stays"
        if volume.kind == "distribute":
            yield f"{stays}, because it has no other copy; `gd2 health` shows how to move its files"
        elif not evacuation.can_move(volume):
            yield f"{stays} until the volume is started"
        elif target is None and (why := successors.barred_by_tags(volume, brick)):
            yield f"{stays}: {why}; `gd2 volume move {volume.name} tags TAGS` changes them"
        elif target is None:
            yield f"{stays} until another device has room for it"
        elif others := evacuation.awaited(view, volume, brick, online):
            yield f"{stays} until the rest of its set is online and complete, because {others}"


def change_device(view: View, device: devices.Device, **fields: object) -> Plan:
    changed = msgspec.structs.replace(device, **fields)
    return Plan(
        locks=(f"device/{device.id}",),
        changes=(plan.put(view, devices.device_key(device.id), changed),),
        result={"device": device.id},
    )


COMMAND = Command(
    name="device-edit",
    request=DeviceEdit,
    role="operator",
    plan=plan_edit,
    route=Route("POST", "/v1/devices/{peer}/{device}", 200, "device"),
    summary="Set a device to online, offline (no new bricks) or failed (its bricks are moved to "
    "other devices).",
    audited=("peer", "device", "state"),
)
