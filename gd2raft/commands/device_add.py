"""device add: register a disk or directory of a peer as storage for automatically placed bricks."""

import re

from msgspec.structs import replace

from gd2raft.commands import lookup, refusals
from gd2raft.commands.device_tags import check_tags
from gd2raft.commands.layout import shown
from gd2raft.commands.step_kinds import SET_UP_DEVICE, SetUpDevice
from gd2raft.core import model, plan
from gd2raft.core.paths import overlap
from gd2raft.core.plan import Command, Conflict, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.storage import devices
from gd2raft.core.storage.devices import Device, Provisioner

PATH_BYTES_MAX = 1024
PATH_HINT = (
    f"use an absolute path such as /dev/sdb, with at most {PATH_BYTES_MAX} letters, digits, '_', "
    "'.', ':' and '-', and without '.' or '..' components"
)
DEVICES_MAX = 256
"""Maximum number of devices per peer."""


class DeviceAdd(Request, frozen=True, kw_only=True):
    """`device` is /dev/NAME for the lvm provisioner, or a directory for the loop provisioner.

    An lvm device becomes a volume group. For a directory, `size` is the number of bytes that bricks
    may use, and 0 means the space that is free now.
    """

    peer: str
    device: str
    provisioner: Provisioner = "lvm"
    size: int = 0
    tags: dict[str, str] = {}


def plan_add(view: View, request: DeviceAdd, ids: Ids) -> Plan:
    peer = lookup.peer(view, request.peer)
    path = clean_path(request.device)
    check_tags(request.tags)
    if request.size < 0 or (request.size and request.provisioner == "lvm"):
        raise Refused(
            "the size must be positive and can only be set for a directory, not for a disk",
            hint="omit the size for a disk; for a directory, specify provisioner loop",
            code="bad-size",
        )
    mine = devices.of_peer(view, peer.id)
    swapped = [replace(d, path=d.former_path, lost=True) for d in mine if d.gives_way_to(path)]
    mine = [device for device in mine if not device.gives_way_to(path)]
    if same := next((device for device in mine if device.path == path), None):
        renamed = "; if another disk has this name now, use its name in /dev/disk/by-id"
        raise Conflict(
            f"peer {peer.hostname} already has device {path}",
            hint=f"gd2 device list shows the devices{renamed if same.provisioner == 'lvm' else ''}",
            code="device-exists",
        )
    check_apart(view, peer, path, mine)
    if len(mine) >= DEVICES_MAX:
        raise Refused(
            f"peer {peer.hostname} already has {len(mine)} devices, and the limit is "
            f"{DEVICES_MAX}; remove a device first, or add this one to another peer",
            code="too-many",
        )
    refusals.check_online(view, peer.id, f"peer {peer.hostname} ({peer.id})")
    device = Device(
        id=devices.hex_of(ids.uuid()),
        peer_id=peer.id,
        path=path,
        provisioner=request.provisioner,
        asked=request.size,
        tags=request.tags,
    )
    set_up = SetUpDevice(
        provisioner=device.provisioner, device=device.id, path=path, size=request.size
    )
    return Plan(
        locks=(f"devices/{peer.id}",),
        before=((SET_UP_DEVICE.at(peer.id, set_up),),),
        changes=(
            plan.put(view, devices.device_key(device.id), device, facts_from=0),
            *(plan.put(view, devices.device_key(former.id), former) for former in swapped),
        ),
        result={"device": device.id},
    )


def check_apart(view: View, peer: model.Peer, path: str, mine: list[Device]) -> None:
    """Refuse a path that overlaps another device or a brick, whose space would be counted twice.

    The peer repeats this check with symbolic links resolved.
    """
    for device in mine:
        if overlap(device.path, path):
            raise Refused(
                f"{path} is inside or contains device {device.path} of peer {peer.hostname}, so "
                "its space would be counted twice",
                hint="use a directory outside that device, on another disk",
                code="device-in-use",
            )
    for brick, held in view.brick_claims(peer.id).items():
        if overlap(brick, path):
            raise Refused(
                f"{path} is inside or contains brick {shown(brick)} of volume {held.volume} on "
                f"peer {peer.hostname}",
                hint="use a directory outside that brick",
                code="brick-in-use",
            )


def clean_path(text: str) -> str:
    """Return the device path without repeated or trailing slashes.

    Raises Refused if the text is not a path, or is one that heketi would refuse.
    """
    parts = [part for part in text.split("/") if part]
    if (
        not re.fullmatch(devices.NAME_PATTERN, text)
        or not parts
        or ".." in parts
        or "." in parts
        or len(text.encode()) > PATH_BYTES_MAX
    ):
        raise Refused(
            f"{shown(text)!r} is not a valid device path",
            hint="the root directory cannot be a device; specify a disk or another directory"
            if not parts and text.startswith("/")
            else PATH_HINT,
            code="bad-device",
        )
    return "/" + "/".join(parts)


COMMAND = Command(
    name="device-add",
    request=DeviceAdd,
    role="admin",
    plan=plan_add,
    route=Route("POST", "/v1/devices/{peer}", 201, "device"),
    summary="Add a disk or directory of a peer as storage for volumes that are created by size.",
    audited=("peer", "device", "size", "tags"),
)
