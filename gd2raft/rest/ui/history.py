"""A volume's throughput and latency over the last hour, for the dashboard.

The peers of the bricks record the figures (see observe/bricks/brick_history.py). This module queries those
peers and adds up their figures.
"""

from collections import defaultdict

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.monitoring.clients import throughput
from gd2raft.core.monitoring.clients.throughput import SLOT_S, SLOTS_KEPT, Load
from gd2raft.queries.built_in import HISTORY
from gd2raft.rest.call import Call
from gd2raft.rest.peer_queries import of_brick
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes
from gd2raft.rest.schemas import Shape

ASK_S = 10.0
ROUTES = Routes()


class Sample(Shape, frozen=True, kw_only=True):
    """The load on a volume since the previous sample.

    `at` is in seconds since the epoch. `latency-us` is the average latency of a call on a brick.
    """

    at: float
    read_bytes_s: float
    write_bytes_s: float
    calls_s: float
    latency_us: float


class VolumeHistory(Shape, frozen=True, kw_only=True):
    """The recent load on a volume.

    `profiled` is true if the bricks collect figures, which `gd2 volume profile VOLUME start`
    enables. `missing` is the number of bricks that have not reported recently and are not included
    in the latest samples.
    """

    profiled: bool
    every_s: float
    samples: list[Sample]
    missing: int = 0


@ROUTES.read("GET /ui/history/{volume}", "volume-history", VolumeHistory, errors=(404,))
async def get_history(call: Call) -> Reply:
    """Show the throughput and latency of a profiled volume over the last hour."""
    volume = lookup.volume(call.view(), call.fields["volume"])
    if not throughput.is_profiled(volume):
        return Reply(body=VolumeHistory(profiled=False, every_s=SLOT_S, samples=[]))
    answers = await HISTORY.send(call, volume, {}, timeout_s=ASK_S)
    by_brick = {brick.id: of_brick(answers, brick).get("slots", ()) for brick in volume.bricks()}
    slots: dict[int, dict[str, Load]] = defaultdict(dict)
    for brick, recorded in by_brick.items():
        for slot, load in recorded:
            slots[slot][brick] = Load(*load)
    newest = max(slots, default=0)
    oldest = newest - SLOTS_KEPT
    samples = [sample(volume, slot, slots[slot]) for slot in sorted(slots) if slot > oldest]
    # A peer may not have recorded the newest slot yet.
    missing = len(by_brick.keys() - slots[newest].keys() - slots[newest - 1].keys())
    return Reply(
        body=VolumeHistory(profiled=True, every_s=SLOT_S, samples=samples, missing=missing)
    )


def sample(volume: model.Volume, slot: int, bricks: dict[str, Load]) -> Sample:
    load = throughput.of_volume(volume, bricks)
    return Sample(
        at=slot * SLOT_S,
        read_bytes_s=load.read,
        write_bytes_s=load.write,
        calls_s=load.calls,
        latency_us=load.busy_us / load.calls if load.calls else 0.0,
    )
