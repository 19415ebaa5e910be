"""Reads how many calls a brick has served and how long they took.

Every GlusterFS process times its xlators even while profiling is off, and reports the times in a
dump of its metrics. Each dump resets them, so the totals are kept here for all who are watching.
"""

import asyncio
import contextlib
import re
from collections import defaultdict
from pathlib import Path

from gd2raft.core import model
from gd2raft.core.monitoring.clients.throughput import is_profiled
from gd2raft.feature_context import FeatureContext
from gd2raft.features.diagnose.samples import Calls
from gd2raft.gluster.diagnostics.bricks import INFO_OPS
from gd2raft.gluster.diagnostics.profile import profile_of
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.sunrpc.brickop import BrickOp

ANSWER_S = 3.0
DOWN = "the brick is not online"
DUMPS = "run/gluster/metrics"
_FIGURE = re.compile(r"-(io-threads|posix)\.interval\.([A-Z_]+)\.(count|latency) ([0-9.]+)$", re.M)


def calls_in(dump: str) -> dict[str, Calls]:
    """Return the calls since the previous dump, including their wait for a thread.

    A call is counted when it begins but timed when it ends, which may be one dump later. Only
    the last xlator, posix, counts every call.

    >>> calls_in("v-posix.interval.READ.count 4\\nv-posix.interval.READ.latency 500000.0")
    {'READ': Calls(number=4, seconds=0.002)}
    """
    figures = {(xlator, call, what): float(n) for xlator, call, what, n in _FIGURE.findall(dump)}
    found = {}
    for (xlator, call, what), on_disk_ns in figures.items():
        if (xlator, what) == ("posix", "latency"):
            number = int(figures.get((xlator, call, "count"), 1))
            in_all_ns = figures.get(("io-threads", call, "latency"), on_disk_ns)
            found[call] = Calls(number, number * in_all_ns / 1e9)
    return found


def since(before: dict[str, Calls], now: dict[str, Calls]) -> dict[str, Calls]:
    pairs = ((call, before.get(call, Calls()), new) for call, new in now.items())
    return {
        call: Calls(new.number - old.number, max(0.0, new.seconds - old.seconds))
        for call, old, new in pairs
        if new.number > old.number
    }


class Counters:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._totals: dict[str, dict[str, Calls]] = {}
        self._turns: dict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def read(self, volume: model.Volume, brick: model.Brick) -> dict[str, Calls]:
        """Return totals since an arbitrary moment. Raises QueryFailed."""
        processes = self._context.processes
        if processes.is_shared(brick.path) or len(processes.keys_of_process(brick.path)) > 1:
            # A dump covers only the first brick of a process, even after that brick has left.
            return await self._profile(volume, brick)
        dump = asyncio.ensure_future(self._dump(brick))
        try:
            return await asyncio.shield(dump)
        finally:  # A cancelled request must still remove its file.
            await asyncio.gather(dump, return_exceptions=True)

    async def _dump(self, brick: model.Brick) -> dict[str, Calls]:
        """Request a dump. GlusterFS leaves it in a file with a random name, and replies nothing."""
        directory = Path(f"/proc/{self._context.processes.status(brick.path).pid}/root", DUMPS)
        async with self._turns[brick.id]:
            earlier = _files(directory)
            await self._context.operate(
                brick.path, lambda client: client.call(BrickOp.DUMP_METRICS), ANSWER_S, down=DOWN
            )
            dump = _take(_files(directory) - earlier, brick)
        totals = self._totals.setdefault(brick.id, {})
        for call, new in calls_in(dump).items():
            old = totals.get(call, Calls())
            totals[call] = Calls(old.number + new.number, old.seconds + new.seconds)
        return dict(totals)

    async def _profile(self, volume: model.Volume, brick: model.Brick) -> dict[str, Calls]:
        if not is_profiled(volume):
            raise QueryFailed(
                "a multiplexed brick reports its calls only after "
                f"`gd2 volume profile {volume.name} start`"
            )
        wanted = {"volname": volume.name, "info-op": str(INFO_OPS["info-cumulative"]), "peek": "1"}
        reply = await self._context.operate(
            brick.path,
            lambda client: client.xlator_info(brick.served_as, wanted),
            ANSWER_S,
            down=DOWN,
        )
        calls = profile_of(reply.output).get("cumulative", {}).get("fops", ())
        return {
            c["name"]: Calls(c["hits"], c["hits"] * c["avg-us"] / 1e6) for c in calls if c["avg-us"]
        }

    def forget(self) -> None:
        self._totals.clear()
        self._turns.clear()


def _files(directory: Path) -> set[Path]:
    try:
        return set(directory.iterdir())
    except OSError:
        return set()


def _take(files: set[Path], brick: model.Brick) -> str:
    """Read and remove the brick's dump, and leave those of other processes."""
    for file in files:
        with contextlib.suppress(OSError):
            dump = file.read_text(errors="replace")
            if any(f"\n### BrickName: {name}\n" in dump for name in (brick.path, brick.served_as)):
                file.unlink()
                return dump
    raise QueryFailed(f"the brick did not write its metrics to /{DUMPS}")
