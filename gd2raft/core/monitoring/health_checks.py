"""Runs the health checks, which examine the stored state and what was observed of the peers."""

from collections.abc import Iterable, Iterator
from collections.abc import Set as AbstractSet

from gd2raft.core import model
from gd2raft.core.events import Event
from gd2raft.core.findings import ASKED_MAX, Finding, Severity, catalog
from gd2raft.core.monitoring import conditions, feature_checks, link_findings, two_servers
from gd2raft.core.monitoring.checks import (
    bricks,
    crashes,
    disk_places,
    machine,
    operations,
    pool,
    security,
    storage,
    volumes,
)
from gd2raft.core.monitoring.checks.operations import of_webhooks as of_webhooks
from gd2raft.core.monitoring.conditions import MACHINE, POOL, of_peers
from gd2raft.core.monitoring.observations import FailingPart as FailingPart
from gd2raft.core.monitoring.observations import Notice as Notice
from gd2raft.core.monitoring.observations import PoolObservation as PoolObservation
from gd2raft.core.monitoring.observations import StoredConditions, facts_of
from gd2raft.core.monitoring.reachability import PEER_UNREACHABLE

_CHECKS = (pool, machine, disk_places, bricks, crashes, volumes, storage, operations, security)
NOTICED_S = 10.0
"""Time within which a peer stores HEAL_PENDING after a brick was marked for healing."""
RETURNED_S = 30.0


def findings(
    view: model.View, seen: PoolObservation, unreachable: Iterable[Finding] = ()
) -> list[Finding]:
    """Return all findings, most severe first. `unreachable` comes from reachability.py."""
    facts = facts_of(view, seen)
    found = [
        *(finding for check in _CHECKS for finding in check.find(view, facts)),
        *two_servers.notice(view, seen.voter_ids),
        *link_findings.find(view, seen),
        *unreachable,
        *feature_checks.findings(view),
    ]
    found = [finding if finding.since else _dated(finding, facts.conditions) for finding in found]
    found = [link_findings.guard_advice(view, seen, finding) for finding in found]
    severities = list(Severity)
    position = {name: number for number, name in enumerate(catalog())}
    position[PEER_UNREACHABLE.name] = -1  # A broken link explains the other findings.
    return sorted(found, key=lambda each: (severities.index(each.severity), position[each.code]))


def reset_bricks(view: model.View) -> list[str]:
    """Return the ids of bricks stopped by reset-brick. Their conditions appear seconds later."""
    return [brick.id for volume in view.volumes() for brick in volume.bricks() if brick.reset]


def healing_volumes(view: model.View) -> list[model.Volume]:
    """Return the volumes that have a brick with pending heals."""
    found = (c for peer in of_peers(view).values() for c in peer.found)
    names = {condition.volume for condition in found if condition.code == "HEAL_PENDING"}
    return list(filter(None, map(view.volume, sorted(names))))


def healing_peers(view: model.View, volume: model.Volume) -> list[str]:
    """Return the peers to ask for a heal's progress. In a wide volume, only its sets are asked."""
    if len(peers := volume.peer_ids()) <= ASKED_MAX:
        return list(peers)
    found = (c for peer in of_peers(view).values() for c in peer.found)
    sources = {condition.brick for condition in found if condition.code == "HEAL_PENDING"}
    sets = (s for s in volume.subvols if any(brick.id in sources for brick in s.bricks))
    return list(dict.fromkeys(brick.peer_id for subvol in sets for brick in subvol.bricks))


def replicated_volumes(view: model.View, online: AbstractSet[str]) -> list[model.Volume]:
    """Return the started replicated volumes whose peers are all online."""
    started = (volume for volume in view.volumes() if volume.state is model.VolumeState.STARTED)
    return [v for v in started if v.kind == "replicate" and all(p in online for p in v.peer_ids())]


def just_emptied_volumes(view: model.View, now: float) -> list[model.Volume]:
    """Return the started volumes that have just got an empty brick for self-heal to fill.

    Their peers need a moment to store HEAL_PENDING, so the caller must query their heal indices.
    """
    names = set()
    for event in _events_within(view, now, NOTICED_S):
        more_copies = event.name == "VOLUME_ADD_BRICK" and "replica" in event.data
        if more_copies or event.name in ("BRICK_REPLACE", "BRICK_RESET_COMMIT"):
            names.add(event.volume)
    volumes = filter(None, map(view.volume, sorted(names)))
    return [volume for volume in volumes if volume.state is model.VolumeState.STARTED]


def just_returned_peers(view: model.View, now: float) -> set[str]:
    """Return the ids of the peers that are recorded as offline, or were so a moment ago."""
    peers = {condition.name for condition in conditions.stored(view, POOL).found}
    events = _events_within(view, now, RETURNED_S)
    return peers | {str(event.data.get("uuid")) for event in events if event.name == "PEER_CONNECT"}


def _events_within(view: model.View, now: float, seconds: float) -> Iterator[Event]:
    for key, item in sorted(view.reader.list(model.EVENTS), key=lambda pair: -pair[1].created):
        if abs(now - (event := model.load(key, item.value, Event)).at) > seconds:
            return
        yield event


def _dated(finding: Finding, stored: StoredConditions) -> Finding:
    """Add the start time to a finding if a stored condition provides one."""
    path = finding.name.partition(":/")[2]
    known = (
        stored.get((finding.code, POOL, finding.peer_id))
        or stored.get((finding.code, finding.peer_id, f"/{path}"))
        or stored.get((finding.code, finding.peer_id, MACHINE))
    )
    return finding if known is None else finding._replace(since=known.since)
