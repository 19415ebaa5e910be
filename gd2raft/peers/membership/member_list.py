"""Tracks the pool's members, and when this peer first saw each of them.

The list is updated from changes to individual records. In a pool of a thousand peers, rescanning
all members on every peer after each change would be most of the cost of forming the pool. This
module must not depend on who is online.
"""

import asyncio
from collections.abc import Sequence, Set

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.tasks import wait_event

PEERS_GUARD = "peers"
"""The guard key that every change to a peer record also writes."""


class MemberList:
    """The pool's members.

    `known_since` holds the time at which this peer first saw each member, in seconds on the clock
    that is passed to follow().
    """

    def __init__(self, reader: model.Reader) -> None:
        self._reader = reader
        self._members: frozenset[str] = frozenset()
        self._members_at = -1  # The revision of the guard key.
        self.known_since: dict[str, float] = {}
        self._awaited: dict[str, asyncio.Event] = {}

    def members(self) -> frozenset[str]:
        """Return the members in the current state, even if follow() has not seen it yet."""
        guard = self._reader.get(PEERS_GUARD)
        if guard is None or guard.modified != self._members_at:
            self._members = frozenset(
                [key[len(model.PEERS) :] for key, _ in self._reader.list(model.PEERS)]
            )
            self._members_at = guard.modified if guard else -1
        return self._members

    def follow(self, events: Sequence[Event] | None, now: float) -> tuple[Set[str], Set[str]]:
        """Apply changes to peer records and return the peers that joined and those that left.

        `events` holds the changes since the last call, in order. None means that anything may have
        changed.
        """
        known = self.known_since.keys()
        came: Set[str]
        went: Set[str]
        if events is None:
            members = self.members()
            came, went = members - known, known - members
        else:
            there = {event.key[len(model.PEERS) :]: event.value is not None for event in events}
            came = {peer_id for peer_id, stays in there.items() if stays and peer_id not in known}
            went = {peer_id for peer_id, stays in there.items() if not stays and peer_id in known}
        for peer_id in came:
            self.known_since[peer_id] = now
            if (arrival := self._awaited.get(peer_id)) is not None:
                arrival.set()
        for peer_id in went:
            del self.known_since[peer_id]
        if events is not None:
            self._members = frozenset(self.known_since)
            # This equals the guard's revision unless there have been further changes.
            self._members_at = events[-1].revision
        return came, went

    async def arrives(self, peer_id: str, timeout_s: float) -> bool:
        """Wait until follow() has seen the peer join. Return False on timeout."""
        if peer_id in self.known_since:
            return True
        arrival = self._awaited.setdefault(peer_id, asyncio.Event())
        try:
            return await wait_event(arrival, timeout_s)
        finally:
            self._awaited.pop(peer_id, None)
