"""Decides which bricks can move now, and replaces them."""

import asyncio
from collections import Counter
from typing import NamedTuple

import msgspec
import structlog

from gd2raft.commands.device_remove import DeviceRemove
from gd2raft.commands.new_bricks import prepare_step
from gd2raft.commands.volume_replace_brick import COMMAND as REPLACE
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.core import model
from gd2raft.core.copies import heal_blockers, new_copies
from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.rating import Fault
from gd2raft.core.kv import ABSENT, Expect
from gd2raft.core.plan import CommandError, Moved
from gd2raft.core.records import Drain
from gd2raft.core.restored_bricks import misplaced
from gd2raft.core.storage import (
    device_choice,
    devices,
    disk_copies,
    drains,
    evacuation,
    volume_moves,
    zones,
)
from gd2raft.core.storage.devices import Hold, Space, State
from gd2raft.core.storage.drains import Cause, Reason
from gd2raft.core.wording import counted
from gd2raft.daemon.controllers.device_evacuation import progress, refills
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import drain_targets, spare_copies
from gd2raft.gluster.evidence import brick_ports
from gd2raft.gluster.survey import Surveyor
from gd2raft.steps import previews
from gd2raft.tasks import loop_time

MOVE_S = 180.0
NOTED_MAX = 3
OPEN_FILES_EVERY_S = 30.0
"""A warning such as open files can last for months, so such a move is tried less often."""
HELD_PER_ROUND_MAX = 4
"""Looking at open files takes seconds, which must not delay the bricks that can move."""
SLOW_REASONS = (Reason.OPEN_FILES, Reason.WARNING)

log = structlog.get_logger("evacuation")


class _Item(NamedTuple):
    """A brick that is to move. `device` is empty unless all bricks leave that device."""

    volume: str
    brick: str
    device: str


class Round:
    """One attempt to move every brick of the failed devices, drained peers and moving volumes."""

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
        for item in await self._in_order():
            await asyncio.sleep(0)  # A zone can have thousands of bricks that only wait.
            await self._attend(item)
        for device_id, problems in self._problems.items():
            await progress.set_note(
                self._context, device_id, "; ".join(sorted(problems)[:NOTED_MAX])
            )
            if not problems:
                await _remove_if_lost(self._context, device_id)

    async def _in_order(self) -> list[_Item]:
        """List the bricks that are due. The sets that already lack a copy must not wait for others."""
        view = self._context.view()
        online = self._context.online()
        dead: list[_Item] = []
        working: list[_Item] = []
        held: dict[_Item, Hold] = {}
        for item in self._items():
            await asyncio.sleep(0)
            if (found := _find(view, item)) is None:
                continue
            brick = found[1]
            if hold := self._slow_hold(*found):
                held[item] = hold
            else:
                (dead if evacuation.is_dead(view, brick, online) else working).append(item)
        last_due = loop_time() - OPEN_FILES_EVERY_S
        due = [item for item in held if self._examined_at[item.brick] <= last_due]
        due.sort(key=lambda item: self._examined_at[item.brick])
        due = due[:HELD_PER_ROUND_MAX]
        for item in held.keys() - due:
            self._note(item, Cause(held[item].why, Reason(held[item].reason)))
        return [*dead, *working, *due]

    def _items(self) -> list[_Item]:
        view = self._context.view()
        items = []
        for device_id in self._problems:
            spaces = devices.spaces(view, device_id)
            items += [_Item(s.volume, s.brick, device_id) for s in spaces if not s.leaving]
        for peer in drains.drained_peers(view):
            if peer.drain is None or not peer.drain.to:
                continue
            for volume, brick in drains.directories_of(view, peer.id):
                if drains.can_keep_path(view, brick):
                    items.append(_Item(volume.name, brick.id, ""))
        for volume in volume_moves.moving_volumes(view):
            for brick in volume_moves.bricks_to_move(view, volume):
                if brick.device not in self._problems:
                    items.append(_Item(volume.name, brick.id, ""))
        return items

    def _slow_hold(self, volume: model.Volume, brick: model.Brick) -> Hold | None:
        """Return the brick's hold, if this leader has found that a harm holds its move up."""
        if brick.id not in self._examined_at:
            return None
        view = self._context.view()
        if (order := drains.order_for(view, volume, brick)) is not None:
            hold = drains.hold_of(view, brick, order)
        else:
            space = devices.space_of(view, brick)
            hold = space.hold if space else None
        reasons = (Reason.OPEN_FILES,) if _is_on_failed_device(view, brick) else SLOW_REASONS
        return hold if hold is not None and hold.reason in reasons else None

    def _note(self, item: _Item, cause: Cause) -> None:
        if item.device:
            why = f"files are open: {cause.why}" if cause.reason is Reason.OPEN_FILES else cause.why
            self._problems[item.device].append(f"brick {item.brick} of {item.volume}: {why}")

    async def _attend(self, item: _Item) -> None:
        """Move one brick, or record why it stays."""
        view = self._context.view()
        if (found := _find(view, item)) is None:
            return
        volume, brick = found
        order = drains.order_for(view, volume, brick)
        drain = drains.of_peer(view, brick.peer_id)
        # In these cases, the state alone shows why the brick stays.
        if not _is_on_failed_device(view, brick):
            if order is None or not evacuation.can_move(volume):
                return
            if drain is None and volume_moves.absence(view, brick, self._context.online()):
                return
        cause = await self._reason_to_wait(volume, brick, drain) or await self._move(volume, brick)
        if cause is None:
            return
        self._note(item, cause)
        await progress.set_hold(self._context, brick, cause, order)

    async def _reason_to_wait(
        self, volume: model.Volume, brick: model.Brick, drain: Drain | None
    ) -> Cause | None:
        """Return why the brick must stay for now, or None if replace-brick is to decide.

        The command repeats the check of the set. Making it here first keeps a brick that waits
        for days from failing a transaction in every round.
        """
        context = self._context
        view = context.view()
        if not evacuation.refills_per_peer(view):
            return Cause(evacuation.PAUSED)
        if not evacuation.can_move(volume):
            return None
        needed = "it may still work, so it stays until the rest of its set is online and complete"
        if others := evacuation.awaited(view, volume, brick, context.online()):
            return Cause(f"{needed}, but {others}")
        if others := evacuation.awaited_comparison(view, volume, brick, context.online()):
            return Cause(f"{needed}, but {others}")
        placement = self._placement()
        target = drain.to if drain else ""
        if brick.device:
            if (spot := placement.find(volume, brick)) is None:
                return await self._lack_of_space(volume, brick)
            target = spot.device.peer_id
        if cause := self._wait_for_turn(target):
            return cause
        if awaited := await spare_copies.awaited_bricks(context, volume, brick, can_wait=True):
            why = f"{needed}, but {spare_copies.describe(view, awaited)}"
            if blocker := heal_blockers.describe_first(view, volume, volume.subvol_of(brick)):
                return Cause(f"{why}, and {blocker}", Reason.REFUSED)
            reason = None if all(each.fault.passing for each in awaited) else Reason.REFUSED
            return Cause(why, reason)
        if await _is_urgent(context, volume, brick):
            return None
        return self._harm_of_drain(volume, brick, target)

    async def _lack_of_space(self, volume: model.Volume, brick: model.Brick) -> Cause:
        """Explain that no device has room, or make room if that is kept for this very brick.

        The old brick waits for this one to be full, and a dead one never will be.
        """
        context = self._context
        view = context.view()
        kept = None
        if evacuation.is_dead(view, brick, context.online()):
            kept = evacuation.kept_predecessor(view, volume, brick, context.online())
        if kept is None or not await _is_urgent(context, volume, brick):
            # The explanation names every device, which is too costly for all bricks of a zone.
            if not _is_on_failed_device(view, brick):
                return Cause("", Reason.NO_SPACE)
            placement = self._placement()
            why = (
                placement.barred_by_tags(volume, brick) or placement.refusal(volume, brick).message
            )
            return Cause(why, Reason.NO_SPACE)
        where = f"{view.host(kept.device.peer_id)}:{kept.device.path}"
        faults = await Surveyor.of_daemon(context).faults(volume, {brick.id})
        others = (each for each in volume.subvol_of(brick).bricks if each.id != brick.id)
        for new in new_copies.uncompared(view, volume):
            faults.setdefault(new.id, Fault(Copy.STALE, new_copies.NOT_COMPARED, passing=True))
        if faulty := [spare_copies.Awaited(b, faults[b.id]) for b in others if b.id in faults]:
            return Cause(
                f"it fits only on {where}, whose old brick is kept until the rest of the set is "
                f"online and complete, but {spare_copies.describe(view, faulty)}",
                Reason.REFUSED,
            )
        key = devices.space_key(kept.device.id, kept.brick)
        if (item := context.store.get(key)) is not None:
            space = msgspec.structs.replace(model.load(key, item.value, Space), kept_for=None)
            await progress.update(context, key, item.modified, space)
            log.info("a kept brick gives way, because its successor is dead", volume=volume.name)
        return Cause(f"the old brick on {where} is being deleted to make room")

    def _placement(self) -> device_choice.Successors:
        """Return the devices as they were after the latest move."""
        if self._successors is None:
            view = self._context.view()
            online = self._context.online()
            self._successors = device_choice.Successors(
                view, device_choice.candidates(view, online)
            )
            self._zones = zones.named_zones(view)
            spaces = refills.awaiting_spaces(self._context).values()
            self._refills = evacuation.count_refills(view, (s for s in spaces if s.filling), online)
            self._refills += _refills_of_directories(view, online)
        return self._successors

    def _wait_for_turn(self, target: str) -> Cause | None:
        view = self._context.view()
        running = self._refills[target]
        if running < evacuation.refills_per_peer(view):
            return None
        host = view.host(target)
        return Cause(f"it waits for {counted(running, 'refill')} on {host} ({evacuation.PER_PEER})")

    def _harm_of_drain(self, volume: model.Volume, brick: model.Brick, target: str) -> Cause | None:
        """Return why a working brick is better off where it is than on the peer `target`."""
        if option := heal_blockers.disabling_option(volume):
            enable = f"`gd2 volume set {volume.name} {option} on`"
            return Cause(f"nothing would fill the new brick until you run {enable}", Reason.REFUSED)
        zone = drains.endangered_zone(volume, brick, target, self._zones)
        if zone and brick.device:
            return Cause(zone, Reason.ZONE)
        if zone and not drains.is_accepted(self._context.view(), volume, brick):
            return Cause(drains.zone_warning(zone), Reason.WARNING)
        return None

    async def _move(self, volume: model.Volume, brick: model.Brick) -> Cause | None:
        """Replace one brick. Return the reason if that is not possible yet."""
        context = self._context
        about = {"volume": volume.name, "brick": brick.id, "device": brick.device}
        self._examined_at[brick.id] = loop_time()
        self._successors = None  # Even a command that fails may have been committed.
        view = context.view()
        drain = drains.of_peer(view, brick.peer_id)
        is_failed = _is_on_failed_device(view, brick)
        if is_failed:
            key = devices.device_key(brick.device)
        elif drain is not None:
            key = model.peer_key(brick.peer_id)
        elif drains.order_for(view, view.volume(volume.name) or volume, brick) is not None:
            key = volume_moves.key_of(volume)
        else:
            return None  # The order was withdrawn while the bricks were being examined.
        # The checks of the command take seconds, in which the order can be withdrawn too.
        item = context.store.get(key)
        order = (Expect(key, item.modified if item else ABSENT),)
        try:
            request = await drain_targets.move_request(context, volume, brick, drain)
            await _check_directory(context, volume, brick, request)
            is_urgent = await _is_urgent(context, volume, brick)
            consent = drains.consent(view, volume, brick, is_urgent=is_urgent)
            warnings = await context.run_command(
                REPLACE.name, request, MOVE_S, consent, expect=order
            )
        except Moved:
            return None
        except CommandError as error:
            log.info("cannot move a brick yet", why=error.message, **about)
            cause = drains.cause_of(error)
            if drain is None and cause.reason in SLOW_REASONS:
                return cause._replace(hint=drains.way_to_accept(view, volume, error))
            return cause
        log.info("moved a brick", warnings=warnings, **about)
        return None


def _find(view: model.View, item: _Item) -> tuple[model.Volume, model.Brick] | None:
    volume = view.volume(item.volume)
    brick = misplaced.brick_with_id(volume, item.brick) if volume else None
    return (volume, brick) if volume and brick else None


def _is_on_failed_device(view: model.View, brick: model.Brick) -> bool:
    device = devices.find(view, brick.device) if brick.device else None
    return device is not None and device.state is State.FAILED


def _refills_of_directories(view: model.View, online: frozenset[str]) -> Counter[str]:
    counts = Counter[str]()
    for peer in drains.drained_peers(view):
        for volume, brick in filter(None, drains.moved_directories(view, peer).values()):
            if evacuation.is_progressing(view, volume, brick, online):
                counts[brick.peer_id] += 1
    return counts


async def _is_urgent(context: FeatureContext, volume: model.Volume, brick: model.Brick) -> bool:
    """Return whether the brick's device has failed, or the brick was dead at its drain's order."""
    view = context.view()
    if _is_on_failed_device(view, brick):
        return True
    drain = drains.of_peer(view, brick.peer_id)
    if drain is None or not drains.is_given_up(drain, brick):
        return False
    if not evacuation.is_dead(view, brick, context.online()):
        return False
    # Bricks outlive their daemon, so a peer that is offline may still serve open files.
    is_offline = brick.peer_id not in context.online()
    return not (is_offline and await brick_ports.is_listening(context, volume, brick))


async def _check_directory(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, request: VolumeReplaceBrick
) -> None:
    """Refuse an unusable directory here, as a failed command in every round would flood the events."""
    if brick.device:
        return
    new = drains.successor_in_directory(brick, request.dst_peerid)
    await previews.check(context, prepare_step(volume, new, False, request.flags, empty=True))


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
