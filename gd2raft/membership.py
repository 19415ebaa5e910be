"""The interface through which components learn about this peer's pool.

The daemon keeps one instance for its lifetime. The pool behind it changes when the peer joins
another pool or is detached, so query it every time. Only objects that live no longer than the pool
may cache an answer.
"""

from typing import Protocol

from gd2raft.core import model
from gd2raft.store.interface import Store


class Membership(Protocol):
    @property
    def peer_id(self) -> str:
        """Return this peer's id."""
        ...

    @property
    def store(self) -> Store:
        """Return the store with the pool's replicated state."""
        ...

    @property
    def current(self) -> bool:
        """Return whether this peer has caught up with the leader since it started.

        Until then its state may be stale, and nothing may be stopped or deleted because of it.
        """
        ...

    def view(self) -> model.View:
        """Return a view of this peer's current state."""
        ...

    def online(self) -> frozenset[str]:
        """Return the online peers as the leader sees them, always including this peer."""
        ...

    def leads(self) -> bool:
        """Return whether this peer is the leader."""
        ...

    def address_of(self, peer_id: str) -> str:
        """Return the HOST:PORT of a peer's RPC, or "" if it is unknown."""
        ...
