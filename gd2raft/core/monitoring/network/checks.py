"""Turns the tests of links, of connections to bricks and of clocks into findings."""

from collections.abc import Iterator

from gd2raft.core.findings import Finding, Severity
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.network import clock_skew, reachability
from gd2raft.core.monitoring.network.codes import (
    BRICK_UNREACHABLE,
    CLIENT_CUT_OFF,
    CLOCK_SKEW,
    PEER_UNREACHABLE,
)
from gd2raft.core.monitoring.network.reachability import Check
from gd2raft.core.monitoring.observations import ObservedView
from gd2raft.core.pool.links import State

SAME_MTU = (
    "Give the interfaces of all peers and clients, and every switch port between them, the same "
    "MTU. Until then, large reads and writes can hang too."
)


def _of_links(view: ObservedView) -> Iterator[Finding]:
    """Report the broken links. One that keeps a peer from the pool's changes is an error."""
    seen = view.seen
    if seen.links is None:
        return
    broken = seen.links.broken()
    separated = {*seen.links.missing, *seen.links.behind}
    if seen.cut_off or not seen.quorum:
        separated.add(seen.peer_id)
    failed = {Check(by, "peer", target): link.problem for (by, target), link in broken.items()}
    for finding in reachability.of_checks(view, failed):
        links = {pair: link for pair, link in broken.items() if pair.target == finding.peer_id}
        if any(link.state is State.LOSES_LARGE_PACKETS for link in links.values()):
            finding = finding._replace(do=SAME_MTU)
        if any(separated.intersection(pair) for pair in links):
            finding = finding._replace(raised_to=Severity.ERROR)
        yield finding


def _of_bricks(view: ObservedView) -> Iterator[Finding]:
    return reachability.of_checks(view, view.seen.probes.failed)


def _of_clients(view: ObservedView) -> Iterator[Finding]:
    for name, clients in view.seen.probes.clients.items():
        if volume := view.volume(name):
            yield from clients.findings(view, volume)


def _of_clocks(view: ObservedView) -> list[Finding]:
    return clock_skew.findings(view, view.seen.peer_id, view.seen.probes.ahead_s)


CHECKS = (
    HealthCheck(PEER_UNREACHABLE, _of_links),
    HealthCheck(BRICK_UNREACHABLE, _of_bricks),
    HealthCheck(CLIENT_CUT_OFF, _of_clients),
    HealthCheck(CLOCK_SKEW, _of_clocks),
)
