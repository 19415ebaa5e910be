"""The rule for deleting files by age: trust the clock first, and record what was deleted."""

import random
import time
from collections.abc import Sequence

import structlog

from gd2raft.core.wording import listed
from gd2raft.feature_context import FeatureContext
from gd2raft.observe.events import journal

WITNESSES_MAX = 8
TOLERANCE_S = 3600.0
"""Files are kept for days, so a smaller error does no harm."""
STEADY_S = 3600.0
"""The time that NTP gets to correct a clock that too few peers can confirm."""

log = structlog.get_logger("expiry")


def is_trusted(ahead_s: Sequence[float | None], steady_s: float) -> bool:
    """Judge this peer's clock by the offsets of other clocks. None stands for no answer.

    `steady_s` is the time for which it has run without a jump.
    """
    agree = [abs(each) <= TOLERANCE_S for each in ahead_s if each is not None]
    confirmed = any(agree) and 2 * (sum(agree) + 1) > len(ahead_s) + 1
    return confirmed or (all(agree) and steady_s >= STEADY_S)


class Clock:
    """Get it with `context.instance(Clock)`."""

    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._steady_since = time.monotonic()
        self._origin = time.time() - time.monotonic()
        self._was_trusted = True

    async def trusted_now(self, *others_ahead_s: float) -> float | None:
        """Return the time by which to judge ages, or None if nothing may be deleted now.

        The arguments are the offsets of clocks outside the pool.
        """
        context = self._context
        peers = [peer.id for peer in context.view().peers() if peer.id != context.peer_id]
        witnesses = random.sample(peers, min(len(peers), WITNESSES_MAX))
        before, ahead_s = time.time(), await context.clock_offsets(witnesses)
        trusted = is_trusted([*ahead_s, *others_ahead_s], self._steady_s())
        if self._was_trusted and not trusted:
            log.info("nothing is deleted by age until the clock is confirmed", ahead_s=ahead_s)
        self._was_trusted = trusted
        return min(before, time.time()) if trusted else None  # It may have jumped meanwhile.

    def _steady_s(self) -> float:
        now = time.monotonic()
        if abs(time.time() - now - self._origin) > TOLERANCE_S:
            self._origin, self._steady_since = time.time() - now, now
        return now - self._steady_since


async def record(
    context: FeatureContext, kind: str, paths: Sequence[object], volume: str = ""
) -> None:
    """Log each deleted path, and store one event for all of them."""
    log_deleted(kind, paths, volume)
    if paths:
        me, names = context.peer_id, listed(list(map(str, paths)), 2)
        data = {"peer": context.view().host(me), "kind": kind, "paths": names}
        event = journal.Event(
            name="FILES_EXPIRED", at=time.time(), peer_id=me, volume=volume, data=data
        )
        await journal.record(context, event)


def log_deleted(kind: str, paths: Sequence[object], volume: str) -> None:
    for path in paths:
        log.info("deleted because of its age", kind=kind, path=str(path), volume=volume)
