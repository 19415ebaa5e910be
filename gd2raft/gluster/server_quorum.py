"""Monitors server quorum while a volume on this peer enables it, and reports changes.

The core's `Judge` makes the decision, and reconciler.py starts and stops the bricks. Nothing runs
here while no volume enables server quorum.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence

import structlog

from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.pool.server_quorum import RATIO, Judge, Standing, asks, needed
from gd2raft.membership import Membership
from gd2raft.tasks import Worker, loop_time

LOOK_EVERY_S = 1.0

log = structlog.get_logger("quorum")


class ServerQuorum(Worker):
    """Tracks server quorum for this peer's bricks.

    `running` returns whether the local brick at a path is online. `on_change` is called when bricks
    may have to stop or start.
    """

    task_name = "server quorum"

    def __init__(
        self,
        *,
        membership: Membership,
        running: Callable[[str], bool],
        on_change: Callable[[], None],
    ) -> None:
        self._membership = membership
        self._running = running
        self._on_change = on_change
        self._judge = Judge()
        self._asked = asyncio.Event()
        self._standing: Standing | None = None  # None while no volume enables it.
        self.stopped: frozenset[str] = frozenset()
        """Paths of the bricks that must not run.

        This applies even with a stale state, because that is all that a partitioned peer has.
        """

    def decide(self, volumes: Sequence[model.Volume]) -> None:
        """Update the decision. `volumes` are all started volumes with local bricks."""
        if not (asking := [volume for volume in volumes if asks(volume)]):
            self._asked.clear()
            self._standing = None
            self.stopped = frozenset()
            return
        self._asked.set()
        lost = self._look() is Standing.LOST
        bricks = (
            b
            for volume in asking
            for b in volume.with_joining().bricks()
            if b.peer_id == self._membership.peer_id
        )
        self.stopped = frozenset(b.path for b in bricks) if lost else frozenset()

    def lets(self, volume: model.Volume, brick: model.Brick) -> bool:
        """Return whether the brick may run. While quorum is unknown, running bricks continue."""
        if not asks(volume) or self._standing is Standing.HELD:
            return True
        return self._standing is Standing.UNKNOWN and self._running(brick.path)

    def _live(self) -> frozenset[str]:
        """Return the online peers if there is a leader with a quorum, or else only this peer."""
        if self._membership.store.status().quorum:
            return self._membership.online()
        return frozenset({self._membership.peer_id})

    def _look(self) -> Standing:
        """Evaluate the quorum. It is assumed to hold while any peer still runs glusterd."""
        going = takeover.of(self._membership.view().reader)
        uncounted = going is not None and going.under_way
        members = {peer.id for peer in self._membership.view().peers()}
        live, least = (
            len(self._live() & members),
            needed(len(members), self._membership.view().global_options().get(RATIO)),
        )
        standing = self._judge.note(uncounted or live >= least, loop_time())
        if standing is not self._standing:
            self._standing = standing
            tell = log.warning if standing is Standing.LOST else log.info
            tell(
                "server quorum changed",
                standing=standing.value,
                peers=len(members),
                online=live,
                needed=least,
            )
        return standing

    async def _run(self) -> None:
        while True:
            await self._asked.wait()
            before = self._standing
            if self._look() is not before:
                self._on_change()
            await asyncio.sleep(LOOK_EVERY_S)
