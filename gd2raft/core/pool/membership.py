"""Chooses the voters and each learner's upstream, given the members and which of them are online.

A pool has one voter if it has fewer than three peers, three voters if it has fewer than seven, and
five otherwise. An administrator can set another number, up to seven. Voters are spread across
zones. All other peers are learners.
"""

import zlib
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import msgspec

FAN_OUT = 32
VOTERS_MAX = 7


def voters_wanted(peers: int, configured: int = 0) -> int:
    """Return how many peers should be voters.

    >>> [voters_wanted(n) for n in (1, 2, 3, 6, 7, 1000)]
    [1, 1, 3, 3, 5, 5]
    """
    wanted = 1 if peers < 3 else 3 if peers < 7 else 5
    if configured:
        wanted = min(configured, VOTERS_MAX)
        wanted -= wanted % 2 == 0  # An even count tolerates no more failures than one voter fewer.
    odd = peers if peers % 2 else peers - 1
    return max(1, min(wanted, odd))


class Candidate(msgspec.Struct, frozen=True, kw_only=True):
    """A peer as the leader sees it.

    `gone_s` is how long the peer has been offline, or 0 if it is online.
    """

    id: str
    zone: str
    gone_s: float = 0.0
    seen_s: float = 0.0  # How long the peer has been online.
    unbroken: bool = False  # This leader has seen the peer online ever since it joined.
    in_maintenance: bool = False  # The peer is neither replaced as a voter nor promoted.


STABLE_S = 10.0
"""How long a learner must be continuously online before it can become a voter."""


class VotersWished(NamedTuple):
    """The administrator's settings for voters.

    `voters` is their number, or 0 to derive it from the pool's size. A voter is replaced after it
    has been offline for `replace_after_s`.
    """

    voters: int = 0
    replace_after_s: float = 60.0


class VoterChange(msgspec.Struct, frozen=True):
    """One change to the voters. `action` is `add` (after the peer has caught up) or `remove`."""

    action: str
    peer_id: str
    why: str


def next_voter_change(
    candidates: Sequence[Candidate],
    voters: frozenset[str],
    leader: str,
    *,
    configured: int = 0,
    dead_s: float = 60.0,
) -> VoterChange | None:
    """Return the next change to the voters, or None if there is nothing to do now.

    Changes are made one at a time and never leave the online voters without a majority. A learner
    is eligible after STABLE_S of continuous uptime. While the pool has too few voters, a peer that
    has just joined is also eligible.
    """
    known = {c.id: c for c in candidates}
    wanted, members = voters_wanted(len(known), configured), voters & known.keys()
    silent = sorted(
        (v for v in members if known[v].gone_s > 0 and v != leader),
        key=lambda v: (known[v].in_maintenance, -known[v].gone_s, v),
    )
    for voter in sorted(voters - members - {leader}):
        if silent and 2 * (len(voters) - len(silent) - 1) <= len(voters) - 1:
            return VoterChange(
                "remove",
                silent[0],
                f"it is offline, and there would be no majority without {voter}, which has left "
                "the pool",
            )
        return VoterChange("remove", voter, "it is no longer a member of the pool")
    if len(members) < wanted:
        chosen = _best(candidates, voters) or _newcomer(candidates, voters)
        return (
            VoterChange("add", chosen.id, f"the pool needs {wanted} voters and has {len(members)}")
            if chosen
            else None
        )
    if len(members) > wanted:
        leaving = silent or sorted(
            members - {leader},
            key=lambda v: (not known[v].in_maintenance, -_crowd(known, members, v), v),
        )
        return VoterChange(
            "remove", leaving[0], f"the pool needs {wanted} voters and has {len(members)}"
        )
    dead = [v for v in silent if known[v].gone_s >= dead_s and not known[v].in_maintenance]
    if dead and (chosen := _best(candidates, voters - {dead[0]})) is not None:
        return VoterChange(
            "add", chosen.id, f"voter {dead[0]} has been offline for {known[dead[0]].gone_s:.0f} s"
        )
    return None if silent else _spread(candidates, voters)


def _spread(candidates: Iterable[Candidate], voters: frozenset[str]) -> VoterChange | None:
    """Promote a learner whose zone has at least two voters fewer than the most crowded zone.

    The next change then removes a voter from the crowded zone. Requiring a difference of two means
    that every swap improves the balance, so the process terminates. It also guarantees that the
    crowded zone has a voter that is not the leader.
    """
    zones = Counter(c.zone for c in candidates if c.id in voters)
    chosen = _best(candidates, voters)
    if chosen is None or not zones:
        return None
    crowded = min(zones, key=lambda zone: (-zones[zone], zone))
    if zones[crowded] - zones[chosen.zone] < 2:
        return None
    return VoterChange(
        "add",
        chosen.id,
        f"zone {crowded} has {zones[crowded]} voters, but zone {chosen.zone} has "
        f"{zones[chosen.zone]}",
    )


def _best(candidates: Iterable[Candidate], voters: frozenset[str]) -> Candidate | None:
    """Choose a stable, online learner from the zone with the fewest voters."""
    return _sparsest([c for c in candidates if c.seen_s >= STABLE_S], candidates, voters)


def _newcomer(candidates: Iterable[Candidate], voters: frozenset[str]) -> Candidate | None:
    """Choose like `_best` among peers that have never been offline since they joined.

    This admits new peers but excludes flapping ones.
    """
    return _sparsest([c for c in candidates if c.unbroken], candidates, voters)


def _sparsest(
    able: Iterable[Candidate], candidates: Iterable[Candidate], voters: frozenset[str]
) -> Candidate | None:
    zones = Counter(c.zone for c in candidates if c.id in voters)
    learners = [c for c in able if c.id not in voters and c.gone_s <= 0 and not c.in_maintenance]
    return min(learners, key=lambda c: (zones[c.zone], c.id), default=None)


def _crowd(known: Mapping[str, Candidate], voters: frozenset[str], voter: str) -> int:
    """Count the voters in the same zone as `voter`, including itself."""
    return sum(known[v].zone == known[voter].zone for v in voters)


def upstreams(peer: str, voters: Iterable[str], peers: Iterable[str]) -> list[str]:
    """Return the upstreams of a peer in order of preference. The voters are always the fallback."""
    ranked_voters = sorted(voters)
    learners = sorted(set(peers) - set(ranked_voters))
    if peer not in learners or not ranked_voters:
        return [v for v in ranked_voters if v != peer]
    return choices(learners.index(peer), ranked_voters, learners)


def choices(rank: int, voters: list[str], learners: list[str]) -> list[str]:
    """Return the upstreams of the learner at index `rank`, in order of preference.

    Both lists must be sorted, and `voters` must not be empty. The first `len(voters) * FAN_OUT`
    learners follow voters, and the rest follow other learners. Every peer computes the same tree.
    """
    direct = len(voters) * FAN_OUT
    parent = [learners[(rank - direct) // FAN_OUT]] if rank >= direct else []
    return [*parent, *_turned(voters, rank)]


def misplaced(
    me: str, followers: Iterable[str], voters: Iterable[str], peers: Iterable[str]
) -> dict[str, str]:
    """Map each follower of `me` that belongs under another learner to that learner."""
    ranked_voters, mine = sorted(voters), set(followers)
    learners = sorted(set(peers) - set(ranked_voters))
    places = {
        peer: choices(rank, ranked_voters, learners)[0]
        for rank, peer in enumerate(learners)
        if peer in mine and ranked_voters
    }
    return {peer: place for peer, place in places.items() if place not in (me, *ranked_voters)}


def first_upstreams(newcomer: str, voters: Iterable[str]) -> list[str]:
    """Return the order in which a new peer tries the voters before it knows the members.

    The order depends on the peer's id, so that new peers are spread evenly across the voters.
    """
    return _turned(sorted(voters), zlib.crc32(newcomer.encode()))


def _turned(voters: list[str], times: int) -> list[str]:
    start = times % len(voters) if voters else 0
    return [*voters[start:], *voters[:start]]
