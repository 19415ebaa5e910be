"""Tracks which peers are online, based on leases. This state is never written to the log.

Each follower regularly sends its upstream a lease that lists the peers below it. A relay adds its
own followers and reports all of them upwards. The leader therefore sees every peer, and it
distributes the result to the pool. `now` is always in seconds on a monotonic clock.
"""

import math
from collections.abc import Iterable

import msgspec

LEASE_S = 5.0
"""A follower is considered offline after this long without a lease."""

LOST_GRACE_S = 1.5
"""How long a follower stays online after its connection breaks, so that it can switch upstreams."""

ORPHANS_S = 3.5
"""How much longer than a silent relay the peers below it stay online.

They notice the silence up to two seconds later and then need time to find another upstream.
"""

STALL_S = 1.0
"""A timer that is this late shows that this process was not running."""

FLAPS, FLAPS_WITHIN_S, STEADY_S = 3, 120.0, 30.0
"""A peer flaps if it was lost so often within that time, until it has been back for STEADY_S."""

NEVER = -math.inf


class _Lease(msgspec.Struct):
    until: float
    since: float
    below: frozenset[str] = frozenset()
    below_until: float = NEVER
    exited: bool = False


class Liveness:
    """One peer's record of which peers below it are online."""

    def __init__(self, me: str, multiplier: int = 1) -> None:
        self._lease_s, self._orphans_s = LEASE_S * multiplier, ORPHANS_S * multiplier
        self._lost_grace_s = LOST_GRACE_S * multiplier
        self._me = me
        self._leases: dict[str, _Lease] = {}
        self._seen_since: dict[str, float] = {}
        self._gone_since: dict[str, float] = {}
        self._lost_at: dict[str, list[float]] = {}  # The last FLAPS outages of each peer.
        self._unbroken: set[str] = set()
        self._online = frozenset((me,))
        self._below = frozenset[str]()
        self._sure_until = NEVER  # No lease expires before this time.
        self._awake_at = math.inf

    def sleeps(self, now: float, until: float) -> None:
        """Record when this peer's next timer is due, so that a stall of its own can be noticed."""
        self._discount_stall(now)
        self._awake_at = until

    def _discount_stall(self, now: float) -> None:
        """Extend the leases by the time in which this peer could not have received a renewal."""
        if (stalled_s := now - self._awake_at) > STALL_S:
            self._awake_at = math.inf
            for lease in self._leases.values():
                lease.until += stalled_s
                lease.below_until += stalled_s
        elif stalled_s > 0:
            self._awake_at = now

    def lease(
        self,
        peer: str,
        below: Iterable[str] | None,
        now: float,
        *,
        came: Iterable[str] = (),
        went: Iterable[str] = (),
    ) -> None:
        """Record a lease from a follower.

        If `below` is None, the follower's previous list is updated with `came` and `went`.
        """
        self._discount_stall(now)
        lease = self._leases.setdefault(peer, _Lease(until=now, since=now))
        if lease.until <= now or lease.exited or below is not None or came or went:
            self._sure_until = NEVER
        lease.until, lease.exited = now + self._lease_s, False
        lease.below_until = lease.until + self._orphans_s
        if below is not None:
            lease.below = frozenset(below)
        elif came or went:
            lease.below = (lease.below | frozenset(came)) - frozenset(went)

    def follows(self, peer: str, now: float) -> None:
        """Record that a peer has started or resumed following.

        Peers that are still online below it stay so until its first lease arrives. Otherwise they
        would briefly appear offline.
        """
        self._discount_stall(now)
        lease = self._leases.get(peer)
        self.lease(peer, None if lease is not None and lease.below_until > now else (), now)

    def lost(self, peer: str, now: float) -> None:
        """Record that the connection to a follower broke."""
        self._discount_stall(now)
        if (lease := self._leases.get(peer)) is not None:
            lease.until = min(lease.until, now + self._lost_grace_s)
            lease.below_until = min(lease.below_until, now + self._lost_grace_s)
            self._sure_until = NEVER

    def exited(self, peer: str) -> None:
        """Record that a follower's daemon has exited.

        The peers below it still get their usual time to find another upstream.
        """
        if (lease := self._leases.get(peer)) is not None:
            lease.exited = True
            self._sure_until = NEVER

    def seed(self, peers: Iterable[str], now: float) -> None:
        """Start a new leader with the peers that the previous leader saw online.

        Each of them has one lease period to report. A lease that expired while this peer was not
        the leader is replaced, because the follower had no reason to renew it then.
        """
        self._discount_stall(now)
        self._sure_until = NEVER
        for peer in peers:
            if peer != self._me and (peer not in self._leases or self._leases[peer].until <= now):
                self._leases[peer] = _Lease(until=now + self._lease_s, since=now)
                if self._seen_since.get(peer, now) < now:  # It was not monitored in between.
                    self._went(peer, now)

    def joined(self, peers: frozenset[str], now: float) -> None:
        """Record that peers have just joined the pool. Each has one lease period to report."""
        for peer in peers & self._leases.keys():
            self._leases[peer].exited = False
        self.seed(peers, now)
        self._unbroken |= peers

    def online(self, now: float) -> frozenset[str]:
        """Return this peer, its followers with a valid lease, and the peers below them.

        Every command calls this, so the same object is returned as long as nothing changes.
        """
        if now >= self._sure_until:
            self._discount_stall(now)
            seen, self._sure_until = {self._me}, math.inf
            for peer, lease in self._leases.items():
                # Expired leases are kept. The follower may only have been paused, and its next
                # lease then reports only the changes.
                if lease.until > now:
                    if not lease.exited:
                        seen.add(peer)
                    self._sure_until = min(self._sure_until, lease.until)
                if lease.below and lease.below_until > now:
                    seen |= lease.below
                    self._sure_until = min(self._sure_until, lease.below_until)
            self._note(seen, now)
            if seen != self._online:
                self._online = frozenset(seen)
                self._below = frozenset(seen - {self._me})
        return self._online

    def below(self, now: float) -> frozenset[str]:
        """Return the online peers other than this one."""
        self.online(now)
        return self._below

    def branches(self, now: float) -> dict[str, frozenset[str]]:
        """Map each follower with a valid lease to the peers below it."""
        self._discount_stall(now)
        leases = self._leases.items()
        return {peer: each.below for peer, each in leases if each.until > now and not each.exited}

    def _note(self, seen: set[str], now: float) -> None:
        for peer in seen.difference(self._seen_since):
            self._seen_since[peer] = now
            self._gone_since.pop(peer, None)
        if len(self._seen_since) == len(seen):
            return
        for peer in self._seen_since.keys() - seen:
            if not (peer in self._leases and self._leases[peer].exited):
                self._lost_at[peer] = [*self._lost_at.get(peer, ()), now][-FLAPS:]
            self._went(peer, now)

    def _went(self, peer: str, now: float) -> None:
        del self._seen_since[peer]
        self._gone_since[peer] = now
        self._unbroken.discard(peer)

    def flapping(self, now: float) -> list[str]:
        """Return the online peers that keep dropping out. A daemon's exit does not count."""
        online = self.online(now)
        found = []
        for peer, times in self._lost_at.items():
            is_frequent = len(times) == FLAPS and times[-1] - times[0] <= FLAPS_WITHIN_S
            if is_frequent and peer in online and self.seen_s(peer, now) < STEADY_S:
                found.append(peer)
        return sorted(found)

    def unbroken(self, peer: str) -> bool:
        """Return whether this peer saw `peer` join and has seen it online ever since."""
        return peer in self._unbroken

    def seen_s(self, peer: str, now: float) -> float:
        """Return how long the peer has been online, or 0 if it is offline."""
        since = self._seen_since.get(peer)
        return 0.0 if since is None else now - since

    def gone_s(self, peer: str, now: float, known_since: float) -> float:
        """Return how long the peer has been offline, or 0 if it is online.

        For a peer that was never seen, the time is counted from `known_since`.
        """
        if peer in self._seen_since:
            return 0.0
        return max(0.001, now - self._gone_since.get(peer, known_since))

    def forget(self, members: frozenset[str]) -> None:
        """Discard all data about peers that are not in `members`."""
        self._sure_until = NEVER
        for table in (self._leases, self._seen_since, self._gone_since, self._lost_at):
            for peer in [p for p in table if p not in members]:
                del table[peer]
        self._unbroken &= members


class ReportedPeers:
    """The set of online peers as reported by the upstream: a full list first, then differences.

    It is separate from this peer's own observations. Those apply while the upstream is silent, but
    the next difference still refers to the upstream's last report.
    """

    def __init__(self) -> None:
        self.online: frozenset[str] = frozenset()

    def hear(
        self, everybody: Iterable[str] | None, came: Iterable[str], went: Iterable[str]
    ) -> None:
        """Apply a report, which contains only differences if `everybody` is None."""
        came, went = frozenset(came), frozenset(went)
        if everybody is not None:
            self.online = frozenset(everybody)
        elif came or went:  # Most reports are empty, so avoid copying a large set.
            self.online = (self.online | came) - went
