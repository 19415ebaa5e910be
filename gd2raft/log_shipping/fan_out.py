"""Keeps the number of a peer's followers near FAN_OUT, however large the pool is.

A new peer follows a voter because it knows no other peers. So does any peer whose upstream is
offline. If they all stayed there, each voter would feed a fifth of the pool. A peer with too many
followers therefore disconnects those that belong elsewhere in the tree. They then look for their
own upstream, as they do after any lost connection.
"""

import asyncio
from collections.abc import Sequence
from typing import Protocol

from gd2raft.core.pool.membership import FAN_OUT, misplaced
from gd2raft.log_shipping.feed import Feed

FOLLOWERS_MAX = FAN_OUT + FAN_OUT // 4
SETTLED_S = 10.0
"""Delay after the last new follower, because positions in the tree change while peers join."""
EVERY_S, AT_ONCE = 1.0, 8
"""Rate limit for disconnecting followers. Each move costs two peers a TLS handshake."""
AGAIN_S = 3600.0
"""How long a follower may stay if it returns because it cannot reach its own upstream."""


class Pool(Protocol):
    @property
    def peer_id(self) -> str: ...
    def members(self) -> frozenset[str]: ...
    def known_voters(self) -> Sequence[str]: ...
    def online(self) -> frozenset[str]: ...


class FanOut:
    def __init__(self, feed: Feed, pool: Pool) -> None:
        self._feed = feed
        self._pool = pool
        self._timer: asyncio.TimerHandle | None = None
        self._sent_at: dict[str, float] = {}

    def follower_came(self) -> None:
        self.close()
        self._timer = asyncio.get_running_loop().call_later(SETTLED_S, self._shed)

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def _shed(self) -> None:
        pool, followers, loop = self._pool, self._feed.followers, asyncio.get_running_loop()
        if len(followers) <= FOLLOWERS_MAX:
            return
        now, online = loop.time(), pool.online()
        self._sent_at = {peer: at for peer, at in self._sent_at.items() if now - at < AGAIN_S}
        places = misplaced(pool.peer_id, followers, pool.known_voters(), pool.members())
        can_go = [p for p, place in places.items() if place in online and p not in self._sent_at]
        busy = self._feed.busy_followers
        for peer in [p for p in can_go if p not in busy][:AT_ONCE]:
            self._sent_at[peer] = now
            self._feed.send_away(peer)
        if can_go:
            self._timer = loop.call_later(EVERY_S, self._shed)
