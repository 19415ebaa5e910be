"""The feed: what it sends to followers, and how it batches under load."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from bench.simulation.memberships import KnownPool
from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.monitoring import conditions
from gd2raft.core.pool.liveness import LOST_GRACE_S, Liveness
from gd2raft.core.pool.membership import FAN_OUT
from gd2raft.log_shipping import fan_out
from gd2raft.log_shipping.feed import (
    BATCH_BYTES,
    HELD_BYTES,
    LARGE_POOL,
    PARTS,
    RATE_FREE,
    RATE_OF_POOL,
    RUN_LEAST,
    STATE_AT_REST_S,
    Feed,
    Rate,
    fetchable,
    state_message,
)
from gd2raft.log_shipping.follower import lease_message
from gd2raft.peers.pool_switch import can_wait, leaves_open
from gd2raft.rpc import methods, wire
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.wal import unpack
from gd2raft.store.watch import History

pytestmark = pytest.mark.fast

STATE = ("leader", 3, True, ("leader",), 0, None)
DEADLINE_S = 10.0


class FakeConnection:
    """A connection to a follower that records the decoded messages."""

    def __init__(self, peer_id: str) -> None:
        self.peer = SimpleNamespace(peer_id=peer_id)
        self.closed = False
        self.pending_bytes = self.calls_in_progress = 0
        self.entries: list[list[int]] = []
        self.states: list[methods.PoolState] = []
        self.calls = self.runs = 0

    def notify_encoded(self, *notices: wire.Notice) -> bool:
        self.calls += 1
        for frame in [wire.decode(notice.frame[4:]) for notice in notices]:
            assert isinstance(frame, wire.Notify)
            if frame.method == methods.FOLLOW_FRAMES.number:
                self.entries.append(
                    [f.index for f in methods.FOLLOW_FRAMES.decode_request(frame.body).frames]
                )
            elif frame.method == methods.FOLLOW_RUN.number:
                self.runs += 1
                self.entries.append(
                    [f.index for f in unpack(methods.FOLLOW_RUN.decode_request(frame.body).payload)]
                )
            else:
                self.states.append(methods.FOLLOW_STATE.decode_request(frame.body))
        return True

    async def close(self, why: str) -> None:
        self.closed = True


class Source:
    """A log whose entries are all committed."""

    def __init__(self) -> None:
        self.entries: list[Entry] = []

    def add(self) -> list[Entry]:
        self.entries.append(Entry(b"\x01x", len(self.entries) + 1, 1))
        return self.entries[-1:]

    def entries_after(self, index: int, bytes_max: int) -> list[Entry]:
        return self.entries[index:]


class Leader(KnownPool):
    def soft_state(self) -> Any:
        return STATE


def with_feed(test: Any) -> Any:
    def run() -> None:
        async def body() -> None:
            source, online = Source(), {"leader"}
            feed = Feed(Leader("leader", None, peers=online), source, Liveness("leader"))
            try:
                await test(feed, source, online)
            finally:
                await feed.close()

        asyncio.run(body())

    run.__name__ = test.__name__
    return run


async def live(feed: Feed, *names: str) -> list[FakeConnection]:
    lines = [FakeConnection(name) for name in names]
    for line in lines:
        feed.subscribe(line, line.peer.peer_id, 0, entries=True)  # type: ignore[arg-type]
    async with asyncio.timeout(DEADLINE_S):
        while not all(s.live for s in feed._subscribers.values()):  # noqa: ASYNC110
            await asyncio.sleep(0)
    return lines


@with_feed
async def test_an_occasional_change_is_sent_at_once(
    feed: Feed, source: Source, online: set[str]
) -> None:
    (line,) = await live(feed, "a")
    for _ in range(RATE_FREE):
        feed.publish(source.add())
    assert line.entries == [[n] for n in range(1, RATE_FREE + 1)]


@with_feed
async def test_frequent_changes_are_batched_without_loss_or_duplicates(
    feed: Feed, source: Source, online: set[str]
) -> None:
    early, _ = await live(feed, "a", "b")
    for _ in range(RATE_FREE + 30):
        feed.publish(source.add())
    (late,) = [line for line in await live(feed, "c") if line.peer.peer_id == "c"]
    async with asyncio.timeout(DEADLINE_S):
        while feed._timer is not None:  # noqa: ASYNC110
            await asyncio.sleep(0.005)
    everything = list(range(1, RATE_FREE + 31))
    for line in (early, late):
        assert [n for message in line.entries for n in message] == everything
    assert len(early.entries) == RATE_FREE + 1, "the entries over the rate were not gathered"


@with_feed
async def test_a_batch_from_upstream_is_not_delayed_again(
    feed: Feed, source: Source, online: set[str]
) -> None:
    """Otherwise a follower two hops away would lag twice as much."""
    (line,) = await live(feed, "a")
    feed._member.soft_state = lambda: (*STATE[:4], 1, None)
    for _ in range(RATE_FREE + 1):
        feed.publish(source.add())
    assert len(line.entries) == RATE_FREE, "one by one they are gathered here, too"
    feed.publish([*source.add(), *source.add()])
    assert line.entries[-1] == [RATE_FREE + 1, RATE_FREE + 2, RATE_FREE + 3]
    feed._member.soft_state = lambda: STATE
    feed.publish([*source.add(), *source.add()])
    assert len(line.entries) == RATE_FREE + 1, "a voter's entries come as they are committed"


@with_feed
async def test_batching_continues_after_a_pause_while_the_rate_stays_high(
    feed: Feed, source: Source, online: set[str]
) -> None:
    """With a thousand peers the pause is one second.

    If only sent changes counted towards the rate, ten changes would be sent singly after each
    pause.
    """
    clock = 100.0
    feed._now = lambda: clock  # type: ignore[method-assign]
    (line,) = await live(feed, "a")
    for number in range(60):  # 50 a second
        clock = 100.0 + number / 50
        feed.publish(source.add())
    assert len(line.entries) == RATE_FREE
    feed._publish_gathered()  # the pause is over
    for number in range(60, 65):
        clock = 100.0 + number / 50
        feed.publish(source.add())
    assert [len(entries) for entries in line.entries] == [1] * RATE_FREE + [60 - RATE_FREE]


@with_feed
async def test_each_follower_gets_one_batch_per_pause_at_staggered_times(
    feed: Feed, source: Source, online: set[str]
) -> None:
    """Otherwise all learners on one machine or switch would do the same work at the same moment."""
    lines = await live(feed, *(f"p{number}" for number in range(2 * PARTS)))
    for _ in range(RATE_FREE + 5):
        feed.publish(source.add())
    feed._timer.cancel()  # type: ignore[union-attr]
    for turn in range(PARTS):
        served = [line for line in lines if len(line.entries) > RATE_FREE]
        assert len(served) == 2 * turn
        if turn == 1:
            feed.publish(source.add())
        feed._publish_to_part()
        feed._timer.cancel()  # type: ignore[union-attr]
    early, late = ([*range(RATE_FREE + 1, RATE_FREE + last)] for last in (6, 7))
    assert sorted(line.entries[-1] for line in lines) == [early] * 2 + [late] * (2 * PARTS - 2)
    feed._publish_to_part()
    assert feed._timer is None, "everybody has all"
    assert all(
        [n for message in line.entries for n in message] == [*range(1, RATE_FREE + 7)]
        for line in lines
    )


@with_feed
async def test_after_a_burst_a_single_change_is_sent_at_once_again(
    feed: Feed, source: Source, online: set[str]
) -> None:
    """This must hold while the last batch is still being sent, or one change a second is always
    late.
    """
    clock = 100.0
    feed._now = lambda: clock  # type: ignore[method-assign]
    online |= {f"x{number}" for number in range(1000)}
    lines = await live(feed, *(f"p{number}" for number in range(40)))
    for _ in range(30):
        feed.publish(source.add())
    feed._publish_to_part()
    clock += 1.1
    feed.publish(source.add())
    assert (
        all([n for message in line.entries for n in message] == [*range(1, 32)] for line in lines)
        and feed._timer is None
    )


@with_feed
async def test_a_follower_dropped_as_too_slow_receives_nothing_more(
    feed: Feed, source: Source, online: set[str]
) -> None:
    (line,) = await live(feed, "a")
    sent: list[int] = []
    line.notify_encoded = lambda *notices: bool(sent.append(len(notices)))  # type: ignore[method-assign, func-returns-value]
    feed.publish([Entry(b"\x01\x01" + bytes(BATCH_BYTES), number, 1) for number in (1, 2, 3)])
    assert len(sent) == 1 and not feed.followers


@with_feed
async def test_a_follower_of_an_older_version_gets_the_same_entries_one_by_one(
    feed: Feed, source: Source, online: set[str]
) -> None:
    new, old = FakeConnection("new"), FakeConnection("old")
    for _ in range(RUN_LEAST):
        source.add()
    feed.subscribe(new, "new", 0, entries=True)  # type: ignore[arg-type]
    feed.subscribe(old, "old", 0, entries=True, runs=False)  # type: ignore[arg-type]
    async with asyncio.timeout(DEADLINE_S):
        while not (new.entries and old.entries):  # noqa: ASYNC110
            await asyncio.sleep(0)
    assert (new.runs, old.runs) == (1, 0) and new.entries == old.entries == [
        [*range(1, RUN_LEAST + 1)]
    ]


@with_feed
async def test_entries_also_serve_as_a_heartbeat(
    feed: Feed, source: Source, online: set[str]
) -> None:
    """A follower that receives entries every second is not woken for a heartbeat."""
    clock = 100.0
    feed._now = lambda: clock  # type: ignore[method-assign]
    (line,) = await live(feed, "a")
    assert len(line.states) == 1, "it was notified when it connected"
    for _ in range(5):
        clock += STATE_AT_REST_S - 0.1
        feed.publish(source.add())
        feed.tell_all()
    assert (len(line.entries), len(line.states)) == (5, 1)
    clock += STATE_AT_REST_S
    feed.tell_all()
    assert len(line.states) == 2, "nothing came for so long"


@with_feed
async def test_status_updates_are_sent_in_one_write_with_entries(
    feed: Feed, source: Source, online: set[str]
) -> None:
    (line,) = await live(feed, "a")
    online.add("b")
    calls = line.calls
    feed.publish(source.add())
    assert (len(line.entries), len(line.states), line.calls) == (1, 2, calls + 1)
    feed.tell_all()
    assert len(line.states) == 2, "the next beat has nothing to tell"


@with_feed
async def test_in_a_large_pool_fewer_changes_are_sent_singly(
    feed: Feed, source: Source, online: set[str]
) -> None:
    """Each change wakes every peer, which would be a thousand peers ten times a second."""
    online |= {f"p{number}" for number in range(1000)}
    (line,) = await live(feed, "a")
    for _ in range(20):
        feed.publish(source.add())
    assert len(line.entries) == int(RATE_OF_POOL / len(online)) < RATE_FREE


@with_feed
async def test_the_commits_of_a_transaction_are_sent_together_at_its_end(
    feed: Feed, source: Source, online: set[str]
) -> None:
    (line,) = await live(feed, "a")
    for _ in range(2):
        feed.publish(source.add(), unfinished=True)
    assert [entry.index for entry in feed.held_back()] == [1, 2], "a step takes them along"
    assert not line.entries
    feed.publish(source.add())
    assert line.entries == [[1, 2, 3]] and not feed.held_back()
    feed.publish(source.add())
    assert line.entries[1:] == [[4]]


def test_only_a_large_pool_holds_back_events_and_findings_and_never_a_configuration_change() -> (
    None
):
    reports = [Event(1, f"{prefix}1", b"{}") for prefix in (model.EVENTS, conditions.FOUND)]
    assert can_wait(reports, lambda: range(LARGE_POOL + 1))
    assert not can_wait(reports, lambda: range(LARGE_POOL))
    assert not can_wait([*reports, Event(1, "volumes/v", b"{}")], lambda: range(LARGE_POOL + 1))


def test_a_transaction_counts_as_running_while_the_newest_change_writes_its_record() -> None:
    history = History(0)
    history.add(1, [Event(1, "volumes/v", b"{}"), Event(1, "txn/1", b"{}")], 0)
    assert leaves_open(history.last)
    history.add(2, [Event(2, "volumes/v", b"{}"), Event(2, "txn/1", None)], 0)
    assert history.last and not leaves_open(history.last)
    history.revision = 3  # an empty change
    assert not history.last


@with_feed
async def test_a_long_transaction_does_not_hold_back_entries_until_its_end(
    feed: Feed, source: Source, online: set[str]
) -> None:
    (line,) = await live(feed, "a")
    feed.publish(source.add(), unfinished=True)
    async with asyncio.timeout(DEADLINE_S):
        while not line.entries:  # noqa: ASYNC110
            await asyncio.sleep(0.01)
    assert line.entries == [[1]] and not feed.held_back()


@with_feed
async def test_an_entry_that_is_too_large_for_a_step_is_sent_at_once(
    feed: Feed, source: Source, online: set[str]
) -> None:
    [line] = await live(feed, "a")
    source.entries.append(Entry(b"\x01" + bytes(HELD_BYTES), 1, 1))
    feed.publish(source.entries[-1:], unfinished=True)
    assert line.entries == [[1]] and not feed.held_back()


def test_a_peer_cannot_fetch_a_large_entry_past_its_feed() -> None:
    source = Source()
    source.add()
    source.entries.append(Entry(b"\x01" + bytes(HELD_BYTES), 2, 1))
    source.add()
    assert [[e.index for e in fetchable(source, index)] for index in range(3)] == [[1], [], [3]]


@with_feed
async def test_a_follower_receives_the_full_online_list_once_and_then_the_differences(
    feed: Feed, source: Source, online: set[str]
) -> None:
    online |= {"a", "b"}
    (line,) = await live(feed, "a")
    assert line.states[-1].online == ["a", "b", "leader"]
    online -= {"b"}
    online |= {"c"}
    feed.tell_all()
    assert (line.states[-1].online, line.states[-1].came, line.states[-1].went) == (
        None,
        ["c"],
        ["b"],
    )
    sent = len(line.states)
    feed.tell_all()
    assert len(line.states) == sent, "nothing changed, and it was notified a moment ago"


@with_feed
async def test_a_large_pool_batches_peer_arrivals_but_announces_a_new_leader_at_once(
    feed: Feed, source: Source, online: set[str]
) -> None:
    """Otherwise a thousand peers that start together would wake each other every second."""
    clock = 100.0
    feed._now = lambda: clock  # type: ignore[method-assign]
    online |= {f"p{number}" for number in range(LARGE_POOL)}
    (line,) = await live(feed, "a")
    sent = len(line.states)
    clock += 1.0
    online.add("newcomer")
    feed.tell_all()
    assert len(line.states) == sent
    feed.publish(source.add())
    assert line.states[-1].came == ["newcomer"], "entries take the news along"
    online.remove("newcomer")
    clock += STATE_AT_REST_S
    feed.tell_all()
    assert line.states[-1].went == ["newcomer"]
    feed._member.soft_state = lambda: ("another", *STATE[1:])
    feed.tell_all()
    assert line.states[-1].leader == "another"
    feed._member.soft_state = lambda: ("", *STATE[1:])
    feed.tell_all()
    assert line.states[-1].leader == "another", "an election wakes nobody, its result will"
    feed._member.soft_state = lambda: ("", 4, False, *STATE[3:])
    feed.tell_all()
    assert not line.states[-1].quorum


def test_a_difference_is_small_however_many_peers_are_online() -> None:
    everybody = frozenset(f"{n:08x}-0000-4000-8000-000000000000" for n in range(1000))
    one_less = everybody - {min(everybody)}
    whole = wire.encode_notify(methods.FOLLOW_STATE, state_message(STATE, None, everybody))
    change = wire.encode_notify(methods.FOLLOW_STATE, state_message(STATE, everybody, one_less))
    assert len(whole.frame) > 30_000 and len(change.frame) < 200
    assert lease_message(7, everybody, one_less).went == [min(everybody)] and lease_message(
        7, None, one_less
    ).below == sorted(one_less)


def test_a_rate_counts_the_last_second_only() -> None:
    rate = Rate()
    assert [rate.note(0.1 * n) for n in range(5)] == [1, 2, 3, 4, 5]
    assert rate.note(5.0) == 1


def test_changes_below_a_follower_are_merged_into_its_previous_report() -> None:
    liveness = Liveness("me")
    liveness.lease("a", ["b", "c"], 0.0)
    liveness.lease("a", None, 1.0, came=["d"], went=["b"])
    assert liveness.online(1.0) == {"me", "a", "c", "d"}
    assert liveness.online(100.0) == {"me"}
    liveness.lease("a", None, 101.0)
    assert liveness.online(101.0) == {"me", "a", "c", "d"}, (
        "it had only slept: what it said before still holds"
    )


@with_feed
async def test_excess_followers_are_redirected_once_and_stay_online(
    feed: Feed, source: Source, online: set[str]
) -> None:
    names = [f"peer-{number:03}" for number in range(3 * FAN_OUT)]
    lines = await live(feed, *names)
    pool = SimpleNamespace(
        peer_id="leader",
        members=lambda: {"leader", *names},
        known_voters=lambda: ["leader"],
        online=lambda: set(names) - {names[1]},  # the upstream of the last third is offline
    )
    limit = fan_out.FanOut(feed, pool)
    lines[FAN_OUT].calls_in_progress = 1
    for _ in names:
        limit._shed()
    assert names[FAN_OUT] in feed.followers, "a step on its connection would have failed"
    lines[FAN_OUT].calls_in_progress = 0
    limit._shed()
    assert feed.followers == names[:FAN_OUT] + names[2 * FAN_OUT :]
    feed.unsubscribe(lines[FAN_OUT])
    assert names[FAN_OUT] in feed._liveness.online(feed._now() + 2 * LOST_GRACE_S)
    await live(feed, names[FAN_OUT])
    limit._shed()
    assert names[FAN_OUT] in feed.followers


@with_feed
async def test_followers_of_a_peer_that_installed_a_snapshot_are_made_to_fetch_it(feed, source, _):
    (line,) = await live(feed, "a")
    source.entries_after = lambda index, bytes_max: None
    feed.start()
    async with asyncio.timeout(DEADLINE_S):
        while not line.closed:  # noqa: ASYNC110
            await asyncio.sleep(0.05)
    assert feed.followers == []
