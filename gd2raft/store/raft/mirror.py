"""In a pool of two, the only voter answers a commit after the learner has stored it too.

Two voters would stop taking changes when either fails, so a pool of two has one voter. The mirror
holds the voter's answers back until the learner confirms that the entry is on its disk. It stops
waiting when the learner is offline or stalled. The entry itself is committed either way.
"""

import asyncio
import enum
import math
from collections import deque
from collections.abc import Callable
from typing import NamedTuple

from gd2raft.timeouts import scaled

PROMISE_S = 3.0
"""After its start and after each confirmation, the voter answers nothing on its own for this long,
unless the learner has exited. A learner that sees the voter exit within this time, and from then on
finds it down at shorter intervals, knows that it has every answered commit.
"""
STALLED_S = 6.0
"""A learner that is online but confirms nothing for this long is not waited for until it catches
up. This is longer than a lease, so that a silent learner is reported as offline first.
"""
POLL_S = 0.05


class Partner(enum.Enum):
    """The state of the other peer, as the voter sees it. NONE: this is not a pool of two."""

    NONE = "none"
    OFFLINE = "offline"
    ONLINE = "online"


class _Held(NamedTuple):
    index: int  # type: ignore[assignment]
    since: float
    answer: Callable[[], None]


class Mirror:
    def __init__(self, partner: Callable[[], Partner], now: Callable[[], float]) -> None:
        self._partner = partner
        self._now = now
        self._held: deque[_Held] = deque()
        self._timer: asyncio.TimerHandle | None = None
        self._promised_until = now() + PROMISE_S
        self._must_reach: int | None = None  # by a stalled learner, to be waited for again

    @property
    def is_waiting(self) -> bool:
        """Whether answers currently wait for the learner."""
        partner = self._partner()
        if partner is Partner.NONE or self._must_reach is not None:
            return False
        return partner is Partner.ONLINE or self._now() < self._promised_until

    def hold(self, index: int, answer: Callable[[], None]) -> None:
        """Call `answer` when the learner has stored the entry or is no longer waited for."""
        self._held.append(_Held(index, self._now(), answer))
        self._arm()

    def confirm(self, index: int, applied: int) -> bool:
        """Note that the learner has stored the entries up to `index`.

        Return whether it has everything, in which case the promise of PROMISE_S holds.
        """
        if self._must_reach is not None:
            self._must_reach = None if index >= self._must_reach else applied
        self.renew_promise()
        self._release(index)
        return index == applied and self.is_waiting

    def renew_promise(self) -> None:
        self._promised_until = self._now() + PROMISE_S

    def partner_exited(self) -> None:
        self._promised_until = -math.inf

    def close(self) -> None:
        """Drop the held answers. The proposer fails them."""
        self._held.clear()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _arm(self) -> None:
        if self._held and self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(POLL_S, self._poll)

    def _poll(self) -> None:
        self._timer = None
        if self._held and self._now() - self._held[0].since >= scaled(STALLED_S):
            self._must_reach = self._held[-1].index
        if not self.is_waiting:
            self._release(math.inf)
        self._arm()

    def _release(self, index: float) -> None:
        while self._held and self._held[0].index <= index:
            self._held.popleft().answer()
