"""Monitors server quorum while a volume on this peer enables it, and reports changes.

The core's `Judge` makes the decision, and reconciler.py starts and stops the bricks. Nothing runs
here while no volume enables server quorum.

As in glusterd, a peer counts for as long as its machine holds a connection, whatever delays its
daemon. While too few do, this peer pings the others. Rounds of pings overlap, so a slow answer still
counts, and the end of a break is noticed at once.

In a pool of more than HELD_MAX peers, connections to all would cost too much. Such a pool relies on
the leader's leases while they suffice, unless `timeoutmultiplier` lengthens them beyond the clients'
timeouts. It holds connections only to peers that it had to ping.
"""

import asyncio
import contextlib
import math
import random
from collections.abc import Awaitable, Callable, Sequence
from collections.abc import Set as AbstractSet
from typing import Protocol

import structlog

from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.pool import feature_levels
from gd2raft.core.pool.server_quorum import RATIO, Judge, Standing, asks, needed
from gd2raft.membership import Membership
from gd2raft.tasks import Tasks, Worker, cancel_tasks, loop_time
from gd2raft.timeouts import multiplier

LOOK_EVERY_S = 1.0
PINGS_AT_ONCE, PINGS_PER_S = 32, 50
ROUND_S = 8.0
"""Time limit for one round of pings. It must be shorter than the grace period."""
HELD_MAX = 32
STALL_S = 3.0
"""A longer time between two evaluations means that this daemon itself was stalled."""
ANSWER_S = 1.5
"""An answer counts until this long after the next round was due."""
ELECTION_S = 4.0
"""A pool of more than PINGS_AT_ONCE peers first waits this long for a new leader."""

log = structlog.get_logger("quorum")


class RoundTrips(Protocol):
    """What is known about small round trips to other peers. peers/links describes the methods."""

    def watch(self, peer_ids: AbstractSet[str]) -> None: ...

    def connected(self) -> frozenset[str]: ...

    async def ping(self, peer_id: str) -> bool: ...

    def answered_at(self, peer_id: str) -> float: ...


class ServerQuorum(Worker):
    """Tracks server quorum for this peer's bricks.

    `running` returns whether the local brick at a path is online. `on_change` is called when
    bricks may have to stop or start.
    """

    task_name = "server quorum"

    def __init__(
        self,
        *,
        membership: Membership,
        running: Callable[[str], bool],
        links: RoundTrips,
        on_change: Callable[[], None],
    ) -> None:
        self._membership = membership
        self._running = running
        self._on_change = on_change
        self._links = links
        self._looked_at = 0.0
        self._interval_s = LOOK_EVERY_S
        self._short_since: float | None = None  # Since when pings have been necessary.
        self._volumes: list[str] = []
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
            self._links.watch(frozenset())
            self.stopped = frozenset()
            return
        self._asked.set()
        self._volumes = [volume.name for volume in asking]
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

    def problem(self) -> str:
        """Describe which bricks are stopped and why, or return "" if there are none."""
        if self._standing is not Standing.LOST:
            return ""
        members, least = self._members()
        return (
            f"reaches {len(self._live(members))} of {len(members)} peers and needs {least} for "
            f"server quorum, so it has stopped its bricks of {', '.join(self._volumes)}"
        )

    def _members(self) -> tuple[set[str], int]:
        """Return the ids of all peers, and how many of them must be online."""
        view = self._membership.view()
        members = {peer.id for peer in view.peers()}
        return members, needed(len(members), view.global_options().get(RATIO))

    def _known(self) -> frozenset[str]:
        """Return the peers that need no ping. The first decision cannot wait for one."""
        is_large = len(self._membership.online()) > HELD_MAX and multiplier() == 1
        connected = self._links.connected()
        if (is_large or self._standing is None) and self._membership.store.status().quorum:
            return connected | self._membership.online()
        return connected | {self._membership.peer_id}

    def _watch_machines(self) -> None:
        others = self._members()[0] - {self._membership.peer_id}
        if len(others) >= HELD_MAX:
            pinged = sorted(p for p in others if self._links.answered_at(p) > -math.inf)
            others = set(pinged[:HELD_MAX])
        self._links.watch(others)

    def _live(self, members: AbstractSet[str]) -> frozenset[str]:
        since = loop_time() - self._interval_s - ANSWER_S
        answered = (peer_id for peer_id in members if self._links.answered_at(peer_id) > since)
        return (self._known() & members).union(answered)

    def _look(self) -> Standing:
        """Evaluate the quorum. It is assumed to hold while any peer still runs glusterd."""
        going = takeover.of(self._membership.view().reader)
        uncounted = going is not None and going.under_way
        members, least = self._members()
        live = len(self._live(members))
        now = loop_time()
        if now - self._looked_at > STALL_S:
            self._judge.resume(now)
        self._looked_at = now
        if feature_levels.needs_conversion(self._membership.view()):
            # The other daemons were stopped for the upgrade. The grace period begins after it.
            self._judge = Judge()
        standing = self._judge.note(uncounted or live >= least, now)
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

    def _to_ping(self) -> tuple[list[str], int]:
        """Return the peers for the next round, and how many of them must answer."""
        members, least = self._members()
        known = self._known() & members
        if (wanted := least - len(known)) <= 0:
            self._short_since = None
            return [], 0
        self._short_since = self._short_since or loop_time()
        if len(members) > PINGS_AT_ONCE and loop_time() - self._short_since < ELECTION_S:
            return [], 0
        # Peers that answered last come first. The rest are shuffled, so that each gets its turn.
        order = sorted(
            members - known, key=lambda p: (-self._links.answered_at(p), random.random())
        )
        return (order[:wanted] if len(self._live(members)) >= least else order), wanted

    async def _run(self) -> None:
        rounds, due = Tasks(), 0.0
        try:
            while await self._asked.wait():
                began = loop_time()
                self._watch_machines()
                if began >= due:
                    peers, wanted = self._to_ping()
                    self._interval_s = max(LOOK_EVERY_S, wanted / PINGS_PER_S)
                    due = began + self._interval_s - LOOK_EVERY_S / 2
                    pings = rounds.spawn(first_answers(peers, wanted, self._links.ping))
                    await asyncio.wait([pings], timeout=LOOK_EVERY_S / 2)
                before = self._standing
                if self._asked.is_set() and self._look() is not before:
                    self._on_change()
                await asyncio.sleep(began + LOOK_EVERY_S - loop_time())
        finally:
            await cancel_tasks(*rounds)


async def first_answers(
    peers: Sequence[str], wanted: int, ping: Callable[[str], Awaitable[bool]]
) -> frozenset[str]:
    """Ping the peers in order until `wanted` of them have answered, and return those that did."""
    answered: set[str] = set()
    waiting = iter(peers)

    async def ping_next() -> None:
        for peer_id in waiting:
            if len(answered) >= wanted:
                return
            if await ping(peer_id):
                answered.add(peer_id)

    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(ROUND_S):
            await asyncio.gather(*(ping_next() for _ in range(min(len(peers), PINGS_AT_ONCE))))
    return frozenset(answered)
