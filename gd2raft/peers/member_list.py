"""Who is in the pool, as this peer's state says, and since when this peer knows it.

It follows the changes of single records: to look at each of a thousand members whenever some of
them change, at each of a thousand peers, is most of what forming such a pool costs. It must not
know who is online.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence, Set

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.tasks import wait_event

PEERS_GUARD = "peers"
"""Every change of a peer's record touches it."""


class MemberList:
    """`known_since`: when this peer learnt of each member (seconds of the clock that follow() is
    given).
    """

    def __init__(self, reader: model.Reader) -> None:
        self._reader = reader
        self._members: frozenset[str] = frozenset()
        self._members_at = -1  # revision of their guard
        self.known_since: dict[str, float] = {}
        self._awaited: dict[str, asyncio.Event] = {}

    def members(self) -> frozenset[str]:
        """Of the state as it is, also where follow() wasn't told yet."""
        guard = self._reader.get(PEERS_GUARD)
        if guard is None or guard.modified != self._members_at:
            self._members = frozenset(
                [key[len(model.PEERS) :] for key, _ in self._reader.list(model.PEERS)]
            )
            self._members_at = guard.modified if guard else -1
        return self._members

    def follow(self, events: Sequence[Event] | None, now: float) -> tuple[Set[str], Set[str]]:
        """Who came and who went.

        `events`: what happened to peers' records since this was called last, in order; None:
        anything may have.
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
            # the guard's, unless more has happened since
            self._members_at = events[-1].revision
        return came, went

    async def arrives(self, peer_id: str, timeout_s: float) -> bool:
        """Wait until follow() has heard that the peer is a member: whether it has."""
        if peer_id in self.known_since:
            return True
        arrival = self._awaited.setdefault(peer_id, asyncio.Event())
        try:
            return await wait_event(arrival, timeout_s)
        finally:
            self._awaited.pop(peer_id, None)
