"""Following: a learner takes entries from its upstream, a voter that doesn't lead takes the soft
state from the leader.

One connection at a time. It holds a lease while it is open; when it breaks, the next candidate is
tried, with jitter. The upstream's verdict "removed" means that this peer was detached while it was
away.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Awaitable, Callable, Sequence
from typing import Protocol

import msgspec
import structlog

from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import RpcError
from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.log import Entry
from gd2raft.tasks import Worker, loop_time, wait_event

LEASE_EVERY_S = 2.0
LEASE_LATE_S = 0.25
"""It goes as the answer to the upstream's news, which come at rest as often as leases: one wake-up
for both. News that are so late are not waited for.
"""
LEASE_SPREAD_S = 0.75
"""Up to so much later it goes where no news come, since entries come: not all peers at the same
moment, who were all told of the last news at one.
"""
CAME_LATE_S = 0.25
"""So soon the upstream is told of who has begun to follow this peer: once for all who come at the
same time.
"""
SILENCE_MAX_S = 5.0
OPEN_TIMEOUT_S = 3.0
UNKNOWN_WAIT_S = 2.0
"""Who has been invited asks to follow before the pool has taken it in: so long it waits for the
answer, and needs not ask again.
"""
RETRY_S = (0.1, 0.5)
RETRY_GROWS, RETRY_TIMES_MAX = 1.5, 6.0
"""Each round in which nobody could be followed makes the next pause longer, up to so many times: a
pool that is switched on as a whole has other things to do.
"""
UNKNOWN_MAX_S = 60.0
"""An invited peer that no member knows for so long gives the invitation up."""

IGNORED_MAX_S = 1.0
"""A store that is about to vote, or has just ceased to, takes no entries; the upstream thinks that
it has them, and sends them once.
"""

QUEUE_MESSAGES_MAX = 64
DEPTH_MAX = 16
"""A tree of a thousand peers is three deep; what has come through so many learners goes round in a
circle, and nothing new comes in.
"""

log = structlog.get_logger("follow")


class Upstream(msgspec.Struct, frozen=True):
    """A candidate to follow. `peer_id` "" when only the address is known."""

    peer_id: str
    address: str


class Sink(Protocol):
    """What entries go into: this peer's store."""

    @property
    def last_applied(self) -> tuple[int, int]: ...

    def take_entries(self, entries: Sequence[Entry], /) -> bool: ...

    async def accept_entries(self, entries: Sequence[Entry], /) -> None: ...


class Guide(Protocol):
    """What the follower asks the rest of the peer."""

    def leads(self) -> bool: ...

    def votes(self) -> bool: ...

    def member_since(self) -> int: ...

    def candidates(self) -> list[Upstream]: ...

    def below(self) -> frozenset[str]: ...

    def heard(self, state: methods.PoolState | None) -> None: ...

    def heard_again(self, now: float) -> None: ...

    def removed(self) -> None: ...


class Follower(Worker):
    def __init__(
        self,
        sink: Sink,
        guide: Guide,
        dial: Callable[[str, str], Awaitable[Connection]],
        fetch_snapshot: Callable[[Connection], Awaitable[None]],
        *,
        chance: random.Random,
    ) -> None:
        self._sink = sink
        self._guide = guide
        self._dial = dial
        self._fetch_snapshot = fetch_snapshot
        self._chance = chance
        self._connection: Connection | None = None
        self._queue: asyncio.Queue[Sequence[Entry]] = asyncio.Queue()
        self._heard_at = 0.0
        self._unknown_since: float | None = None
        self._leader_hint: Upstream | None = None
        self._wake = asyncio.Event()
        self._held = False
        self._given = 0  # index of the last entry that the sink was given
        self._ignored_since: float | None = None
        self._lost = ""  # the upstream that was followed last
        # below this peer, as the upstream was told; None: nothing yet
        self._told: frozenset[str] | None = None
        self._leased_at = self._lease_due = 0.0
        self._telling: asyncio.TimerHandle | None = None
        # until something has to be looked at, while nothing comes
        self._patience: asyncio.Timeout | None = None
        self.upstream = ""

    async def close(self) -> None:
        if self._telling is not None:
            self._telling.cancel()
        await super().close()

    @property
    def connection(self) -> Connection | None:
        """To the upstream, from when it is asked: its first news come before its answer."""
        return self._connection

    def wake(self) -> None:
        """Something changed (role, leader, membership, a connection that broke): look again."""
        self._wake.set()
        self._look_again()

    def came(self) -> None:
        """Somebody has begun to follow this peer: the pool shall see it soon, not when the next
        lease is due.
        """
        if self._telling is None:
            self._telling = asyncio.get_running_loop().call_later(CAME_LATE_S, self._tell_who_came)

    def _tell_who_came(self) -> None:
        self._telling = None
        self._look_again()

    # handlers of what the upstream sends

    def on_entries(self, connection: Connection, entries: Sequence[Entry]) -> None:
        if connection is not self._connection:
            return
        self._heard_at = now = loop_time()
        self._guide.heard_again(now)
        if self._take_at_once(entries):
            if len(entries) > 1 and now - self._leased_at >= LEASE_EVERY_S - LEASE_LATE_S:
                # after a lone change the lease has time: others still wait for that
                self._answer(connection)
        else:
            self._queue.put_nowait(entries)
            if self._queue.qsize() > QUEUE_MESSAGES_MAX:
                log.warning(
                    "entries come faster than they can be applied, resuming later",
                    upstream=self.upstream,
                )
                self._spawn_close(connection, "slow follower")

    def _take_at_once(self, entries: Sequence[Entry]) -> bool:
        """Where they came in, without the task, if it waits for nothing else: of a change that
        reaches a thousand idle peers, each turn of a loop is a part.
        """
        if self._patience is None or self._patience.expired() or not self._queue.empty():
            return False
        try:
            taken = self._sink.take_entries(entries)
        except Exception:
            return False  # the task meets the same, and knows what to do then
        if taken and entries:
            self._given = max(self._given, entries[-1].index)
        return taken

    def on_state(self, connection: Connection, state: methods.PoolState) -> None:
        if connection is self._connection:
            self._heard_at = loop_time()
            self._guide.heard(state)
            self._answer(connection)
            if state.depth > DEPTH_MAX and not connection.closed:
                log.warning(
                    "the upstream follows this peer in a circle, looking for another one",
                    upstream=self.upstream,
                )
                self._spawn_close(connection, "followed in a circle")

    def _answer(self, connection: Connection) -> None:
        """Renew the lease where the news came in, without the task: a thousand peers at rest do
        nothing else.
        """
        if (
            self._patience is None
            or self._patience.expired()
            or self._sink.last_applied[0] < self._given
        ):
            self._look_again()
        else:
            self._renew_lease(connection)
            self._patience.reschedule(self._next_look())

    def _look_again(self) -> None:
        if self._queue.empty():
            self._queue.put_nowait([])

    # the life of a follower

    async def _run(self) -> None:
        times = 1.0
        while True:
            if self._guide.leads():
                await self._pause(None)
                continue
            place, held = self._place(), False
            for upstream in self._targets():
                held = await self._try(upstream)
                if held or self._place() != place:
                    times = 1.0
                    break
            self._guide.heard(None)
            # A voter goes to a new leader at once; the many learners of a lost upstream don't.
            if self._place() == place or (held and not self._guide.votes()):
                await self._pause(times * self._chance.uniform(*RETRY_S))
                times = min(RETRY_GROWS * times, RETRY_TIMES_MAX)

    def _place(self) -> tuple[bool, bool, list[Upstream]]:
        """This peer's role, and a voter's first choice."""
        votes = self._guide.votes()
        return self._guide.leads(), votes, self._guide.candidates()[:1] if votes else []

    def _targets(self) -> list[Upstream]:
        hint, self._leader_hint = self._leader_hint, None
        found = self._guide.candidates()
        found = [hint, *found] if hint is not None else found
        below = self._guide.below()
        # (Stable.) The one that was lost comes last, and behind it those that get their news
        # through this peer: a voter that votes no more still has followers.
        return sorted(
            found, key=lambda upstream: (upstream.peer_id in below, upstream.peer_id == self._lost)
        )

    async def _pause(self, seconds: float | None) -> None:
        """Until something changes; `seconds` None: only then."""
        self._wake.clear()
        await wait_event(self._wake, seconds)

    async def _try(self, upstream: Upstream) -> bool:
        """Whether it was followed for a while."""
        try:
            async with asyncio.timeout(OPEN_TIMEOUT_S):
                connection = await self._dial(upstream.address, upstream.peer_id)
        except (RpcError, TimeoutError, OSError) as error:
            log.debug("can't follow the upstream peer", upstream=upstream.address, error=str(error))
            return False
        try:
            while await self._follow(connection):
                pass
        except (RpcError, TimeoutError, OSError, ValueError) as error:
            # also: no space for what it sent, or no sense in it
            log.info(
                "connection to the upstream peer lost", upstream=upstream.address, error=str(error)
            )
        except StorageError as error:
            # what it sent contradicts this peer's log: perhaps another one knows better
            log.error("can't follow the upstream peer", upstream=upstream.address, error=str(error))
        finally:
            held, self._held = self._held, False
            self._lost = self.upstream if held else self._lost
            self._connection = None
            self.upstream = ""
            await connection.close("done following")
        return held

    async def _follow(self, connection: Connection) -> bool:
        """Whether to ask again on this connection: after a snapshot, and in another role. Its
        upstream would begin to miss this peer while it dials anew.
        """
        self._queue = asyncio.Queue()
        self._connection = connection
        self.upstream = connection.peer.peer_id
        self._heard_at = loop_time()
        index, term = self._sink.last_applied
        self._given = index
        self._ignored_since = None
        request = methods.FollowRequest(
            index, term, not self._guide.votes(), self._guide.member_since(), runs=True
        )
        reply = await connection.call(methods.FOLLOW_OPEN, request, timeout_s=OPEN_TIMEOUT_S)
        if reply.verdict == "snapshot":
            await self._fetch_snapshot(connection)
            return self._sink.last_applied[0] > index
        if reply.verdict != "ok":
            self._refused(reply)
            return False
        self._unknown_since = None
        self._held = True
        votes = not request.frames  # a voter asks for no log entries
        log.info(
            "following an upstream peer", upstream=self.upstream, entries=not votes, index=index
        )
        await self._hold(connection, votes=votes)
        if connection.closed or self._guide.leads() or self._guide.votes() == votes:
            return False
        candidates = [upstream.peer_id for upstream in self._guide.candidates()]
        return not candidates or self.upstream in candidates

    def _refused(self, reply: methods.FollowReply) -> None:
        now = loop_time()
        if reply.verdict == "removed":
            self._guide.removed()
        elif reply.verdict == "unknown":
            self._unknown_since = self._unknown_since or now
            if now - self._unknown_since > UNKNOWN_MAX_S and not self._guide.member_since():
                self._guide.removed()
        elif reply.verdict == "not-leader" and reply.leader_address:
            self._leader_hint = Upstream(reply.leader, reply.leader_address)

    async def _hold(self, connection: Connection, *, votes: bool) -> None:
        """Apply what comes and renew the lease, until the connection breaks or another upstream is
        right.
        """
        self._told = None
        while not connection.closed:
            now = loop_time()
            if now - self._heard_at > SILENCE_MAX_S:
                log.info("the upstream peer does not answer", upstream=self.upstream)
                connection.abort("the upstream is silent")  # it would not answer a goodbye
                return
            if not votes and self._ignored(now):
                log.info(
                    "log entries from the upstream peer were not taken, asking for them again",
                    upstream=self.upstream,
                    given=self._given,
                )
                return
            if self._guide.leads() or self._guide.votes() != votes or self._misplaced(votes):
                return
            self._renew_lease(connection)
            await self._apply_next()

    def _renew_lease(self, connection: Connection) -> None:
        """If it is time, or there is something to tell."""
        now, below = loop_time(), self._guide.below()
        if now - self._leased_at >= LEASE_EVERY_S - LEASE_LATE_S or below != self._told:
            lease = lease_message(self._sink.last_applied[0], self._told, below)
            if connection.notify(methods.FOLLOW_LEASE, lease):
                self._told = below
            self._leased_at = now
            self._lease_due = (
                now + LEASE_EVERY_S + LEASE_LATE_S + self._chance.uniform(0.0, LEASE_SPREAD_S)
            )

    def _next_look(self) -> float:
        """When the lease is due though no news came, or they have been missing for too long."""
        return min(self._lease_due, self._heard_at + SILENCE_MAX_S + 0.01)

    async def _apply_next(self) -> None:
        try:
            # Not wait_for: in Python 3.11 it swallows a cancellation that comes together with an
            # entry, and close() waits for ever.
            async with asyncio.timeout_at(self._next_look()) as self._patience:
                entries = await self._queue.get()
        except TimeoutError:
            return
        finally:
            self._patience = None
        # who is behind takes all that has come: one wait for the disk, not one for each
        while not self._queue.empty():
            entries = [*entries, *self._queue.get_nowait()]
        if entries:
            await self._sink.accept_entries(entries)
            self._given = max([self._given, *(entry.index for entry in entries)])

    def _ignored(self, now: float) -> bool:
        """Whether the sink still lacks what it was given a while ago."""
        if self._sink.last_applied[0] >= self._given:
            self._ignored_since = None
            return False
        self._ignored_since = self._ignored_since or now
        return now - self._ignored_since > IGNORED_MAX_S

    def _misplaced(self, votes: bool) -> bool:
        """A voter follows the leader and nobody else."""
        if not votes:
            return False
        candidates = self._guide.candidates()
        return len(candidates) == 1 and candidates[0].peer_id != self.upstream

    def _spawn_close(self, connection: Connection, why: str) -> None:
        task = asyncio.create_task(connection.close(why))
        task.add_done_callback(lambda t: t.exception() if not t.cancelled() else None)


def lease_message(index: int, told: frozenset[str] | None, below: frozenset[str]) -> methods.Lease:
    """The whole for an upstream that was told nothing yet, else what changed."""
    if told is None:
        return methods.Lease(index, sorted(below))
    return methods.Lease(index, None, sorted(below - told), sorted(told - below))
