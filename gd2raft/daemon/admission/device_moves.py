"""Tells the user what the evacuation will do after `device set ... failed`.

The command itself only changes a record. The moves follow later, when nobody can be asked.
"""

from collections.abc import Iterator

from gd2raft.commands import lookup
from gd2raft.commands.device_edit import DeviceEdit
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.plan import Refused
from gd2raft.core.storage import devices, evacuation
from gd2raft.core.storage.devices import State
from gd2raft.extension.admission import Admission

WARNINGS_MAX = 5


def _bricks_that_stay(view: model.View, request: DeviceEdit) -> list[str]:
    if request.state is not State.FAILED:
        return []
    try:
        device = lookup.device(view, request.peer, request.device)
    except Refused:
        return []  # A lost device is removed as soon as it is empty.
    if not evacuation.refills_per_peer(view):
        return [evacuation.PAUSED]
    warnings = list(_reasons_to_stay(view, device))
    if len(warnings) > WARNINGS_MAX:
        return [*warnings[:WARNINGS_MAX], f"{len(warnings) - WARNINGS_MAX} more bricks stay too"]
    return warnings


def _reasons_to_stay(view: model.View, device: devices.Device) -> Iterator[str]:
    online = conditions.recorded_online(view)
    for volume, brick, target in evacuation.preview(view, device.id, online):
        stays = f"brick {brick_name(view, brick)} of volume {volume.name} stays"
        if volume.kind == "distribute":
            yield f"{stays}, because it has no other copy; `gd2 health` shows how to move its files"
        elif not evacuation.can_move(volume):
            yield f"{stays} until the volume is started"
        elif target is None:
            yield f"{stays} until another device has room for it"
        elif others := evacuation.awaited(view, volume, brick, online):
            yield f"{stays} until the rest of its set is online and complete, because {others}"


ENTRY = Admission(requests=(DeviceEdit,), cautions=_bricks_that_stay)
