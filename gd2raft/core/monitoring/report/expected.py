"""Decides which findings merely follow from maintenance or a drain, and so must not raise an alert.

Everything else is still reported. That includes problems of other peers, problems of this peer that
maintenance does not cause, and every volume that clients may be unable to use.
"""

from collections.abc import Sequence
from collections.abc import Set as AbstractSet

from gd2raft.core import model
from gd2raft.core.copies import heal_blockers
from gd2raft.core.findings import Code, Finding, Serving, brick_name
from gd2raft.core.monitoring.conditions import is_expected_of
from gd2raft.core.monitoring.pool.codes import PEER_OFFLINE
from gd2raft.core.monitoring.volumes.codes import HEAL_PENDING, VOLUME_DEGRADED
from gd2raft.core.storage import drains, volume_moves


def expected(view: model.View, found: Sequence[Finding]) -> set[Finding]:
    """Return the findings that planned work explains."""
    return _of_maintenance(view, found) | _of_drains(view, found)


def _planned_refills(view: model.View) -> dict[str, set[str]]:
    """Return the names of all bricks in the sets that a drain or a move refills, by volume."""
    refills = [
        each for peer in drains.drained_peers(view) for each in drains.refills_of(view, peer)
    ]
    for volume in volume_moves.moving_volumes(view):
        refills += [(volume, brick) for brick in volume_moves.refills_of(view, volume)]
    found: dict[str, set[str]] = {}
    for volume, successor in refills:
        subvol = volume.subvol_of(successor)
        if heal_blockers.describe_first(view, volume, subvol):
            continue  # The set lacks a copy until someone acts, so it needs an alert.
        names = (brick_name(view, brick) for brick in subvol.bricks)
        found.setdefault(volume.name, set()).update(names)
    return found


def _of_drains(view: model.View, found: Sequence[Finding]) -> set[Finding]:
    """Return the findings that only show the refill of a brick that was ordered to move."""
    refilled = _planned_refills(view) if found else {}
    if not refilled:
        return set()
    explained = set()
    for finding in found:
        if finding.code is HEAL_PENDING and finding.name in refilled.get(finding.volume, ()):
            explained.add(finding)
    causes = [f for f in found if _costs_a_copy(f.code) and f not in explained]
    untroubled = refilled.keys() - {name for cause in causes for name in cause.affected_volumes}
    for finding in found:
        if finding.code is VOLUME_DEGRADED and finding.volume in untroubled:
            explained.add(finding)
    return explained


def _of_maintenance(view: model.View, found: Sequence[Finding]) -> set[Finding]:
    peers = {peer.id: peer for peer in view.peers() if peer.in_maintenance} if found else {}
    if not peers:
        return set()
    stopped = {peer.id for peer in peers.values() if peer.bricks_suspended}
    explained = {f for f in found if is_expected_of(peers.get(f.peer_id), f.code)}
    explained |= {f for f in found if f.code is HEAL_PENDING and _lacks_copy(view, f, stopped)}
    causes = [f for f in found if _costs_a_copy(f.code) and f not in explained]
    troubled_volumes = {cause.volume for cause in causes}
    troubled_peers = {cause.peer_id for cause in causes if not cause.volume}
    for finding in found:
        if finding.code is VOLUME_DEGRADED and (volume := view.volume(finding.volume)):
            own = set(volume.peer_ids())
            has_other_cause = volume.name in troubled_volumes or not own.isdisjoint(troubled_peers)
            if own & peers.keys() and not has_other_cause:
                explained.add(finding)
    return explained


def _costs_a_copy(code: Code) -> bool:
    """Return whether a finding with this code is enough to cause VOLUME_DEGRADED."""
    degrades = code.state is Serving.DEGRADED and code is not VOLUME_DEGRADED
    return degrades or code is PEER_OFFLINE


def _lacks_copy(view: model.View, finding: Finding, stopped: AbstractSet[str]) -> bool:
    """Return whether the finding's brick shares a subvolume with a brick on a stopped peer."""
    volume = view.volume(finding.volume)
    return volume is not None and any(
        any(brick.peer_id in stopped for brick in subvol.bricks)
        and any(brick_name(view, brick) == finding.name for brick in subvol.bricks)
        for subvol in volume.subvols
    )
