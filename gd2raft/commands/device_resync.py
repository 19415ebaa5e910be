"""device resync: measure a device again, for example after its disk was enlarged.

The space allocated to bricks does not change.
"""

import msgspec

from gd2raft.commands import lookup, refusals
from gd2raft.commands.step_kinds import MEASURE_DEVICE, MeasureDevice
from gd2raft.core import plan
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.core.storage import devices


class DeviceResync(Request, frozen=True, kw_only=True):
    peer: str
    device: str


def plan_resync(view: View, request: DeviceResync, ids: Ids) -> Plan:
    device = lookup.device(view, request.peer, request.device)
    refusals.check_online(
        view, device.peer_id, f"peer {view.glance.host(device.peer_id)} of device {device.path}"
    )
    measure = MeasureDevice(
        provisioner=device.provisioner,
        device=device.id,
        path=device.path,
        asked=device.asked,
        held=devices.used(devices.spaces(view, device.id)),
    )
    return Plan(
        locks=(f"device/{device.id}",),
        before=((MEASURE_DEVICE.at(device.peer_id, measure),),),
        changes=(
            plan.put(
                view,
                devices.device_key(device.id),
                msgspec.structs.replace(device, short=0),
                facts_from=0,
            ),
        ),
        result={"device": device.id},
    )


COMMAND = Command(
    name="device-resync",
    request=DeviceResync,
    role="operator",
    plan=plan_resync,
    route=Route("POST", "/v1/devices/{peer}/{device}/resync", 200, "device"),
    summary="Measure the size of a device again.",
    audited=("peer", "device"),
)
