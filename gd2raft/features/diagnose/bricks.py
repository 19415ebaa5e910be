"""Compares each brick with its partners, one kind of call at a time. This module does no I/O."""

import statistics
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.wording import listed
from gd2raft.features.diagnose.load import ACTIVE_LOAD, SERVICES, WORK_SHARE
from gd2raft.features.diagnose.report import (
    BrickSpeed,
    Conclusions,
    Rank,
    Ranked,
    SpeedCause,
    State,
    milliseconds,
)
from gd2raft.features.diagnose.samples import BrickSample, Calls, Traffic

FACTOR, MORE_S, LOST_SHARE = 5.0, 0.004, 0.05
"""A slow call takes this many times as long and this much longer, and costs this share of time."""
ORDINARY_S, LIGHT_BYTES_S = 0.010, 3 << 20
"""What a call may take up to this traffic. It applies where no partner does the same work."""
STALLED, RELAXED, STALLED_LOAD_MAX = 0.9, 0.4, 8 << 20
PARTNERS_MAX = 16
DATA = frozenset({"READ", "WRITE", "FSYNC"})
LOCKS = frozenset({"INODELK", "FINODELK", "ENTRYLK", "FENTRYLK", "LK", "LEASE"})
"""These calls wait for other clients and not for the brick."""


class Timing(NamedTuple):
    """`seconds` is the median of each second's average, so that a single pause has no effect."""

    seconds: float
    calls_s: float


class Seen(NamedTuple):
    sample: BrickSample
    timings: dict[str, Timing]
    traffic: Traffic


class Fault(NamedTuple):
    lost_s: float
    text: str
    is_outlier: bool = False


def judge(
    view: model.View, volume: model.Volume, samples: Mapping[str, BrickSample], found: Conclusions
) -> list[BrickSpeed]:
    seen = {key: Seen(each, _timings(each), each.traffic) for key, each in samples.items()}
    rows, unknown = [], defaultdict(list)
    for brick, others in _with_partners(volume):
        name, own = brick_name(view, brick), seen[brick.id]
        partners = [seen[other.id] for other in others]
        state: State = "normal"
        if fault := max(_slow_calls(own, partners), default=None) or _stall(own, partners):
            state = "slow"
            what, do = f"Brick {name} is slow. {fault.text}", _advice(view, volume, brick)
            cause = SpeedCause(kind="slow-brick", subject=name, what=what, do=do)
            found.causes.append(Ranked(Rank.FAULT, fault.lost_s, cause, fault.is_outlier))
        elif not own.timings:
            state = "unknown"
            unknown[own.sample.error or "there were too few calls"].append(name)
        rows.append(_row(name, state, own.sample))
    found.unknown += [
        f"The speed of {listed(n, 4)} is unknown, because {why}." for why, n in unknown.items()
    ]
    if len(rows) > 1 and all(
        row.state == "normal" and (row.disk_wait or 0) >= STALLED for row in rows
    ):
        found.notes.append(
            "All bricks wait for their disks nearly all the time, so the disks are at their limit."
        )
    return rows


def _with_partners(volume: model.Volume) -> Iterator[tuple[model.Brick, list[model.Brick]]]:
    """Pair each brick with the others of its set. An arbiter stores no data, so it is no measure."""
    sets = [s.bricks for s in volume.subvols] if volume.set_size > 1 else [tuple(volume.bricks())]
    for bricks in sets:
        for at, brick in enumerate(bricks):
            others = (*bricks[at + 1 :], *bricks[:at])[:PARTNERS_MAX]
            yield brick, [other for other in others if other.type is model.BrickType.BRICK]


def _timings(sample: BrickSample) -> dict[str, Timing]:
    found = {}
    for call in {call for second in sample.slices for call in second} - LOCKS:
        if len(made := [second[call] for second in sample.slices if call in second]) >= 2:
            typical_s = statistics.median_low(each.seconds / each.number for each in made)
            found[call] = Timing(typical_s, sum(each.number for each in made) / len(sample.slices))
    return found


def _slow_calls(own: Seen, partners: list[Seen]) -> Iterator[Fault]:
    """Background work has a low priority, so its calls on names say nothing about the brick."""
    work = sum(flow.traffic.load for flow in own.sample.flows if flow.name in SERVICES)
    has_work = work > max(ACTIVE_LOAD, WORK_SHARE * own.traffic.load)
    for call in own.timings.keys() & DATA if has_work else own.timings:
        seconds, calls_s = own.timings[call]
        alike = [
            (_expected_s(call, own, p), p.timings[call].seconds)
            for p in partners
            if call in p.timings
        ]
        expected_s, theirs_s = (
            sorted(alike)[(len(alike) - 1) // 2] if alike else (_ordinary_s(own), 0.0)
        )
        expected_s = max(expected_s, ORDINARY_S if has_work else 0.0)
        lost_s = seconds - expected_s
        if seconds >= FACTOR * expected_s and lost_s >= MORE_S and lost_s * calls_s >= LOST_SHARE:
            others = (
                f"against {milliseconds(theirs_s)} on its partners"
                if alike
                else "and no partner could be compared"
            )
            yield Fault(
                lost_s,
                f"Each {call.lower()} call takes {milliseconds(seconds)}, {others}.",
                bool(alike),
            )


def _ordinary_s(own: Seen) -> float:
    """Return what a call may take on a sound hard disk, where heavy traffic makes calls queue."""
    return ORDINARY_S * max(1.0, (own.traffic.written + own.traffic.read) / LIGHT_BYTES_S)


def _expected_s(call: str, own: Seen, partner: Seen) -> float:
    """Allow more time to a brick that moves more data than its partner, as during a heal."""
    mine, theirs = (s.traffic.read if call == "READ" else s.traffic.written for s in (own, partner))
    seconds = partner.timings[call].seconds
    return max(seconds, min(_ordinary_s(own), seconds * mine / max(theirs, 1.0)))


def _stall(own: Seen, partners: list[Seen]) -> Fault | None:
    """Recognize a brick whose calls are not timed, because too few end or it is multiplexed."""
    if own.sample.silent:
        return Fault(float("inf"), "Its process runs, but does not answer.")
    wait = own.sample.disk_wait or 0.0
    theirs = min(
        (p.sample.disk_wait for p in partners if p.sample.disk_wait is not None), default=1.0
    )
    if wait >= STALLED and theirs <= RELAXED and own.traffic.load < STALLED_LOAD_MAX:
        return Fault(
            wait,
            f"It waits for its disk {wait:.0%} of the time, against {theirs:.0%} on a partner.",
        )
    return None


def _advice(view: model.View, volume: model.Volume, brick: model.Brick) -> str:
    host, command = (
        view.host(brick.peer_id),
        "replace-brick" if volume.set_size > 1 else "remove-brick",
    )
    return (
        f"Check its disk with `gd2 peer disks {host}`, and look for other load with `iostat -x 1` "
        f"and `top` on that peer. If the disk is at fault, move the data with `gd2 volume {command}`."
    )


def _total(slices: Iterable[dict[str, Calls]]) -> Calls:
    made = [calls for second in slices for call, calls in second.items() if call not in LOCKS]
    return Calls(sum(each.number for each in made), sum(each.seconds for each in made))


def _average_ms(calls: Calls) -> float | None:
    return round(1000 * calls.seconds / calls.number, 3) if calls.number else None


def _row(name: str, state: State, sample: BrickSample) -> BrickSpeed:
    total = _total(sample.slices)
    return BrickSpeed(
        name=name,
        state=state,
        calls_s=round(total.number / len(sample.slices), 1) if sample.slices else None,
        latency_ms=_average_ms(total),
        latencies_ms=[_average_ms(_total([second])) for second in sample.slices],
        disk_wait=sample.disk_wait and round(sample.disk_wait, 2),
    )
