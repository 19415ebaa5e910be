"""What the daemon offers to admission checks, queries, services and controllers."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Protocol

from gd2raft.core import model
from gd2raft.core.guards.consent import NONE, Consent
from gd2raft.core.kv import Expect
from gd2raft.core.plan import Request
from gd2raft.core.pool.links import Faults as LinkFaults
from gd2raft.core.volumes.volume_services import VolumeService
from gd2raft.membership import Membership
from gd2raft.process import ProcessManager
from gd2raft.process.disk_calls import DiskCalls
from gd2raft.process.mount import MountPlace
from gd2raft.queries.kind import Answered
from gd2raft.rest.v1.health import Health
from gd2raft.sunrpc.brickop import BrickOpClient
from gd2raft.sunrpc.messages import BrickOpReply

Operation = Callable[[BrickOpClient], Awaitable[BrickOpReply]]


class FeatureContext(Membership, Protocol):
    """The state of the pool (see `Membership`), and the ways to act on it."""

    processes: ProcessManager
    """The bricks and services that run on this peer."""
    mounts: MountPlace
    """Mounts volumes for the daemon's own use."""
    disks: DiskCalls
    """Runs the blocking calls that touch a brick, a device or a mount."""
    state_dir: Path
    """The state directory of this peer (`localstatedir`)."""
    glusterd_workdir: Path
    """The directory in which other programs look for glusterd's files (`glusterdworkdir`)."""
    bind_address: str
    """The address on which bricks listen, or empty for all addresses of this machine."""
    services: Sequence[VolumeService]
    """The table of services, including those of features."""
    has_glusterd_socket: bool
    """Whether this daemon listens on glusterd's own socket. Only that daemon may use the paths that
    are compiled into the `gluster` command.
    """

    def instance[T](self, factory: Callable[[FeatureContext], T]) -> T:
        """Return this daemon's one instance of a class, in which a feature keeps state in memory."""
        ...

    def started_volumes(self) -> list[model.Volume]:
        """Return the started volumes that have a brick on this peer."""
        ...

    def bricks(self, volume: model.Volume) -> list[model.Brick]:
        """Return the volume's bricks on this peer."""
        ...

    def volfile(self, volume: model.Volume, *, trusted: bool = True) -> str:
        """Return the volume's client volfile. The trusted one contains the volume's password."""
        ...

    def wake(self, controller: str, subject: str | None = None) -> None:
        """Call a controller soon, for a reason that is not in the state.

        `subject` limits a KeyedController to the keys of that subject.
        """
        ...

    async def update_processes(self) -> None:
        """Recompute the wanted processes now, for a reason that is not in the state."""
        ...

    async def reload_brick(self, volume: str, path: str) -> None:
        """Make a local brick apply its options again, although they have not changed."""
        ...

    async def operate(
        self, key: str, operation: Operation, timeout_s: float, *, down: str
    ) -> BrickOpReply:
        """Send a brick operation to a brick or service on this peer.

        Raises QueryFailed, with the text `down` if the process is not running.
        """
        ...

    async def run_command(
        self,
        command: str,
        request: Request,
        timeout_s: float,
        consent: Consent = NONE,
        *,
        expect: tuple[Expect, ...] = (),
    ) -> list[str]:
        """Run a command on the daemon's own behalf, and return its warnings. Raises CommandError.

        It passes the same admission and rules as a client's command. A harm refuses it, unless
        `consent` or a standing consent covers that harm.
        It raises Moved if a key in `expect` has changed by the time of the plan.
        """
        ...

    async def query_peers(
        self,
        volume: model.Volume | None,
        query: str,
        arguments: Mapping[str, Any],
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]:
        """Send a query about a volume to these peers, and return the answers by peer id.

        `volume` is None for a PeerQuery.

        `peers` may include this peer. A peer that cannot be reached has an answer with an error.
        """
        ...

    async def query_peer(
        self, peer_id: str, query: str, arguments: Mapping[str, Any], timeout_s: float
    ) -> Answered:
        """Send a PeerQuery even if the peer is listed as offline, as all are without a leader."""
        ...

    async def health(self) -> Health:
        """Return what `gd2 health` shows on this peer. It queries other peers."""
        ...

    async def faults_among_voters(self) -> LinkFaults:
        """Test the links between the voters now, and return what is wrong with them."""
        ...

    async def clock_offsets(self, peers: Sequence[str]) -> list[float | None]:
        """Return the seconds by which each peer's clock is ahead, or None if it does not answer."""
        ...
