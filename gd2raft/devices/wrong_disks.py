"""Says whose disk was found in the place of a device's own, and where it belongs.

Disks get swapped, and administrators name the wrong peer. Neither may look like a lost disk,
because the advice for a lost disk gives its data up.
"""

from collections.abc import Iterable

from gd2raft.core import model
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.storage.codes import DEVICE_MISSING
from gd2raft.core.storage import devices
from gd2raft.devices.run_command import ProvisionFailed, ProvisionRefused, WrongDisk


def explain(view: model.View, path: str, error: WrongDisk) -> ProvisionFailed:
    """Name the owner of the disk at `path`. A disk that is not of this pool has no place."""
    owner = devices.find(view, error.device)
    if owner is None:
        return ProvisionRefused(str(error), hint=error.hint)
    host = view.host(owner.peer_id)
    return WrongDisk(
        f"{path} holds the disk of {host}:{owner.path}; mount that disk at {owner.path} on {host}",
        owner.id,
        hint=f"if this machine is the successor of {host}, run `gd2 peer replace {host} NEWHOST`",
    )


def check_successor(view: model.View, here: str, missing: str, found: Iterable[str]) -> None:
    """Raise ProvisionRefused if this machine lacks the device `missing`, but has another one.

    `found` are the ids of the devices that it has instead, and `here` is its peer id.
    """
    if (lost := devices.find(view, missing)) is None:
        return
    for other in filter(None, (devices.find(view, identity) for identity in found)):
        if _is_shared(view, other):
            continue
        host = view.host(other.peer_id)
        problem = (
            f"the new machine does not have the disk of {view.host(lost.peer_id)}:{lost.path}, but "
            f"that of {host}:{other.path}"
        )
        if other.peer_id not in (lost.peer_id, here):
            raise ProvisionRefused(
                problem,
                hint=f"if you meant to replace {host}, name that peer instead. Otherwise take "
                "that disk out of the new machine, and repeat the command",
            )
        # LVM finds each of the lost peer's disks under any name, but a directory has only one place.
        if other.peer_id == lost.peer_id and lost.provisioner == "loop":
            raise ProvisionRefused(
                problem, hint=f"mount that disk at {other.path}, and repeat the command"
            )


def _is_shared(view: model.View, device: devices.Device) -> bool:
    """Return whether a disk that this machine sees is also still with its own peer.

    On a SAN, LVM lists the disks of all servers. Such a disk shows neither a swap nor a wrong name.
    """
    if device.provisioner != "lvm" or device.peer_id not in conditions.recorded_online(view):
        return False
    reported = conditions.stored(view, device.peer_id).found
    return not any(condition.code == DEVICE_MISSING.name for condition in reported)
