"""What clients on other machines have lately asked for: it tells how far one got that lacks a brick.

A client fetches the volfile, asks each brick's peer for the brick's port, and connects to that.
Only the first two steps come by here. Times are seconds since 1970.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection

KEPT_MAX = 4096
KEY_CHARS_MAX = 1024
ASKED_S = 150.0
"""A client whose packets to a brick are dropped asks again when TCP gives up, after 127 s."""
MOUNT_S = 150.0
"""A client that stayed longer than this had mounted."""
GAVE_UP_S = 600.0


class Occasions:
    """When something last happened to clients of a machine, by the group of their volfile."""

    def __init__(self) -> None:
        self._last: deque[tuple[float, str, str]] = deque(maxlen=KEPT_MAX)

    def note(self, client: str, group: str, now: float) -> None:
        """`client` "": by the unix socket."""
        self._last.append((now, client or "127.0.0.1", group))

    def count(self, client: str, group: str, since: float) -> int:
        return sum(at >= since and c == client and g == group for at, c, g in self._last)


class RecentClients:
    def __init__(self) -> None:
        self._asked: dict[tuple[str, str], float] = {}  # (brick, client) -> when
        self._visits: dict[tuple[str, str], float] = {}  # (group, client) -> when it came
        self._too_old: dict[tuple[str, str], float] = {}  # (group, client) -> when it was refused
        self.closed = Occasions()
        """Connections that had a volfile, also those of this machine."""
        self.refreshed = Occasions()
        """Those that were told to fetch a new one."""

    def note_asked(self, client: str, brick: str, now: float) -> None:
        _keep(self._asked, brick, client, now)

    def note_left(self, client: str, group: str, came: float, now: float) -> None:
        """`group`: of the volfile that it had."""
        if now - came < MOUNT_S:
            _keep(self._visits, group, client, came)

    def note_too_old(self, client: str, group: str, now: float) -> None:
        _keep(self._too_old, group, client, now)

    def note_served(self, client: str, group: str) -> None:
        self._too_old.pop((group, client), None)

    def too_old(self, group: str, now: float) -> frozenset[str]:
        """Who was refused this volfile for its version, and has not got it since."""
        return frozenset(
            client or "127.0.0.1"
            for (wanted, client), when in self._too_old.items()
            if wanted == group and now - when < GAVE_UP_S
        )

    def asked(self, brick: str, now: float) -> frozenset[str]:
        """Who has asked for this brick's port."""
        return frozenset(
            client
            for (wanted, client), when in self._asked.items()
            if wanted == brick and now - when < ASKED_S
        )

    def gave_up(self, group: str, bricks: Collection[str], now: float) -> frozenset[str]:
        """Who came for this volfile and left soon, and has asked for none of these bricks since."""
        return frozenset(
            client
            for (fetched, client), came in self._visits.items()
            if fetched == group
            and now - came < GAVE_UP_S
            and all(self._asked.get((brick, client), 0.0) < came for brick in bricks)
        )


def _keep(times: dict[tuple[str, str], float], what: str, client: str, when: float) -> None:
    key = (what[:KEY_CHARS_MAX], client)
    times.pop(key, None)
    times[key] = when
    if len(times) > KEPT_MAX:
        del times[next(iter(times))]
