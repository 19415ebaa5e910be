"""The faults. Each has new mounts, because a client is disconnected from only one brick of a set."""

from __future__ import annotations

import itertools
import math
import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from bench.outage import faults
from bench.outage.isolation.site import Site
from bench.outage.isolation.workload import Call, Program, Workload, old_reads
from bench.rig.namespaces import Host

LEAD_S = 6
"""The time before the first break, in which the firewalls are prepared."""
FOREVER_S = 3600
EVERYBODY = (1, 2, 3, 4, 5, 6)

Links = Sequence[tuple[int, int]]
"""Pairs of a sender's and a receiver's number. Hosts 4 and 5 are the peers without bricks."""


class Case(NamedTuple):
    """The links that are cut in each of one or more breaks, and the time between those breaks."""

    breaks: Sequence[Links]
    gap_s: int = 0


def _from(number: int) -> Links:
    return [(number, other) for other in EVERYBODY if other != number]


def _to(number: int) -> Links:
    return [(other, number) for other in EVERYBODY if other != number]


def _alone(number: int) -> Links:
    return [*_from(number), *_to(number)]


CASES = {
    "switch": Case([list(itertools.permutations(EVERYBODY, 2))]),
    **{f"server-{n}": Case([_alone(n)]) for n in (1, 2, 3)},
    "guest-4": Case([_alone(4)]),
    **{f"pair-{a}-{b}": Case([[(a, b), (b, a)]]) for a, b in ((1, 2), (1, 3), (2, 3), (1, 4))},
    "nothing-from-1": Case([_from(1)]),
    "nothing-to-2": Case([_to(2)]),
    "nothing-from-1-to-4": Case([[(1, 4)]]),
    "in-turn-5-s-apart": Case([_alone(n) for n in (1, 2, 3)], gap_s=5),
    "in-turn-30-s-apart": Case([_alone(n) for n in (1, 2, 3)], gap_s=30),
}


class Outcome(NamedTuple):
    """What happened on one volume. `disconnects` counts the mounts' connections that ended."""

    calls: Sequence[Call]
    lost_locks: Sequence[str]
    wrong: Sequence[str]
    unhealed: int
    disconnects: int
    hung: Sequence[Program] = ()

    @property
    def failed(self) -> list[Call]:
        return [call for call in self.calls if call.error]

    @property
    def old_reads(self) -> int:
        return old_reads(self.calls)


Outcomes = dict[str, Outcome]


def network_break(site: Site, case: Case, seconds: int) -> Outcomes:
    def fault(_: Workload) -> None:
        breaks = _schedule(site, case, seconds)
        with faults.scheduled(breaks):
            time.sleep(breaks[-1].end - time.time())

    return _under_load(site, Workload(site, qemu=False), fault)


def dead_server(site: Site, victim: Host) -> Outcomes:
    """Keep a server silent until all programs have continued without it."""

    def fault(workload: Workload) -> None:
        breaks = _schedule(site, Case([_alone(victim.number)]), FOREVER_S)
        with faults.scheduled(breaks):
            time.sleep(breaks[0].start - time.time())
            workload.wait_for_progress(site.guests)

    return _under_load(site, Workload(site, qemu=True), fault)


def _schedule(site: Site, case: Case, seconds: int) -> list[faults.Break]:
    hosts = {host.number: host for host in site.rig.hosts}
    start = math.ceil(time.time()) + LEAD_S
    breaks = []
    for links in case.breaks:
        breaks.append(
            faults.Break([(hosts[a], hosts[b]) for a, b in links], start, start + seconds)
        )
        start += seconds + case.gap_s
    return breaks


def _under_load(site: Site, workload: Workload, fault: Callable[[Workload], None]) -> Outcomes:
    known = {volume: site.unhealed(volume) for volume in site.volumes}
    disconnects = dict.fromkeys(site.volumes, 0)
    with site.mounted(site.guests) as mounts:
        with workload.running():
            before = {mount: site.connections_of(mount) for mount in mounts}
            fault(workload)
            workload.wait_for_progress(site.guests)
            site.wait_until_connected(mounts)
            workload.wait_for_progress(site.guests)
            for mount in mounts:
                disconnects[mount.volume] += len(before[mount] - site.connections_of(mount))
            if workload.hung:
                site.dump_states()
            # The judge itself could hang on a volume on which a program hangs.
            judged = site.volumes.keys() - {program.volume for program in workload.hung}
            with site.mounted([site.client]):
                lost = {volume: workload.lost_locks(volume) for volume in judged}
        unhealed = site.heal(known)
    with site.mounted([site.client]):
        wrong = {volume: workload.wrong_data(volume) for volume in judged}
    return {
        volume: Outcome(
            calls=workload.calls(volume),
            lost_locks=lost.get(volume, ()),
            wrong=wrong.get(volume, ()),
            unhealed=len(unhealed[volume]),
            disconnects=disconnects[volume],
            hung=[program for program in workload.hung if program.volume == volume],
        )
        for volume in site.volumes
    }
