"""The health of devices. The codes without a check here are notices from gd2raft/devices."""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import (
    About,
    Finding,
    Severity,
)
from gd2raft.core.guards import consent
from gd2raft.core.guards.harms import Kind
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.observations import ObservedView
from gd2raft.core.monitoring.per_volume import for_each
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.monitoring.pool.codes import PEER_OFFLINE
from gd2raft.core.monitoring.storage.codes import (
    DEVICE_FAILED,
    DEVICE_OFFLINE,
    DEVICE_SHORT,
    ZONE_OVERLAP,
)
from gd2raft.core.storage import devices, drains, zones
from gd2raft.core.storage.placement import shown
from gd2raft.core.volumes import open_files
from gd2raft.core.wording import counted


def _find_zone_overlaps(view: ObservedView) -> Iterator[Finding]:
    if not (named := zones.named_zones(view)):
        return
    volumes = view.volumes()
    if len(set(named.values())) < zones.ZONES_MIN:
        volumes = list(filter(zones.is_strict, volumes))
    yield from for_each(view, _zone_overlap_of, volumes)


def _zone_overlap_of(view: model.View, volume: model.Volume) -> Iterator[Finding]:
    peers = filter(None, map(view.peer, volume.peer_ids()))
    if overlap := next(zones.overlaps(volume, {peer.id: peer.named_zone for peer in peers}), None):
        what = overlap.describe(view)
        name = volume.name
        found = Finding(ZONE_OVERLAP, what, About.VOLUME, name, volume=name)
        yield found._replace(raised_to=Severity.WARNING) if zones.is_strict(volume) else found


def _advise_on_open_files(view: model.View, name: str) -> str:
    stop = (
        f"Stop the programs that use the open files of volume {name}, and its brick moves within "
        "a minute. Or add a device to the same peer, because a move there needs no new graph."
    )
    volume = view.volume(name)
    if volume is None or open_files.is_protected(volume):
        return stop
    accept = consent.standing_command(view, name, [Kind.OPEN_FILES])
    return (
        f"{stop} Or accept that open files can lose changes with {accept}, and reset that option "
        "after the move."
    )


def _find_in_devices(view: ObservedView) -> Iterator[Finding]:
    """Report devices that are short of space, and offline or failed ones that still have bricks."""
    for device in devices.all_devices(view):
        name = f"{view.host(device.peer_id)}:{device.path}"
        if device.short:
            less = f"{shown(device.short)} of its {shown(device.size)} are missing"
            what = f"device {name}: {less}, so its bricks will fill up early"
            yield Finding(DEVICE_SHORT, what, About.DEVICE, name, device.peer_id)
        if device.state is devices.State.ONLINE:
            continue
        staying = [space for space in devices.spaces(view, device.id) if not space.leaving]
        if staying:
            volumes = ", ".join(sorted({space.volume for space in staying}))
            what = f"device {name} still has {counted(len(staying), 'brick')} (volumes: {volumes})"
            code = DEVICE_FAILED if device.state is devices.State.FAILED else DEVICE_OFFLINE
            note = f": {device.note}" if device.note else ""
            found = Finding(code, what + note, About.DEVICE, name, device.peer_id)
            held = sorted({space.volume for space in staying if drains.awaits_open_files(space)})
            if code is DEVICE_FAILED and held:
                do = _advise_on_open_files(view, held[0])
                found = found._replace(do=do, run=found.command, raised_to=Severity.ERROR)
            elif code is DEVICE_FAILED and device.peer_id not in view.seen.online:
                found = found._replace(caused_by=(PEER_OFFLINE,))
            elif code is DEVICE_FAILED:
                found = found._replace(
                    do=recovery_advice.advise_on_failed_device(view, device), run=found.command
                )
            yield found


CHECKS = (
    HealthCheck(DEVICE_FAILED, _find_in_devices),
    HealthCheck(ZONE_OVERLAP, _find_zone_overlaps),
)
