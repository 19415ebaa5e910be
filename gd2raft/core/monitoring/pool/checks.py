"""The health of the pool's store and of its peers.

The codes without a check here arrive as notices from gd2raft/peers.
"""

import shlex
from collections.abc import Container, Iterator, Sequence

from gd2raft.core import model
from gd2raft.core.findings import (
    About,
    Advice,
    Finding,
)
from gd2raft.core.glusterd import takeover
from gd2raft.core.monitoring.conditions import POOL
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.network import link_findings
from gd2raft.core.monitoring.observations import ObservedView, peer_name
from gd2raft.core.monitoring.pool import recovery_advice, two_servers
from gd2raft.core.monitoring.pool.codes import (
    DISK_FULL,
    HISTORY_DIVERGED,
    NO_LEADER,
    NO_QUORUM,
    PEER_OFFLINE,
    TWO_SERVERS,
    ZONE_OFFLINE,
)
from gd2raft.core.pool import feature_levels
from gd2raft.core.storage import zones

ADVISED_MAX = 2
"""If more peers are offline, only the first one's finding says how to give it up."""


def _of_state_disks(view: ObservedView) -> Iterator[Finding]:
    for peer_id in sorted(view.seen.disks_full):
        name = peer_name(view, peer_id)
        what = f"the disk that holds the pool's state is failing, read-only or full on peer {name}"
        yield Finding(DISK_FULL, what, About.PEER, name, peer_id)


def _of_leadership(view: ObservedView) -> Iterator[Finding]:
    seen = view.seen
    if any(notice.code is HISTORY_DIVERGED for notice in seen.notices):
        return  # That finding explains why nobody leads, and the advice below would not help.
    if not seen.quorum and any(voter in seen.disks_full for voter in seen.voter_ids):
        # A recovery would not help, and is refused on such a disk.
        what = "too few voters can store changes"
        do = "Fix the disks that DISK_FULL names, and start any voter that is offline."
        yield Finding(NO_QUORUM, what, About.POOL, since=seen.quorum_lost_at, do=do)
    elif not seen.quorum:
        what = (
            f"most of the {seen.voters} voters can't be reached"
            if seen.voters
            else "the pool's store can't be reached, or has no quorum"
        )
        do = link_findings.instead_of_recovery(view, seen)
        yield Finding(NO_QUORUM, what, About.POOL, since=seen.quorum_lost_at, do=do)
    elif seen.cut_off:
        what = f"this peer cannot reach the leader, {view.host(seen.leader)}"
        do = "Repair the link to the leader. Until then, send commands to another peer."
        yield Finding(NO_LEADER, what, About.POOL, do=do)
    elif not seen.leader:
        yield Finding(NO_LEADER, "no leader is known for the pool", About.POOL)


def _of_zones(view: ObservedView, excused: Container[str]) -> Iterator[Finding]:
    """Report the zones without an online peer, unless `excused` peers or maintenance explain it."""
    for name, peers in sorted(zones.members(view).items()):
        if any(peer.id in view.seen.online for peer in peers):
            continue
        lost = [peer.id for peer in peers if not peer.in_maintenance and peer.id not in excused]
        if len(lost) > 1:
            what = f"zone {name} is offline: none of its {len(peers)} peers answers"
            stored = (view.conditions.get((PEER_OFFLINE.name, POOL, each)) for each in lost)
            since = max((condition.since for condition in stored if condition), default=0.0)
            do, run = _advice_on_drained_zone(name, peers)
            place = (About.ZONE, name)
            yield Finding(
                ZONE_OFFLINE, what, *place, since=since, do=do, run=run, peers=tuple(lost)
            )


def _advice_on_drained_zone(name: str, peers: Sequence[model.Peer]) -> Advice:
    """Return the advice for an offline zone whose bricks are to leave it, or else none."""
    drains = [peer.drain for peer in peers if peer.drain is not None]
    if len(drains) < len(peers):
        return Advice()
    zone = shlex.quote(name)
    if all(drain.was_offline for drain in drains):
        purpose = (
            "The zone is being drained, so do not stop peers in other zones. When the drain is "
            f"done, run `gd2 peer detach zone {zone} force`. Follow its progress"
        )
    else:
        purpose = (
            "The zone went offline during its drain, so check its power and its network. The drain "
            "continues, but bricks with open files wait. If the zone will not return, run "
            f"`gd2 peer drain zone {zone}` again. Follow the drain's progress"
        )
    return Advice.to_run(purpose, "peer", "drain", "zone", name, "status")


def _describe_outdated(view: model.View, peer: model.Peer) -> str:
    """Return a sentence to append if the peer's last known daemon is too old for the pool."""
    cluster = view.cluster()
    has_run = bool(peer.steps)  # A peer that was taken over from glusterd may not have.
    if (
        cluster is None
        or not has_run
        or feature_levels.level_of(peer.steps) >= cluster.feature_level
    ):
        return ""
    return (
        f". It last ran gd2raft {feature_levels.version_of(peer.steps)}, which is too old for this "
        "pool, so it must be upgraded"
    )


def _of_peers(view: ObservedView) -> Iterator[Finding]:
    seen = view.seen
    # Only a leader knows who is offline, and giving up a running peer loses its bricks.
    is_known = seen.quorum and bool(seen.leader) and not seen.cut_off
    if is_known:
        perhaps = " is offline"
    else:
        missing = "leader" if seen.quorum else "quorum"
        perhaps = (
            " is not visible; it may still be running, but that cannot be checked without a "
            + missing
        )
    going = takeover.of(view.reader) or takeover.Takeover()
    offline = [peer for peer in view.peers() if peer.id not in seen.online]
    lost_zones = list(_of_zones(view, going.glusterds)) if is_known and offline else []
    yield from lost_zones
    # The peers of a lost zone are expected back, so nobody is advised to give them up.
    with_zone = {peer_id for zone in lost_zones for peer_id in zone.peers}
    alone = [peer.id for peer in offline if peer.id not in with_zone]
    advised = alone if len(alone) <= ADVISED_MAX else alone[:1]
    for peer in offline:
        volumes = tuple(view.bricks_of(peer.id).volumes)
        is_running = seen.links is not None and seen.links.runs(peer.id)
        outdated = _describe_outdated(view, peer)
        if peer.id in going.glusterds:
            what = f"peer {peer.name} runs glusterd: a takeover is under way"
            do = (
                "Run `gd2 takeover undo` on the remaining peers."
                if going.back
                else "Run `gd2 takeover run` on this peer. It prints the command to run on the "
                "peer that still runs glusterd."
            )
            yield Finding(
                PEER_OFFLINE, what, About.PEER, peer.name, peer.id, do=do, volumes=volumes
            )
        elif is_running and outdated:
            what = f"peer {peer.name} ({peer.id}) is offline{outdated}"
            do = (
                f"Install this release on {peer.name}, which then catches up. Its old daemon may "
                "report a lost quorum. Do not recover the pool there."
            )
            place = (About.PEER, peer.name, peer.id)
            run = "gd2 cluster upgrade"
            yield Finding(PEER_OFFLINE, what, *place, do=do, run=run, volumes=volumes)
        elif seen.links is not None and is_running:
            state = link_findings.describe_running(seen.links, peer.id, is_known=is_known)
            what = f"peer {peer.name} ({peer.id}) {state}"
            do, run = link_findings.instead_of_giving_up(view, seen.links, peer.id)
            place = (About.PEER, peer.name, peer.id)
            yield Finding(PEER_OFFLINE, what, *place, do=do, run=run, volumes=volumes)
        else:
            what = f"peer {peer.name} ({peer.id}){perhaps}{outdated}"
            found = Finding(PEER_OFFLINE, what, About.PEER, peer.name, peer.id, volumes=volumes)
            if is_known and peer.id in advised:
                restart = f"{PEER_OFFLINE.do.removesuffix('.')} with the command below."
                do = f"{restart} {recovery_advice.advise_on_lost_peer(view, peer.id, seen.online)}"
                found = found._replace(do=do, run=found.command, gives_up=peer.id)
            yield found


CHECKS = (
    HealthCheck(DISK_FULL, _of_state_disks),
    HealthCheck(NO_QUORUM, _of_leadership),
    HealthCheck(PEER_OFFLINE, _of_peers),
    HealthCheck(TWO_SERVERS, lambda view: two_servers.notice(view, view.seen.voter_ids)),
)
