"""Answers every question about the links between peers. See the package's description."""

import asyncio
import math
import random
import time
from collections.abc import Callable, Iterable, Sequence
from collections.abc import Set as AbstractSet

from gd2raft.core import model
from gd2raft.core.addresses import usual_addresses
from gd2raft.core.findings import ASKED_MAX
from gd2raft.core.monitoring.network.reachability import GROUP_MAX, peer_checks
from gd2raft.core.monitoring.pool.codes import PEER_BEHIND
from gd2raft.core.pool import feature_levels
from gd2raft.core.pool.links import Link, Pair, State, Survey, both_ways, pairs_among
from gd2raft.core.storage import zones
from gd2raft.peers.allowance import Allowance
from gd2raft.peers.held_connections import HeldConnections
from gd2raft.peers.links.probe import Probe
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.names import Names
from gd2raft.peers.peer_client import PING_LATE_S, PeerClient
from gd2raft.peers.reach import CHECK_S
from gd2raft.rpc import methods
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.rpc.staggering import call_each
from gd2raft.tasks import Tasks, cancel_tasks, loop_time

MISSING_MAX = 16
"""The most missing peers that one survey tests. No advice gives up any of the others."""
DOUBTED_MAX = 150
LARGE_POOL_S = 1800.0
"""Minimum interval between samples in a pool of more than ASKED_MAX peers.

The peers of a new sample are not connected yet, and their handshakes would cost more than
everything else that a dashboard does.
"""
OWN_VOLUMES_MAX = 8


class Links:
    """Knows whether round trips complete. At rest, it sends nothing unless `watch` asks for that."""

    def __init__(
        self, pool: PoolMembership, peers: PeerClient, connections: ConnectionPool, names: Names
    ) -> None:
        self._pool = pool
        self._peers = peers
        self._probe = Probe(
            connections,
            names,
            lambda pool_id: pool.identity.is_ours(pool_id),
            peers.answers_inbound,
        )
        self._held = HeldConnections(pool, connections)
        self._answered_at: dict[str, float] = {}
        self._doubted: list[Pair] = []  # Every survey tests these until they work.
        self._allowance = Allowance()
        self._next_sample_at = 0.0
        self._tasks = Tasks()
        self._tests: dict[tuple[str, ...], asyncio.Task[Link]] = {}
        self._surveys: dict[bool, asyncio.Task[Survey]] = {}
        self.heard_clock: Callable[[str, float, float], None] = lambda *_: None
        """Receives a peer's id, its time, and the time at which it was asked."""

    async def close(self) -> None:
        await cancel_tasks(*self._tasks)
        await self._held.close()

    # Small round trips, which need no leader

    def watch(self, peer_ids: AbstractSet[str]) -> None:
        """Let the kernel probe the machines of exactly these peers, once a second."""
        self._held.watch(peer_ids)

    def connected(self) -> frozenset[str]:
        """Return the watched peers whose machines have just answered, even if a daemon is frozen."""
        return self._held.connected()

    def answered_at(self, peer_id: str) -> float:
        """Return when the peer last answered a `ping`, on the event loop's clock."""
        return self._answered_at.get(peer_id, -math.inf)

    async def ping(self, peer_id: str) -> bool:
        """Return whether the peer's daemon answers a small request on either port.

        The client port counts too, because a wrong MTU or a blocked peer port must stop no brick.
        """
        asks = [self._tasks.spawn(self._peers.ping(peer_id))]
        try:
            await asyncio.wait(asks, timeout=PING_LATE_S)
            has_answered = asks[0].done() and asks[0].result()
            if not has_answered and (record := self._pool.view().peer(peer_id)):
                is_signed = feature_levels.enabled(self._pool.view(), "signed-link-tests")
                key = self._pool.identity.key() if is_signed else None
                ask = self._probe.answers_small_request(record, self._pool.pool_id, key)
                asks.append(self._tasks.spawn(ask))
            for ended in asyncio.as_completed(asks):
                if await ended:
                    self._answered_at[peer_id] = loop_time()
                    return True
            return False
        finally:
            for each in asks:
                each.cancel()

    # The leader

    def is_cut_off(self) -> bool:
        """Return whether this peer names a leader whose reports do not arrive."""
        return self._pool.member.log_traffic.is_cut_off()

    def may_be_outdated(self) -> bool:
        """Return whether the pool's state may have changed without this peer's knowledge."""
        member = self._pool.member
        is_informed = member.current or (member.has_caught_up and member.old_pool.is_blocked())
        return not (is_informed and member.store.status().quorum) or self.is_cut_off()

    # Tests on request

    async def test(self, peer_id: str, addresses: Sequence[str]) -> Link:
        """Test this peer's link to another one now. Concurrent callers share one test."""
        key = (peer_id, *addresses)
        if key not in self._tests:
            record = self._pool.view().peer(peer_id)
            self._tests[key] = self._tasks.spawn(self._probe.test(peer_id, addresses, record))
            self._tests[key].add_done_callback(lambda _: self._tests.pop(key))
        return await asyncio.shield(self._tests[key])

    def doubt(self, pairs: Iterable[Pair]) -> None:
        """Include these links in the next survey."""
        self._doubted = list(dict.fromkeys((*pairs, *self._doubted)))[:DOUBTED_MAX]

    async def survey(self, *, of_voters: bool = False) -> Survey:
        """Test the links to missing peers, those that were broken, and some of the others.

        The others are a sample at a limited rate. With `of_voters`, they are all links between
        voters, and no other missing peer is tested. Concurrent callers share one survey.
        """
        running = self._surveys.get(of_voters)
        if running is None or running.done():
            running = self._tasks.spawn(self._survey(of_voters=of_voters))
            self._surveys[of_voters] = running
        return await asyncio.shield(running)

    async def _survey(self, *, of_voters: bool) -> Survey:
        member, me = self._pool.member, self._pool.peer_id
        members, voters = member.members(), list(member.known_voters())
        is_informed = member.log_traffic.knows_who_is_online()
        present = (member.online() & members if is_informed else frozenset()) | {me}
        missing = members - present
        sought = self._most_wanted(missing.intersection(voters) if of_voters else missing, voters)
        # In a large pool, further witnesses would need new connections for every request.
        witnesses = members if len(members) <= GROUP_MAX else {me, *voters}
        leader = member.store.status().leader

        doubted = set(self._doubted)
        pairs = [Pair(by, target) for by in present & witnesses for target in sought]
        pairs += (pair for pair in doubted if present.issuperset(pair))
        if of_voters:
            pairs += pairs_among(present.intersection(voters))
        else:
            pairs += self._sample(present, voters)
        links, (behind, flapping) = await asyncio.gather(
            self.test_pairs(pairs), self._unfit(leader, present)
        )

        # A missing peer that answers knows what it cannot reach, and may reach other missing ones.
        first = Survey(links=links)
        found = [peer for peer in sought if first.answers(peer) and _is_usable(links, me, peer)]
        targets = [leader or me, me, *(peer for peer in sought if peer not in found)]
        pairs = [Pair(by, target) for by in found for target in targets]
        pairs += (pair for peer in behind for pair in both_ways(leader or me, peer))
        links |= await self.test_pairs(pair for pair in pairs if pair not in links)

        survey = Survey(links=links, missing=missing, behind=behind, flapping=flapping)
        self._doubted = [pair for pair in self._doubted if pair not in doubted]
        self.doubt(survey.broken())
        return survey

    def _most_wanted(self, missing: AbstractSet[str], voters: Sequence[str]) -> list[str]:
        """Choose the missing peers to test: the voters, then those whose zone is not all missing."""
        if len(missing) <= MISSING_MAX:
            return sorted(missing)
        view = self._pool.view()
        with_zone: set[str] = set()
        for peers in zones.members(view).values():
            if len(peers) > 1 and all(peer.id in missing for peer in peers):
                with_zone.update(peer.id for peer in peers)
        ranked = sorted(missing, key=lambda peer: (peer not in voters, peer in with_zone, peer))
        return ranked[:MISSING_MAX]

    def _sample(self, present: AbstractSet[str], voters: Sequence[str]) -> list[Pair]:
        """Return the links among some peers, first those that need this one, if the rate allows."""
        if not self._allowance.is_available() or loop_time() < self._next_sample_at:
            return []
        me, upstream = self._pool.peer_id, self._pool.member.follower.upstream
        others = random.sample(list(present), min(len(present), GROUP_MAX))
        wanted = dict.fromkeys(
            (me, *voters, upstream, *_in_own_sets(self._pool.view(), me), *others)
        )
        pairs = [
            Pair(c.by, c.target) for c in peer_checks(peer for peer in wanted if peer in present)
        ]
        self._allowance.spend(len(pairs))
        if len(present) > ASKED_MAX:
            self._next_sample_at = loop_time() + LARGE_POOL_S
        return pairs

    async def _unfit(self, leader: str, present: AbstractSet[str]) -> tuple[set[str], set[str]]:
        """Return the peers that lag and those that flap, as the leader and this peer see them."""
        notices = self._pool.member.log_traffic.notices()
        flapping = set(self._pool.member.log_traffic.flapping())
        if leader in present - {self._pool.peer_id} and (state := await self._peers.report(leader)):
            notices += state.notices
            flapping.update(state.flapping)
        return {each.peer_id for each in notices if each.code == PEER_BEHIND.name}, flapping

    async def test_pairs(self, pairs: Iterable[Pair]) -> dict[Pair, Link]:
        """Test links with one message to each peer. A peer that does not answer reports nothing."""
        view = self._pool.view()
        targets: dict[str, list[model.Peer]] = {}
        for by, target in dict.fromkeys(pairs):
            if by != target and (record := view.peer(target)):
                targets.setdefault(by, []).append(record)
        answers = await call_each(lambda by: self._ask(by, targets[by]), targets)
        return {pair: link for answer in answers for pair, link in answer.items()}

    async def _ask(self, by: str, targets: Sequence[model.Peer]) -> dict[Pair, Link]:
        if by == self._pool.peer_id:
            links = await asyncio.gather(
                *(self.test(peer.id, usual_addresses(peer)) for peer in targets)
            )
        else:
            checks = [methods.ReachCheck("peer", p.id, "", usual_addresses(p)) for p in targets]
            asked_at = time.time()
            answer = await self._peers.reach(by, methods.ReachQuery(checks), CHECK_S)
            if answer.time_s:
                self.heard_clock(by, answer.time_s, asked_at)
            results = zip(answer.states, answer.problems, strict=False)
            links = [Link(State(state), problem) for state, problem in results]
        return {Pair(by, peer.id): link for peer, link in zip(targets, links, strict=False)}


def _is_usable(links: dict[Pair, Link], by: str, target: str) -> bool:
    """Return whether a call may get through. Otherwise it would only run into its deadline."""
    link = links.get(Pair(by, target))
    if link is None:
        return False
    return link.state in (State.WORKS, State.STALLED) or link.is_inbound


def _in_own_sets(view: model.View, me: str) -> list[str]:
    """Return the peers that share a set with this one, for some of its volumes."""
    names = list(view.bricks_of(me).volumes)
    chosen = random.sample(names, min(len(names), OWN_VOLUMES_MAX))
    found: list[str] = []
    for volume in filter(None, map(view.volume, chosen)):
        for subvol in volume.subvols:
            if any(brick.peer_id == me for brick in subvol.bricks):
                found += (brick.peer_id for brick in subvol.bricks)
    return found
