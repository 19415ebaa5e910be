"""Throughput and latency of a volume, from what its bricks counted. PURE.

Time is cut into slots by the wall clock, so that what different peers recorded can be added up.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from gd2raft.core import model
from gd2raft.core.volumes.option_values import truth

SLOT_S = 15.0
SLOTS_KEPT = 240
ASK = "history"
"""The question to a peer. Answer: brick id -> {"slots": [[slot, Load]]}."""
OPTIONS = ("diagnostics.latency-measurement", "diagnostics.count-fop-hits")


class Load(NamedTuple):
    """In all, or a second. `read`, `write`: bytes. `busy_us`: the sum of all calls' latencies."""

    read: float = 0.0
    write: float = 0.0
    calls: float = 0.0
    busy_us: float = 0.0


def is_profiled(volume: model.Volume) -> bool:
    counts = all(truth(volume.options.get(option, "")) for option in OPTIONS)
    return counts and volume.state is model.VolumeState.STARTED


def counted(stats: Mapping[str, Any]) -> Load:
    """Of a brick's cumulative profile."""
    calls = sum(fop["hits"] for fop in stats["fops"])
    busy_us = sum(fop["hits"] * fop["avg-us"] for fop in stats["fops"])
    return Load(stats["read-bytes"], stats["write-bytes"], calls, busy_us)


def rate(before: Load, now: Load, seconds: float) -> Load | None:
    """None when the brick began to count anew meanwhile. (Its averages are rounded, so their sum
    may shrink by itself.)
    """
    read, write, calls, busy_us = ((b - a) / seconds for a, b in zip(before, now, strict=True))
    return None if min(read, write, calls) < 0 else Load(read, write, calls, max(0.0, busy_us))


def of_volume(volume: model.Volume, bricks: Mapping[str, Load]) -> Load:
    """What clients did, from what bricks (by id) did: each copy takes each write, and bricks of a
    dispersed set take a part of it.
    """
    write = 0.0
    for subvol in volume.subvols:
        written = [bricks[b.id].write for b in subvol.bricks if b.id in bricks]
        if subvol.type is model.SubvolumeType.DISTRIBUTE:
            write += sum(written)
        else:
            write += max(written, default=0) * subvol.data_count
    return Load(*map(sum, zip(*bricks.values(), strict=True)))._replace(write=write)
