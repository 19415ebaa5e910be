"""What is known about the links between peers, and what follows from that.

A link works when a round trip completes. Each result describes one observer's way to one target,
and proves nothing about any other pair. gd2raft/peers/links gathers the results.
"""

import enum
import itertools
from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import Annotated, NamedTuple

import msgspec

from gd2raft.core.transactions.requests import ADDED


class State(enum.Enum):
    """The result of testing a link. The values are sent to other peers.

    WORKS: The peer's daemon answers, and nothing is known to be wrong.
    PORT_BLOCKED: Its peer port cannot be reached at its recorded addresses. It does answer on its
        client port, at another address, or on a connection that it has opened itself.
    LOSES_LARGE_PACKETS: It answers, but a packet of the interface's full size does not arrive.
    STALLED: A machine accepts the connection, but no daemon has identified itself in time.
    STRANGER: Another daemon or program answers at the peer's address.
    SILENT: Nothing answers.
    """

    WORKS = "works"
    PORT_BLOCKED = "port-blocked"
    LOSES_LARGE_PACKETS = "loses-large-packets"
    STALLED = "stalled"
    STRANGER = "stranger"
    SILENT = "silent"


_IDENTIFIED = (State.WORKS, State.PORT_BLOCKED, State.LOSES_LARGE_PACKETS)


class Link(NamedTuple):
    """`problem` describes a fault of the network. It is empty if a daemon is merely slow.

    `is_inbound` means that calls get through on a connection that the target has opened.
    """

    state: State
    problem: str = ""
    is_inbound: bool = False


class Pair(NamedTuple):
    """The ids of the peer that tests a link, and of the peer at its other end."""

    by: str
    target: str


class Survey(msgspec.Struct, frozen=True, kw_only=True):
    """The links that were tested for one request.

    missing: The peers that this one cannot assume to be online.
    behind: The peers that are online, but do not keep up with the log.
    flapping: The peers that are online, but have only just returned from one of several outages.
    """

    links: Mapping[Pair, Link] = {}
    missing: AbstractSet[str] = frozenset()
    behind: AbstractSet[str] = frozenset()
    flapping: AbstractSet[str] = frozenset()

    def _states_of(self, peer_id: str) -> set[State]:
        return {link.state for pair, link in self.links.items() if pair.target == peer_id}

    def answers(self, peer_id: str) -> bool:
        """Return whether the peer's daemon has answered any peer on any port."""
        has_reported = any(pair.by == peer_id for pair in self.links)
        return has_reported or not self._states_of(peer_id).isdisjoint(_IDENTIFIED)

    def is_stalled(self, peer_id: str) -> bool:
        """Return whether the peer's machine accepts connections although its daemon is silent."""
        states = self._states_of(peer_id)
        is_accepted = State.STALLED in states and State.STRANGER not in states
        return is_accepted and not self.answers(peer_id)

    def runs(self, peer_id: str) -> bool:
        return self.answers(peer_id) or self.is_stalled(peer_id)

    def may_be_lost(self, peer_id: str) -> bool:
        """Return whether advice may give the peer up. A peer that was not tested may not."""
        return bool(self._states_of(peer_id)) and not self.runs(peer_id)

    def broken(self) -> dict[Pair, Link]:
        """Return the faulty links to peers that are up. No link to a dead peer is at fault."""
        found = {}
        for pair, link in self.links.items():
            is_up = pair.target not in self.missing or self.answers(pair.target)
            if link.problem and is_up:
                found[pair] = link
        return found

    def voters_to_wait_for(self, me: str, voters: Sequence[str]) -> list[str]:
        """Return the running voters because of which this peer should not recover the pool.

        They either form a majority, or this peer's link to them must be repaired first.
        """
        running = [voter for voter in voters if voter != me and self.runs(voter)]
        if 2 * (len(running) + (me in voters)) > len(voters):
            return running
        return [voter for voter in running if self._is_hindered(Pair(me, voter))]

    def _is_hindered(self, pair: Pair) -> bool:
        return pair not in self.links or self.links[pair].state is not State.WORKS

    def faults(self) -> Faults:
        return Faults(
            broken=tuple(sorted(self.broken())),
            behind=tuple(sorted(self.behind)),
            flapping=tuple(sorted(self.flapping)),
        )


class Faults(msgspec.Struct, frozen=True, kw_only=True):
    """The broken links and the unfit peers of a survey, in a form that a request can carry."""

    broken: Annotated[tuple[Pair, ...], ADDED] = ()
    behind: Annotated[tuple[str, ...], ADDED] = ()
    flapping: Annotated[tuple[str, ...], ADDED] = ()

    def largest_group(self, peers: Iterable[str]) -> frozenset[str]:
        """Return the most of these peers that keep up and that one of them reaches both ways."""
        fit = sorted(set(peers).difference(self.behind))
        broken = set(self.broken)
        groups = (
            frozenset(peer for peer in fit if broken.isdisjoint(both_ways(leader, peer)))
            for leader in fit
        )
        return max(groups, key=len, default=frozenset())


def both_ways(one: str, other: str) -> tuple[Pair, Pair]:
    return Pair(one, other), Pair(other, one)


def pairs_among(peers: Iterable[str]) -> list[Pair]:
    return list(itertools.starmap(Pair, itertools.permutations(peers, 2)))


class _Goal(NamedTuple):
    entry: int
    set_at: float


class Progress:
    """Tracks whether each follower reaches a log index within `within_s` of its upstream.

    `now` is in seconds on a monotonic clock.
    """

    def __init__(self, within_s: float) -> None:
        self._within_s = within_s
        self._goals: dict[str, _Goal] = {}
        self._reported_at: dict[str, float] = {}

    def note(self, peer_id: str, theirs: int, ours: int, now: float) -> None:
        """Record the last index that a follower has applied, and the one that this peer has."""
        goal = self._goals.get(peer_id)
        if goal is None or theirs >= goal.entry or not self._is_recent(peer_id, now):
            self._goals[peer_id] = _Goal(ours, now)
        self._reported_at[peer_id] = now

    def _is_recent(self, peer_id: str, now: float) -> bool:
        return now - self._reported_at[peer_id] <= self._within_s

    def behind(self, now: float) -> dict[str, float]:
        """Map each follower that is behind to the seconds for which it has lacked an entry."""
        for peer_id in [each for each in self._goals if not self._is_recent(each, now)]:
            del self._goals[peer_id], self._reported_at[peer_id]
        lags = {peer: self._reported_at[peer] - goal.set_at for peer, goal in self._goals.items()}
        return {peer_id: lag_s for peer_id, lag_s in lags.items() if lag_s > self._within_s}
