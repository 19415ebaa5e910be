"""Derives the effects of a plan from its changes and steps, whichever command has made it.

Only `NewGraph` is derived elsewhere (gluster/client_graph.py), because it takes a volfile to tell.
"""

import hashlib
from collections.abc import Iterator, Mapping

import msgspec
from msgspec.structs import replace

from gd2raft.commands.disk_copies import RESTORE_BRICK, TAKE_COPY, MakeCopy, RestoreBrick
from gd2raft.commands.step_kinds import PREPARE_BRICK, SET_ASIDE
from gd2raft.core import model
from gd2raft.core.guards.effects import (
    Bricks,
    BricksChanged,
    BricksFilled,
    BricksGivenUp,
    BricksOffline,
    ContentsReplaced,
    ContentsSaved,
    DefaultsUpgraded,
    DisksGivenUp,
    Effect,
    Fate,
    FilesMigrated,
    NewGraph,
    OptionsChanged,
    ZoneChanged,
    volume_name,
)
from gd2raft.core.monitoring import conditions
from gd2raft.core.options import options
from gd2raft.core.options.client_addresses import ALLOW
from gd2raft.core.plan import Change, Plan, Step
from gd2raft.core.restored_bricks import brick_lists
from gd2raft.core.security import client_lists
from gd2raft.core.storage import devices, disk_copies, evacuation
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.core.volumes import free_space, job_damage, jobs


def effects_of(view: model.View, plan: Plan) -> list[Effect]:
    """Return the effects of a plan. `view` shows the state before it."""
    final = {change.key: change for change in (*plan.changes, *plan.last)}
    found: list[Effect] = [*_saved_contents(view, plan), *_disks(view, plan, final)]
    for key, change in final.items():
        if key.startswith(model.VOLUMES):
            before = view.volume(key.removeprefix(model.VOLUMES))
            found += _of_volume(view, plan, final, before, _volume_in(change))
        elif key.startswith(model.PEERS) and change.record:
            found += _of_peer(view, change)
            found += _zone(view, final, change)
        elif key == model.CLUSTER and change.record:
            found += _of_pool_clients(view, change)
    return found


def _of_pool_clients(view: model.View, change: Change) -> Iterator[OptionsChanged]:
    """An entry that leaves the pool's list of clients leaves the auth.allow of its volumes.

    Without `*`, the daemons also begin to apply each volume's own list to requests for its volfile.
    """
    remaining = client_lists.of_cluster(msgspec.convert(change.record, model.Cluster))
    removed = set(client_lists.of_pool(view)) - set(remaining)
    for volume in view.volumes() if removed else ():
        is_screened_now = client_lists.EVERYBODY in removed and ALLOW in volume.options
        if client_lists.follows_pool(volume) or is_screened_now:
            yield OptionsChanged(volume, volume, frozenset({ALLOW}))


def digest_of(view: model.View, plan: Plan) -> str:
    """Return what two plans of one command share if the rules need to see only one of them.

    The initiator and the leader must agree on it, so a change of what it covers needs a feature
    level. It leaves out the ids and paths of new bricks, which each plan draws again.
    """
    parts = []
    for effect in effects_of(view, plan):
        details: list[str] = []
        if isinstance(effect, BricksGivenUp | BricksFilled | BricksOffline):
            details = [f"{brick.index}@{brick.peer_id}" for brick in effect.bricks]
        elif isinstance(effect, DisksGivenUp | ZoneChanged):
            details = [effect.peer_id]
        parts.append(" ".join([type(effect).__name__, volume_name(effect), *details]))
    return hashlib.sha256("\n".join(sorted(parts)).encode()).hexdigest()[:32]


def later_effects(view: model.View, plan: Plan) -> list[Effect]:
    """Return the effects of the moves that follow if the plan marks a device as failed."""
    found: list[Effect] = []
    for change in plan.changes:
        if not change.key.startswith(model.DEVICES) or not change.record:
            continue
        device = devices.find(view, change.key.removeprefix(model.DEVICES))
        is_failed_now = change.record.get("state") == devices.State.FAILED.value
        if device is None or device.state is devices.State.FAILED or not is_failed_now:
            continue
        for move in evacuation.preview(view, device.id, conditions.recorded_online(view)):
            found += _of_move(move)
    return found


def _of_move(move: evacuation.Move) -> Iterator[Effect]:
    volume, old, target = move
    if target is None or not evacuation.can_move(volume):
        return
    new = replace(
        old,
        id=f"after-{old.id}",
        peer_id=target.device.peer_id,
        path=target.device.path,
        device=target.device.id,
        host="",
        reset=False,
    )
    after = volume.with_bricks(lambda brick: new if brick.id == old.id else brick)
    yield BricksGivenUp(volume, after, (old,), {old.id: Fate.DESTROYED_LATER}, (old,))
    yield BricksFilled(volume, after, (new,))
    yield BricksChanged(volume, after, (new,))
    if new.peer_id != old.peer_id:
        yield NewGraph(volume, after)


def _volume_in(change: Change) -> model.Volume | None:
    return msgspec.convert(change.record, model.Volume) if change.record else None


def _steps(plan: Plan, kind: str) -> list[Step]:
    return [step for barrier in plan.before for step in barrier if step.kind == kind]


def _of_volume(
    view: model.View,
    plan: Plan,
    final: Mapping[str, Change],
    before: model.Volume | None,
    after: model.Volume | None,
) -> Iterator[Effect]:
    if after is None:
        if before is not None:
            bricks = tuple(before.bricks())
            fates = {brick.id: _fate(view, final, brick) for brick in bricks}
            yield BricksGivenUp(before, None, bricks, fates)
        return
    replaced = _replaced_contents(view, plan, before, after)
    yield from _changed_bricks(plan, final, before, after, with_contents=replaced is not None)
    old = before.options if before else options.glusterd_defaults(after.kind)
    names = frozenset(name for name, _ in old.items() ^ after.options.items())
    if names:
        yield OptionsChanged(before, after, names, with_contents=replaced is not None)
    if before is not None and after.safe_defaults and not before.safe_defaults:
        yield DefaultsUpgraded(before, after)
    if replaced:
        yield replaced
    elif before is not None:
        yield from _of_bricks(view, plan, final, before, after)
        yield from _migration(final, before, after)


def _changed_bricks(
    plan: Plan,
    final: Mapping[str, Change],
    before: model.Volume | None,
    after: model.Volume,
    *,
    with_contents: bool,
) -> Iterator[BricksChanged]:
    former = {brick.id: brick for brick in before.bricks()} if before else {}

    def is_new(brick: model.Brick) -> bool:
        if (old := former.get(brick.id)) is None:
            return True
        if (old.peer_id, old.path) == (brick.peer_id, brick.path):
            return False
        # An adopted device and a peer's successor bring the whole disk, with its snapshots.
        peer = final.get(model.peer_key(old.peer_id))
        has_successor = peer is not None and peer.record is None
        return not (brick.device or has_successor)

    new = tuple(filter(is_new, after.bricks()))
    if new or len(former) != len(list(after.bricks())):
        prepared = [step.arguments for step in _steps(plan, PREPARE_BRICK.name)]
        expects = any(each.get("reuse") and not each.get("empty") for each in prepared)
        admits = any(each.get("force") and not each.get("empty") for each in prepared)
        are_chosen = not with_contents and any(not each.get("keep") for each in prepared)
        yield BricksChanged(before, after, new, admits or expects, expects, are_chosen)


def _of_bricks(
    view: model.View,
    plan: Plan,
    final: Mapping[str, Change],
    before: model.Volume,
    after: model.Volume,
) -> Iterator[Effect]:
    set_aside = {(step.peer_id, step.arguments["path"]) for step in _steps(plan, SET_ASIDE.name)}
    remaining = {brick.id: brick for brick in after.bricks()}
    fates = {}
    for brick in before.bricks():
        if brick.id not in remaining:
            fates[brick.id] = _fate(view, final, brick)
        elif (brick.peer_id, brick.path) in set_aside:
            fates[brick.id] = Fate.SET_ASIDE
        elif remaining[brick.id].reset and not brick.reset:
            fates[brick.id] = Fate.STOPPED
    given_up = tuple(brick for brick in before.bricks() if brick.id in fates)
    if _declares_current_copies(view, before, remaining):
        if given_up:
            yield BricksGivenUp(before, after, given_up, fates)
        return
    covered = _covered(before, given_up, remaining)
    if given_up:
        yield BricksGivenUp(before, after, given_up, fates, covered, _dropped(before, after))
    transfers = free_space.transfers(before, after)
    if filled := tuple(each.targets[0][0] for each in transfers if not each.migrates):
        is_in_place = {brick.id for brick in filled} <= {brick.id for brick in before.bricks()}
        yield BricksFilled(before, after, filled, keeps_files=is_in_place and not set_aside)
    stopped = {brick.id for brick in covered} | _reset_by(plan, before)
    offline = tuple(brick for brick in before.bricks() if brick.id in stopped and not brick.reset)
    if offline and before.state is after.state is model.VolumeState.STARTED:
        yield BricksOffline(before, after, offline)


def _declares_current_copies(
    view: model.View, volume: model.Volume, remaining: Mapping[str, model.Brick]
) -> bool:
    """Return whether the plan says which copies count, so that none is filled or has to cover.

    An administrator does that by trusting an older copy. A restored pool does it when it learns
    of the bricks that the volume got after the export.
    """
    for brick in volume.bricks():
        if remaining.get(brick.id, brick).valid_from > brick.valid_from:
            return True
    has_others = any(brick.id not in remaining for brick in volume.bricks())
    return has_others and brick_lists.unsettled(view, volume) is not None


def _covered(
    volume: model.Volume, given_up: Bricks, remaining: Mapping[str, model.Brick]
) -> Bricks:
    covered = []
    for bricks in free_space.sets_of(volume):
        if len(bricks) > 1 and any(brick.id in remaining for brick in bricks):
            covered += [brick for brick in bricks if brick in given_up]
    return tuple(covered)


def _dropped(before: model.Volume, after: model.Volume) -> Bricks:
    """Return the bricks of the sets that leave. A brick's successor inherits its index."""
    indices = {brick.index for brick in after.bricks()}
    dropped: list[model.Brick] = []
    for bricks in free_space.sets_of(before):
        if indices.isdisjoint(brick.index for brick in bricks):
            dropped += bricks
    return tuple(dropped)


def _reset_by(plan: Plan, volume: model.Volume) -> set[str]:
    """Return the ids of the bricks that the main commit stops. The last one may start them again."""
    key = model.volume_key(volume.name)
    stored = filter(None, (_volume_in(change) for change in plan.changes if change.key == key))
    return {brick.id for each in stored for brick in each.bricks() if brick.reset}


def _fate(view: model.View, final: Mapping[str, Change], brick: model.Brick) -> Fate:
    """Read from the plan's own changes what becomes of a brick that leaves its volume."""

    def record_at(key: str) -> Mapping[str, object]:
        return (final[key].record or {}) if key in final else {}

    space = record_at(devices.space_key(brick.device, brick.id))
    if space.get("leaving"):
        return Fate.DESTROYED if space.get("kept_for") is None else Fate.DESTROYED_LATER
    copy = disk_copies.under(view, brick)
    if copy is not None and not copy.keep_data and record_at(copy.key).get("leaving"):
        return Fate.DESTROYED
    return Fate.LEFT


def _migration(
    final: Mapping[str, Change], before: model.Volume, after: model.Volume
) -> Iterator[FilesMigrated]:
    change = final.get(jobs.job_key(after.job)) if after.job != before.job else None
    if change is None or change.record is None:
        return
    job = msgspec.convert(change.record, jobs.Job)
    if job.how is jobs.How.FIX_LAYOUT:
        return
    yield FilesMigrated(before, after, tuple(job_damage.bricks_read(before, job.peers)))


def _taken_copies(plan: Plan) -> list[MakeCopy]:
    return [msgspec.convert(step.arguments, MakeCopy) for step in _steps(plan, TAKE_COPY.name)]


def _saved_contents(view: model.View, plan: Plan) -> Iterator[ContentsSaved]:
    by_volume: dict[str, dict[tuple[str, str], DiskCopy]] = {}
    for taken in _taken_copies(plan):
        copy = taken.copy
        if taken.parent is None and not copy.is_brick:
            by_volume.setdefault(copy.volume, {})[copy.peer_id, copy.source] = copy
    for volume in filter(None, map(view.volume, by_volume)):
        yield ContentsSaved(volume, _by_brick(volume, by_volume[volume.name]))


def _replaced_contents(
    view: model.View, plan: Plan, before: model.Volume | None, after: model.Volume
) -> ContentsReplaced | None:
    sources: dict[tuple[str, str], DiskCopy] = {}
    origin = None
    for step in _steps(plan, RESTORE_BRICK.name):
        restore = msgspec.convert(step.arguments, RestoreBrick)
        sources[step.peer_id, restore.path] = restore.parent
    for taken in _taken_copies(plan):
        sources[taken.copy.peer_id, taken.copy.path] = taken.parent or taken.copy
        if taken.parent is None:
            origin = view.volume(taken.copy.volume)
    copies = _by_brick(after, sources)
    return ContentsReplaced(before, after, copies, origin) if copies else None


def _by_brick(
    volume: model.Volume, by_place: Mapping[tuple[str, str], DiskCopy]
) -> dict[str, DiskCopy]:
    places = {brick.id: (brick.peer_id, brick.path) for brick in volume.bricks()}
    return {brick_id: by_place[place] for brick_id, place in places.items() if place in by_place}


def _disks(view: model.View, plan: Plan, final: Mapping[str, Change]) -> Iterator[DisksGivenUp]:
    deleted = [key for key, change in final.items() if change.record is None]
    peers = [key.removeprefix(model.PEERS) for key in deleted if key.startswith(model.PEERS)]
    for peer_id in peers:
        has_successor = plan.result.get("peer", peer_id) != peer_id
        if not has_successor:
            yield DisksGivenUp(peer_id)
    for key in deleted:
        if not key.startswith(model.DEVICES):
            continue
        device = devices.find(view, key.removeprefix(model.DEVICES))
        if device is not None and device.peer_id not in peers:
            yield DisksGivenUp(device.peer_id, device)


def _zone(view: model.View, final: Mapping[str, Change], change: Change) -> Iterator[ZoneChanged]:
    after = msgspec.convert(change.record, model.Peer)
    before = view.peer(after.id)
    is_successor = before is None and any(key.startswith(model.VOLUMES) for key in final)
    if is_successor or (before is not None and before.zone != after.zone):
        yield ZoneChanged(after.id)


def _of_peer(view: model.View, change: Change) -> Iterator[BricksOffline]:
    before = view.peer(change.key.removeprefix(model.PEERS))
    if before is None or before.bricks_suspended:
        return
    if not msgspec.convert(change.record, model.Peer).bricks_suspended:
        return
    for volume in filter(None, map(view.volume, sorted(view.bricks_of(before.id).volumes))):
        if volume.state is model.VolumeState.STARTED:
            own = tuple(brick for brick in volume.bricks() if brick.peer_id == before.id)
            yield BricksOffline(volume, volume, own, with_peer=True)
