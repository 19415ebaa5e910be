"""The interface between the daemon and the code of a step."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import Any, Protocol

import msgspec

from gd2raft.core import model
from gd2raft.core.hooks import Hook
from gd2raft.core.plan import Arguments, StepKind
from gd2raft.devices.manager import Storage
from gd2raft.feature_context import FeatureContext
from gd2raft.queries.kind import Answered

Facts = dict[str, Any]


class RunningBrick(msgspec.Struct, frozen=True):
    """A glusterfsd on this machine, whichever daemon started it.

    `brick` is the directory that it serves, as seen by that process.
    """

    pid: int
    brick: str
    volfile_id: str


class StepFailed(Exception):
    """A step failed for an external reason. It says what happened, where, and what to do.

    `kind` is a symbol for callers that must tell one cause from another, and `path` is the
    directory at fault. They become the fields `kind` and `brick-path` of the command's error.
    """

    def __init__(self, message: str, *, hint: str = "", kind: str = "", path: str = "") -> None:
        super().__init__(message)
        self.hint = hint
        self.kind = kind
        self.path = path


class StepRefused(StepFailed):
    """A step found that a precondition of its command does not hold on this peer.

    Examples are a brick path that is in use, or a file system that has no snapshots. If this undoes
    the command, the REST status is 400 instead of 500.
    """


class DiskAway(StepFailed):
    """An undo cannot run, because the disk that it applies to is unavailable.

    The command ends without the undo, and this peer runs it when the disk is back.
    """


class StepContext(Protocol):
    """The services that the daemon provides to a step.

    `transaction` is the id of the transaction that the step belongs to.
    """

    peer_id: str
    transaction: str
    localstatedir: Path
    rundir: Path
    storage: Storage
    features: FeatureContext
    """What the daemon offers to the other parts of a feature."""

    def view(self) -> model.View: ...

    async def follow_volume(
        self, volume: str, timeout_s: float, bricks: list[str] | None = None
    ) -> list[str]:
        """Bring this peer's processes for the volume in line with the state.

        Returns a description of each process that is not running after `timeout_s`, with the
        reason. `bricks` holds the paths of the bricks to wait for, and None means all bricks.
        """
        ...

    async def start_bricks(self, volume: str, timeout_s: float) -> list[str]:
        """Run this peer's bricks of a stopped volume for the duration of the transaction.

        Returns the reasons why bricks did not come online.
        """
        ...

    async def cancel_start(self, volume: str, timeout_s: float) -> None:
        """Stop the bricks that `start_bricks` has started."""
        ...

    async def hold_brick(self, path: str, timeout_s: float) -> list[str]:
        """Stop the brick's process and keep it stopped for the duration of the transaction.

        Returns the reasons why it is still running, or [] if it has stopped.
        """
        ...

    async def unhold_brick(self, path: str) -> None:
        """Release the hold, so that the state again determines whether the brick runs."""
        ...

    def keep_healing(self, volume: str) -> None:
        """Wake the controller that heals this peer's bricks. The method returns immediately."""
        ...

    def mounted(
        self, volume: str, client_pid: int, timeout_s: float, *, shared: bool = False
    ) -> AbstractAsyncContextManager[Path]:
        """Mount the volume on this peer with the given client pid, or raise StepFailed.

        With `shared`, a recently created mount may be reused.
        """
        ...

    def running_bricks(self) -> list[RunningBrick]:
        """Return the brick processes on this machine. This blocks, so call it in a thread."""
        ...

    async def mounted_from(self, volume: str, path: str) -> set[str]:
        """Return the addresses of a brick's clients, except services. Raises StepFailed."""
        ...

    async def brick_online(self, path: str, timeout_s: float) -> bool:
        """Return whether the brick is online or comes online within `timeout_s`."""
        ...

    async def release_brick(self, volume: str, path: str, timeout_s: float) -> None:
        """Stop a removed brick once its clients have disconnected or the wait has timed out."""
        ...

    async def heal(self, volume: str) -> None:
        """Make this peer's self-heal daemon scan the volume now. Raises StepFailed."""
        ...

    async def pending_heals(self, volume: model.Volume) -> int:
        """Return the number of entries that `heal info` lists. Raises StepFailed."""
        ...

    async def ask(
        self, volume: model.Volume, ask: str, arguments: dict[str, Any], peers: list[str]
    ) -> dict[str, Any]:
        """Query the peers (see gluster/diagnostics) and merge the replies of those that respond."""
        ...

    async def query_peers(
        self,
        volume: model.Volume | None,
        query: str,
        arguments: Mapping[str, Any],
        /,
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]:
        """Like `features.query_peers`, but also try the peers that are not known to be online.

        A peer that the running command has just admitted does not know that yet.
        """
        ...

    async def run_hooks(self, hook: Hook) -> None:
        """Run the hook's "pre" scripts, and return when they have finished or timed out."""
        ...

    async def job_ended(self, volume: str, job: str, timeout_s: float) -> bool: ...

    async def invite(self, address: str, peer_id: str) -> None: ...

    async def uninvite(self, address: str, peer_id: str) -> None: ...

    async def welcome(self, address: str, peer_id: str, timeout_s: float) -> None: ...

    async def dismiss(self, address: str, peer_id: str) -> None: ...


Code = Callable[[StepContext, Any], Awaitable[Facts]]


class StepCode[A: Arguments](msgspec.Struct, frozen=True):
    """A step kind and its code. Only steps that run after the commit may omit `undo`."""

    kind: StepKind[A]
    do: Code
    undo: Code | None = None


async def nothing_to_undo(context: StepContext, arguments: Arguments) -> Facts:
    """Do nothing. This is the undo of a step whose effects cannot or should not be reverted."""
    return {}
