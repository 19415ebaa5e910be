"""Prometheus metrics for the log, the pool, processes and peer RPC traffic.

Values are read at scrape time. Labels come from the code, such as RPC method names, and never name
volumes or peers. Otherwise each peer in a pool of a thousand would export a thousand series. The
exceptions are this peer's own id, the zones and the few peers that are in maintenance. Features
add series for this peer's own bricks (feature_metrics.py).
"""

import time
from collections import Counter
from typing import NamedTuple

from gd2raft.beside_loop import beside_loop
from gd2raft.core import model
from gd2raft.core.findings import catalog
from gd2raft.core.monitoring.exposition import gauge, head, sample
from gd2raft.core.monitoring.health_checks import examine
from gd2raft.core.monitoring.observations import PoolObservation
from gd2raft.core.monitoring.operations.codes import HEALTH_CHECK_FAILED
from gd2raft.core.monitoring.report import mutes
from gd2raft.core.storage import zones
from gd2raft.core.transactions.phases import Phase, Transaction
from gd2raft.daemon.monitoring.feature_metrics import FeatureMetrics
from gd2raft.daemon.monitoring.loop_stalls import LoopStalls
from gd2raft.daemon.monitoring.usage_metrics import usage
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.process import ProcessManager
from gd2raft.rpc.traffic import Traffic

HEALTH = "gd2raft_health_findings"
LONGEST_STALL = "gd2raft_event_loop_longest_stall_seconds"
IDENTITY, MAINTENANCE = "gd2raft_peer_info", "gd2raft_peer_maintenance"
OWN_ZONE = "gd2raft_zone_info"
ZONE_PEERS, ZONE_ONLINE = "gd2raft_zone_peers", "gd2raft_zone_peers_online"


class Number(NamedTuple):
    name: str
    text: str
    value: float


class DaemonMetrics:
    """Implements rest.metrics.OfDaemon."""

    def __init__(
        self,
        pool: PoolMembership,
        processes: ProcessManager,
        traffic: Traffic,
        features: FeatureMetrics,
        stalls: LoopStalls,
    ) -> None:
        self._stalls = stalls
        self._features = features
        self._pool = pool
        self._processes = processes
        self._traffic = traffic

    def state(self) -> object:
        member, keys = self._pool.member, self._processes.keys()
        status = member.store.status()
        leads = status.role == "leader"
        running = keys and self._running(keys)
        muted = leads and _muted(member.view())
        cut_off = member.log_traffic.is_cut_off()
        return member, member.current, cut_off, status, member.online(), running, muted

    async def counters(self) -> str:
        of_features = await self._features.text()
        text = "Longest time for which the daemon could not run or answer, within the last minute."
        stall = gauge(LONGEST_STALL, text, round(self._stalls.longest_s(), 3))
        return usage(self._traffic) + stall + of_features

    async def close(self) -> None:
        await self._features.close()

    def _running(self, keys: list[str]) -> object:
        return [(s.key, s.online, s.restarts) for s in map(self._processes.status, keys)]

    async def gauges(self, view: model.View) -> str:
        pool, status = self._pool, self._pool.store.status()
        of_log, of_processes = self._of_log(), self._of_processes()
        leads, peer_id = pool.leads(), pool.peer_id
        seen = PoolObservation(
            now=time.time(),
            quorum=status.quorum,
            leader=status.leader,
            cut_off=pool.member.log_traffic.is_cut_off(),
            voters=len(status.voters),
            online=pool.online(),
        )

        def render() -> str:
            numbers = (*of_log, *_of_pool(view, len(seen.online)), *of_processes)
            lines = [gauge(f"gd2raft_{name}", text, value) for name, text, value in numbers]
            lines.append(_of_health(view, seen, leads=leads))
            lines.append(_of_maintenance(view, peer_id, leads=leads))
            lines.append(_of_zones(view, seen, peer_id, leads=leads))
            return "".join(lines)

        return await beside_loop(render)

    def _of_log(self) -> list[Number]:
        status = self._pool.store.status()
        return [
            Number("leader", "1 if this peer is the leader.", status.role == "leader"),
            Number("voter", "1 if this peer is a voter.", self._pool.peer_id in status.voters),
            Number(
                "quorum",
                "1 if this peer knows a leader that has a majority of the voters.",
                status.quorum,
            ),
            Number("term", "Current Raft term.", status.term),
            Number("log_index", "Index of the last entry of this peer's log.", status.log_index),
            Number(
                "applied_index",
                "Index of the last log entry applied to this peer's state.",
                status.applied,
            ),
            Number("disk_full", "1 if the state disk is full.", status.disk_full),
        ]

    def _of_processes(self) -> list[Number]:
        statuses = [self._processes.status(key) for key in self._processes.keys()]
        bricks = [s for s in statuses if s.key.startswith("/")]
        services = [s for s in statuses if not s.key.startswith("/")]
        return [
            Number(
                "bricks",
                "Number of bricks on this peer that are running or should be running.",
                len(bricks),
            ),
            Number(
                "bricks_online",
                "Number of online bricks on this peer.",
                sum(s.online for s in bricks),
            ),
            Number(
                "services",
                "Number of services, such as self-heal, on this peer that are running or should "
                "be running.",
                len(services),
            ),
            Number(
                "services_online",
                "Number of running services on this peer.",
                sum(s.online for s in services),
            ),
            Number(
                "restarts",
                "Number of automatic restarts of bricks and services since the daemon started.",
                sum(s.restarts for s in statuses),
            ),
        ]


def _of_pool(view: model.View, online: int) -> list[Number]:
    found = [
        model.load(key, item.value, Transaction)
        for key, item in view.reader.list(model.TRANSACTIONS)
    ]
    left = sum(key.count("/") == 2 for key, _ in view.reader.list(model.LEFTOVERS))
    volumes = view.volumes()
    return [
        Number("peers", "Number of peers in the pool.", len(view.reader.list(model.PEERS))),
        Number("peers_online", "Number of online peers.", online),
        Number("volumes", "Number of volumes in the pool.", len(volumes)),
        Number(
            "volumes_started",
            "Number of started volumes.",
            sum(v.state is model.VolumeState.STARTED for v in volumes),
        ),
        Number("transactions", "Number of commands in progress.", len(found)),
        Number(
            "transactions_stuck",
            "Number of commands that could not be undone and still hold locks.",
            sum(t.phase is Phase.STUCK for t in found),
        ),
        Number("undos_left", "Number of undo steps that peers have yet to run.", left),
    ]


def _muted(view: model.View) -> set[str]:
    muted = {mute.code for mute in mutes.holding(view, time.time())}
    return {name for name in muted if name in catalog() and not catalog()[name].always_counts}


def _of_health(view: model.View, seen: PoolObservation, *, leads: bool) -> str:
    """Return the health metrics. Only the leader has samples, as all peers would agree."""
    text = "Number of unmuted `gd2 health` findings by code. Only the leader reports this."
    family = head(HEALTH, "gauge", text)
    if not leads:
        return family
    found, expected = examine(view, seen)
    explained = expected | mutes.acknowledged(view, found, seen.now)
    muted = _muted(view)
    # After a check has failed, a code without a finding is unknown, so it gets no zero.
    failed = any(each.code is HEALTH_CHECK_FAILED for each in found)
    known = () if failed and HEALTH_CHECK_FAILED.name not in muted else catalog().values()
    number = Counter({(code, code.severity): 0 for code in known})
    number.update((each.code, each.severity) for each in found if each not in explained)
    return family + "".join(
        sample(HEALTH, count, code=code.name, severity=severity.value)
        for (code, severity), count in number.items()
        if code.name not in muted and not code.on_request
    )


def _of_zones(view: model.View, seen: PoolObservation, peer_id: str, *, leads: bool) -> str:
    """Return the series with the label `zone`. A pool without zones has none."""
    lines = []
    own = view.peer(peer_id)
    if own is not None and own.named_zone:
        lines.append(head(OWN_ZONE, "gauge", "Always 1. The label is the zone of this peer."))
        lines.append(sample(OWN_ZONE, 1, zone=own.zone))
    members = zones.members(view) if leads else {}
    if members:
        lines.append(head(ZONE_PEERS, "gauge", "Peers of each zone, reported by the leader."))
        lines += [sample(ZONE_PEERS, len(peers), zone=zone) for zone, peers in members.items()]
        lines.append(
            head(ZONE_ONLINE, "gauge", "Online peers of each zone, reported by the leader.")
        )
        for zone, peers in members.items():
            online = sum(peer.id in seen.online for peer in peers)
            lines.append(sample(ZONE_ONLINE, online, zone=zone))
    return "".join(lines)


def _of_maintenance(view: model.View, peer_id: str, *, leads: bool) -> str:
    """Return the series with which an alert rule finds the instances that are in maintenance."""
    peers = view.peers() if leads else []
    return (
        head(IDENTITY, "gauge", "Always 1. The label is the id of this peer.")
        + sample(IDENTITY, 1, peer_id=peer_id)
        + head(MAINTENANCE, "gauge", "1 for each peer in maintenance, reported by the leader.")
        + "".join(sample(MAINTENANCE, 1, peer_id=p.id) for p in peers if p.in_maintenance)
    )
