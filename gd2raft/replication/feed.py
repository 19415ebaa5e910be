"""The feed: what this peer has applied, sent on to the peers that follow it, with the pool's soft
state beside it.

Entries are encoded once for all subscribers. A subscriber resumes from its index; one that is too
far behind is told to fetch a snapshot; one that is too slow is dropped and comes back. Voters
subscribe without entries, for the soft state and the lease.
"""

from __future__ import annotations

import asyncio
import math
from collections import deque
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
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
"""So often a follower is told that nothing changed: it gives a silent upstream up after
SILENCE_MAX_S (follower.py).
"""
LARGE_POOL = 250
"""With more online, who came and went is told no more often than that, or with entries: while a
thousand start, somebody comes all the time.
"""
RATE_FREE, RATE_OF_POOL = 10, 2500.0
"""Up to so many publications in a second each goes out at once, but no more than make so many
wake-ups in the whole pool.
"""
PAUSE_EACH_S, PAUSE_OF_POOL_S, PAUSE_MAX_S = 0.01, 0.0012, 1.2
"""Above that the entries of so much time for each follower, or for each peer online, go out
together: a thousand peers then wake up every
1.2 s, whoever feeds them, and are not far behind."""
PARTS = 20
"""Not to all followers at the same moment: they have their turn in at most so many parts, one after
the other within that time.
"""
HOLD_S, HELD_BYTES = 1.0, 64 * 1024
"""So long entries are held back for the end of a transaction; a step takes so much of them along."""
CATCH_UP_PAUSE_S = 0.02
RUN_LEAST = 8
"""So many entries are sent as a run: packed once for all, for whoever gets them and for their log
files.
"""

State = tuple[str, int, bool, Sequence[str], int]
"""Leader, term, quorum, voters, depth: see services.PoolState."""

log = structlog.get_logger("feed")


class Source(Protocol):
    """Where entries come from."""

    def entries_after(self, index: int, bytes_max: int, /) -> Sequence[Entry] | None: ...


class News(msgspec.Struct, frozen=True):
    """The pool's soft state at a moment, `messages`: as it is said to each follower who has to be
    told.
    """

    now: float
    told: tuple[object, ...]
    online: frozenset[str]
    messages: dict[Connection, Notice] = {}


class Subscriber(msgspec.Struct, kw_only=True, eq=False):
    connection: Connection
    peer_id: str
    entries: bool
    runs: bool = False
    """Whether it knows follow.run: older daemons don't."""
    number: int = 0
    """How many came before it: says when its turn is, see PARTS."""
    index: int = 0
    live: bool = False
    told_online: frozenset[str] | None = None
    told: tuple[object, ...] = ()
    heard_at: float = 0.0
    """When something was sent to it last: entries without news say, too, that all else is as it was.
    """

    def was_told(self, news: News) -> None:
        self.told_online = news.online
        self.told = news.told
        self.heard_at = news.now


class Member(Membership, Protocol):
    def soft_state(self) -> State:
        """What followers are told of the pool beside its log."""
        ...


class Feed(Worker):
    """One per pool that the peer is in."""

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
        self._held = False  # the timer runs only because of an unfinished transaction
        # whose turn it was last, and of how many
        self._part = 0
        self._parts = 1
        self._came = 0

    async def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        await cancel_tasks(*self._tasks, self._task)
        for subscriber in list(self._subscribers.values()):
            await subscriber.connection.close("this peer leaves the pool or stops")
        self._subscribers.clear()

    @property
    def is_followed(self) -> bool:
        return bool(self._subscribers)

    @property
    def followers(self) -> list[str]:
        return sorted({s.peer_id for s in self._subscribers.values()})

    def subscribe(
        self, connection: Connection, peer_id: str, index: int, *, entries: bool, runs: bool = True
    ) -> None:
        """Take a follower on; entries after `index` follow, many at once as `runs` if it knows them."""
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
        if entries:
            self._tasks.spawn(self._catch_up(subscriber))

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
        """The peer is no member any more."""
        for connection, subscriber in list(self._subscribers.items()):
            if subscriber.peer_id == peer_id:
                self.unsubscribe(connection)
                self._tasks.spawn(connection.close("not a member of the pool any more"))

    def send_away(self, peer_id: str) -> None:
        """It shall follow somebody else, and counts as online for a whole lease on its way there."""
        for connection, subscriber in list(self._subscribers.items()):
            if subscriber.peer_id == peer_id:
                del self._subscribers[connection]
                self._liveness.lease(peer_id, None, self._now())
                self._tasks.spawn(connection.close("too many followers: follow your own upstream"))

    # entries

    def publish(self, entries: Sequence[Entry], *, unfinished: bool = False) -> None:
        """New entries were applied here: on to everyone who is up to date. (Others get them when
        they catch up.)

        `unfinished`: they are of a transaction that goes on, and of little use before its end, when
        all of it goes out together: one wake-up for each peer, not one for each commit. Nobody is
        kept waiting for long, nor for anybody else's end.
        """
        # Not a count of them: the leader does this for every commit, and mostly the first one is up
        # to date.
        if not entries or not any(s.live for s in self._subscribers.values()):
            return
        self._gathered += entries
        if unfinished:
            if self._timer is None:
                self._held = True
                self._timer = asyncio.get_running_loop().call_later(HOLD_S, self._publish_gathered)
            return
        # by whoever feeds this peer: once is enough
        gathered_before = len(entries) > 1 and self._member.soft_state()[4] > 0
        # The rate is also of what is gathered: else ten would go out at once after each pause.
        if gathered_before or self._few(self._rate.note(self._now())):
            self._publish_gathered()
        elif self._timer is None or self._held:
            self._stop_timer()
            self._next_part()

    def held_back(self) -> list[methods.FrameMessage]:
        """The log entries that are held back, for a peer that needs them before the command ends.

        Not when it is much: whoever lacks it can ask for it.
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
        """Whether so many publications in a second may each wake everybody up."""
        return rate <= RATE_FREE and rate <= max(1.0, RATE_OF_POOL / len(self._member.online()))

    def _next_part(self) -> None:
        """When the next ones have their turn: each has one within the pause."""
        live = len(self._live())
        self._parts = max(1, min(PARTS, live))
        pause_s = min(
            PAUSE_MAX_S, max(live * PAUSE_EACH_S, len(self._member.online()) * PAUSE_OF_POOL_S)
        )
        self._timer = asyncio.get_running_loop().call_later(
            pause_s / self._parts, self._publish_to_part
        )

    def _publish_to_part(self) -> None:
        """To those whose turn it is, and so on until everybody has all."""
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
        alike: dict[int, list[Subscriber]] = {}  # by what they have: mostly all the same
        for subscriber in to:
            alike.setdefault(subscriber.index, []).append(subscriber)
        for index, subscribers in alike.items():
            self._send_after(index, subscribers)

    def _send_after(self, index: int, to: Sequence[Subscriber]) -> None:
        """What is gathered after an entry, in messages of a size that their readers take."""
        gathered = [entry for entry in self._gathered if entry.index > index]
        while gathered:
            size = count = 0
            while count < len(gathered) and (
                not count or size + len(gathered[count].command) <= BATCH_BYTES
            ):
                size += len(gathered[count].command)
                count += 1
            entries, gathered = gathered[:count], gathered[count:]
            # some may have been too slow
            left = {s.connection: s for s in to if s.connection in self._subscribers}
            encoded = Encoded(entries)
            news = self._news({} if gathered else left, math.inf, 0.0)  # with the last of them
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
                        subscriber.was_told(news)

    def _send(self, subscriber: Subscriber, index: int, *encoded: Notice) -> bool:
        """Entries up to `index`, and what is to go with them: in one piece, for one wake-up."""
        if subscriber.connection.notify_encoded(*encoded):
            subscriber.index = index
            return True
        log.warning(
            "a follower is too slow, dropping it",
            peer=subscriber.peer_id,
            pending=subscriber.connection.pending_bytes,
        )
        self.unsubscribe(subscriber.connection)
        self._tasks.spawn(subscriber.connection.close("too slow for the feed; resume"))
        return False

    async def _catch_up(self, subscriber: Subscriber) -> None:
        while not subscriber.connection.closed and subscriber.connection in self._subscribers:
            if subscriber.connection.pending_bytes > BATCH_BYTES:
                await asyncio.sleep(CATCH_UP_PAUSE_S)
                continue
            entries = self._source.entries_after(subscriber.index, BATCH_BYTES)
            if entries is None:  # compacted while it was catching up
                self.unsubscribe(subscriber.connection)
                await subscriber.connection.close("too far behind: fetch a snapshot")
                return
            if not entries:
                # no await since entries_after: nothing was applied in between
                subscriber.live = True
                return
            self._send(subscriber, entries[-1].index, Encoded(entries).for_one(subscriber))
            await asyncio.sleep(0)

    # soft state

    async def _run(self) -> None:
        """The heartbeat. Stands still while nobody follows."""
        while True:
            await self._followed.wait()
            await asyncio.sleep(STATE_EVERY_S)
            self.tell_all()
            self._resume_left_behind()
            if not self._subscribers:
                self._followed.clear()

    def _resume_left_behind(self) -> None:
        """A snapshot that this peer installs passes no entries on. In a pool at rest its followers
        would not notice the gap, and serve the old state until the next change.
        """
        if not self._gathered:
            for subscriber in self._live():
                if self._source.entries_after(subscriber.index, 1) is None:
                    subscriber.live = False
                    self._tasks.spawn(self._catch_up(subscriber))

    def tell_all(self) -> None:
        """What is news to a follower, and to whom nothing was said for so long that nothing is new."""
        if self._subscribers:
            at_rest_s = STATE_AT_REST_S - STATE_LATE_S
            news = self._news(
                self._subscribers,
                at_rest_s,
                at_rest_s if len(self._member.online()) > LARGE_POOL else 0.0,
            )
            for connection, message in news.messages.items():
                if connection.notify_encoded(message):
                    self._subscribers[connection].was_told(news)

    def _news(
        self, followers: Mapping[Connection, Subscriber], older_s: float, moved_s: float
    ) -> News:
        """What is to be said to whom of them: if there is news, or when nothing was said to it for
        `older_s`; `moved_s` if the news are only who came and went, or that an election has begun:
        its result follows in a moment.
        """
        now, online, state = self._now(), self._member.online(), self._member.soft_state()
        news = News(now, state, online)
        leader, _, quorum, _, _ = state
        changed_s = moved_s if quorum and not leader else 0.0
        # by what was told before: mostly one for all
        encoded: dict[frozenset[str] | None, Notice] = {}
        for connection, subscriber in followers.items():
            silent_s = now - subscriber.heard_at
            # a thousand ids: compared once, not for ever
            if subscriber.told_online is not online and subscriber.told_online == online:
                subscriber.told_online = online
            if (
                (subscriber.told != state and silent_s >= changed_s)
                or silent_s >= older_s
                or (subscriber.told_online is not online and silent_s >= moved_s)
            ):
                told = subscriber.told_online
                if told not in encoded:
                    encoded[told] = encode_notify(
                        methods.FOLLOW_STATE, state_message(state, told, online)
                    )
                news.messages[connection] = encoded[told]
        return news


class Rate:
    """How many times something happened in the last second."""

    def __init__(self) -> None:
        self._times: deque[float] = deque(maxlen=RATE_FREE + 1)

    def note(self, now: float) -> int:
        """It happens now: how often in the last second, this time included (at most RATE_FREE + 1)."""
        self._times.append(now)
        while self._times[0] < now - 1.0:
            self._times.popleft()
        return len(self._times)


def state_message(
    state: State, told: frozenset[str] | None, online: frozenset[str]
) -> methods.PoolState:
    """The whole for one who was told nothing yet, else what changed."""
    leader, term, quorum, voters, depth = state
    if told is None:
        return methods.PoolState(leader, term, quorum, list(voters), sorted(online), depth=depth)
    return methods.PoolState(
        leader,
        term,
        quorum,
        list(voters),
        None,
        sorted(online - told),
        sorted(told - online),
        depth,
    )


class Encoded:
    """Entries for any number of followers, each form made at most once."""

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


def message_of(entries: Sequence[Entry]) -> methods.Frames:
    """Log entries as a message, in which they are called `frames`."""
    return methods.Frames([methods.FrameMessage(e.command, e.index, e.term) for e in entries])
