"""The `devices` of a peer."""

from collections.abc import Iterator, Mapping
from typing import Annotated, Literal

from gd2raft.commands.device_add import DeviceAdd, clean_path
from gd2raft.commands.device_edit import DeviceEdit
from gd2raft.commands.device_remove import DeviceRemove
from gd2raft.commands.device_tags import DeviceTags
from gd2raft.core import model
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Entry, Invalid, Location, described, located
from gd2raft.core.storage import devices
from gd2raft.pool_file.parsing import format_size, parse_size


class DeviceEntry(Entry, frozen=True, kw_only=True):
    provisioner: Annotated[
        devices.Provisioner | None, described("lvm for a disk (the default), loop for a directory.")
    ] = None
    size: Annotated[str | None, described("The space that bricks may use in a directory.")] = None
    tags: Annotated[dict[str, str] | None, described("Tags that volumes can select.")] = None
    state: Annotated[
        Literal["online", "offline", "failed", "absent"] | None,
        described("The state, as in `gd2 device set`. absent removes the device."),
    ] = None


Devices = list[str] | dict[str, DeviceEntry]


def _entries(wanted: Devices) -> list[tuple[str | int, str, DeviceEntry]]:
    if isinstance(wanted, list):
        return [(index, path, DeviceEntry()) for index, path in enumerate(wanted)]
    return [(path, path, entry) for path, entry in wanted.items()]


class Inventory:
    """Finds devices by peer and path. It rereads them only after a change, as a pool can have thousands."""

    def __init__(self, view: View) -> None:
        self._view = view
        self._revision = -1
        self._by_peer: dict[str, dict[str, devices.Device]] = {}

    def of_peer(self, peer: model.Peer) -> Mapping[str, devices.Device]:
        guard = self._view.reader.get(model.DEVICES.rstrip("/"))
        if (revision := guard.modified if guard else 0) != self._revision:
            self._revision, self._by_peer = revision, {}
            for device in devices.all_devices(self._view):
                self._by_peer.setdefault(device.peer_id, {})[device.path] = device
        return self._by_peer.get(peer.id, {})

    def find(self, peer: model.Peer, path: str) -> devices.Device | None:
        return self.of_peer(peer).get(clean_path(path))


def tag_pairs(tags: Mapping[str, str]) -> list[str]:
    return [f"{name}={value}" for name, value in tags.items()]


def actions(
    known: Inventory, at: Location, host: str, peer: model.Peer, wanted: Devices
) -> Iterator[Action]:
    for key, path, entry in _entries(wanted):
        with located(key):
            missing = known.find(peer, path) is None
            if entry.state == "absent":
                continue
            with located("size"):
                size = parse_size(entry.size) if entry.size else 0
            if missing:
                yield _addition((*at, key), host, peer, path, entry, size)
            device = known.find(peer, path)
            assert device is not None, "the addition was not simulated"
            _check_fixed(device, entry, size)
            yield from _changes((*at, key), f"{host}:{device.path}", device, entry)


def _addition(
    at: Location, host: str, peer: model.Peer, path: str, entry: DeviceEntry, size: int
) -> Action:
    arguments = ["device", "add", host, path]
    arguments += ["provisioner", entry.provisioner] if entry.provisioner else []
    arguments += ["size", format_size(size)] if size else []
    arguments += ["tags", ",".join(tag_pairs(entry.tags))] if entry.tags else []
    kind = entry.provisioner or "lvm"
    request = DeviceAdd(
        peer=peer.id, device=path, provisioner=kind, size=size, tags=entry.tags or {}
    )
    return Action(request, tuple(arguments), at)


def _check_fixed(device: devices.Device, entry: DeviceEntry, size: int) -> None:
    hint = "correct the file, or remove the device with `state: absent` and add it again"
    if entry.provisioner not in (None, device.provisioner):
        message = f"the device uses the provisioner {device.provisioner}, which cannot be changed"
        raise Invalid(message, at=("provisioner",), hint=hint)
    if size not in (0, device.asked, device.size):
        message = f"the device has the size {format_size(device.size)}, which cannot be changed"
        raise Invalid(message, at=("size",), hint=hint)


def _changes(
    at: Location, name: str, device: devices.Device, entry: DeviceEntry
) -> Iterator[Action]:
    peer, path = device.peer_id, device.path
    if tags := {k: v for k, v in (entry.tags or {}).items() if device.tags.get(k) != v}:
        request = DeviceTags(peer=peer, device=path, change_type="update", tags=tags)
        yield Action(request, ("device", "tags", name, "update", *tag_pairs(tags)), (*at, "tags"))
    if entry.state and entry.state != device.state.value:
        failed = entry.state == "failed"
        yield Action(
            DeviceEdit(peer=peer, device=path, state=devices.State(entry.state)),
            ("device", "set", name, entry.state),
            (*at, "state"),
            destructive=f"replaces all bricks on device {name}" if failed else "",
        )


def removals(
    known: Inventory, at: Location, host: str, peer: model.Peer, wanted: Devices
) -> Iterator[Action]:
    for key, path, entry in _entries(wanted):
        if entry.state == "absent" and (device := known.find(peer, path)):
            name = f"{host}:{device.path}"
            request = DeviceRemove(peer=peer.id, device=device.path)
            what = f"removes device {name}"
            yield Action(request, ("device", "remove", name), (*at, key, "state"), destructive=what)


def export(known: Inventory, peer: model.Peer) -> Devices:
    found = {
        device.path: DeviceEntry(
            provisioner=None if device.provisioner == "lvm" else device.provisioner,
            size=format_size(device.asked) if device.asked else None,
            tags=device.tags or None,
            state=None if device.state is devices.State.ONLINE else device.state.value,
        )
        for device in sorted(known.of_peer(peer).values(), key=lambda device: device.path)
    }
    return found if any(entry != DeviceEntry() for entry in found.values()) else list(found)
