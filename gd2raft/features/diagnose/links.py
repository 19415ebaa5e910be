"""Compares the links between machines, and finds the machine that the slow ones have in common.

This module does no I/O.
"""

import math
import statistics
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.wording import listed
from gd2raft.features.diagnose.report import (
    Conclusions,
    LinkSpeed,
    Rank,
    Ranked,
    SpeedCause,
    milliseconds,
)
from gd2raft.features.diagnose.samples import LinkSample, Sample, Traffic

MBIT = 125_000
DELAY_S, LOSS, BYTES_S = 0.003, 0.005, 250 * MBIT
"""A link that is better than this is never slow."""
FACTOR = 3.0
SATURATED_BYTES_S = 500 * MBIT
"""A machine that moves this much causes its own delay and loss."""
WRITE_BYTES, RESEND_S = 128 << 10, 1.0
"""These convert a rate and a loss into the time that a large write loses."""

Ends = tuple[str, ...]


class Fault(NamedTuple):
    lost_s: float
    text: str


def judge(
    view: model.View, volume: model.Volume, samples: Mapping[str, Sample], found: Conclusions
) -> list[LinkSpeed]:
    """`samples` is keyed by the host names of the peers."""
    links, traffic = _merged(samples), _traffic(samples)
    servers = set(map(view.host, volume.peer_ids()))
    arbiters = servers - {
        view.host(b.peer_id) for b in volume.bricks() if b.type is model.BrickType.BRICK
    }
    judged = _relevant(links, traffic, arbiters, found)
    best = _best(list(judged.values()))
    faults = {ends: fault for ends, link in judged.items() if (fault := _fault(link, best))}
    if not faults and (common := _fault(best, LinkSample())):
        found.notes.append(f"All links are about equally slow. Even the best one {common.text}.")
    for ends, fault in _culprits(faults, list(judged)):
        is_used = all(end in servers or traffic[end].requests >= 1 for end in ends)
        is_outlier = servers.issuperset(ends) and len(faults) < len(judged)
        rank = Rank.FAULT if is_used else Rank.MINOR
        found.causes.append(Ranked(rank, fault.lost_s, _cause(ends, fault, servers), is_outlier))
    found.unknown += _unknown({ends: link for ends, link in links.items() if ends not in faults})
    return [
        _row(ends, links[ends], ends in faults)
        for ends in sorted(links, key=lambda e: (e not in faults, e))
    ]


def _merged(samples: Mapping[str, Sample]) -> dict[Ends, LinkSample]:
    """Combine what both ends have measured of the same round trip."""
    sides: dict[Ends, list[LinkSample]] = defaultdict(list)
    for host, sample in samples.items():
        for other, link in sample.links.items():
            sides[tuple(sorted((host, other)))].append(link)
    merged = {}
    for ends, both in sides.items():
        fastest = max(both, key=lambda link: link.bytes_s or 0.0)
        losses = [link.loss for link in both if link.loss is not None]
        merged[ends] = LinkSample(
            delay_s=max((link.delay_s for link in both if link.delay_s is not None), default=None),
            loss=statistics.fmean(losses) if losses else None,
            bytes_s=fastest.bytes_s,
            limited=fastest.limited,
            error=fastest.error,
        )
    return merged


def _traffic(samples: Mapping[str, Sample]) -> dict[str, Traffic]:
    """Return what each machine exchanges with other machines."""
    found: dict[str, Traffic] = defaultdict(Traffic)
    for host, sample in samples.items():
        for flow in (
            f for brick in sample.bricks.values() for f in brick.flows if f.machine != host
        ):
            found[host] += flow.traffic
            found[flow.machine] += flow.traffic
    return found


def _relevant(
    links: dict[Ends, LinkSample],
    traffic: dict[str, Traffic],
    arbiters: set[str],
    found: Conclusions,
) -> dict[Ends, LinkSample]:
    """Leave out the figures that are unknown, or that have an innocent explanation."""
    judged = {ends: link for ends, link in links.items() if link.delay_s is not None}
    for ends, link in judged.items():
        if any(
            traffic[end].written + traffic[end].read >= SATURATED_BYTES_S for end in ends
        ) and _fault(link, LinkSample()):
            judged[ends] = LinkSample(bytes_s=link.bytes_s, limited=link.limited)
    for arbiter in sorted(arbiters):
        own = {ends: link for ends, link in judged.items() if arbiter in ends}
        distances = [
            _fault(
                LinkSample(delay_s=x.delay_s, bytes_s=x.bytes_s, limited=x.limited), LinkSample()
            )
            for x in own.values()
        ]
        if distances and all(distances):
            text = min(filter(None, distances)).text
            found.notes.append(
                f"The link of {arbiter} {text}. That is normal for a distant arbiter, although "
                "each change waits for its answer."
            )
            judged = {ends: link for ends, link in judged.items() if ends not in own}
    return judged


def _best(links: list[LinkSample]) -> LinkSample:
    """Return the best of each figure that at least two links have."""
    delays = [link.delay_s for link in links if link.delay_s is not None]
    rated = [link for link in links if link.bytes_s]
    return LinkSample(
        delay_s=min(delays) if len(delays) > 1 else None,
        bytes_s=max(link.bytes_s or 0.0 for link in rated) if len(rated) > 1 else None,
        limited=all(link.limited for link in rated),
    )


def _fault(link: LinkSample, best: LinkSample) -> Fault | None:
    """Describe how a link is poor in itself, and also far worse than the best one."""
    found, best_bytes_s = [], best.bytes_s if best.bytes_s and best.limited else math.inf
    if link.limited and link.bytes_s and link.bytes_s <= min(BYTES_S, best_bytes_s / FACTOR):
        others = f" (the best link: {best.bytes_s / MBIT:,.0f} or more)" if best.bytes_s else ""
        found.append(
            Fault(
                WRITE_BYTES / link.bytes_s,
                f"carries about {link.bytes_s / MBIT:.3g} Mbit/s{others}",
            )
        )
    if link.delay_s and link.delay_s >= max(DELAY_S, FACTOR * (best.delay_s or 0.0)):
        others = f" (the best link: {milliseconds(best.delay_s)})" if best.delay_s else ""
        found.append(
            Fault(link.delay_s, f"takes {milliseconds(link.delay_s)} for a round trip{others}")
        )
    if link.loss and link.loss >= LOSS:
        found.append(Fault(link.loss * RESEND_S, f"loses {link.loss:.1%} of its packets"))
    return Fault(max(found).lost_s, " and ".join(each.text for each in found)) if found else None


def _culprits(faults: dict[Ends, Fault], judged: list[Ends]) -> Iterator[tuple[Ends, Fault]]:
    """Blame each machine of which at least half of the links are slow, and then single links."""
    left, total = dict(faults), Counter(end for ends in judged for end in ends)
    while left:
        slow = Counter(end for ends in left for end in ends)
        machine = max(slow, key=lambda end: (slow[end] > 1, slow[end] / total[end], slow[end]))
        if slow[machine] < max(2, total[machine] / 2):
            break
        own = sorted(left.pop(ends) for ends in list(left) if machine in ends)
        yield (machine,), own[len(own) // 2]
    yield from left.items()


def _cause(ends: Ends, fault: Fault, servers: set[str]) -> SpeedCause:
    subject = " and ".join(ends)
    whose = "between" if len(ends) > 1 else "of peer" if subject in servers else "of client"
    return SpeedCause(
        kind="slow-link",
        subject=subject,
        what=f"The network link {whose} {subject} is slow. It {fault.text}.",
        do=f"On {subject}, check the negotiated speed with `ethtool`, errors with `ip -s link` and "
        "shaping with `tc qdisc`. Then check the cable, the switch port and other traffic.",
    )


def _unknown(links: dict[Ends, LinkSample]) -> Iterator[str]:
    groups = defaultdict(list)
    for ends, link in sorted(links.items()):
        if link.bytes_s is None:
            what = "speed" if link.delay_s is None else "capacity"
            groups[what, link.error or "too few probes returned in time"].append(" to ".join(ends))
    for (what, why), names in groups.items():
        yield f"The network's {what} from {listed(names, 4)} is unknown, because {why}."


def _row(ends: Ends, link: LinkSample, is_slow: bool) -> LinkSpeed:
    return LinkSpeed(
        ends=list(ends),
        state="slow" if is_slow else "unknown" if link.bytes_s is None else "normal",
        delay_ms=link.delay_s and round(1000 * link.delay_s, 3),
        loss=link.loss and round(link.loss, 4),
        mbit_s=link.bytes_s and round(link.bytes_s / MBIT, 1),
        limited=link.limited,
    )
