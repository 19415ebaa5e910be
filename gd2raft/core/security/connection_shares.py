"""Shares a limited number of connections among callers that have shown no credentials.

Below the limit, a caller may hold any number, so a large site behind one address is not refused. At
the limit, the caller that holds the most gives one up. A greedy caller thus displaces only itself.
"""

from collections.abc import Hashable

REPORTED_S = 300.0
"""How long health mentions a connection that was turned away."""


class ConnectionShares[T: Hashable]:
    """The connections of each caller, oldest first. A caller is usually named by its address."""

    def __init__(self) -> None:
        self._held: dict[str, dict[T, None]] = {}
        self._callers: dict[T, str] = {}

    def __len__(self) -> int:
        return len(self._callers)

    def __contains__(self, connection: T) -> bool:
        return connection in self._callers

    def connections(self) -> list[T]:
        return list(self._callers)

    def add(self, caller: str, connection: T) -> None:
        self._held.setdefault(caller, {})[connection] = None
        self._callers[connection] = caller

    def discard(self, connection: T) -> None:
        if (caller := self._callers.pop(connection, None)) is None:
            return
        del self._held[caller][connection]
        if not self._held[caller]:
            del self._held[caller]

    def held_by(self, caller: str) -> int:
        return len(self._held.get(caller, ()))

    def greediest(self) -> str:
        """Return the caller that holds the most. Among equals, it is the one that came first."""
        return max(self._held, key=self.held_by)

    def take_oldest(self) -> T:
        """Remove the connection to close, where connections are meant to be short."""
        connection = next(iter(self._held[self.greediest()]))
        self.discard(connection)
        return connection

    def take_newest(self, newcomer: str) -> T:
        """Remove the connection to close, where connections last. `newcomer` has just added one.

        Among equals the newcomer is refused, so that equal callers do not displace each other.
        """
        caller = max((newcomer, self.greediest()), key=self.held_by)
        connection = next(reversed(self._held[caller]))
        self.discard(connection)
        return connection


class TurnedAway:
    """Remembers for health that a server has recently refused or closed connections at its limit."""

    def __init__(self, kind: str) -> None:
        self._kind = kind
        self._until = float("-inf")
        self._greediest = ""
        self._held = 0

    def note[T: Hashable](self, shares: ConnectionShares[T], now: float) -> None:
        if len(shares):
            self._greediest = shares.greediest()
            self._held = shares.held_by(self._greediest)
            self._until = now + REPORTED_S

    def problem(self, now: float) -> str:
        if now >= self._until:
            return ""
        return (
            f"{self._kind} have reached their limit, and {self._greediest} holds the most "
            f"({self._held})"
        )
