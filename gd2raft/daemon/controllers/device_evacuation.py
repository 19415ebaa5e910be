"""Moves bricks off failed devices with replace-brick, one at a time, on the leader.

All progress is in the state, so a new leader continues the work. A device is `failed`, and a new
brick is `filling` until self-heal has finished. A brick is moved only while enough other bricks of
its subvolume are intact (commands/volume_replace_brick.py). If a brick cannot be moved yet, the
reason is stored in the device's note and the move is retried. A lost device is removed once it has no
bricks, because nothing can be cleaned up on its disk.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
import structlog

from gd2raft.commands.device_remove import DeviceRemove
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.core import model
from gd2raft.core.kv import Event, Expect
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.plan import CommandError, make_commit, put
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.storage.devices import Device, Space, State
from gd2raft.core.volumes.availability import Copy, shortages
from gd2raft.core.volumes.rating import Fault, without_damage
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.survey import Surveyor

EVERY_S = 5.0
MOVE_S = 180.0
COMMIT_S = 10.0
NOTED_MAX = 3

log = structlog.get_logger("evacuation")


class Evacuation:
    def __init__(self) -> None:
        self._polling = False

    def controller(self) -> Controller:
        return Controller(
            name="device evacuation",
            reconcile=self._reconcile,
            watches=(model.DEVICES, model.SPACES),
            is_relevant=self._starts_work,
            leader_only=True,
        )

    def _starts_work(self, _: FeatureContext, event: Event) -> bool:
        """Ignore changes while polling, so that this controller's own commits do not wake it."""
        if self._polling or event.value is None:
            return False
        return _is_failed(event.key, event.value) or _is_filling(event.key, event.value)

    async def _reconcile(self, context: FeatureContext) -> float | None:
        store = context.store
        filling = [key for key, item in store.list(model.SPACES) if _is_filling(key, item.value)]
        failed = [key for key, item in store.list(model.DEVICES) if _is_failed(key, item.value)]
        self._polling = bool(filling or failed)
        for key in filling:
            await self._follow_heal(context, key)
        for key in failed:
            await _evacuate(context, key.removeprefix(model.DEVICES))
        return EVERY_S if self._polling else None

    async def _follow_heal(self, context: FeatureContext, key: str) -> None:
        """Clear the `filling` mark of a new brick once it is healed."""
        if (item := context.store.get(key)) is None:
            return
        space = model.load(key, item.value, Space)
        volume = context.view().volume(space.volume)
        if volume is None or volume.state is not model.VolumeState.STARTED:
            return
        for subvol in volume.subvols:
            if all(brick.id != space.brick for brick in subvol.bricks):
                continue
            surveyor = Surveyor.of_daemon(context, first_fault=True)
            faults = await surveyor.faults(volume, {space.brick})
            if is_whole(subvol, space.brick, faults):
                healed = msgspec.structs.replace(space, filling=False)
                await _update(context, key, item.modified, healed)
                log.info(
                    "self-heal of a replaced brick is complete",
                    volume=volume.name,
                    brick=space.brick,
                )


def _is_failed(key: str, value: bytes) -> bool:
    return key.startswith(model.DEVICES) and model.load(key, value, Device).state is State.FAILED


def _is_filling(key: str, value: bytes) -> bool:
    # The search for the field's name avoids decoding the spaces of all other bricks.
    is_space = key.startswith(model.SPACES) and key.count("/") == 2
    return is_space and b'"filling"' in value and model.load(key, value, Space).filling


async def _evacuate(context: FeatureContext, device_id: str) -> None:
    problems = []
    for space in devices.spaces(context.view(), device_id):
        device = devices.find(context.view(), device_id)
        if device is None or device.state is not State.FAILED:
            return
        if not space.leaving and (problem := await _move(context, device, space)):
            problems.append(problem)
    await _set_note(context, devices.device_key(device_id), "; ".join(problems[:NOTED_MAX]))
    if not problems:
        await _remove_if_lost(context, device_id)


async def _remove_if_lost(context: FeatureContext, device_id: str) -> None:
    if (device := devices.find(context.view(), device_id)) is None or not device.lost:
        return
    copies = disk_copies.of_peer(context.view(), device.peer_id)
    held = (copy for copy in copies if copy.space.startswith(devices.space_prefix(device.id)))
    if any(not (copy.lost or copy.leaving) for copy in held):
        return  # The disk may have come back, and then snapshots still need the device.
    request = DeviceRemove(peer=device.peer_id, device=device.id, force=True)
    try:
        await context.run_command("device-remove", request, MOVE_S)
    except CommandError as error:
        log.info("cannot remove a lost device yet", why=error.message, device=device.id)


async def _move(context: FeatureContext, device: Device, space: Space) -> str:
    """Replace one brick. Return the reason if that is not possible yet, or else ""."""
    if is_needed_for_maintenance(context.view(), space.volume, space.brick):
        why = "clients need it while another peer of its set is in maintenance"
        return f"brick {space.brick} of {space.volume}: {why}"
    request = VolumeReplaceBrick(
        volume=space.volume, src_peerid=device.peer_id, src_brickpath=space.path
    )
    about = {"device": device.id, "volume": space.volume, "brick": space.brick}
    try:
        await context.run_command("volume-replace-brick", request, MOVE_S)
    except CommandError as error:
        log.info("cannot replace a brick of a failed device yet", why=error.message, **about)
        return f"brick {space.brick} of {space.volume}: {error.message}"
    log.info("replaced a brick of a failed device", **about)
    return ""


def is_needed_for_maintenance(view: model.View, name: str, brick_id: str) -> bool:
    """Return whether the volume cannot spare the brick while maintenance stops other bricks."""
    volume = view.volume(name)
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return False
    peers = {p.id for p in filter(None, map(view.peer, volume.peer_ids())) if p.bricks_suspended}
    offline = {brick.id for brick in volume.bricks() if brick.peer_id in peers}
    copies = dict.fromkeys(offline | lost_bricks(view, volume.bricks()), Copy.OFFLINE)
    lacking = (b for shortage in shortages(volume, copies, {brick_id}) for b in shortage.lacking)
    return any(brick.id in offline for brick in lacking)


async def _set_note(context: FeatureContext, key: str, note: str) -> None:
    item = context.store.get(key)
    if item is not None and (device := model.load(key, item.value, Device)).note != note:
        await _update(context, key, item.modified, msgspec.structs.replace(device, note=note))


async def _update(context: FeatureContext, key: str, revision: int, record: model.Record) -> None:
    """Store a record unless it has changed since `revision`. The next poll handles a conflict."""
    view = context.view()
    commit = make_commit(view.reader, (Expect(key, revision),), (put(view, key, record),))
    await context.store.commit(commit, timeout_s=COMMIT_S)


def is_whole(subvol: model.Subvolume, brick_id: str, faults: Mapping[str, Fault]) -> bool:
    """Return whether the brick is complete, and enough complete bricks can vouch for that."""
    complete = {b.id for b in subvol.bricks} - without_damage(faults).keys()
    return brick_id in complete and len(complete) > subvol.data_count
