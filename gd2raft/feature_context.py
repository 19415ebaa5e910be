"""What the daemon offers to admission checks and controllers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Protocol

from gd2raft.core import model
from gd2raft.core.plan import Request
from gd2raft.membership import Membership
from gd2raft.process import ProcessManager
from gd2raft.process.mount import MountPlace
from gd2raft.rest.backend import Answered


class FeatureContext(Membership, Protocol):
    """The state of the pool (see `Membership`), and the ways to act on it."""

    processes: ProcessManager
    """The bricks and services that run on this peer."""
    mounts: MountPlace
    """Mounts volumes for the daemon's own use."""
    state_dir: Path
    """The state directory of this peer (`localstatedir`)."""

    async def run_command(self, command: str, request: Request, timeout_s: float) -> None:
        """Run a command on the daemon's own behalf, without admission. Raises CommandError."""
        ...

    async def query_peers(
        self,
        volume: model.Volume,
        query: str,
        arguments: Mapping[str, Any],
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]:
        """Send a query about a volume to these peers, and return the answers by peer id.

        `peers` may include this peer. A peer that cannot be reached has an answer with an error.
        """
        ...
