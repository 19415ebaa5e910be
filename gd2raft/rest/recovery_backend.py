"""What the REST routes for recovery need from the daemon."""

from typing import Protocol

from gd2raft.core.pool.recovery_reports import ChoiceInfo, RecoveryInfo


class Recovery(Protocol):
    """Every method raises CommandError."""

    async def assess(self) -> RecoveryInfo: ...

    async def begin(self, peer_id: str) -> RecoveryInfo:
        """Make this peer the only voter. Refuse if `peer_id` is given and is another peer's."""
        ...

    async def preview(self, peer: str) -> ChoiceInfo: ...

    async def keep(self, peer: str) -> ChoiceInfo:
        """Make every reachable peer continue with the history of `peer`."""
        ...
