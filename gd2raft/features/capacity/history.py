"""Records once a day how much each of this peer's bricks uses, from which growth is computed.

The figures are in a file of the peer and not in the pool's state. The other bricks of a set have
the same ones, and losing them costs only a week of a statistic.
"""

import asyncio
import contextlib
import time
from collections.abc import Mapping

import msgspec

from gd2raft.durable_files import write_atomically
from gd2raft.feature_context import FeatureContext

FILE = "brick-usage.json"
DAY_S = 86400.0
SAMPLES_KEPT = 8
"""The oldest one is then at least a week old."""


class Sample(msgspec.Struct, frozen=True, array_like=True):
    """The bytes that a brick's file system used at a time in epoch seconds."""

    at: float
    used: int


type Samples = dict[str, list[Sample]]


def extended(samples: Samples, used: Mapping[str, int | None], now: float) -> Samples:
    """Add a sample to each brick that has none of the last day, and forget the other bricks.

    `used` is None for a brick whose disk did not answer. Samples from a wrong clock are dropped.
    """
    found = {}
    for brick, size in used.items():
        own = [each for each in samples.get(brick, ()) if each.at <= now]
        if size is not None and (not own or now - own[-1].at >= DAY_S):
            own.append(Sample(now, size))
        if own:
            found[brick] = own[-SAMPLES_KEPT:]
    return found


class History:
    def __init__(self, context: FeatureContext) -> None:
        self._path = context.state_dir / FILE
        self._samples: Samples | None = None

    async def oldest(self) -> dict[str, Sample]:
        """Return the first sample of each brick, by id."""
        return {brick: own[0] for brick, own in (await self._loaded()).items() if own}

    async def record(self, used: Mapping[str, int | None]) -> None:
        old = await self._loaded()
        self._samples = extended(old, used, time.time())
        if self._samples != old:
            with contextlib.suppress(OSError):  # Health reports a full state disk.
                data = msgspec.json.encode(self._samples)
                await asyncio.to_thread(write_atomically, self._path, data)

    async def _loaded(self) -> Samples:
        if self._samples is None:
            try:
                data = await asyncio.to_thread(self._path.read_bytes)
                self._samples = msgspec.json.decode(data, type=dict[str, list[Sample]])
            except OSError, msgspec.MsgspecError:
                self._samples = {}
        return self._samples
