"""The list of pool members follows the changes in the state."""

import asyncio
import random

from gd2raft.core.kv import Commit, Event, KeyValueState, Operation, Put
from gd2raft.peers.membership.member_list import PEERS_GUARD, MemberList


def change(state: KeyValueState, *put: str, delete: tuple[str, ...] = ()) -> list[Event]:
    """Deliver only the events of peer records, as the member receives them."""
    puts = tuple(Put(f"peers/{name}", b"{}") for name in put)
    commit = Commit(
        put=(*puts, Put(PEERS_GUARD, b"1")), delete=tuple(f"peers/{name}" for name in delete)
    )
    return [event for event in state.apply(Operation(commit=commit))[1] if event.key != PEERS_GUARD]


def test_the_list_reports_arrivals_departures_and_since_when_peers_are_known() -> None:
    state = KeyValueState()
    change(state, "a", "b")
    member_list = MemberList(state)
    assert member_list.follow(None, 1.0) == ({"a", "b"}, set())
    assert member_list.follow(change(state, "b", "c", delete=("a",)), 2.0) == ({"c"}, {"a"})
    assert member_list.members() == {"b", "c"} and member_list.known_since == {"b": 1.0, "c": 2.0}
    assert member_list.follow(change(state, "b"), 3.0) == (set(), set())


def test_a_joining_peer_can_be_waited_for() -> None:
    state = KeyValueState()
    member_list = MemberList(state)
    member_list.follow(None, 0.0)

    async def scene() -> None:
        waiting = [asyncio.create_task(member_list.arrives("a", 60.0)) for _ in range(2)]
        never = asyncio.create_task(member_list.arrives("b", 0.01))
        assert not await never
        assert not any(task.done() for task in waiting)
        member_list.follow(change(state, "a"), 1.0)
        async with asyncio.timeout(10.0):
            assert await asyncio.gather(*waiting) == [True, True]
            assert await member_list.arrives("a", 60.0), "it is there already"

    asyncio.run(scene())


def test_the_members_match_the_state_at_every_query() -> None:
    """Changes arrive late, in batches or in parts, with queries in between."""
    chance = random.Random(1)
    state, undelivered = KeyValueState(), list[Event]()
    member_list = MemberList(state)
    member_list.follow(None, 0.0)
    names = ["a", "b", "c", "d", "e"]
    for now in range(2000):
        there = {name for name in names if state.get(f"peers/{name}")}
        undelivered += (
            change(state, *chance.sample(names, 2))
            if chance.random() < 0.5
            else change(state, delete=tuple(there)[:2])
        )
        there = {name for name in names if state.get(f"peers/{name}")}
        if chance.random() < 0.5:
            assert member_list.members() == there
        if undelivered and chance.random() < 0.5:
            last = chance.choice(undelivered).revision  # a commit is delivered as a whole
            member_list.follow(
                [event for event in undelivered if event.revision <= last], float(now)
            )
            undelivered = [event for event in undelivered if event.revision > last]
            assert member_list.members() == there
            assert undelivered or member_list.known_since.keys() == there
