"""Queries the bricks of a set that are online and have not lost writes in the same power cut.

This needs no quorum. A brick that fails to answer is left out for good, unless it is needed.
"""

import asyncio
from collections.abc import Callable, Container

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.restored_bricks.generations import Stamp
from gd2raft.gluster.fragments.reports import QUERY, FragmentQuery, FragmentReport
from gd2raft.gluster.restored_bricks.exchange import AskPeer
from gd2raft.tasks import loop_time

GREETING_S = 3.0
QUERY_S = 20.0
AGAIN_S = 0.3
SLOW_FACTOR = 6
"""Daemons that are online get this much more patience, because their bricks probably still serve."""


class TooFew(Exception):
    """The other bricks cannot rebuild a fragment, and clients may be waiting for this brick."""


class Survivors:
    """`stamp` is that of the returning brick. `bricks` has the others by their positions."""

    def __init__(
        self,
        ask_peer: AskPeer,
        volume: str,
        subvol: model.Subvolume,
        stamp: Stamp,
        patience_s: float,
        online: Callable[[], Container[str]],
    ) -> None:
        self._online = online
        self._silent: dict[int, bool] = {}  # Whether the last query got no reply from the daemon.
        self._ask_peer = ask_peer
        self._volume = volume
        self._stamp = stamp
        self._patience_s = patience_s
        self.needed = subvol.data_count
        self.own = [brick.id for brick in subvol.bricks].index(stamp.brick)
        self.bricks = {
            brick_index: brick
            for brick_index, brick in enumerate(subvol.bricks)
            if brick_index != self.own
        }

    async def find(self) -> None:
        await self.ask(lambda _: FragmentQuery(), GREETING_S)

    async def ask(
        self, query: Callable[[int], FragmentQuery], timeout_s: float = QUERY_S
    ) -> dict[int, FragmentReport]:
        """Return the answers of enough bricks, or raise TooFew."""
        found = dict[int, FragmentReport]()
        began = loop_time()
        while True:
            asked = sorted(self.bricks.keys() - found.keys())
            answers = await asyncio.gather(
                *(
                    self._ask_brick(brick_index, query(brick_index), timeout_s)
                    for brick_index in asked
                )
            )
            for brick_index, answer in zip(asked, answers, strict=True):
                if answer is None:
                    del self.bricks[brick_index]
                elif answer.online:
                    found[brick_index] = answer
            if len(found) >= self.needed:
                self.bricks = {brick_index: self.bricks[brick_index] for brick_index in found}
                return found
            slow = self._count_slow_bricks()
            factor = SLOW_FACTOR if len(found) + slow >= self.needed else 1
            if len(self.bricks) < self.needed or loop_time() >= began + factor * self._patience_s:
                raise TooFew(f"{len(found)} of {self.needed} bricks answered, and {slow} were slow")
            await asyncio.sleep(AGAIN_S)

    def _count_slow_bricks(self) -> int:
        """Count the bricks whose daemon has not replied although its peer is online."""
        online = self._online()
        return sum(
            self._silent[brick_index] and brick.peer_id in online
            for brick_index, brick in self.bricks.items()
        )

    async def _ask_brick(
        self, brick_index: int, query: FragmentQuery, timeout_s: float
    ) -> FragmentReport | None:
        """Return None if it is pointless to wait for the brick."""
        brick = self.bricks[brick_index]
        sent = msgspec.to_builtins(replace(query, brick=brick.id))
        answer = await self._ask_peer(brick.peer_id, self._volume, QUERY.name, sent, timeout_s)
        self._silent[brick_index] = bool(answer.error)
        found = QUERY.decode({brick.peer_id: answer}).values.get(brick.peer_id, FragmentReport())
        # A brick that lost writes in the same power cut cannot show what this one has lost.
        survived = not found.crashed and self._stamp.outlived(brick.id, found.unverified)
        return found if survived and not answer.unsupported else None
