"""The feed sends the entries that this peer has applied, and the pool's soft state, to followers.

Entries are encoded once for all subscribers. A subscriber resumes from its own index. If it is too
far behind, it must fetch a log snapshot. If it is too slow, it is disconnected and reconnects.
Voters subscribe only for the soft state and the lease, and receive no entries.
"""

import asyncio
import math
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import cached_property
from itertools import takewhile
from typing import Protocol

import msgspec
import structlog

from gd2raft.core.pool.liveness import Liveness
from gd2raft.membership import Membership
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.wire import Notice, encode_notify
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.wal import pack
from gd2raft.tasks import Tasks, Worker, cancel_tasks, loop_time

BATCH_BYTES = 512 * 1024
STATE_EVERY_S, STATE_LATE_S = 1.0, 0.05
STATE_AT_REST_S = 2.0
"""Interval between idle heartbeats.

A follower abandons a silent upstream after SILENCE_MAX_S (see follower.py).
"""
LARGE_POOL = 250
"""Number of online peers above which changes to the online set are rate limited.

They are then sent only with entries or at the idle heartbeat interval. While a thousand peers
start, the set changes constantly.
"""
RATE_FREE, RATE_OF_POOL = 10, 2500.0
"""Limits for publishing immediately: publications per second, and the wake-ups per second that
they cause in the whole pool.
"""
PAUSE_EACH_S, PAUSE_OF_POOL_S, PAUSE_MAX_S = 0.01, 0.0012, 1.2
"""The batching interval above those limits: time per follower, time per online peer, and maximum.

In a pool of a thousand, each peer wakes up every 1.2 s, whichever peer feeds it, and stays nearly
up to date.
"""
PARTS = 20
"""Maximum number of groups of followers, which are served in turn during the batching interval."""
HOLD_S, HELD_BYTES = 1.0, 64 * 1024
"""How long entries wait for the end of a transaction, and how many bytes of them a step carries.

A larger entry travels only down the tree, and at once. The leader could not send it to each of a
thousand peers in time.
"""
CATCH_UP_PAUSE_S = 0.02
RUN_LEAST = 8
"""Minimum number of entries that are sent as a run.

A run is packed once, and its receivers can write it to their log files in the same form.
"""

State = tuple[str, int, bool, Sequence[str], int, list[str] | None]
"""Leader, term, quorum, voters, depth and troubled voters. See methods.PoolState."""

log = structlog.get_logger("feed")


class Source(Protocol):
    """The log from which the feed reads entries."""

    def entries_after(self, index: int, bytes_max: int, /) -> Sequence[Entry] | None: ...


class News(msgspec.Struct, frozen=True):
    """The pool's soft state at one moment, with a message for each follower that needs one."""

    now: float
    announced: tuple[object, ...]
    online: frozenset[str]
    messages: dict[Connection, Notice] = {}


class Subscriber(msgspec.Struct, kw_only=True, eq=False):
    connection: Connection
    peer_id: str
    entries: bool
    runs: bool = False
    """Whether the follower supports follow.run. A guest may not."""
    number: int = 0
    """Position in the order of subscription, which determines the follower's group (see PARTS)."""
    index: int = 0
    live: bool = False
    verified: bool = True
    announced_online: frozenset[str] | None = None
    announced: tuple[object, ...] = ()
    heard_at: float = 0.0
    """Time of the last message to the follower.

    Entries that are sent without a state message also confirm that the soft state is unchanged.
    """

    def record_announcement(self, news: News) -> None:
        self.announced_online = news.online
        self.announced = news.announced
        self.heard_at = news.now


class Member(Membership, Protocol):
    def soft_state(self) -> State:
        """Return the pool's soft state, which followers receive in addition to the log."""
        ...


class Feed(Worker):
    """Sends entries and soft state to followers. A new feed is created for each pool joined."""

    task_name = "feed heartbeat"

    def __init__(self, member: Member, source: Source, liveness: Liveness) -> None:
        self._member = member
        self._source = source
        self._liveness = liveness
        self._subscribers: dict[Connection, Subscriber] = {}
        self._tasks = Tasks()
        self._followed = asyncio.Event()
        self._now = loop_time
        self._rate = Rate()
        self._gathered: list[Entry] = []
        self._timer: asyncio.TimerHandle | None = None
        self._held = False  # True if the timer runs only because of an unfinished transaction.
        # The group of followers that was served last, and the number of groups.
        self._part = 0
        self._parts = 1
        self._came = 0

    async def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        await cancel_tasks(*self._tasks, self._task)
        for subscriber in list(self._subscribers.values()):
            await subscriber.connection.close("this peer is stopping or leaving the pool")
        self._subscribers.clear()

    @property
    def is_followed(self) -> bool:
        return bool(self._subscribers)

    @property
    def followers(self) -> list[str]:
        return sorted({s.peer_id for s in self._subscribers.values()})

    @property
    def busy_followers(self) -> set[str]:
        """Return the followers whose connection also carries a call, such as a step."""
        return {s.peer_id for each, s in self._subscribers.items() if each.calls_in_progress}

    def subscribe(
        self,
        connection: Connection,
        peer_id: str,
        index: int,
        *,
        entries: bool,
        runs: bool = True,
        verify: Callable[[], Awaitable[bool]] | None = None,
    ) -> None:
        """Register a follower and, if it wants entries, send it those after `index`.

        `runs` is true if the follower accepts many entries packed into a run. A follower that is
        ahead of this peer gets no entries until `verify` has confirmed that it has the same history.
        """
        subscriber = Subscriber(
            connection=connection,
            peer_id=peer_id,
            entries=entries,
            runs=runs,
            number=self._came,
            index=index,
        )
        self._came += 1
        self._subscribers[connection] = subscriber
        self._followed.set()
        self._liveness.follows(peer_id, self._now())
        self.tell_all()
        if verify is not None:
            subscriber.verified = False
            self._tasks.spawn(self._catch_up_if(verify, subscriber))
        elif entries:
            self._tasks.spawn(self._catch_up(subscriber))

    def is_verified(self, connection: Connection) -> bool:
        """Return whether a follower that has this peer's history is subscribed on the connection."""
        subscriber = self._subscribers.get(connection)
        return subscriber is not None and subscriber.verified

    def unsubscribe(self, connection: Connection) -> None:
        subscriber = self._subscribers.pop(connection, None)
        if subscriber is not None and all(
            s.peer_id != subscriber.peer_id for s in self._subscribers.values()
        ):
            self._liveness.lost(subscriber.peer_id, self._now())

    def lease(self, connection: Connection, lease: methods.Lease) -> None:
        if (subscriber := self._subscribers.get(connection)) is not None:
            self._liveness.lease(
                subscriber.peer_id, lease.below, self._now(), came=lease.came, went=lease.went
            )

    def drop(self, peer_id: str) -> None:
        """Disconnect a peer that is no longer a member of the pool."""
        for connection, subscriber in list(self._subscribers.items()):
            if subscriber.peer_id == peer_id:
                self.unsubscribe(connection)
                self._tasks.spawn(connection.close("the follower is no longer a pool member"))

    def send_away(self, peer_id: str) -> None:
        """Disconnect a follower so that it moves to another upstream.

        The follower is considered online for one full lease while it moves.
        """
        for connection, subscriber in list(self._subscribers.items()):
            if subscriber.peer_id == peer_id:
                del self._subscribers[connection]
                self._liveness.lease(peer_id, None, self._now())
                self._tasks.spawn(
                    connection.close(
                        "this peer already sends its log to too many followers: connect to your "
                        "assigned upstream peer"
                    )
                )

    # Entries

    def publish(
        self, entries: Sequence[Entry], *, unfinished: bool = False, awaited: bool = False
    ) -> None:
        """Send newly applied entries to the followers that are up to date.

        The other followers receive them when they catch up.

        `unfinished` means that the entries can wait, usually because they belong to a running
        transaction. They are held back so that each peer wakes up once per transaction instead
        of once per commit. They are held for at most HOLD_S and never delay a finished transaction.

        `awaited` entries are sent at once, because their commit is answered only after they arrive.
        """
        # `any` is cheaper than counting. The leader runs this for every commit, and the first
        # follower is usually up to date.
        if not entries or not any(s.live for s in self._subscribers.values()):
            return
        self._gathered += entries
        if unfinished and not awaited and not any(map(_is_large, entries)):
            if self._timer is None:
                self._held = True
                self._timer = asyncio.get_running_loop().call_later(HOLD_S, self._publish_gathered)
            return
        # If the upstream has already batched these entries, do not delay them again.
        gathered_before = len(entries) > 1 and self._member.soft_state()[4] > 0
        # The rate includes batched publications. Otherwise ten would be sent immediately after
        # each pause.
        if awaited or gathered_before or self._few(self._rate.note(self._now())):
            self._publish_gathered()
        elif self._timer is None or self._held:
            self._stop_timer()
            self._next_part()

    def held_back(self) -> list[methods.FrameMessage]:
        """Return the held-back log entries, for a peer that needs them before the command ends.

        Return nothing if they are too many or too large. A peer that lacks them can fetch them.
        """
        held = (
            self._gathered if self._held and len(self._gathered) <= methods.STEP_ENTRIES_MAX else []
        )
        return (
            message_of(held).frames
            if sum([len(entry.command) for entry in held]) <= HELD_BYTES
            else []
        )

    def _few(self, rate: int) -> bool:
        """Return whether `rate` per second is low enough to send each publication immediately."""
        return rate <= RATE_FREE and rate <= max(1.0, RATE_OF_POOL / len(self._member.online()))

    def _next_part(self) -> None:
        """Schedule the next group of followers, so that every group is served once per interval."""
        live = len(self._live())
        self._parts = max(1, min(PARTS, live))
        pause_s = min(
            PAUSE_MAX_S, max(live * PAUSE_EACH_S, len(self._member.online()) * PAUSE_OF_POOL_S)
        )
        self._timer = asyncio.get_running_loop().call_later(
            pause_s / self._parts, self._publish_to_part
        )

    def _publish_to_part(self) -> None:
        """Send the batch to the next group, and repeat until every follower is up to date."""
        self._part = (self._part + 1) % self._parts
        self._timer = None
        self._send_gathered([s for s in self._live() if s.number % self._parts == self._part])
        least = min([s.index for s in self._live()], default=math.inf)
        self._gathered = [entry for entry in self._gathered if entry.index > least]
        if self._gathered:
            self._next_part()

    def _publish_gathered(self) -> None:
        self._stop_timer()
        self._send_gathered(self._live())
        self._gathered = []

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._held = False
        self._timer = None

    def _live(self) -> list[Subscriber]:
        return [s for s in self._subscribers.values() if s.live]

    def _send_gathered(self, to: Iterable[Subscriber]) -> None:
        alike: dict[int, list[Subscriber]] = {}  # By index, which is usually the same for all.
        for subscriber in to:
            alike.setdefault(subscriber.index, []).append(subscriber)
        for index, subscribers in alike.items():
            self._send_after(index, subscribers)

    def _send_after(self, index: int, to: Sequence[Subscriber]) -> None:
        """Send the batched entries after `index`, split into messages of an acceptable size."""
        gathered = [entry for entry in self._gathered if entry.index > index]
        while gathered:
            size = count = 0
            while count < len(gathered) and (
                not count or size + len(gathered[count].command) <= BATCH_BYTES
            ):
                size += len(gathered[count].command)
                count += 1
            entries, gathered = gathered[:count], gathered[count:]
            # Some followers may have been dropped for being too slow.
            left = {s.connection: s for s in to if s.connection in self._subscribers}
            encoded = Encoded(entries)
            # The soft state accompanies only the last message.
            news = self._news({} if gathered else left, math.inf, 0.0)
            for connection, subscriber in left.items():
                message = news.messages.get(connection)
                if self._send(
                    subscriber,
                    entries[-1].index,
                    encoded.for_one(subscriber),
                    *([message] if message else []),
                ):
                    subscriber.heard_at = news.now
                    if message:
                        subscriber.record_announcement(news)

    def _send(self, subscriber: Subscriber, index: int, *encoded: Notice) -> bool:
        """Send the entries up to `index` and any state message in one write, for one wake-up."""
        if subscriber.connection.notify_encoded(*encoded):
            subscriber.index = index
            return True
        log.warning(
            "disconnecting a peer that reads replicated changes too slowly; if this repeats, "
            "check its load and network",
            peer=subscriber.peer_id,
            pending=subscriber.connection.pending_bytes,
        )
        self.unsubscribe(subscriber.connection)
        self._tasks.spawn(
            subscriber.connection.close(
                "the receiving peer is too slow for the feed of changes: reconnect to resume"
            )
        )
        return False

    async def _catch_up_if(
        self, verify: Callable[[], Awaitable[bool]], subscriber: Subscriber
    ) -> None:
        if await verify():
            subscriber.verified = True
            await self._catch_up(subscriber)
        else:
            self.unsubscribe(subscriber.connection)
            await subscriber.connection.close("the follower has entries that this peer lacks")

    async def _catch_up(self, subscriber: Subscriber) -> None:
        while not subscriber.connection.closed and subscriber.connection in self._subscribers:
            if subscriber.connection.pending_bytes > BATCH_BYTES:
                await asyncio.sleep(CATCH_UP_PAUSE_S)
                continue
            entries = self._source.entries_after(subscriber.index, BATCH_BYTES)
            if entries is None:  # The log was compacted while the follower was catching up.
                self.unsubscribe(subscriber.connection)
                await subscriber.connection.close(
                    "the receiving peer is too far behind: it must fetch a snapshot of the log"
                )
                return
            if not entries:
                # There was no await since entries_after, so nothing was applied in between.
                subscriber.live = True
                return
            self._send(subscriber, entries[-1].index, Encoded(entries).for_one(subscriber))
            await asyncio.sleep(0)

    # Soft state

    async def _run(self) -> None:
        """Send heartbeats for as long as this peer has followers."""
        while True:
            await self._followed.wait()
            self._liveness.sleeps(self._now(), self._now() + STATE_EVERY_S)
            await asyncio.sleep(STATE_EVERY_S)
            self._liveness.sleeps(self._now(), math.inf)
            self.tell_all()
            self._resume_left_behind()
            if not self._subscribers:
                self._followed.clear()

    def _resume_left_behind(self) -> None:
        """Restart the catch-up of followers that were left behind by a log snapshot.

        Installing a log snapshot publishes no entries. In an idle pool, the followers would not
        notice the gap and would serve the old state until the next change.
        """
        if not self._gathered:
            for subscriber in self._live():
                if self._source.entries_after(subscriber.index, 1) is None:
                    subscriber.live = False
                    self._tasks.spawn(self._catch_up(subscriber))

    def tell_all(self) -> None:
        """Send the soft state to each follower whose copy is outdated or whose heartbeat is due."""
        if self._subscribers:
            at_rest_s = STATE_AT_REST_S - STATE_LATE_S
            news = self._news(
                self._subscribers,
                at_rest_s,
                at_rest_s if len(self._member.online()) > LARGE_POOL else 0.0,
            )
            for connection, message in news.messages.items():
                if connection.notify_encoded(message):
                    self._subscribers[connection].record_announcement(news)

    def _news(
        self, followers: Mapping[Connection, Subscriber], older_s: float, moved_s: float
    ) -> News:
        """Build a state message for each follower that needs one.

        A follower needs one if the state has changed or nothing was sent to it for `older_s`.
        Two kinds of change wait until nothing was sent for `moved_s`: a change to the online set,
        and the start of an election, whose result follows shortly.
        """
        now, online, state = self._now(), self._member.online(), self._member.soft_state()
        news = News(now, state, online)
        leader, _, quorum, *_ = state
        changed_s = moved_s if quorum and not leader else 0.0
        # Keyed by the online set that the follower last received. Usually one message serves all.
        encoded: dict[frozenset[str] | None, Notice] = {}
        for connection, subscriber in followers.items():
            silent_s = now - subscriber.heard_at
            # Share equal sets, so that a thousand ids are compared only once.
            if subscriber.announced_online is not online and subscriber.announced_online == online:
                subscriber.announced_online = online
            if (
                (subscriber.announced != state and silent_s >= changed_s)
                or silent_s >= older_s
                or (subscriber.announced_online is not online and silent_s >= moved_s)
            ):
                announced = subscriber.announced_online
                if announced not in encoded:
                    encoded[announced] = encode_notify(
                        methods.FOLLOW_STATE, state_message(state, announced, online)
                    )
                news.messages[connection] = encoded[announced]
        return news


class Rate:
    """Counts the events of the last second."""

    def __init__(self) -> None:
        self._times: deque[float] = deque(maxlen=RATE_FREE + 1)

    def note(self, now: float) -> int:
        """Record an event and return the count for the last second (at most RATE_FREE + 1)."""
        self._times.append(now)
        while self._times[0] < now - 1.0:
            self._times.popleft()
        return len(self._times)


def state_message(
    state: State, announced: frozenset[str] | None, online: frozenset[str]
) -> methods.PoolState:
    """Build a state message with the full online set the first time, and its changes afterwards."""
    leader, term, quorum, voters, depth, troubled = state
    if announced is None:
        return methods.PoolState(
            leader, term, quorum, list(voters), sorted(online), depth=depth, troubled=troubled
        )
    return methods.PoolState(
        leader,
        term,
        quorum,
        list(voters),
        None,
        sorted(online - announced),
        sorted(announced - online),
        depth,
        troubled,
    )


class Encoded:
    """Encodes entries for any number of followers, building each format at most once."""

    def __init__(self, entries: Sequence[Entry]) -> None:
        self._entries = entries

    def for_one(self, subscriber: Subscriber) -> Notice:
        return self._run if subscriber.runs and self._is_run else self._one_by_one

    @cached_property
    def _is_run(self) -> bool:
        first, last, more = self._entries[0], self._entries[-1], len(self._entries) - 1
        return more + 1 >= RUN_LEAST and (last.index, last.term) == (first.index + more, first.term)

    @cached_property
    def _run(self) -> Notice:
        return encode_notify(methods.FOLLOW_RUN, methods.Run(pack(self._entries)))

    @cached_property
    def _one_by_one(self) -> Notice:
        return encode_notify(methods.FOLLOW_FRAMES, message_of(self._entries))


def fetchable(source: Source, index: int) -> list[Entry]:
    """Return the entries after `index` that a peer may fetch without waiting for its feed."""
    entries = source.entries_after(index, BATCH_BYTES) or []
    return list(takewhile(lambda entry: not _is_large(entry), entries))


def _is_large(entry: Entry) -> bool:
    return len(entry.command) > HELD_BYTES


def message_of(entries: Sequence[Entry]) -> methods.Frames:
    """Wrap log entries in a message. The wire protocol calls them `frames`."""
    return methods.Frames([methods.FrameMessage(e.command, e.index, e.term) for e in entries])
