"""The health finding that reminds administrators of a peer in maintenance."""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.copies.brick_survey import started_volumes
from gd2raft.core.findings import About, Advice, Code, Finding, Severity
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.storage import zones
from gd2raft.core.wording import some

CODE = Code(
    "PEER_MAINTENANCE",
    Severity.INFO,
    "A peer or a zone is in maintenance. The findings that follow from its absence are muted, and its "
    "volumes have one copy fewer. See [maintenance](../operate/maintenance.md).",
    "When the work is done, return the peer to service.",
    "gd2 peer maintenance {name} exit --wait",
)


def _find(view: model.View) -> Iterator[Finding]:
    with_zone: set[str] = set()
    for name, peers in zones.members(view).items():
        if len(peers) > 1 and all(peer.in_maintenance for peer in peers):
            with_zone.update(peer.id for peer in peers)
            yield _of_zone(view, name, peers)
    for peer in view.peers():
        if peer.maintenance is not None and peer.in_maintenance and peer.id not in with_zone:
            volumes = started_volumes(view, [peer.id]) if peer.bricks_suspended else []
            what = f"peer {peer.name} is in maintenance"
            if volumes:
                what += f", which leaves these volumes degraded: {some([v.name for v in volumes])}"
            since = peer.maintenance.since
            found = Finding(CODE, what, About.PEER, peer.name, peer.id, since=since)
            offline = {each.name for each in conditions.stored(view, conditions.POOL).found}
            if peer.id in offline:  # Its PEER_OFFLINE is muted.
                ways = recovery_advice.advise_on_lost_peer(
                    view, peer.id, {p.id for p in view.peers()} - offline
                )
                do = f"{CODE.do.removesuffix('.')} with the command below. {ways}"
                found = found._replace(do=do, run=found.command, gives_up=peer.id)
            yield found


def _of_zone(view: model.View, name: str, peers: list[model.Peer]) -> Finding:
    what = f"all {len(peers)} peers of zone {name} are in maintenance"
    if volumes := started_volumes(view, [peer.id for peer in peers if peer.bricks_suspended]):
        what += f", which leaves these volumes degraded: {some([v.name for v in volumes])}"
    since = max(peer.maintenance.since for peer in peers if peer.maintenance is not None)
    purpose = "When the work is done, return the zone to service"
    do, run = Advice.to_run(purpose, "peer", "maintenance", "zone", name, "exit", "--wait")
    return Finding(CODE, what, About.ZONE, name, since=since, do=do, run=run)


CHECK = HealthCheck(CODE, _find)
