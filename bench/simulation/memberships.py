"""A fake membership for tests without a daemon.

The test sets which peers are online, and whether the state is current.
"""

from collections.abc import Set
from dataclasses import dataclass, field
from typing import Any

from gd2raft.core import model


@dataclass
class KnownPool:
    """Implements Membership on any store, or on a bare state if only that is needed."""

    peer_id: str
    store: Any
    current: bool = True
    leader: bool = True
    peers: Set[str] = frozenset()
    cache: model.Cache = field(default_factory=dict)

    def view(self) -> model.View:
        return model.View(self.store, self.cache)

    def online(self) -> frozenset[str]:
        return frozenset(self.peers)

    def leads(self) -> bool:
        return self.leader

    def address_of(self, peer_id: str) -> str:
        return peer.addresses[0] if (peer := self.view().peer(peer_id)) is not None else ""
