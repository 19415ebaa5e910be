"""Whether clients can use each started volume and read all of its files."""

from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies import heal_blockers, rating, stopped_heals, stored_evidence
from gd2raft.core.copies.availability import usable
from gd2raft.core.findings import About, Advice, Finding
from gd2raft.core.monitoring.bricks.codes import BRICK_FULL, BRICK_OFFLINE
from gd2raft.core.monitoring.conditions import FILES_BUSY, POOL, WRITES_INTERRUPTED, of_brick
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.observations import BrickObservation, ObservedView
from gd2raft.core.monitoring.per_volume import VolumeView, for_each
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.monitoring.pool.codes import NO_QUORUM, PEER_OFFLINE
from gd2raft.core.monitoring.volumes import redundancy
from gd2raft.core.monitoring.volumes.codes import (
    FORMAT_MISMATCH,
    HEAL_PENDING,
    HEAL_STOPPED,
    HEAL_STUCK,
    LAYOUTS_STALE,
    OLD_DEFAULTS,
    SHARD_WRITES_UNORDERED,
    SPLIT_BRAIN,
    TIMEOUTS_UNSAFE,
    VOLUME_OFFLINE,
    VOLUME_UNKNOWN,
)
from gd2raft.core.options import protections, tcp_timeouts
from gd2raft.core.options.ineffective_options import SHARD
from gd2raft.core.options.option_conflicts import has_unordered_shards
from gd2raft.core.pool import feature_levels
from gd2raft.core.volumes import jobs, stale_layouts
from gd2raft.core.wording import counted, listed

NAMED_MAX = 10


def _of_copies(view: ObservedView) -> Iterator[Finding]:
    return for_each(view, _rate_copies, view.started)


def _rate_copies(view: VolumeView, volume: model.Volume) -> Iterator[Finding]:
    """Rate a started volume's copies, and report what that means for clients and self-heal."""
    observed = {brick.id: view.observation(brick) for brick in volume.bricks()}
    online = set(filter(view.is_online, volume.peer_ids()))
    down = {brick_id for brick_id, each in observed.items() if each.is_down}
    absent = {b.id for b in volume.bricks() if b.id in down or b.peer_id not in online}
    is_usable = not absent or usable(volume, absent)
    if down and not usable(volume, down):
        yield _unavailable(volume, observed.values())
    elif not is_usable:
        yield _of_unknown_bricks(view.whole_pool(), volume)
    codes = stored_evidence.codes_of(c for each in observed.values() for c in each.conditions)
    # The feature that knows of damage reports it under its own code.
    known = stored_evidence.of_volume(view, volume, codes, with_damage=False)
    stopped = list(stopped_heals.find(view, volume, absent))
    if stopped and is_usable:
        yield _of_stopped_heal(view.whole_pool(), volume, stopped[0])
    known |= {b.id: replace(known[b.id], accused=True) for s in stopped for b in s.behind}
    sources = set()
    interrupted = set()
    counts = {}
    for brick_id, each in observed.items():
        if each.is_new_source or each.has(HEAL_PENDING.name):
            sources.add(brick_id)
        if each.is_interrupted or each.has(WRITES_INTERRUPTED):
            interrupted.add(brick_id)
        if each.pending_heals is not None:
            counts[brick_id] = each.pending_heals
    if not sources <= counts.keys():
        counts = {}  # The other bricks' counts would understate what is left.
    evidence = redundancy.evidence_of(volume, down, online, sources, interrupted, known)
    faults = rating.rate_volume(volume, evidence)
    yield from redundancy.degraded(view, volume, rating.copies_of(faults), counts, faults)
    if (sources or interrupted) and _has_full_or_stuck_brick(view, volume):
        yield from _of_stuck_heals(view, volume)


def _of_shards(view: ObservedView) -> Iterator[Finding]:
    for volume in view.started:
        if has_unordered_shards(volume.options):
            name = volume.name
            what = f"volume {name} is sharded, and its growing files can get a wrong size"
            yield Finding(SHARD_WRITES_UNORDERED, what, About.VOLUME, name, volume=name)


def _of_old_defaults(view: ObservedView) -> Iterator[Finding]:
    if not feature_levels.enabled(view, protections.FEATURE):
        return  # No volume can be upgraded yet.
    if names := list(for_each(view, _name_if_old, view.volumes())):
        what = f"these volumes lack the safe defaults of a new volume: {listed(names, NAMED_MAX)}"
        yield Finding(OLD_DEFAULTS, what, About.POOL)


def _name_if_old(_: model.View, volume: model.Volume) -> list[str]:
    return [volume.name] if protections.missing(volume) else []


def _of_stopped_heal(
    view: ObservedView, volume: model.Volume, heal: stopped_heals.StoppedHeal
) -> Finding:
    name, online = volume.name, view.seen.online
    what = f"self-heal of volume {name} has stopped, and files may be unreadable: "
    what += heal.describe(view)
    if volume.kind == "disperse":
        what += ". Do not rename directories or files now, because self-heal would destroy them"
    found = Finding(HEAL_STOPPED, what, About.VOLUME, name, volume=name)
    lost = next((brick.peer_id for brick in heal.absent if brick.peer_id not in online), "")
    if not lost or not view.seen.quorum:
        return found._replace(caused_by=(NO_QUORUM, BRICK_OFFLINE))
    found = found._replace(gives_up=lost)
    do = f"Bring {view.host(lost)} back if you can. {recovery_advice.advise_peer_replacement(view, lost)} "
    if heal.complete < heal.subvol.data_count:
        return found._replace(do=f"{do}Without its disk, the data that was not healed is lost.")
    without = recovery_advice.advise_volume_without_peer(view, volume, lost, online)
    return found._replace(do=f"{do}To heal without a new machine, {without}.")


def _of_formats(view: ObservedView) -> Iterator[Finding]:
    for name, found in {each.volume: each for each in view.with_code(FORMAT_MISMATCH.name)}.items():
        what, advice = f"volume {name} returns wrong data: {found.why}", Advice()
        if found.reason == SHARD:
            purpose = "Stop all writers, and turn sharding on again"
            advice = Advice.to_run(purpose, "volume", "set", name, SHARD, "on")
        yield Finding(FORMAT_MISMATCH, what, About.VOLUME, name, "", name, found.since, *advice)


def _of_timeouts(view: ObservedView) -> Iterator[Finding]:
    for volume in view.started:
        if what := tcp_timeouts.danger(volume):
            found = Finding(TIMEOUTS_UNSAFE, what, About.VOLUME, volume.name, volume=volume.name)
            yield found._replace(do=TIMEOUTS_UNSAFE.do, run=tcp_timeouts.reset_command(volume))


def _unavailable(volume: model.Volume, observed: Iterable[BrickObservation]) -> Finding:
    """Report the volume as offline since the last of its bricks went offline."""
    lost = (c.since for each in observed for c in each.conditions if c.code == BRICK_OFFLINE.name)
    name, what = volume.name, f"volume {volume.name}: some of its files are inaccessible"
    return Finding(VOLUME_OFFLINE, what, About.VOLUME, name, "", name, max(lost, default=0.0))


def _of_unknown_bricks(view: ObservedView, volume: model.Volume) -> Finding:
    seen = view.seen
    away = [brick.peer_id for brick in volume.bricks() if brick.peer_id not in seen.online]
    went = [view.conditions.get((PEER_OFFLINE.name, POOL, peer_id)) for peer_id in away]
    since = max(condition.since if condition else seen.quorum_lost_at for condition in went)
    what = f"volume {volume.name} has {counted(len(away), 'brick')} on offline peers"
    return Finding(VOLUME_UNKNOWN, what, About.VOLUME, volume.name, "", volume.name, since)


def _of_split_brains(view: ObservedView) -> Iterator[Finding]:
    """Yield one finding per volume, because each replica reports the same files."""
    since: dict[str, float] = {}
    for found in view.with_code(SPLIT_BRAIN.name):
        since[found.volume] = min(found.since, since.get(found.volume, found.since))
    for volume, at in sorted(since.items()):
        what = f"volume {volume}: some files are in split-brain and cannot be read"
        yield Finding(SPLIT_BRAIN, what, About.VOLUME, volume, volume=volume, since=at)


def _has_full_or_stuck_brick(view: model.View, volume: model.Volume) -> bool:
    """Return whether a brick has a condition that can cause a finding of `_of_stuck_heals`."""
    stored = (each for brick in volume.bricks() for each in of_brick(view, brick))
    return any(each.code in (BRICK_FULL.name, HEAL_STUCK.name, FILES_BUSY) for each in stored)


def _of_stuck_heals(view: model.View, volume: model.Volume) -> Iterator[Finding]:
    """Yield one finding for the blockers of self-heal that have no code of their own."""
    blockers = heal_blockers.of_volume(view, volume)
    own = ("brick-full", "orphan", "stalled", heal_blockers.BUSY_FILE)
    if blockers := [each for each in blockers if each.cause in own][:3]:
        causes = "; ".join(each.what for each in blockers)
        what = f"self-heal of volume {volume.name} cannot finish: {causes}"
        do = " ".join(dict.fromkeys(("Waiting will not help.", *(each.do for each in blockers))))
        found = Finding(HEAL_STUCK, what, About.VOLUME, volume.name, volume=volume.name, do=do)
        if all(each.cause == heal_blockers.BUSY_FILE for each in blockers):
            found = found._replace(run=f"gd2 volume heal {volume.name} --wait")
        only_full = all(each.cause == "brick-full" for each in blockers)
        yield found._replace(caused_by=(BRICK_FULL,)) if only_full else found


def _of_stale_layouts(view: model.View) -> Iterator[Finding]:
    for job in model.read_all(view.reader, jobs.JOBS, jobs.Job):
        if job.graph_withheld and stale_layouts.is_graph_owed(job):
            what = (
                f"programs can lose saves in their working directories on volume {job.volume}, "
                f"because its new graph is withheld: {job.graph_withheld}"
            )
            yield Finding(LAYOUTS_STALE, what, About.VOLUME, job.volume, volume=job.volume)


CHECKS = (
    HealthCheck(VOLUME_OFFLINE, _of_copies),
    HealthCheck(SPLIT_BRAIN, _of_split_brains),
    HealthCheck(FORMAT_MISMATCH, _of_formats),
    HealthCheck(SHARD_WRITES_UNORDERED, _of_shards),
    HealthCheck(TIMEOUTS_UNSAFE, _of_timeouts),
    HealthCheck(OLD_DEFAULTS, _of_old_defaults),
    HealthCheck(LAYOUTS_STALE, _of_stale_layouts),
)
