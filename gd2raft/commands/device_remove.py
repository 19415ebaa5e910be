"""device remove: remove a device that has no bricks from the pool."""

import shlex

from gd2raft.commands import lookup, refusals
from gd2raft.commands.step_kinds import DROP_DEVICE, DropDevice
from gd2raft.core import plan
from gd2raft.core.guards import holdings
from gd2raft.core.guards.effects import DisksGivenUp
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.wording import counted, some


class DeviceRemove(Request, frozen=True, kw_only=True):
    """`force` removes the device even if its peer is offline or brick storage awaits cleanup.

    Anything that has not been cleaned up then stays on the disk.
    """

    peer: str
    device: str
    force: bool = False


def plan_remove(view: View, request: DeviceRemove, ids: Ids) -> Plan:
    device = lookup.device(view, request.peer, request.device)
    held = devices.spaces(view, device.id)
    # A space that only holds snapshots or clones is never cleaned up. A rule names those.
    with_copies = {
        copy.space for copy in disk_copies.of_peer(view, device.peer_id) if not copy.leaving
    }
    awaited = [
        space
        for space in held
        if not space.leaving
        or space.is_kept
        or devices.space_key(device.id, space.brick) not in with_copies
    ]
    check_empty(device, awaited, request.force, view.host(device.peer_id))
    if not request.force:
        who = f"peer {view.host(device.peer_id)} of device {device.path}"
        hint = "start its daemon, or use force to remove the device without cleaning up the disk"
        refusals.check_online(view, device.peer_id, who, hint)
    holdings.check_disks(view, DisksGivenUp(device.peer_id, device), may_drop_copies=request.force)
    drop = DropDevice(provisioner=device.provisioner, device=device.id, path=device.path)
    keeps_group = bool(held) and device.provisioner == "lvm"  # It still has logical volumes.
    return Plan(
        locks=(f"devices/{device.peer_id}",),
        changes=(
            plan.delete(devices.device_key(device.id)),
            *(plan.delete(devices.space_key(device.id, space.brick)) for space in held),
        ),
        after=() if keeps_group else ((DROP_DEVICE.at(device.peer_id, drop, must=False),),),
        result={"device": device.id},
    )


def check_empty(
    device: devices.Device, held: list[devices.Space], force: bool, host: str = ""
) -> None:
    if bricks := [space for space in held if not space.leaving]:
        name = shlex.quote(f"{host}:{device.path}") if host else device.id
        volumes = sorted({space.volume for space in bricks})
        raise Refused(
            f"device {device.path} still has {counted(len(bricks), 'brick')}, used by "
            f"{some(volumes, 5)}",
            hint=f"delete these volumes, or move the bricks with `gd2 device set {name} failed`; "
            "for a distribute volume, use add-brick and remove-brick instead",
            code="has-bricks",
            http=403,
        )
    if not force and (kept := [space for space in held if space.is_kept]):
        raise Refused(
            f"device {device.path} keeps the files of {counted(len(kept), 'replaced brick')} until "
            f"self-heal has filled the new ones of {some(sorted({s.volume for s in kept}), 5)}",
            hint=f"wait until `gd2 volume heal {kept[0].volume} info` lists nothing, or use force "
            "to leave the old bricks on the disk",
            code="has-bricks",
            http=403,
        )
    if held and not force:
        raise Refused(
            f"{counted(len(held), 'brick')} of deleted volumes "
            f"{'is' if len(held) == 1 else 'are'} still being removed from device {device.path}",
            hint="wait for the cleanup to finish (see `gd2 device info`), or use force to leave "
            "them on the disk",
            code="has-bricks",
            http=403,
        )


COMMAND = Command(
    name="device-remove",
    request=DeviceRemove,
    role="admin",
    plan=plan_remove,
    route=Route("DELETE", "/v1/devices/{peer}/{device}", 204, "none"),
    summary="Remove a device that has no bricks.",
    audited=("peer", "device", "force"),
)
