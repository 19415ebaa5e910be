"""Records the recent requests of remote clients, to diagnose why one does not reach a brick.

A client fetches the volfile, queries each brick's peer for the brick's port, and connects to that
port. The daemon sees only the first two steps. Times are in seconds since the epoch.
"""

from collections import deque
from collections.abc import Collection

KEPT_MAX = 4096
KEY_CHARS_MAX = 1024
ASKED_S = 150.0
"""A client whose packets to a brick are dropped queries again when TCP gives up, after 127 s."""
MOUNT_S = 150.0
"""A client that stays connected longer than this is assumed to have mounted the volume."""
GAVE_UP_S = 600.0


class Occasions:
    """A bounded history of one kind of event, by client machine and volfile group."""

    def __init__(self) -> None:
        self._last: deque[tuple[float, str, str]] = deque(maxlen=KEPT_MAX)

    def note(self, client: str, group: str, now: float) -> None:
        """Record an event. An empty `client` stands for the unix socket."""
        self._last.append((now, client or "127.0.0.1", group))

    def count(self, client: str, group: str, since: float) -> int:
        return sum(at >= since and c == client and g == group for at, c, g in self._last)

    def groups(self, since: float) -> set[str]:
        return {group for at, _, group in self._last if at >= since}


class RecentClients:
    def __init__(self) -> None:
        self._asked: dict[tuple[str, str], float] = {}  # (brick, client) -> time of the query
        self._visits: dict[tuple[str, str], float] = {}  # (group, client) -> time of connecting
        self._too_old: dict[tuple[str, str], float] = {}  # (group, client) -> time of the refusal
        self.closed = Occasions()
        """Volfiles that their processes gave up, mostly by exiting. Local ones are included."""
        self.refreshed = Occasions()
        """Connections that were notified to fetch a new volfile."""

    def note_asked(self, client: str, brick: str, now: float) -> None:
        _keep(self._asked, brick, client, now)

    def note_left(self, client: str, group: str, came: float, now: float) -> None:
        """Record that a client with a volfile of `group` disconnected, if its visit was short."""
        if now - came < MOUNT_S:
            _keep(self._visits, group, client, came)

    def note_too_old(self, client: str, group: str, now: float) -> None:
        _keep(self._too_old, group, client, now)

    def note_served(self, client: str, group: str) -> None:
        self._too_old.pop((group, client), None)

    def too_old(self, group: str, now: float) -> frozenset[str]:
        """Return the clients that were refused this volfile as too old and have not got it since."""
        return frozenset(
            client or "127.0.0.1"
            for (wanted, client), when in self._too_old.items()
            if wanted == group and now - when < GAVE_UP_S
        )

    def asked(self, brick: str, now: float) -> frozenset[str]:
        """Return the clients that recently queried this brick's port."""
        return frozenset(
            client
            for (wanted, client), when in self._asked.items()
            if wanted == brick and now - when < ASKED_S
        )

    def gave_up(self, group: str, bricks: Collection[str], now: float) -> frozenset[str]:
        """Return the clients that fetched this volfile, soon left, and queried none of `bricks`."""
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
