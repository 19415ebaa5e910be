"""Computes a volume's throughput and latency from the counters of its bricks.

Time is divided into slots by the wall clock, so that records from different peers can be added up.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

from gd2raft.core import model
from gd2raft.core.options.option_values import truth

SLOT_S = 15.0
SLOTS_KEPT = 240
ASK = "history"
"""The name of the query HISTORY in gd2raft/queries/built_in.py."""
OPTIONS = ("diagnostics.latency-measurement", "diagnostics.count-fop-hits")


class Load(NamedTuple):
    """I/O totals or rates per second.

    `read` and `write` are in bytes. `busy_us` is the sum of the latencies of all calls.
    """

    read: float = 0.0
    write: float = 0.0
    calls: float = 0.0
    busy_us: float = 0.0


def is_profiled(volume: model.Volume) -> bool:
    counts = all(truth(volume.options.get(option, "")) for option in OPTIONS)
    return counts and volume.state is model.VolumeState.STARTED


def counted(stats: Mapping[str, Any]) -> Load:
    """Return the totals in a brick's cumulative profile."""
    calls = sum(fop["hits"] for fop in stats["fops"])
    busy_us = sum(fop["hits"] * fop["avg-us"] for fop in stats["fops"])
    return Load(stats["read-bytes"], stats["write-bytes"], calls, busy_us)


def rate(before: Load, now: Load, seconds: float) -> Load | None:
    """Return the rate between two totals, or None if the brick reset its counters in between.

    `busy_us` is computed from rounded averages, so it can decrease without a reset.
    """
    read, write, calls, busy_us = ((b - a) / seconds for a, b in zip(before, now, strict=True))
    return None if min(read, write, calls) < 0 else Load(read, write, calls, max(0.0, busy_us))


def of_volume(volume: model.Volume, bricks: Mapping[str, Load]) -> Load:
    """Derive the clients' load from the load of the bricks, which is given by brick id.

    Each replica receives every write, and each brick of a disperse set receives a fraction of it.
    """
    write = 0.0
    for subvol in volume.subvols:
        written = [bricks[b.id].write for b in subvol.bricks if b.id in bricks]
        if subvol.type is model.SubvolumeType.DISTRIBUTE:
            write += sum(written)
        else:
            write += max(written, default=0) * subvol.data_count
    return Load(*map(sum, zip(*bricks.values(), strict=True)))._replace(write=write)
