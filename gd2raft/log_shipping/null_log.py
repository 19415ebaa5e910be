"""A stand-in for the Raft log in a pool that keeps its state in etcd.

Every peer of such a pool reads etcd directly, so the peers do not forward, follow or vote. A daemon
that tries to, because it is configured differently, receives an error that explains the mismatch.
"""

from collections.abc import AsyncIterator, Callable, Sequence

from gd2raft.core.kv import Put
from gd2raft.store.interface import StoreError

WHY = (
    "this peer keeps no log because its pool's state is in etcd. "
    "Check that `store` has the same value in the configuration of every peer."
)


class NoLog:
    """Implements the log-related methods of the Raft store by refusing or ignoring each call."""

    def entries_after(self, index: int, bytes_max: int) -> None:
        return None

    def contradicts(self, position: object) -> bool:
        return False

    def unapplied_puts(self) -> Sequence[Put]:
        return ()

    def take_entries(self, entries: Sequence[object]) -> bool:
        raise StoreError(WHY)

    async def accept_entries(self, entries: Sequence[object]) -> None:
        raise StoreError(WHY)

    async def snapshot_for_learner(self) -> tuple[bytes, AsyncIterator[bytes]]:
        raise StoreError(WHY)

    async def install_snapshot(self, meta: bytes, chunks: AsyncIterator[bytes]) -> None:
        raise StoreError(WHY)

    def take_forward(
        self, data: bytes, timeout_s: float, reply: Callable[[bytes], None], peer: str = ""
    ) -> None:
        raise StoreError(WHY)

    async def handle_forward_read(self, data: bytes, timeout_s: float) -> bytes:
        raise StoreError(WHY)

    async def persist(self) -> None:
        """Do nothing, because a starting peer reads the state from etcd."""

    def tell(self, peer: str) -> None:
        """Do nothing, because etcd notifies every peer of commits."""

    def receive(self, peer: str, data: bytes) -> None:
        """Ignore the Raft message."""

    def lost(self, peer: str) -> None:
        """Do nothing, because the store does not depend on connections between peers."""

    def raise_format(self, format: int) -> None:
        """Do nothing, because there is no log format."""

    def note_leader(self, leader: str, term: int, quorum: bool) -> None:
        """Do nothing, because etcd determines the leader."""

    async def add_voter(self, peer_id: str, *, timeout_s: float) -> None:
        raise StoreError(WHY)

    async def remove_voter(self, peer_id: str, *, timeout_s: float) -> None:
        """Do nothing, because no peer is a voter."""
