"""Follows an upstream peer's feed.

A learner receives entries and soft state from its upstream. A voter that is not the leader receives
only the soft state, from the leader.

The follower uses one connection at a time and holds a lease while it is open. When the connection
breaks, the follower tries the next candidate after a random delay. The verdict "removed" from an
upstream means that this peer was detached while it was offline.
"""

import asyncio
import random
from collections.abc import Awaitable, Callable, Sequence
from typing import Protocol

import msgspec
import structlog

from gd2raft.core.pool.liveness import STALL_S
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import RpcError
from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.timelines import Position
from gd2raft.tasks import Worker, loop_time, wait_event
from gd2raft.timeouts import scaled

LEASE_EVERY_S = 2.0
LEASE_LATE_S = 0.25
"""How early or late a state message may arrive and still trigger the lease renewal.

An idle upstream sends state messages as often as leases are due. Renewing the lease in reply
handles both in one wake-up.
"""
LEASE_SPREAD_S = 0.75
"""Maximum random delay of a renewal when entries arrive instead of state messages.

All peers received the last state message at the same time, so they would otherwise renew together.
"""
CAME_LATE_S = 0.25
"""Delay before new followers are reported upstream, so that one report covers several of them."""
SILENCE_MAX_S = 5.0
OPEN_TIMEOUT_S = 3.0
UNKNOWN_WAIT_S = 2.0
"""How long an upstream holds a request from an unknown peer before it answers.

An invited peer asks to follow before the pool has admitted it. The wait saves it a retry.
"""
RETRY_S = (0.1, 0.5)
RETRY_GROWS, RETRY_TIMES_MAX = 1.5, 6.0
"""Growth factor and maximum multiplier of the pause after a round that found no upstream.

The backoff reduces the load when a whole pool is powered on at once.
"""
UNKNOWN_MAX_S = 60.0
"""An invited peer abandons the invitation if no member recognizes it within this time."""

IGNORED_MAX_S = 1.0
"""How long the store may ignore delivered entries before the follower requests them again.

A store accepts no entries just before it becomes a voter or just after it stops being one. The
upstream does not know this and sends each entry only once.
"""

LEADERLESS_S, LEADERLESS_MAX_S = 5.0, 300.0
"""How long a learner stays with a voter that reports no leader, because another may reach one.

The time doubles with each move, so that a pool without a leader is not busy with handshakes.
"""

QUEUE_MESSAGES_MAX = 64
DEPTH_MAX = 16
"""Depth above which the chain of upstreams is assumed to be a cycle that receives no new entries.

The tree of a thousand peers is only three levels deep.
"""

log = structlog.get_logger("follow")


class Upstream(msgspec.Struct, frozen=True):
    """A candidate to follow. `peer_id` is empty if only the address is known."""

    peer_id: str
    address: str


class Sink(Protocol):
    """The receiver of the entries, which is this peer's store."""

    @property
    def last_applied(self) -> tuple[int, int]: ...

    @property
    def position(self) -> Position: ...

    def take_entries(self, entries: Sequence[Entry], /) -> bool: ...

    async def accept_entries(self, entries: Sequence[Entry], /) -> None: ...


class Guide(Protocol):
    """The follower's interface to the rest of the daemon."""

    def leads(self) -> bool: ...

    def votes(self) -> bool: ...

    def member_since(self) -> int: ...

    def candidates(self) -> list[Upstream]: ...

    def below(self) -> frozenset[str]: ...

    def heard(self, state: methods.PoolState | None) -> None: ...

    def heard_again(self, now: float) -> None: ...

    def removed(self) -> None: ...

    def contradicted(self, upstream: str) -> None:
        """Handle an upstream whose history does not contain this peer's last entry."""

    def began(self) -> None:
        """Note that an upstream has accepted this peer."""


class Follower(Worker):
    """`dial` takes an address and a peer's id, and must have a deadline of its own."""

    task_name = "log follower"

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
        self._overflowed = False  # Entries were dropped, so the feed must be opened again.
        self._given = 0  # The index of the last entry that was passed to the sink.
        self._ignored_since: float | None = None
        self._leaderless_since: float | None = None
        self._leaderless_max_s = scaled(LEADERLESS_S)
        self._lost = ""  # The upstream that was followed last.
        # The downstream peers as last reported to the upstream, or None before the first report.
        self._reported_below: frozenset[str] | None = None
        self._leased_at = self._lease_due = 0.0
        self._telling: asyncio.TimerHandle | None = None
        # The timeout of the task's wait for entries. It is None while the task is not waiting.
        self._patience: asyncio.Timeout | None = None
        self.upstream = ""

    async def close(self) -> None:
        if self._telling is not None:
            self._telling.cancel()
        await super().close()

    @property
    def connection(self) -> Connection | None:
        """Return the connection to the upstream.

        It is set before the follow request is sent, because the first state message arrives
        before the reply.
        """
        return self._connection

    @property
    def following(self) -> Connection | None:
        """The connection to the upstream, once the upstream has accepted this peer."""
        connection = self._connection
        return connection if self._held and connection and not connection.closed else None

    def suggest(self, leader: Upstream) -> None:
        """Try this peer next, unless there is an upstream already."""
        if not self._held:
            self._leader_hint = leader
            self.wake()

    def wake(self) -> None:
        """Re-evaluate the upstream after a change of role, leader, membership or connection."""
        self._wake.set()
        self._look_again()

    def came(self) -> None:
        """Report a new follower of this peer soon, without waiting for the next lease renewal."""
        if self._telling is None:
            self._telling = asyncio.get_running_loop().call_later(CAME_LATE_S, self._tell_who_came)

    def _tell_who_came(self) -> None:
        self._telling = None
        self._look_again()

    # Handlers for messages from the upstream

    def on_entries(self, connection: Connection, entries: Sequence[Entry]) -> None:
        if connection is not self._connection:
            return
        self._heard_at = now = loop_time()
        self._guide.heard_again(now)
        if self._take_at_once(entries):
            if len(entries) > 1 and now - self._leased_at >= LEASE_EVERY_S - LEASE_LATE_S:
                # Do not renew after a single entry, because other peers are still waiting for it.
                self._answer(connection)
        elif self._queue.qsize() < QUEUE_MESSAGES_MAX and not self._overflowed:
            self._queue.put_nowait(entries)
        elif not self._overflowed:
            # The connection carries the lease, so it stays open until the disk has caught up.
            self._overflowed = True
            log.warning(
                "log entries arrive faster than they can be applied; requesting them again later; "
                "if this repeats, check this peer's load and state disk",
                upstream=self.upstream,
            )

    def _take_at_once(self, entries: Sequence[Entry]) -> bool:
        """Apply the entries directly in the handler if the task is idle, and return whether it did.

        This saves an event loop iteration, which adds up when a change reaches a thousand peers.
        """
        if self._patience is None or self._patience.expired() or not self._queue.empty():
            return False
        try:
            taken = self._sink.take_entries(entries)
        except Exception:
            return False  # The task will hit the same error and handle it.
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
                    "the peers that relay the log to this peer form a cycle; connecting to a "
                    "different peer automatically, so no action is needed",
                    upstream=self.upstream,
                )
                self._spawn_close(connection, "the chain of upstream peers forms a cycle")
            elif self._has_waited_for_leader(state) and not connection.closed:
                self._spawn_close(connection, "the upstream peer does not reach a leader")

    def _has_waited_for_leader(self, state: methods.PoolState) -> bool:
        """Return whether it is time to look for a voter that reaches a leader."""
        if state.leader and state.quorum:
            self._leaderless_since = None
            self._leaderless_max_s = scaled(LEADERLESS_S)
            return False
        now = loop_time()
        self._leaderless_since = self._leaderless_since or now
        if now - self._leaderless_since < self._leaderless_max_s or state.depth:
            return False
        self._leaderless_since = None
        self._leaderless_max_s = min(2 * self._leaderless_max_s, LEADERLESS_MAX_S)
        return not self._guide.votes() and len(self._guide.candidates()) > 1

    def _answer(self, connection: Connection) -> None:
        """Renew the lease directly in the handler if the task is idle, or else wake the task.

        In an idle pool, renewals are the only work that a thousand peers do.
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

    # The main loop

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
            # A voter moves to a new leader immediately. Learners pause, because many of them lose
            # their upstream at the same time.
            if self._place() == place or (held and not self._guide.votes()):
                await self._pause(times * self._chance.uniform(*RETRY_S))
                times = min(RETRY_GROWS * times, RETRY_TIMES_MAX)

    def _place(self) -> tuple[bool, bool, list[Upstream]]:
        """Return whether this peer leads, whether it votes, and a voter's preferred upstream."""
        votes = self._guide.votes()
        return self._guide.leads(), votes, self._guide.candidates()[:1] if votes else []

    def _targets(self) -> list[Upstream]:
        hint, self._leader_hint = self._leader_hint, None
        found = self._guide.candidates()
        found = [hint, *found] if hint is not None else found
        below = self._guide.below()
        # The sort is stable. It moves the upstream that was just lost to the end, followed only by
        # the peers downstream of this one (a former voter still has followers).
        return sorted(
            found, key=lambda upstream: (upstream.peer_id in below, upstream.peer_id == self._lost)
        )

    async def _pause(self, seconds: float | None) -> None:
        """Wait for `wake()`, for at most `seconds` unless that is None."""
        self._wake.clear()
        await wait_event(self._wake, seconds)

    async def _try(self, upstream: Upstream) -> bool:
        """Follow `upstream` for as long as possible, and return whether it accepted this peer."""
        try:
            connection = await self._dial(upstream.address, upstream.peer_id)
        except (RpcError, TimeoutError, OSError) as error:
            log.debug("can't follow the upstream peer", upstream=upstream.address, error=str(error))
            return False
        try:
            while await self._follow(connection):
                pass
        except (RpcError, TimeoutError, OSError, ValueError) as error:
            # This also covers a full disk and malformed data from the upstream.
            log.info(
                "lost the connection to the upstream peer, which relays configuration changes to "
                "this peer",
                upstream=upstream.address,
                error=str(error),
            )
        except StorageError as error:
            # The upstream's entries contradict the local log. Another upstream may be consistent.
            log.error(
                "cannot receive configuration changes from the upstream peer; run `gd2 "
                "health` if this repeats",
                upstream=upstream.address,
                error=str(error),
            )
        finally:
            held, self._held = self._held, False
            self._lost = self.upstream if held else self._lost
            self._connection = None
            self.upstream = ""
            await connection.close("this peer no longer needs changes from the upstream peer")
        return held

    async def _follow(self, connection: Connection) -> bool:
        """Open the feed, follow it, and return whether to reopen it on the same connection.

        The feed is reopened after a log snapshot and after a change of role. If this peer
        reconnected instead, its upstream would start to treat it as offline.
        """
        self._queue = asyncio.Queue()
        self._overflowed = False
        self._connection = connection
        self.upstream = connection.peer.peer_id
        self._heard_at = loop_time()
        index, term, mark, checksum = self._sink.position
        self._given = index
        self._ignored_since = None
        request = methods.FollowRequest(
            index, term, not self._guide.votes(), self._guide.member_since(), True, mark, checksum
        )
        reply = await connection.call(
            methods.FOLLOW_OPEN, request, timeout_s=scaled(OPEN_TIMEOUT_S)
        )
        if reply.verdict == "snapshot":
            await self._fetch_snapshot(connection)
            return self._sink.last_applied[0] > index
        if reply.verdict != "ok":
            self._refused(reply)
            return False
        self._unknown_since = None
        self._held = True
        self._guide.began()
        votes = not request.frames  # A voter requests no log entries.
        log.info(
            "receiving configuration changes from an upstream peer",
            upstream=self.upstream,
            entries=not votes,
            index=index,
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
        elif reply.verdict == "history":
            self._guide.contradicted(self.upstream)
        elif reply.verdict == "unknown":
            self._unknown_since = self._unknown_since or now
            if now - self._unknown_since > UNKNOWN_MAX_S and not self._guide.member_since():
                self._guide.removed()
        elif reply.verdict == "not-leader" and reply.leader_address:
            self._leader_hint = Upstream(reply.leader, reply.leader_address)

    async def _hold(self, connection: Connection, *, votes: bool) -> None:
        """Apply entries and renew the lease until the connection breaks or the upstream changes."""
        self._reported_below = None
        while not connection.closed and not self._overflowed:
            now = loop_time()
            if now - self._heard_at > scaled(SILENCE_MAX_S):
                log.info(
                    "the upstream peer, which relays configuration changes to this peer, "
                    "does not answer",
                    upstream=self.upstream,
                )
                connection.abort(
                    "the upstream peer is silent"
                )  # It would not answer a graceful close.
                return
            if not votes and self._ignored(now):
                log.info(
                    "the store ignored log entries from the upstream peer; requesting them again",
                    upstream=self.upstream,
                    given=self._given,
                )
                return
            if self._guide.leads() or self._guide.votes() != votes or self._misplaced(votes):
                return
            self._renew_lease(connection)
            due = self._next_look()
            await self._apply_next(connection)
            if (late_s := loop_time() - due) > STALL_S:  # This peer could not have heard anything.
                self._heard_at = min(loop_time(), self._heard_at + late_s)

    def _renew_lease(self, connection: Connection) -> None:
        """Renew the lease if it is due or the set of downstream peers has changed."""
        now, below = loop_time(), self._guide.below()
        if now - self._leased_at >= LEASE_EVERY_S - LEASE_LATE_S or below != self._reported_below:
            lease = lease_message(self._sink.last_applied[0], self._reported_below, below)
            if connection.notify(methods.FOLLOW_LEASE, lease):
                self._reported_below = below
            self._leased_at = now
            self._lease_due = (
                now + LEASE_EVERY_S + LEASE_LATE_S + self._chance.uniform(0.0, LEASE_SPREAD_S)
            )

    def _next_look(self) -> float:
        """Return the time at which the lease is due or the upstream has been silent too long."""
        return min(self._lease_due, self._heard_at + scaled(SILENCE_MAX_S) + 0.01)

    async def _apply_next(self, connection: Connection) -> None:
        try:
            async with asyncio.timeout_at(self._next_look()) as self._patience:
                entries = await self._queue.get()
        except TimeoutError:
            return
        finally:
            self._patience = None
        # Take everything that is queued, so that a lagging peer waits for the disk only once.
        while not self._queue.empty():
            entries = [*entries, *self._queue.get_nowait()]
        if entries:
            renewing = asyncio.create_task(self._keep_lease(connection))
            try:
                await self._sink.accept_entries(entries)
            finally:
                renewing.cancel()
            self._given = max([self._given, *(entry.index for entry in entries)])

    async def _keep_lease(self, connection: Connection) -> None:
        """Renew the lease while the store waits for its disk, because this peer is still online."""
        while not connection.closed:
            self._renew_lease(connection)
            await asyncio.sleep(LEASE_LATE_S)

    def _ignored(self, now: float) -> bool:
        """Return whether the sink has been missing delivered entries for over IGNORED_MAX_S."""
        if self._sink.last_applied[0] >= self._given:
            self._ignored_since = None
            return False
        self._ignored_since = self._ignored_since or now
        return now - self._ignored_since > IGNORED_MAX_S

    def _misplaced(self, votes: bool) -> bool:
        """Return whether this peer is a voter that follows a peer other than the leader."""
        if not votes:
            return False
        candidates = self._guide.candidates()
        return len(candidates) == 1 and candidates[0].peer_id != self.upstream

    def _spawn_close(self, connection: Connection, why: str) -> None:
        task = asyncio.create_task(connection.close(why))
        task.add_done_callback(lambda t: t.exception() if not t.cancelled() else None)


def lease_message(
    index: int, announced: frozenset[str] | None, below: frozenset[str]
) -> methods.Lease:
    """Build a lease with all downstream peers the first time, and only the changes afterwards."""
    if announced is None:
        return methods.Lease(index, sorted(below))
    return methods.Lease(index, None, sorted(below - announced), sorted(announced - below))
