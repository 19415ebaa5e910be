"""Quiesces all bricks of a dispersed volume, so that no change is in flight.

One peer coordinates rounds. In each round the bricks lock what is being changed, pause, and check
that they are settled (see brick_quiescing.py). If one is not, all continue and keep their locks, so
more of the clients are waiting in each round.
"""

import asyncio
import itertools
from collections.abc import Sequence

from gd2raft.commands.disk_copies import OPTIMISTIC, QuiescedBrick
from gd2raft.commands.volume_set import COMMAND as SET
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import brick_quiescing, volfile_delivery
from gd2raft.gluster.brick_quiescing import Action, Order, State
from gd2raft.gluster.diagnostics.query import QueryFailed

PATIENCE_S, PATIENCE_MAX_S = 0.3, 5.0
QUERY_S = 15.0
DELIVERY_S = 10.0
DELIVERY_ATTEMPTS = 5
UNLOCK_S = 2.0
"""By default, a client stores the version for its last unmarked change a second after that change."""


async def mark_all_changes(context: FeatureContext, volume: model.Volume, timeout_s: float) -> None:
    """Make clients mark renames, new names and attributes on the bricks while they are in flight.

    Quiescing would otherwise miss them. Raises CommandError.
    """
    change = VolumeSet(volume=volume.name, options={OPTIMISTIC: "off"})
    await context.run_command(SET.name, change, timeout_s)
    await _await_clients(context, volume)
    await asyncio.sleep(UNLOCK_S)


async def _await_clients(context: FeatureContext, volume: model.Volume) -> None:
    """Wait until the clients have the new volfile. They may have mounted from any peer."""
    peers = sorted({context.peer_id, *context.online()})
    wanted = volfile_delivery.DeliveryQuery(context.store.revision)
    for _ in range(DELIVERY_ATTEMPTS):
        replies = await volfile_delivery.QUERY.send(
            context, volume, wanted, peers=peers, timeout_s=DELIVERY_S
        )
        if not (peers := [peer for peer, reply in replies.values.items() if reply.late_clients]):
            return


class Coordinator:
    """Its methods raise QueryFailed."""

    def __init__(
        self, context: FeatureContext, volume: model.Volume, sets: Sequence[Sequence[QuiescedBrick]]
    ) -> None:
        self._context = context
        self._volume = volume
        self._bricks = [brick for bricks in sets for brick in bricks]
        self._ranks = [list(filter(None, rank)) for rank in itertools.zip_longest(*sets)]
        self._patience_s = PATIENCE_S

    async def settle(self, last: Action = "pause") -> None:
        """Return when all bricks are settled and paused. With "lock", they keep running."""
        while (state := await self._round(last)) != "settled":
            if state == "stuck":
                # A client may hold one lock and wait for another that a brick's daemon holds, as in
                # a rename. It may also be slow, so the next round waits longer.
                await self._order("unlock", self._bricks)
                self._patience_s = min(2 * self._patience_s, PATIENCE_MAX_S)

    async def order_all(self, action: Action) -> None:
        await self._order(action, self._bricks)

    async def _round(self, last: Action) -> State:
        for rank in self._ranks:  # Clients lock the bricks of a set in this order too.
            if (state := await self._order("lock", rank)) != "settled":
                return state
        state = await self._order(last, self._bricks)
        if state != "settled" and last == "pause":
            await self._order("resume", self._bricks)
        return state

    async def _order(self, action: Action, bricks: Sequence[QuiescedBrick]) -> State:
        """Send an order to the bricks, and return the worst of their states."""
        states = await asyncio.gather(*(self._ask(action, brick) for brick in bricks))
        return "stuck" if "stuck" in states else "busy" if "busy" in states else "settled"

    async def _ask(self, action: Action, brick: QuiescedBrick) -> State:
        order = Order(brick.copy, action, self._patience_s)
        replies = await brick_quiescing.QUERY.send(
            self._context, self._volume, order, peers=[brick.peer_id], timeout_s=QUERY_S
        )
        if (answer := replies.failures.get(brick.peer_id)) is not None:
            raise QueryFailed(
                f"peer {self._context.view().host(brick.peer_id)}: {answer.error}",
                hint=answer.value.get("hint", "check `gd2 peer status`, and try again"),
            )
        return replies.values[brick.peer_id].state
