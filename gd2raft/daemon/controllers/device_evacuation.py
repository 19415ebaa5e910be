"""Moves bricks off failed devices and drained peers with replace-brick, on the leader.

All progress is in the state, so a new leader continues the work. A device is `failed`, a new brick
is `filling` until self-heal has finished, and the old brick's space is kept until the new one
has also been compared with the rest of its set.

Dead bricks go first. A working brick moves only while the rest of its set is online and complete,
and each peer fills only a few bricks at once (core/storage/evacuation.py). If a brick cannot be
moved yet, the reason is stored in the device's note and the move is retried. Even a dead brick
waits while its move would endanger open files. A lost device is removed once it has no bricks,
because nothing can be cleaned up on its disk.

The bricks of a drained peer move in the same way, including those in directories if the drain names
a new peer. They are not in danger, so a working one also waits while its move has a warning, and for
a suitable zone (core/storage/drains.py). The reason is stored as the brick's hold. The same applies
to the bricks of a volume that is ordered to move to other devices (core/storage/volume_moves.py).
"""

import asyncio
from collections import Counter
from collections.abc import Mapping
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
from gd2raft.core.copies.rating import Fault, without_damage
from gd2raft.core.kv import ABSENT, Event, Expect
from gd2raft.core.plan import CommandError, Moved, delete, make_commit, put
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
from gd2raft.core.storage.devices import Device, Hold, Space, State
from gd2raft.core.storage.drains import Cause, Order, Reason
from gd2raft.core.wording import counted
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import drain_targets, spare_copies
from gd2raft.gluster.evidence import brick_ports
from gd2raft.gluster.survey import Surveyor
from gd2raft.steps import previews
from gd2raft.tasks import loop_time

EVERY_S = 5.0
MOVE_S = 180.0
COMMIT_S = 10.0
NOTED_MAX = 3
WHY_CHARS_MAX = 1000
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


class Evacuation:
    def __init__(self) -> None:
        self._polling = False
        self._failed_before: set[str] = set()
        self._examined_at: dict[str, float] = {}  # When a brick's move was last tried.

    def controller(self) -> Controller:
        return Controller(
            name="device evacuation",
            reconcile=self._reconcile,
            watches=(model.DEVICES, model.SPACES, model.PEERS, volume_moves.ORDERS),
            is_relevant=self._starts_work,
            leader_only=True,
        )

    def _starts_work(self, _: FeatureContext, event: Event) -> bool:
        """Ignore changes while polling, so that this controller's own commits do not wake it."""
        if self._polling or event.value is None:
            return False
        if _is_drained(event.key, event.value) or event.key.startswith(volume_moves.ORDERS):
            return True
        return _is_failed(event.key, event.value) or _awaits_refill(event.key, event.value)

    async def _reconcile(self, context: FeatureContext) -> float | None:
        for key in _spaces_awaiting_refills(context):
            await _follow_refill(context, key)
        for peer in drains.drained_peers(context.view()):
            await _follow_directories(context, peer.id)
        await _drop_finished_moves(context)
        failed = _failed_devices(context)
        # Devices are often failed in turn, by a script or a pool file. Wait for a round without a
        # new one, so that no brick moves to the device that is failed next.
        is_settled = failed <= self._failed_before
        self._failed_before = failed
        has_work = bool(failed) or _has_other_work(context.view())
        if has_work and is_settled:
            await _Round(context, failed, self._examined_at).run()
        elif not has_work:
            self._examined_at.clear()
        await _drop_former_holds(context)
        self._polling = bool(
            _failed_devices(context)
            or _spaces_awaiting_refills(context)
            or _has_other_work(context.view())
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


def _has_other_work(view: model.View) -> bool:
    """Return whether a volume is being moved, or a drain has bricks in directories."""
    if view.reader.list(volume_moves.ORDERS, limit=1):
        return True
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
    """Take the bricks in directories off a drain's list, once their successors are full."""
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
    if peer.drain is None:
        return
    present = drains.places_of_directories(context.view(), peer_id)  # Some may be new.
    left = tuple(sorted(present.union(peer.drain.directories) - finished))
    if left != peer.drain.directories:
        drain = msgspec.structs.replace(peer.drain, directories=left)
        await _update(context, key, item.modified, msgspec.structs.replace(peer, drain=drain))


async def _drop_finished_moves(context: FeatureContext) -> None:
    """Delete the orders of the volumes that have moved completely, or that no longer exist."""
    view = context.view()
    unfinished = {
        volume_moves.key_of(volume)
        for volume in volume_moves.moving_volumes(view)
        if volume_moves.bricks_to_move(view, volume) or volume_moves.refills_of(view, volume)
    }
    for key, item in context.store.list(volume_moves.ORDERS):
        if key not in unfinished:
            await _update(context, key, item.modified, None)


async def _is_filled(context: FeatureContext, volume: model.Volume, brick: model.Brick) -> bool:
    if volume.state is not model.VolumeState.STARTED:
        return False
    faults = await Surveyor.of_daemon(context, first_fault=True).faults(volume, {brick.id})
    return is_whole(volume.subvol_of(brick), brick.id, faults)


class _Round:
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
            await _set_note(self._context, device_id, "; ".join(sorted(problems)[:NOTED_MAX]))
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
        await _set_hold(self._context, brick, cause, order)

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
            await _update(context, key, item.modified, space)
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
            spaces = _spaces_awaiting_refills(self._context).values()
            self._refills = evacuation.count_refills(view, (s for s in spaces if s.filling), online)
            self._refills += _refills_of_directories(view, online)
        return self._successors

    def _wait_for_turn(self, target: str) -> Cause | None:
        view = self._context.view()
        refills = self._refills[target]
        if refills < evacuation.refills_per_peer(view):
            return None
        host = view.host(target)
        return Cause(f"it waits for {counted(refills, 'refill')} on {host} ({evacuation.PER_PEER})")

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


async def _set_hold(
    context: FeatureContext, brick: model.Brick, cause: Cause, order: Order | None
) -> None:
    """Store why a brick stays, or that nothing holds it any more.

    Without an order, only open files make a hold. The device's note has all other reasons.
    """
    hold = None
    if cause.reason is not None and (order is not None or cause.reason is Reason.OPEN_FILES):
        hold = Hold(
            reason=cause.reason.value,
            why=cause.why[:WHY_CHARS_MAX],
            hint=cause.hint[:WHY_CHARS_MAX],
            ordered=order.ordered if order else 0.0,
        )
    key = devices.space_key(brick.device, brick.id) if brick.device else drains.HOLDS + brick.id
    item = context.store.get(key)
    if not brick.device:
        if hold != (model.load(key, item.value, Hold) if item else None):
            await _update(context, key, item.modified if item else ABSENT, hold)
    elif item is not None and (stored := model.load(key, item.value, Space)).hold != hold:
        await _update(context, key, item.modified, msgspec.structs.replace(stored, hold=hold))


async def _drop_former_holds(context: FeatureContext) -> None:
    """Delete the holds of bricks in directories that have moved, or whose drain has ended."""
    if not (holds := context.store.list(drains.HOLDS)):
        return
    view = context.view()
    drained = {peer.id for peer in drains.drained_peers(view)}
    present = {drains.HOLDS + brick.id for _, brick in drains.bricks_on(view, drained)}
    for key, item in holds:
        if key not in present:
            await _update(context, key, item.modified, None)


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


async def _update(
    context: FeatureContext, key: str, revision: int, record: model.Record | None
) -> None:
    """Store or delete a record unless it has changed since `revision`. The next poll handles a conflict."""
    view = context.view()
    change = delete(key) if record is None else put(view, key, record)
    commit = make_commit(view.reader, (Expect(key, revision),), (change,))
    await context.store.commit(commit, timeout_s=COMMIT_S)


def is_whole(subvol: model.Subvolume, brick_id: str, faults: Mapping[str, Fault]) -> bool:
    """Return whether the brick is complete, and enough complete bricks can vouch for that."""
    complete = {b.id for b in subvol.bricks} - without_damage(faults).keys()
    return brick_id in complete and len(complete) > subvol.data_count
