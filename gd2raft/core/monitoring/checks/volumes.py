"""Whether clients can use each started volume and read all of its files."""

from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.findings import (
    About,
    Advice,
    Code,
    Finding,
    Serving,
    Severity,
)
from gd2raft.core.monitoring import old_files, recovery_advice, redundancy
from gd2raft.core.monitoring.conditions import FILES_BUSY, POOL, WRITES_INTERRUPTED, of_peers
from gd2raft.core.monitoring.observations import Facts
from gd2raft.core.pool import feature_levels
from gd2raft.core.volumes import (
    heal_blockers,
    protections,
    rating,
    stopped_heals,
    stored_evidence,
    suspect_copies,
    tcp_timeouts,
)
from gd2raft.core.volumes.availability import usable
from gd2raft.core.volumes.option_conflicts import ORDERED, has_unordered_shards
from gd2raft.core.volumes.option_effects import SHARD
from gd2raft.core.volumes.stored_format import MISFIT
from gd2raft.core.wording import counted, listed

VOLUME_OFFLINE = Code(
    "VOLUME_OFFLINE",
    Severity.ERROR,
    "A subvolume has too few bricks online, so clients cannot access its files.",
    "Bring the volume's offline bricks back online first.",
    "gd2 volume status {volume}",
    always_counts=True,
    state=Serving.UNAVAILABLE,
    caused_by=("BRICK_OFFLINE",),
)
HEAL_STOPPED = Code(
    "HEAL_STOPPED",
    Severity.ERROR,
    "A running brick is incomplete, and self-heal cannot fill it because another brick of its set "
    "is absent. GlusterFS heals replicas only while all of them are online. Clients usually cannot "
    "read the files that the brick lacks, although another brick has them. On a dispersed volume, "
    "renaming such a file or its directory now [destroys the file]"
    "(../operate/known-issues.md#files-are-lost-after-two-overlapping-outages).",
    "Bring the absent brick back, replace its peer, or continue without it. The finding shows the "
    "commands. Do not stop the bricks that are complete. On a dispersed volume, rename no directory "
    "or file until self-heal has finished.",
    "gd2 volume status {volume}",
    always_counts=True,
    state=Serving.UNAVAILABLE,
)
VOLUME_UNKNOWN = Code(
    "VOLUME_UNKNOWN",
    Severity.ERROR,
    "A volume depends on bricks whose peers are offline, so a new mount cannot read all files. "
    "Existing mounts keep working if only the daemons are down.",
    "Bring those peers back online, or replace them. The findings about the peers show the commands.",
    "gd2 volume status {volume}",
    always_counts=True,
    state=Serving.UNKNOWN,
    caused_by=("PEER_OFFLINE",),
)
FORMAT_MISMATCH = Code(
    MISFIT,
    Severity.ERROR,
    "A volume's settings do not fit the files on its bricks, so clients read wrong data. It has "
    "shards but no sharding, or its bricks come from a volume of another type "
    "([settings that files depend on](../operate/stored-format.md)).",
    "Stop all writers. If only sharding is missing, turn `features.shard` on again. Otherwise, "
    "stop and delete the volume, and create it again with `--reuse-bricks`, the former type and "
    "the bricks in their former order. Do not delete a volume that was created by size, because "
    "that destroys its bricks.",
    "gd2 volume info {volume}",
    state=Serving.DAMAGED,
    followed=True,
)
SPLIT_BRAIN = Code(
    "SPLIT_BRAIN",
    Severity.WARNING,
    "The copies of a file contradict each other. Clients cannot read the file, and self-heal "
    "cannot repair it. The finding appears when the copies blame each other or GlusterFS reports "
    "the file (`AFR_SPLIT_BRAIN`), and remains while a brick lists the file as needing heal.",
    "Choose the correct copy of each file. A repair shows the size, time and digest of each copy, "
    "and the command that chooses one.",
    "gd2 volume repair {volume} --wait",
    state=Serving.SPLIT_BRAIN,
)
HEAL_STUCK = Code(
    "HEAL_STUCK",
    Severity.WARNING,
    "Self-heal cannot finish, and waiting will not help. A brick has no free space or inodes, "
    "it lists a file that no longer exists, a program keeps changing a file, or several passes "
    "have failed on the same files "
    "([my heal does not finish](../operate/check.md#my-heal-does-not-finish)).",
    "Make room on a full brick, and pause a program that keeps changing a file. "
    "For any other cause, repair the volume.",
    "gd2 volume repair {volume} --wait",
    followed=True,
)
SHARD_WRITES_UNORDERED = Code(
    "SHARD_WRITES_UNORDERED",
    Severity.INFO,
    "A sharded volume lets clients send buffered writes in parallel. GlusterFS can then record too "
    "large a size for a growing file, which ends in zeros that nobody wrote "
    "([sharding](../operate/options.md#sharding)).",
    f"Turn on `{ORDERED}`. To accept the risk instead, set it to `off`.",
    f"gd2 volume set {{volume}} {ORDERED} on",
)
TIMEOUTS_UNSAFE = Code(
    "TIMEOUTS_UNSAFE",
    Severity.WARNING,
    "A volume has short timeouts but no client quorum. In a network break of a few seconds, each "
    "client continues with the copy that it still reaches, which causes a split-brain. Release 1.0 "
    "created `replica 2` volumes this way ([short timeouts](../operate/failures.md#a-shorter-pause)).",
    "Reset the timeouts, and then mount the volume again on every client. With brick "
    "multiplexing, unmount it first, because its bricks move to another process.",
    f"gd2 volume reset {{volume}} group {tcp_timeouts.GROUP}",
)
OLD_DEFAULTS = Code(
    "OLD_DEFAULTS",
    Severity.WARNING,
    "Some volumes still have glusterd's defaults, which give wrong results in ordinary use. An "
    "earlier release or glusterd created them, and an upgrade or a takeover does not change a "
    "volume ([safe defaults](../operate/defaults.md)).",
    "Run `gd2 volume upgrade all` when the volumes are idle. It shows what changes and what that "
    "costs before it asks you. To keep the old defaults instead, mute this finding.",
    "gd2 volume upgrade all --dry-run",
    is_inherited=True,
)
NAMED_MAX = 10


def find(view: model.View, facts: Facts) -> Iterator[Finding]:
    yield from _of_split_brains(facts)
    yield from _of_formats(facts)
    sources = {condition.brick for condition in facts.with_code("HEAL_PENDING")}
    sources |= facts.seen.new_sources
    interrupted = {c.brick for c in facts.with_code(WRITES_INTERRUPTED)} | facts.seen.interrupted
    codes = stored_evidence.codes_of(facts.conditions.values())
    blocked = _full_or_stuck_bricks(view)
    for volume in facts.started:
        if facts.down and not usable(volume, facts.down.keys()):
            yield _unavailable(volume, facts)
        else:
            yield from _of_unknown_bricks(volume, facts)
        # The feature that knows of damage reports it under its own code.
        known = stored_evidence.of_volume(view, volume, codes, with_damage=False)
        absent = facts.absent(volume)
        stopped = list(stopped_heals.find(view, volume, absent))
        if stopped and usable(volume, absent):
            yield _of_stopped_heal(view, volume, facts, stopped[0])
        known |= {b.id: replace(known[b.id], accused=True) for s in stopped for b in s.behind}
        evidence = redundancy.evidence_of(
            volume, facts.down.keys(), facts.seen.online, sources, interrupted, known
        )
        faults = rating.rate_volume(volume, evidence)
        copies = rating.copies_of(faults)
        brick_ids = set(evidence)
        own_sources = brick_ids & sources
        counts = facts.seen.pending_heals
        if not own_sources <= counts.keys():
            counts = {}  # The other bricks' counts would understate what is left.
        yield from redundancy.degraded(view, volume, copies, counts, faults)
        is_healing = own_sources or brick_ids & interrupted
        if is_healing and brick_ids & blocked:
            yield from _of_stuck_heals(view, volume)
        if has_unordered_shards(volume.options):
            name = volume.name
            what = f"volume {name} is sharded, and its growing files can get a wrong size"
            yield Finding(SHARD_WRITES_UNORDERED.name, what, About.VOLUME, name, volume=name)
        yield from _of_timeouts(volume)
    for volume in suspect_copies.volumes(view):
        yield from redundancy.stale_bricks(view, volume)
    yield from old_files.find(view)
    yield from _of_old_defaults(view)


def _of_old_defaults(view: model.View) -> Iterator[Finding]:
    if not feature_levels.enabled(view, protections.FEATURE):
        return  # No volume can be upgraded yet.
    if names := [volume.name for volume in view.volumes() if protections.missing(volume)]:
        what = f"these volumes lack the safe defaults of a new volume: {listed(names, NAMED_MAX)}"
        yield Finding(OLD_DEFAULTS.name, what, About.POOL)


def _of_stopped_heal(
    view: model.View, volume: model.Volume, facts: Facts, heal: stopped_heals.StoppedHeal
) -> Finding:
    name, online = volume.name, facts.seen.online
    what = f"self-heal of volume {name} has stopped, and files may be unreadable: "
    what += heal.describe(view)
    if volume.kind == "disperse":
        what += ". Do not rename directories or files now, because self-heal would destroy them"
    found = Finding(HEAL_STOPPED.name, what, About.VOLUME, name, volume=name)
    lost = next((brick.peer_id for brick in heal.absent if brick.peer_id not in online), "")
    if not lost or not facts.seen.quorum:
        return found._replace(caused_by=("NO_QUORUM", "BRICK_OFFLINE"))
    found = found._replace(gives_up=lost)
    do = f"Bring {view.host(lost)} back if you can. {recovery_advice.advise_peer_replacement(view, lost)} "
    if heal.complete < heal.subvol.data_count:
        return found._replace(do=f"{do}Without its disk, the data that was not healed is lost.")
    without = recovery_advice.advise_volume_without_peer(view, volume, lost, online)
    return found._replace(do=f"{do}To heal without a new machine, {without}.")


def _of_formats(facts: Facts) -> Iterator[Finding]:
    for name, found in {each.volume: each for each in facts.with_code(MISFIT)}.items():
        what, advice = f"volume {name} returns wrong data: {found.why}", Advice()
        if found.reason == SHARD:
            purpose = "Stop all writers, and turn sharding on again"
            advice = Advice.to_run(purpose, "volume", "set", name, SHARD, "on")
        yield Finding(MISFIT, what, About.VOLUME, name, "", name, found.since, *advice)


def _of_timeouts(volume: model.Volume) -> Iterator[Finding]:
    if what := tcp_timeouts.danger(volume):
        found = Finding(TIMEOUTS_UNSAFE.name, what, About.VOLUME, volume.name, volume=volume.name)
        yield found._replace(do=TIMEOUTS_UNSAFE.do, run=tcp_timeouts.reset_command(volume))


def _unavailable(volume: model.Volume, facts: Facts) -> Finding:
    """Report the volume as offline since the last of its bricks went offline."""
    offline = (facts.of_brick("BRICK_OFFLINE", brick.id) for brick in volume.bricks())
    lost = (each.since for each in offline if each is not None)
    name, what = volume.name, f"volume {volume.name}: some of its files are inaccessible"
    return Finding(VOLUME_OFFLINE.name, what, About.VOLUME, name, "", name, max(lost, default=0.0))


def _of_unknown_bricks(volume: model.Volume, facts: Facts) -> Iterator[Finding]:
    seen = facts.seen
    away = {b.id: b.peer_id for b in volume.bricks() if b.peer_id not in seen.online}
    if away and not usable(volume, facts.absent(volume)):
        went = [facts.conditions.get(("PEER_OFFLINE", POOL, peer_id)) for peer_id in away.values()]
        since = max(condition.since if condition else seen.quorum_lost_at for condition in went)
        what = f"volume {volume.name} has {counted(len(away), 'brick')} on offline peers"
        yield Finding(VOLUME_UNKNOWN.name, what, About.VOLUME, volume.name, "", volume.name, since)


def _of_split_brains(facts: Facts) -> Iterator[Finding]:
    """Yield one finding per volume, because each replica reports the same files."""
    since: dict[str, float] = {}
    for found in facts.with_code(SPLIT_BRAIN.name):
        since[found.volume] = min(found.since, since.get(found.volume, found.since))
    for volume, at in sorted(since.items()):
        what = f"volume {volume}: some files are in split-brain and cannot be read"
        yield Finding(SPLIT_BRAIN.name, what, About.VOLUME, volume, volume=volume, since=at)


def _full_or_stuck_bricks(view: model.View) -> set[str]:
    """Return the ids of the bricks that can cause a finding of `_of_stuck_heals`."""
    stored = (each for peer in of_peers(view).values() for each in peer.found)
    return {
        each.brick for each in stored if each.code in ("BRICK_FULL", HEAL_STUCK.name, FILES_BUSY)
    }


def _of_stuck_heals(view: model.View, volume: model.Volume) -> Iterator[Finding]:
    """Yield one finding for the blockers of self-heal that have no code of their own."""
    blockers = heal_blockers.of_volume(view, volume)
    own = ("brick-full", "orphan", "stalled", heal_blockers.BUSY_FILE)
    if blockers := [each for each in blockers if each.cause in own][:3]:
        causes = "; ".join(each.what for each in blockers)
        what = f"self-heal of volume {volume.name} cannot finish: {causes}"
        do = " ".join(dict.fromkeys(("Waiting will not help.", *(each.do for each in blockers))))
        found = Finding(HEAL_STUCK.name, what, About.VOLUME, volume.name, volume=volume.name, do=do)
        if all(each.cause == heal_blockers.BUSY_FILE for each in blockers):
            found = found._replace(run=f"gd2 volume heal {volume.name} --wait")
        only_full = all(each.cause == "brick-full" for each in blockers)
        yield found._replace(caused_by=("BRICK_FULL",)) if only_full else found
