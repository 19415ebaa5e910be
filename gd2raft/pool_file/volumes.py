"""The built-in keys of an entry under `volumes`. Changes to bricks are in bricks.py and sizes.py."""

from collections.abc import Callable, Iterator
from typing import Annotated, Any, Literal

from msgspec.structs import replace

from gd2raft.commands import sizing
from gd2raft.commands.create_request import VolumeCreate
from gd2raft.commands.volume_create import check_name
from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.commands.volume_start import VolumeStart
from gd2raft.commands.volume_stop import VolumeStop
from gd2raft.commands.volume_tls import VolumeTls, has_own_certificates
from gd2raft.core import model
from gd2raft.core.copies import availability
from gd2raft.core.options import root_owner
from gd2raft.core.options.client_addresses import ALLOW
from gd2raft.core.plan import View
from gd2raft.core.pool_file import (
    Action,
    Drift,
    Entry,
    Invalid,
    Unreachable,
    described,
    located,
    tolerating_drift,
)
from gd2raft.core.security import client_lists
from gd2raft.core.storage import devices
from gd2raft.pool_file import bricks, options, sizes
from gd2raft.pool_file.devices import tag_pairs
from gd2raft.pool_file.options import Given, Options
from gd2raft.pool_file.parsing import format_size, parse_size

Current = Callable[[], model.Volume]
"""Returns the volume as it is after the actions that have been yielded so far."""
COUNTS = ("replica", "arbiter", "thin_arbiter", "disperse", "disperse_data", "redundancy")
PLACEMENT = (
    *("distribute", "max_brick_size", "average_file_size"),
    *("zones", "snapshot_factor", "provisioner", "tags"),
)


class VolumeEntry(Entry, frozen=True, kw_only=True):
    replica: Annotated[int, described("The number of copies.")] = 0
    arbiter: Annotated[int, described("1 makes every third brick an arbiter.")] = 0
    thin_arbiter: Annotated[int, described("1 makes every third brick a thin arbiter.")] = 0
    disperse: Annotated[int, described("The number of bricks in a disperse set.")] = 0
    disperse_data: Annotated[int, described("The number of data bricks in a disperse set.")] = 0
    redundancy: Annotated[int, described("How many bricks of a disperse set may fail.")] = 0
    bricks: Annotated[list[str] | None, described("All bricks as PEER:/path, set by set.")] = None
    size: Annotated[str, described("The size, such as 20GiB, if bricks are placed on devices.")] = (
        ""
    )
    distribute: Annotated[int, described("With size: the initial number of sets.")] = 0
    max_brick_size: Annotated[str, described("With size: the largest brick to create.")] = ""
    average_file_size: Annotated[str, described("With size: determines the size of arbiters.")] = ""
    zones: Annotated[
        Literal["strict"] | None, described("With size: never put two copies in one zone.")
    ] = None
    snapshot_factor: Annotated[
        float, described("With size: the space to reserve, as a factor.")
    ] = 0.0
    provisioner: Annotated[
        devices.Provisioner | None, described("With size: use only devices of this kind.")
    ] = None
    tags: Annotated[
        dict[str, str] | None, described("With size: use only devices with these tags.")
    ] = None
    force: Annotated[bool, described("Accept new bricks as `volume create ... force` does.")] = (
        False
    )
    tls: Annotated[bool | None, described("Encrypt traffic, as `gd2 volume tls` does.")] = None
    owner: Annotated[str, described("The owner of the root directory, as UID:GID.")] = ""
    allow: Annotated[
        list[str] | None, described("The volume's own list of clients, in place of the pool's.")
    ] = None
    group: Annotated[str, described("An option group. Entries in options override it.")] = ""
    options: Annotated[Given, described("Volume options. The value null resets an option.")] = {}
    state: Annotated[
        Literal["started", "stopped", "absent"] | None, described("absent deletes the volume.")
    ] = None


def creation(view: View, name: str, entry: VolumeEntry) -> Iterator[Action]:
    if entry.size and entry.bricks is not None:
        raise Invalid("both a size and bricks are given", at=("size",), hint="remove one of them")
    if not entry.size and (alone := [key for key in PLACEMENT if getattr(entry, key)]):
        key = alone[0].replace("_", "-")
        raise Invalid(f"{key} applies only together with size", at=(key,), hint=f"remove {key}")
    if view.volume(name) is not None:
        return
    check_name(name)
    if not (entry.size or entry.bricks):
        message = f"volume {name} does not exist, and the file gives neither bricks nor a size"
        raise Invalid(message, hint="correct the name, or add bricks or size to create the volume")
    bricks.check_new(view, entry.bricks or [])
    yield Action(
        _create_request(name, entry),
        ("volume", "create", name, *_create_arguments(entry)),
        ("size" if entry.size else "bricks",),
        note="" if entry.state else "the volume is not started, because the file gives no state",
    )


def _create_request(name: str, entry: VolumeEntry) -> VolumeCreate:
    return VolumeCreate(
        name=name,
        bricks=entry.bricks or [],
        replica=0 if entry.replica == 1 else entry.replica,
        arbiter=entry.arbiter,
        thin_arbiter=entry.thin_arbiter,
        disperse=entry.disperse,
        disperse_data=entry.disperse_data,
        disperse_redundancy=entry.redundancy,
        force=entry.force,
        flags=bricks.FLAGS if entry.bricks else {},
        size=_bytes("size", entry.size),
        distribute=entry.distribute,
        max_brick_size=_bytes("max-brick-size", entry.max_brick_size),
        average_file_size=_bytes("average-file-size", entry.average_file_size),
        subvolume_zones_overlap=False if entry.zones else None,
        snapshot=bool(entry.snapshot_factor),
        snapshot_reserve_factor=entry.snapshot_factor or 1.0,
        provisioner=entry.provisioner or "",
        device_tags=entry.tags or {},
        options=_quorum(entry),
    )


def _quorum(entry: VolumeEntry) -> dict[str, str]:
    """Return the option that two copies need from the start. The others are set afterwards."""
    has_quorum = entry.replica == 2 and entry.options.get(availability.TYPE) == "auto"
    return {availability.TYPE: "auto"} if has_quorum else {}


def _bytes(key: str, text: str) -> int:
    with located(key):
        return parse_size(text) if text else 0


def _create_arguments(entry: VolumeEntry) -> Iterator[str]:
    for key in ("size", *COUNTS, *PLACEMENT):
        if (value := getattr(entry, key)) and (key, value) != ("replica", 1):
            yield key.replace("_", "-")
            yield ",".join(tag_pairs(value)) if key == "tags" else str(value)
    for option in _quorum(entry).items():
        yield from option
    yield from entry.bricks or ()
    yield from ["force"] if entry.force else ()


def configuration(view: View, current: Current, entry: VolumeEntry) -> Iterator[Action | Drift]:
    """Yield the actions that come before the sections of features."""
    yield from tolerating_drift(_tls(current(), entry.tls))
    wanted = options.with_group(view, current(), entry.group, _options(entry))
    yield from options.of_volume(view, current(), wanted, features_ready=False)
    name = current().name
    if entry.state == "started" and current().state is not model.VolumeState.STARTED:
        yield Action(VolumeStart(volume=name), ("volume", "start", name), ("state",))
    yield from tolerating_drift(_layout(view, current, entry))
    if entry.size:
        yield from sizes.move(view, current(), entry.tags)


def _layout(view: View, current: Current, entry: VolumeEntry) -> Iterator[Action]:
    request = _create_request(current().name, _with_counts(entry, current()))
    if entry.bricks is not None:
        yield from bricks.changes(view, current, request)
        return
    if any(getattr(entry, key) for key in COUNTS):
        bricks.check_same_layout(current(), sizing.shape_of(replace(request, thin_arbiter=0)))
    if entry.size:
        yield from sizes.growth(view, current(), request.size, entry.tags)


def completion(view: View, current: Current, entry: VolumeEntry) -> Iterator[Action]:
    """Yield the actions that come after the sections of features."""
    wanted = options.with_group(view, current(), entry.group, _options(entry))
    yield from options.of_volume(view, current(), wanted, features_ready=True)
    if entry.state == "stopped":
        yield from stop(current(), "state")


def _options(entry: VolumeEntry) -> Options:
    """Return the entry's options, including those for which owner and allow stand."""
    given = options.joined(entry.options)
    with located("owner"):
        found: Options = {**given, **root_owner.options_of(entry.owner, given)}
    if entry.allow is None:
        return found
    if ALLOW in found:
        message = f"both allow and the option {ALLOW} are given"
        raise Invalid(message, at=("allow",), hint="remove one of them")
    return found | {ALLOW: client_lists.value_of(entry.allow)}


def _with_counts(entry: VolumeEntry, volume: model.Volume) -> VolumeEntry:
    """Return the entry with the volume's own counts if the file leaves all of them out."""
    return entry if any(getattr(entry, k) for k in COUNTS) else replace(entry, **_counts(volume))


def _counts(volume: model.Volume) -> dict[str, Any]:
    first = volume.subvols[0]
    if volume.kind == "disperse":
        return {"disperse": first.disperse_count, "redundancy": first.redundancy_count}
    if volume.kind == "distribute":
        return {}
    thin = int(first.thin_arbiter is not None)
    return {"replica": len(first.bricks), "arbiter": first.arbiter_count, "thin_arbiter": thin}


def _tls(volume: model.Volume, wanted: bool | None) -> Iterator[Action]:
    if wanted is None or wanted == (bool(volume.tls) or has_own_certificates(volume)):
        return
    word: Literal["on", "off"] = "on" if wanted else "off"
    if volume.state is model.VolumeState.STARTED:
        raise Unreachable(
            "switching TLS on a started volume needs the clients' cooperation, so a file cannot do it",
            at=("tls",),
            hint=f"run `gd2 volume tls {volume.name} {word}`, and then apply the file again",
        )
    request = VolumeTls(volume=volume.name, tls=word)
    yield Action(request, ("volume", "tls", volume.name, word), ("tls",))


def stop(volume: model.Volume, *at: str) -> Iterator[Action]:
    if volume.state is model.VolumeState.STARTED:
        yield Action(VolumeStop(volume=volume.name), ("volume", "stop", volume.name), at)


def deletion(volume: model.Volume) -> Action:
    name = volume.name
    what = f"deletes volume {name}"
    return Action(VolumeDelete(volume=name), ("volume", "delete", name), destructive=what)


def export(view: View, volume: model.Volume) -> VolumeEntry:
    entry = VolumeEntry(
        **_counts(volume),
        tls=bool(volume.tls) or None,
        options={**options.export_volume(view, volume)},
        state="started" if volume.state is model.VolumeState.STARTED else "stopped",
    )
    rules = volume.sizing
    if not (rules and volume.capacity and all(brick.device for brick in volume.bricks())):
        return replace(entry, bricks=bricks.export(view, volume))
    return replace(
        entry,
        size=format_size(volume.capacity),
        max_brick_size=format_size(rules.brick_bytes_max) if rules.brick_bytes_max else "",
        average_file_size=format_size(rules.average_file_bytes) if rules.average_file_bytes else "",
        zones="strict" if rules.strict_zones else None,
        snapshot_factor=rules.snapshot_factor if rules.snapshot_factor != 1 else 0.0,
        provisioner=rules.provisioner or None,
        tags=rules.device_tags or None,
    )
