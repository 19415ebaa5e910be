"""device set: change the state of a device.

An online device receives new bricks and an offline device does not. The bricks of a failed device
are also moved to other devices (see daemon/controllers/device_evacuation.py).
"""

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import plan
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.core.storage import devices
from gd2raft.core.storage.devices import State


class DeviceEdit(Request, frozen=True, kw_only=True):
    peer: str
    device: str
    state: State


def plan_edit(view: View, request: DeviceEdit, ids: Ids) -> Plan:
    device = lookup.device(view, request.peer, request.device)
    lost = device.lost and request.state is State.FAILED
    return change_device(view, device, state=request.state, note="", lost=lost)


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
