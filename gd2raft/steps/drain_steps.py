"""The steps that pause the bricks of a dispersed volume while no change is in flight.

One peer coordinates rounds. In each round the bricks lock what is being changed, pause, and check
that they are settled (see gluster/brick_drain.py). If one is not, all continue and keep their
locks, so more of the clients are waiting in each round.
"""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Sequence

from gd2raft.commands import disk_copies as kinds
from gd2raft.commands import lookup
from gd2raft.commands.disk_copies import DrainedBrick, DrainVolume, MakeCopy
from gd2raft.core import model
from gd2raft.gluster import brick_drain
from gd2raft.gluster.brick_drain import DRAIN_S, Action, BrickDrain, Drains, Order, State
from gd2raft.steps.step import (
    Facts,
    StepCode,
    StepContext,
    StepFailed,
    StepRefused,
    nothing_to_undo,
)

PATIENCE_S, PATIENCE_MAX_S = 0.3, 5.0
QUERY_S = 15.0


async def begin(context: StepContext, wanted: MakeCopy) -> Facts:
    copy, features = wanted.copy, context.features
    volume = lookup.volume(context.view(), copy.volume)
    brick = next(brick for brick in features.bricks(volume) if brick.path == copy.source)
    drain = BrickDrain(features, context.storage.pauses, copy.id, volume, brick)
    features.instance(Drains).running.setdefault(copy.id, drain)
    return {}


async def end(context: StepContext, wanted: MakeCopy) -> Facts:
    await context.features.instance(Drains).end(wanted.copy.id)
    return {}


async def drain(context: StepContext, wanted: DrainVolume) -> Facts:
    """Return when all bricks are paused and settled."""
    volume = lookup.volume(context.view(), wanted.volume)
    if not kinds.marks_all_changes(volume):
        raise StepRefused(
            f"changes in flight cannot be found while {kinds.OPTIMISTIC} is on",
            hint=f"run `gd2 volume set {volume.name} {kinds.OPTIMISTIC} off`, and try again",
        )
    try:
        async with asyncio.timeout(DRAIN_S):
            await _Coordinator(context, volume, wanted.sets).settle()
    except TimeoutError:
        raise StepFailed(
            f"the clients of volume {volume.name} did not finish their changes within "
            f"{DRAIN_S:g} s, so a copy could have contained corrupt data",
            hint="try again when the volume is less busy; a suspended client, self-heal of a "
            "large directory or a command such as `chown -R` can cause this",
        ) from None
    return {}


class _Coordinator:
    def __init__(
        self, context: StepContext, volume: model.Volume, sets: Sequence[Sequence[DrainedBrick]]
    ) -> None:
        self._context, self._volume = context, volume
        self._bricks = [brick for bricks in sets for brick in bricks]
        self._ranks = [list(filter(None, rank)) for rank in itertools.zip_longest(*sets)]
        self._patience_s = PATIENCE_S

    async def settle(self) -> None:
        while (state := await self._round()) != "settled":
            if state == "stuck":
                # A client may hold one lock and wait for another that a brick's daemon holds, as in
                # a rename. It may also be slow, so the next round waits longer.
                await self._order("unlock", self._bricks)
                self._patience_s = min(2 * self._patience_s, PATIENCE_MAX_S)

    async def _round(self) -> State:
        for rank in self._ranks:  # Clients lock the bricks of a set in this order too.
            if (state := await self._order("lock", rank)) != "settled":
                return state
        if (state := await self._order("pause", self._bricks)) != "settled":
            await self._order("resume", self._bricks)
        return state

    async def _order(self, action: Action, bricks: Sequence[DrainedBrick]) -> State:
        """Send an order to the bricks, and return the worst of their states."""
        states = await asyncio.gather(*(self._ask(action, brick) for brick in bricks))
        return "stuck" if "stuck" in states else "busy" if "busy" in states else "settled"

    async def _ask(self, action: Action, brick: DrainedBrick) -> State:
        order = Order(brick.copy, action, self._patience_s)
        replies = await brick_drain.QUERY.send(
            self._context.features, self._volume, order, peers=[brick.peer_id], timeout_s=QUERY_S
        )
        if (answer := replies.failures.get(brick.peer_id)) is not None:
            raise StepFailed(
                f"peer {self._context.view().host(brick.peer_id)}: {answer.error}",
                hint=answer.value.get("hint", "check `gd2 peer status`, and try again"),
            )
        return replies.values[brick.peer_id].state


STEPS = (
    StepCode(kinds.BEGIN_DRAIN, begin, end),
    StepCode(kinds.DRAIN_VOLUME, drain, nothing_to_undo),
)
