"""Moves bricks off failed devices and drained peers with replace-brick, on the leader.

All progress is in the state, so a new leader continues the work. A device is `failed`, a new brick
is `filling` until self-heal has finished, and the old brick's space is kept until the new one
has also been compared with the rest of its set.

Dead bricks go first. A working brick moves only while the rest of its set is online and complete,
and each peer fills only a few bricks at once (core/storage/evacuation.py). If a brick cannot be
moved yet, the reason is stored in the device's note and the move is retried. A lost device is
removed once it has no bricks, because nothing can be cleaned up on its disk.

The devices of a drained peer count as failed. They are not in danger, so their working bricks also
wait for open files and for a suitable zone (core/storage/drains.py). The reason is stored as the
`hold` of the brick's space.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Mapping
from typing import NamedTuple

import msgspec
import structlog

from gd2raft.commands.device_remove import DeviceRemove
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.core import model
from gd2raft.core.kv import Event, Expect
from gd2raft.core.plan import CommandError, make_commit, put
from gd2raft.core.records import Drain
from gd2raft.core.storage import device_choice, devices, disk_copies, drains, evacuation, zones
from gd2raft.core.storage.devices import Device, Hold, Space, State
from gd2raft.core.storage.drains import Reason
from gd2raft.core.storage.placement import Spot
from gd2raft.core.volumes import heal_blockers, new_copies, open_files
from gd2raft.core.volumes.rating import Fault, without_damage
from gd2raft.core.wording import counted
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import spare_copies
from gd2raft.gluster.evidence import brick_ports
from gd2raft.gluster.evidence.open_files import survey
from gd2raft.gluster.survey import Surveyor
from gd2raft.tasks import loop_time

EVERY_S = 5.0
MOVE_S = 180.0
COMMIT_S = 10.0
NOTED_MAX = 3
WHY_CHARS_MAX = 1000
OPEN_FILES_EVERY_S = 30.0
"""Files can stay open for months, so their volumes are examined less often."""

log = structlog.get_logger("evacuation")


class Wait(NamedTuple):
    """Why a brick stays for now. There is no `reason` if that is the normal course of things."""

    why: str
    reason: Reason | None = None


class Evacuation:
    def __init__(self) -> None:
        self._polling = False
        self._failed_before: set[str] = set()
        self._examined_at: dict[str, float] = {}  # When a brick's open files were last seen.

    def controller(self) -> Controller:
        return Controller(
            name="device evacuation",
            reconcile=self._reconcile,
            watches=(model.DEVICES, model.SPACES, model.PEERS),
            is_relevant=self._starts_work,
            leader_only=True,
        )

    def _starts_work(self, _: FeatureContext, event: Event) -> bool:
        """Ignore changes while polling, so that this controller's own commits do not wake it."""
        if self._polling or event.value is None:
            return False
        if _is_drained(event.key, event.value):
            return True
        return _is_failed(event.key, event.value) or _awaits_refill(event.key, event.value)

    async def _reconcile(self, context: FeatureContext) -> float | None:
        for key in _spaces_awaiting_refills(context):
            await _follow_refill(context, key)
        for peer in drains.drained_peers(context.view()):
            await _follow_directories(context, peer.id)
        failed = _failed_devices(context)
        # Devices are often failed in turn, by a script or a pool file. Wait for a round without a
        # new one, so that no brick moves to the device that is failed next.
        is_settled = failed <= self._failed_before
        self._failed_before = failed
        if failed and is_settled:
            await _Round(context, failed, self._examined_at).run()
        elif not failed:
            self._examined_at.clear()
        self._polling = bool(
            _failed_devices(context)
            or _spaces_awaiting_refills(context)
            or _has_directories(context.view())
        )
        return EVERY_S if self._polling else None


def _failed_devices(context: FeatureContext) -> set[str]:
    """Return the ids of the failed devices, and of those on drained peers that still have bricks."""
    view = context.view()
    found = {each.id for each in devices.all_devices(view) if each.state is State.FAILED}
    for peer in drains.drained_peers(view):
        for device in devices.of_peer(view, peer.id):
            if not all(space.leaving for space in devices.spaces(view, device.id)):
                found.add(device.id)
    return found


def _has_directories(view: model.View) -> bool:
    return any(peer.drain.directories for peer in drains.drained_peers(view) if peer.drain)


def _is_drained(key: str, value: bytes) -> bool:
    return key.startswith(model.PEERS) and model.load(key, value, model.Peer).drain is not None


def _is_failed(key: str, value: bytes) -> bool:
    return key.startswith(model.DEVICES) and model.load(key, value, Device).state is State.FAILED


def _spaces_awaiting_refills(context: FeatureContext) -> dict[str, Space]:
    """Return the spaces of the new bricks that are filling and of the kept old ones, by key."""
    return {
        key: model.load(key, item.value, Space)
        for key, item in context.store.list(model.SPACES)
        if _awaits_refill(key, item.value)
    }


def _awaits_refill(key: str, value: bytes) -> bool:
    is_space = key.startswith(model.SPACES) and key.count("/") == 2
    # The search for the fields' names avoids decoding the spaces of all other bricks.
    if not is_space or not (b'"filling"' in value or b'"kept_for"' in value):
        return False
    space = model.load(key, value, Space)
    return space.filling or space.is_kept


async def _follow_refill(context: FeatureContext, key: str) -> None:
    """Once a new brick is healed, clear its `filling` mark and let the old brick be freed."""
    if (item := context.store.get(key)) is None:
        return
    view = context.view()
    space = model.load(key, item.value, Space)
    if space.filling:
        found = evacuation.find_brick(view, space)
        if found and await _is_filled(context, *found):
            healed = msgspec.structs.replace(space, filling=False)
            await _update(context, key, item.modified, healed)
            log.info(
                "self-heal of a replaced brick is complete", volume=space.volume, brick=space.brick
            )
    elif space.is_kept:
        if found := devices.find_successor(view, space):
            volume, successor = found
            is_compared = successor not in new_copies.uncompared(view, volume)
            if devices.is_filling(view, successor) or not is_compared:
                return
            # A successor in a directory has no `filling` mark.
            if not successor.device and not await _is_filled(context, volume, successor):
                return
        await _update(context, key, item.modified, msgspec.structs.replace(space, kept_for=None))


async def _follow_directories(context: FeatureContext, peer_id: str) -> None:
    """Take the bricks that were moved by hand off a drain's list, once their successors are full."""
    key = model.peer_key(peer_id)
    if (item := context.store.get(key)) is None:
        return
    peer = model.load(key, item.value, model.Peer)
    finished = set()
    for place, found in drains.moved_directories(context.view(), peer).items():
        if found is not None and found[1] in new_copies.uncompared(context.view(), found[0]):
            continue
        if found is None or await _is_filled(context, *found):
            finished.add(place)
    if peer.drain is not None and finished:
        left = tuple(place for place in peer.drain.directories if place not in finished)
        drain = msgspec.structs.replace(peer.drain, directories=left)
        await _update(context, key, item.modified, msgspec.structs.replace(peer, drain=drain))


async def _is_filled(context: FeatureContext, volume: model.Volume, brick: model.Brick) -> bool:
    if volume.state is not model.VolumeState.STARTED:
        return False
    faults = await Surveyor.of_daemon(context, first_fault=True).faults(volume, {brick.id})
    return is_whole(volume.subvol_of(brick), brick.id, faults)


class _Round:
    """One attempt to move every brick of the failed devices."""

    def __init__(
        self, context: FeatureContext, device_ids: set[str], examined_at: dict[str, float]
    ) -> None:
        self._context = context
        self._problems: dict[str, list[str]] = {each: [] for each in sorted(device_ids)}
        self._examined_at = examined_at
        self._successors: device_choice.Successors | None = None
        self._zones: dict[str, str] = {}
        self._refills = Counter[str]()

    async def run(self) -> None:
        for device_id, space in await self._dead_bricks_first():
            await asyncio.sleep(0)  # A zone can have thousands of bricks that only wait.
            await self._attend(device_id, space)
        for device_id, problems in self._problems.items():
            await _set_note(self._context, device_id, "; ".join(problems[:NOTED_MAX]))
            if not problems:
                await _remove_if_lost(self._context, device_id)

    async def _attend(self, device_id: str, space: Space) -> None:
        """Move one brick, or record why it stays."""
        view = self._context.view()
        device = devices.find(view, device_id)
        if device is None:
            return
        drain = drains.of_peer(view, device.peer_id)
        if device.state is not State.FAILED and (drain is None or not self._is_due(space, drain)):
            return
        wait = await self._reason_to_wait(device, space) or await self._move(device, space)
        if wait is None:
            return
        self._problems[device_id].append(f"brick {space.brick} of {space.volume}: {wait.why}")
        if drain is not None:
            await _set_hold(self._context, device_id, space, wait, drain)

    def _is_due(self, space: Space, drain: Drain) -> bool:
        """Return whether a drain has to look at the brick in this round."""
        found = evacuation.find_brick(self._context.view(), space)
        if found is None or not evacuation.can_move(found[0]):
            return False  # The state alone shows why it stays.
        hold = drains.current_hold(space, drain)
        if hold is None or hold.reason != Reason.OPEN_FILES or space.brick not in self._examined_at:
            return True
        return loop_time() >= self._examined_at[space.brick] + OPEN_FILES_EVERY_S

    async def _dead_bricks_first(self) -> list[tuple[str, Space]]:
        """List the spaces to empty. The sets that already lack a copy must not wait for others."""
        view = self._context.view()
        online = self._context.online()
        dead: list[tuple[str, Space]] = []
        working: list[tuple[str, Space]] = []
        for device_id in self._problems:
            await asyncio.sleep(0)
            for space in devices.spaces(view, device_id):
                if space.leaving:
                    continue
                found = evacuation.find_brick(view, space)
                is_dead = found is not None and evacuation.is_dead(view, found[1], online)
                (dead if is_dead else working).append((device_id, space))
        return dead + working

    async def _reason_to_wait(self, device: Device, space: Space) -> Wait | None:
        """Return why the brick must stay for now, or None if replace-brick is to decide.

        The command repeats the check of the set. Making it here first keeps a brick that waits
        for days from failing a transaction in every round.
        """
        context = self._context
        view = context.view()
        if not evacuation.refills_per_peer(view):
            return Wait(evacuation.PAUSED)
        found = evacuation.find_brick(view, space)
        if found is None or not evacuation.can_move(found[0]):
            return None
        volume, brick = found
        needed = "it may still work, so it stays until the rest of its set is online and complete"
        if others := evacuation.awaited(view, volume, brick, context.online()):
            return Wait(f"{needed}, but {others}")
        if others := evacuation.awaited_comparison(view, volume, brick, context.online()):
            return Wait(f"{needed}, but {others}")
        target = self._placement().find(volume, brick)
        if target is None:
            # The explanation names every device, which is too costly for all bricks of a zone.
            is_failed = device.state is State.FAILED
            why = self._placement().refusal(volume, brick).message if is_failed else ""
            return Wait(why, Reason.NO_SPACE)
        if wait := self._wait_for_turn(target):
            return wait
        if awaited := await spare_copies.awaited_bricks(context, volume, brick, can_wait=True):
            why = f"{needed}, but {spare_copies.describe(view, awaited)}"
            if blocker := heal_blockers.describe_first(view, volume, volume.subvol_of(brick)):
                return Wait(f"{why}, and {blocker}", Reason.REFUSED)
            reason = None if all(each.fault.passing for each in awaited) else Reason.REFUSED
            return Wait(why, reason)
        if device.state is State.FAILED:
            return None
        return await self._harm_of_move(volume, brick, target)

    def _placement(self) -> device_choice.Successors:
        """Return the devices as they were after the latest move."""
        if self._successors is None:
            view = self._context.view()
            online = self._context.online()
            self._successors = device_choice.Successors(
                view, device_choice.candidates(view, online)
            )
            self._zones = zones.named_zones(view)
            spaces = _spaces_awaiting_refills(self._context).values()
            self._refills = evacuation.count_refills(view, (s for s in spaces if s.filling), online)
        return self._successors

    def _wait_for_turn(self, target: Spot) -> Wait | None:
        view = self._context.view()
        refills = self._refills[target.device.peer_id]
        if refills < evacuation.refills_per_peer(view):
            return None
        host = view.host(target.device.peer_id)
        return Wait(f"it waits for {counted(refills, 'refill')} on {host} ({evacuation.PER_PEER})")

    async def _harm_of_move(
        self, volume: model.Volume, brick: model.Brick, target: Spot
    ) -> Wait | None:
        """Return the harm that keeps a brick on a drained peer, unless it was given up as dead."""
        context = self._context
        view = context.view()
        drain = drains.of_peer(view, brick.peer_id)
        is_given_up = drain is not None and drains.is_given_up(drain, brick)
        if is_given_up and evacuation.is_dead(view, brick, context.online()):
            # Bricks outlive their daemon, so a peer that is offline may still serve open files.
            is_offline = brick.peer_id not in context.online()
            if not (is_offline and await brick_ports.is_listening(context, volume, brick)):
                return None
        if option := heal_blockers.disabling_option(volume):
            enable = f"`gd2 volume set {volume.name} {option} on`"
            return Wait(f"nothing would fill the new brick until you run {enable}", Reason.REFUSED)
        if zone := drains.endangered_zone(volume, brick, target.device.peer_id, self._zones):
            return Wait(zone, Reason.ZONE)
        if drains.is_accepted(context.view(), volume, brick):
            return None
        self._examined_at[brick.id] = loop_time()
        if files := open_files.files_at_risk(volume, await survey(context, volume)):
            return Wait(files, Reason.OPEN_FILES)
        return None

    async def _move(self, device: Device, space: Space) -> Wait | None:
        """Replace one brick. Return the reason if that is not possible yet."""
        if not drains.is_evacuated(self._context.view(), device.id):
            return None  # The order was withdrawn while the bricks were being examined.
        request = VolumeReplaceBrick(
            volume=space.volume, src_peerid=device.peer_id, src_brickpath=space.path
        )
        about = {"device": device.id, "volume": space.volume, "brick": space.brick}
        self._successors = None  # Even a command that fails may have been committed.
        try:
            await self._context.run_command("volume-replace-brick", request, MOVE_S)
        except CommandError as error:
            log.info("cannot replace a brick of a failed device yet", why=error.message, **about)
            return Wait(error.message, Reason.REFUSED)
        log.info("replaced a brick of a failed device", **about)
        return None


async def _set_hold(
    context: FeatureContext, device_id: str, space: Space, wait: Wait, drain: Drain
) -> None:
    """Store why a brick stays on a drained peer, or that nothing holds it any more."""
    key = devices.space_key(device_id, space.brick)
    if (item := context.store.get(key)) is None:
        return
    stored = model.load(key, item.value, Space)
    hold = None
    if wait.reason is not None:
        hold = Hold(reason=wait.reason.value, why=wait.why[:WHY_CHARS_MAX], ordered=drain.ordered)
    if stored.hold != hold:
        await _update(context, key, item.modified, msgspec.structs.replace(stored, hold=hold))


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


async def _set_note(context: FeatureContext, device_id: str, note: str) -> None:
    key = devices.device_key(device_id)
    if (item := context.store.get(key)) is None:
        return
    device = model.load(key, item.value, Device)
    if device.state is State.FAILED and device.note != note:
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
