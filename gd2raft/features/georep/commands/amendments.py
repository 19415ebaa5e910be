"""What geo-replication adds to the plans of other commands."""

from collections.abc import Iterator
from typing import Any

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.commands.volume_stop import VolumeStop
from gd2raft.core import model
from gd2raft.core import plan as plans
from gd2raft.core.amend import Amend, Departure, on_departure, planned_volume, with_planned_options
from gd2raft.core.plan import Plan, Refused, View
from gd2raft.features.georep import records
from gd2raft.features.georep.commands import common, sharding
from gd2raft.features.georep.records import Access, Position, Session, StandIn


def refuse_stop(view: View, request: VolumeStop, plan: Plan) -> Plan:
    for session in records.sessions(view, request.volume):
        if session.state == "Started" and not request.force:
            raise Refused(
                f"volume {session.volume} is being replicated to {session.target}",
                hint=f"run `gd2 georep stop {session.volume} {session.target}` first, or add "
                "force to suspend the replication until the volume is started again",
                code="geo-replication",
            )
    return plan


def forget_volume(view: View, request: VolumeDelete, plan: Plan) -> Plan:
    name = request.volume
    resets = [key for key, _ in view.reader.list(f"{records.RESETS}{name}/")]
    keys = [k for k in (records.MARKS + name, records.SECONDARIES + name) if view.reader.get(k)]
    keys += [key for key, _ in view.reader.list(f"{records.ENDED}{name}/")]
    sessions = [change for each in records.sessions(view, name) for change in common.removal(each)]
    return replace(plan, changes=(*plan.changes, *sessions, *map(plans.delete, keys + resets)))


def _protected(view: View, volume: model.Volume) -> dict[str, Refused]:
    """Return the options that must stay enabled, each with the refusal to disable it."""
    found, name = {}, volume.name
    sessions, secondary = records.sessions(view, name), records.secondary(view, name)
    promoted = secondary is not None and secondary.promotion is not None
    for option in records.JOURNAL_OPTIONS if sessions or promoted else ():
        found[option] = Refused(
            f"geo-replication needs {option} on volume {name}, or it would miss changes",
            hint=f"run `gd2 georep {'delete' if sessions else 'revoke'} {name}` first",
            code="geo-replication",
        )
    if secondary and not (secondary.promotion and secondary.promotion.since):
        found[records.READ_ONLY] = Refused(
            f"volume {name} is a geo-replication secondary, so it must stay read-only",
            hint=f"`gd2 georep failover` makes it the primary, and `gd2 georep revoke {name}` "
            "ends the replication",
            code="geo-replication",
        )
    return found


def protect_options(view: View, request: VolumeSet | VolumeReset, plan: Plan) -> Plan:
    """Refuse to disable an option that replication needs. A reset of all options skips it."""
    volume = lookup.volume(view, request.volume)
    planned, protected = planned_volume(plan, volume.name), _protected(view, volume)
    lost = [n for n in protected if records.is_on(volume, n) and not records.is_on(planned, n)]
    if lost and not (isinstance(request, VolumeReset) and request.all):
        raise protected[lost[0]]
    if records.CHANGELOG in protected and records.rollover_s(planned) < records.ROLLOVER_MIN_S:
        raise Refused(
            f"geo-replication can miss changes if {records.ROLLOVER} is that short",
            hint=f"use at least {records.ROLLOVER_MIN_S} seconds",
            code="geo-replication",
        )
    added = set(common.parallel_options(planned)) - set(common.parallel_options(volume))
    if added and records.READ_ONLY in protected:
        raise Refused(
            f"volume {volume.name} is a geo-replication secondary without redundancy, so changing "
            f"{min(added)} could make its hard-linked files unreadable",
            hint="leave this option at its default",
            code="geo-replication",
        )
    if not records.is_on(volume, records.SHARD):
        for session in records.sessions(view, volume.name):
            known = records.site_check(view, session)
            sharding.check(planned, session, known.receiver if known else "")
    if lost:
        names = (*lost, records.ROLLOVER)
        kept = {name: volume.options[name] for name in names if name in volume.options}
        return with_planned_options(plan, volume.name, planned.options | kept)
    if not records.is_on(planned, records.INDEXING) and records.mark(view, volume.name):
        return replace(plan, changes=(*plan.changes, plans.delete(records.MARKS + volume.name)))
    return plan


def _with_stand_ins(view: View, session: Session, plan: Plan) -> Session:
    """Let an older brick replicate for each set that gets an empty brick.

    gsyncd makes the first brick of a set active. A new brick has no changelogs, so it would start
    a full crawl, and deletions and renames that were not yet sent would be lost.
    """
    if all(change.key != model.volume_key(session.volume) for change in plan.changes):
        return session
    old = {b.id: b for b in lookup.volume(view, session.volume).bricks() if not b.reset}
    volume = planned_volume(plan, session.volume).with_joining()
    waiting = {each.new for each in session.stand_ins}
    found: list[StandIn] = []
    for subvol in volume.subvols if volume.set_size > 1 else ():
        new = [b.id for b in subvol.bricks if b.id in waiting or not _same(old.get(b.id), b)]
        older = [b.id for b in subvol.bricks if b.id not in new and b.peer_id in view.online]
        found += [StandIn(new=brick, older=older[0]) for brick in new if older]
    return replace(session, stand_ins=tuple(found))


def _assign_stand_ins(view: View, request: Any, plan: Plan) -> Plan:
    changes = (
        plans.put(view, session.store_key, changed)
        for session in records.sessions(view, request.volume)
        if (changed := _with_stand_ins(view, session, plan)) != session
    )
    return replace(plan, changes=(*plan.changes, *changes))


def _follow_departure(view: View, gone: Departure) -> Iterator[plans.Change]:
    """Treat a successor's bricks as new ones, and move the other site's way in to another peer."""

    def moved(access: Access, volume: str) -> Access:
        if access.peer_id != gone.peer_id:
            return access
        peers = found.peer_ids() if (found := view.volume(volume)) else ()
        return replace(access, peer_id=gone.successor or next(iter(peers), ""))

    for session in records.sessions(view.glance):
        access = session.access and moved(session.access, session.volume)
        if (
            changed := replace(_with_stand_ins(view, session, gone.plan), access=access)
        ) != session:
            yield plans.put(view, session.store_key, changed)
    for secondary in model.read_all(view.glance.reader, records.SECONDARIES, records.Secondary):
        if (access := moved(secondary.access, secondary.volume)) != secondary.access:
            yield plans.put(view, secondary.store_key, replace(secondary, access=access))


def follow_restore(view: View, request: Any, plan: Plan) -> Plan:
    """Account for a volume that goes back in time, which its changelogs cannot describe."""
    name = plan.result["volume"]
    if (secondary := records.secondary(view, name)) and secondary.receives:
        raise Refused(
            f"volume {name} is a geo-replication secondary, and its primary would never resend "
            "the changes made since the snapshot",
            hint=f"run `gd2 georep revoke {name}` first, or clone the snapshot instead",
            code="geo-replication",
        )
    stored = view.reader.get(model.volume_key(name))
    position = Position(id=f"restore-{stored.modified if stored else 0}")
    resyncs = (
        plans.put(view, session.store_key, replace(session, position=position, stand_ins=()))
        for session in records.sessions(view, name)
    )
    volume = lookup.volume(view, name)
    kept = {
        option: volume.options[option]
        for option in _protected(view, volume).keys() & volume.options.keys()
    }
    plan = with_planned_options(plan, name, planned_volume(plan, name).options | kept)
    return replace(plan, changes=(*plan.changes, *resyncs))


def _same(old: model.Brick | None, brick: model.Brick) -> bool:
    """A refill keeps the brick's place, but begins a new epoch without its changelogs."""
    if old is None:
        return False
    return (old.peer_id, old.path, old.epoch) == (brick.peer_id, brick.path, brick.epoch)


AMEND: dict[str, Amend] = {
    "volume-stop": refuse_stop,
    "volume-delete": forget_volume,
    "volume-set": protect_options,
    "volume-reset": protect_options,
    "snapshot-restore": follow_restore,
    **on_departure(_follow_departure),
    "remove-brick-commit": _assign_stand_ins,
    "volume-expand": _assign_stand_ins,
    "volume-replace-brick": _assign_stand_ins,
    "volume-reset-brick-commit": _assign_stand_ins,
    "volume-reset-brick-refill": _assign_stand_ins,
}
