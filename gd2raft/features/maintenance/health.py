"""The health finding that reminds administrators of a peer in maintenance."""

from __future__ import annotations

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring import conditions, recovery_advice
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.volumes.brick_survey import started_volumes
from gd2raft.core.wording import some

CODE = Code(
    "PEER_MAINTENANCE",
    Severity.INFO,
    "A peer is in maintenance. The findings that follow from its absence are muted, and its "
    "volumes have one copy fewer. See [maintenance](../operate/maintenance.md).",
    "When the work is done, return the peer to service.",
    "gd2 peer maintenance {name} exit --wait",
)


def _find(view: model.View) -> Iterator[Finding]:
    for peer in view.peers():
        if peer.maintenance is not None and peer.in_maintenance:
            volumes = started_volumes(view, [peer.id]) if peer.bricks_suspended else []
            what = f"peer {peer.name} is in maintenance"
            if volumes:
                what += f", which leaves these volumes degraded: {some([v.name for v in volumes])}"
            since = peer.maintenance.since
            found = Finding(CODE.name, what, About.PEER, peer.name, peer.id, since=since)
            offline = {each.name for each in conditions.stored(view, conditions.POOL).found}
            if peer.id in offline:  # Its PEER_OFFLINE is muted.
                ways = recovery_advice.advise_on_lost_peer(
                    view, peer.id, {p.id for p in view.peers()} - offline
                )
                do = f"{CODE.do.removesuffix('.')} with the command below. {ways}"
                found = found._replace(do=do, run=found.command)
            yield found


CHECK = HealthCheck(CODE, _find)
