"""Rotates brick logs.

As with glusterd, the old log stays in the same directory with a timestamp in its name.
"""

import asyncio
import itertools
import os
import signal
import time

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.queries.built_in import BricksWanted, Rotation


async def rotate(
    context: FeatureContext, volume: model.Volume, arguments: BricksWanted
) -> dict[str, Rotation]:
    """Rotate the logs of the bricks with these ids."""
    found: dict[str, Rotation] = {}
    by_log: dict[str, Rotation] = {}  # The bricks of a shared process have one log.
    for brick in context.bricks(volume):
        if brick.id in arguments["bricks"]:
            if (log := context.processes.log_of(brick.path)) not in by_log:
                by_log[log] = await _rotate(context, brick, log)
            found[brick.id] = by_log[log]
    return found


async def _rotate(context: FeatureContext, brick: model.Brick, log: str) -> Rotation:
    if not log:
        return {"error": "the brick is not running"}
    names = (f"{log}.{second}" for second in itertools.count(int(time.time())))
    kept = next(name for name in names if not os.path.lexists(name))
    try:
        await asyncio.to_thread(os.rename, log, kept)
    except OSError as error:
        return {"error": f"cannot rename {log}: {error.strerror}"}
    # The brick writes to the old file until it gets this signal.
    context.processes.signal(brick.path, signal.SIGHUP)
    return {"log": log, "kept": kept}
