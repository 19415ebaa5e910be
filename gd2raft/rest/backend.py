"""The interface between the REST server and the daemon: `Api`, request context and limits.

The REST package uses only these calls. It must not depend on the store, the transaction engine or
the peer RPC. All calls run on the server's event loop.
"""

from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from typing import Any, Protocol

import msgspec

from gd2raft.core import model
from gd2raft.core.guards.consent import Consent
from gd2raft.core.kv import Event
from gd2raft.core.monitoring.network.reachability import Probes
from gd2raft.core.options.options import OptionTable
from gd2raft.core.plan import Command, CommandError, Request, View
from gd2raft.core.pool.links import Survey
from gd2raft.core.pool_file import Section
from gd2raft.core.security.volume_authority import Authority
from gd2raft.core.transactions.plan_preview import Preview
from gd2raft.core.transactions.request_context import RequestContext
from gd2raft.core.transactions.simulation import SimulatedState
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.brick_facts import BrickFacts, SizeInfo
from gd2raft.core.volumes.volume_services import VolumeService
from gd2raft.queries.kind import Answered
from gd2raft.rest.recovery_backend import Recovery

Builtins = Mapping[str, Any]


class Compacted(CommandError):
    """A watch asked to start at a revision whose changes are no longer retained."""

    http = 410
    code = "compacted"


class Done(Protocol):
    """The result of a successful command.

    `revision` is the first revision that contains the change. `result` is Plan.result.
    """

    @property
    def revision(self) -> int: ...

    @property
    def result(self) -> dict[str, Any]: ...

    @property
    def warnings(self) -> Sequence[str]: ...


class PeerReports(msgspec.Struct, frozen=True, kw_only=True):
    """The problems that peers report about their machines, and the leader about other peers."""

    full_disks: frozenset[str]
    """The ids of the queried peers, and of this peer, if the disk of their log is full."""
    notices: Sequence[Mapping[str, str]]
    """Each notice has the keys `code` (as in `gd2 health`), `peer` and `what`."""
    silent: frozenset[str] = frozenset()  # The peers that were queried and did not answer.
    answered: frozenset[str] = frozenset()


class Watch(Protocol):
    """A stream of batches of changes, in revision order.

    A batch contains only whole revisions. Iteration raises Compacted if the reader falls too far
    behind.
    """

    def __aiter__(self) -> AsyncIterator[Sequence[Event]]: ...

    async def __anext__(self) -> Sequence[Event]: ...

    def close(self) -> None: ...


class Simulation(Protocol):
    """Checks and plans commands on a private copy of the state. It changes nothing."""

    state: SimulatedState
    view: View
    """The state after the commands that have been simulated so far."""

    @property
    def sections(self) -> Sequence[Section]:
        """The sections that features add to the pool file."""
        ...

    def command_of(self, request: Request) -> Command[Any]: ...

    async def look_up(self, hosts: Sequence[str]) -> None:
        """Resolve host names in DNS, so that the view also finds peers by these names."""
        ...

    async def run(
        self, name: str, request: Request, consent: Consent, *, will_ask: bool = False
    ) -> Preview:
        """Simulate the command with this name. Raises CommandError.

        If the caller `will_ask` a person, the result lists the harms instead of being refused.
        """
        ...

    async def examine(self, name: str, request: Request, consent: Consent) -> list[str]:
        """Return the command's warnings without applying it. Raises CommandError."""
        ...


class Api(Protocol):
    """The daemon's services that the REST server uses."""

    @property
    def peer_id(self) -> str: ...

    @property
    def version(self) -> str:
        """The daemon's version."""
        ...

    @property
    def log_level(self) -> str:
        """The daemon's log level: DEBUG, INFO, WARNING or ERROR."""
        ...

    @property
    def services(self) -> Sequence[VolumeService]:
        """The table of services, including those of features."""
        ...

    @property
    def option_table(self) -> OptionTable: ...

    async def option_group_files(self) -> Mapping[str, Mapping[str, str]]:
        """Return the option groups in this machine's group files by name. Skip unreadable files."""
        ...

    @property
    def recovery(self) -> Recovery: ...

    def cluster_id(self) -> str: ...

    def secret(self) -> bytes:
        """Return the pool's JWT secret: the content of the file `auth` without outer white space.

        The server calls this for every request.
        """
        ...

    def other_secrets(self) -> Sequence[bytes]:
        """Return the secrets that are also accepted for a few seconds during a secret rotation."""
        ...

    def authority(self) -> str:
        """Return the fingerprint of the pool's peer authority: the SHA-256 of its public key."""
        ...

    async def join(self, token: str) -> None:
        """Join the pool that issued the token. Raises CommandError."""
        ...

    def view(self) -> model.View:
        """Return this peer's current state. Do not use the view across an await."""
        ...

    def revision(self) -> int:
        """Return the revision of this peer's state."""
        ...

    def stale(self) -> bool:
        """Return whether this peer's state may be out of date.

        That is the case when the peer sees no quorum, cannot reach the leader, or has just started
        and has not caught up yet.
        """
        ...

    async def settled(self) -> None:
        """Wait briefly for a peer that has just started to catch up.

        If there is no quorum, later calls do not wait again.
        """
        ...

    def online(self) -> Mapping[str, int]:
        """Map the id of each online peer, including this one, to its daemon's pid (0 if unknown)."""
        ...

    def cluster_status(self) -> Builtins:
        """Return the body of GET /v1/cluster/status.

        It includes leader, term, quorum, voters, learners, log-index, applied and revision.
        """
        ...

    async def peer_reports(self, *, only_troubled: bool = False) -> PeerReports:
        """Query the online peers once each, or only the voters in a large pool.

        `only_troubled` skips the voters of a large pool that the leader recently found healthy.
        Never raises. A peer that replies too slowly is assumed to have nothing to report.
        """
        ...

    async def undecided_commands(self) -> Mapping[str, str]:
        """Map the ids of the commands that are submitted but not applied here to their names.

        This queries the leader, or the voters if there is none. Never raises.
        """
        ...

    async def probe_network(self) -> Probes:
        """Probe for bricks that peers or clients cannot reach, and read the peers' clocks."""
        ...

    async def survey_links(self, *, of_voters: bool = False) -> Survey:
        """Test the links between daemons, and all between voters if `of_voters`. Never raises."""
        ...

    async def look_up(self, hosts: Sequence[str]) -> Mapping[str, Sequence[str]]:
        """Resolve the host names that do not identify exactly one peer (see model.View.resolved)."""
        ...

    def https_authority(self) -> str:
        """Return the certificate of the HTTPS authority in PEM format. Raises CommandError."""
        ...

    def export(self, *, with_secrets: bool) -> Iterator[bytes]:
        """Return this peer's current state as chunks of a log snapshot. Raises CommandError."""
        ...

    async def wait_revision(self, revision: int, timeout_s: float) -> None:
        """Wait until this peer's state reaches the revision. Raises TimeoutError."""
        ...

    async def linearizable(self, timeout_s: float) -> int:
        """Wait until this peer has every change acknowledged before the call.

        Returns the revision of the peer's state. Raises CommandError (503).
        """
        ...

    async def run(self, command: str, request: Request, context: RequestContext) -> Done:
        """Run a command and wait until this peer's state contains the result.

        Cancelling this call does not stop the command. Raises CommandError.
        """
        ...

    def simulation(self) -> Simulation: ...

    async def keep(self, key: str, record: model.Record | None, revision: int) -> None:
        """Write one record without running a command, or delete it if `record` is None.

        The write succeeds only if the key was last changed at `revision` (0 means that the key must
        not exist). Use it only for records that REST alone reads (heketi, logouts) and for the
        pool's own record. Raises Moved, Unavailable or OutcomeUnknown.
        """
        ...

    async def brick_facts(
        self, volume: model.Volume, *, own_only: bool = False
    ) -> Mapping[str, BrickFacts]:
        """Return the status of the volume's bricks by brick id.

        Queries only the peers that have bricks, or only this peer if `own_only` is set. Bricks
        whose peer does not reply are omitted. Never raises.
        """
        ...

    async def job_progress(self, job: jobs.Job) -> Mapping[str, jobs.Progress]:
        """Return the progress of each peer of the job by peer id.

        Queries the peers that have not finished. Never raises.
        """
        ...

    def volume_size(self, volume: model.Volume, facts: Mapping[str, BrickFacts]) -> SizeInfo:
        """Return the sizes that `df` shows on a client, or zeros if unknown. Never raises."""
        ...

    def describe(self, volume: model.Volume) -> Builtins:
        """Return the gd2volgen input (VOLUME.json) for this peer's volfiles of the volume.

        The volume's credentials are replaced by placeholders.
        """
        ...

    async def ask(
        self,
        volume: model.Volume | None,
        ask: str,
        arguments: Mapping[str, Any],
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]:
        """Send a query (see gluster/diagnostics) to the peers and return the replies by peer id.

        Failures of a peer or of the network are reported in the replies and are not raised.
        """
        ...

    async def client_certificate(
        self, name: str, authority: Authority
    ) -> tuple[tuple[str, str, str], str]:
        """Issue a client certificate. Raises CommandError.

        Returns ((key, certificate, authority), the certificate's own issuer), all in PEM format.
        """
        ...

    def watch(self, prefix: str, from_revision: int) -> Watch:
        """Watch the changes under `prefix` that follow `from_revision`. Raises Compacted."""
        ...


class Limits(msgspec.Struct, frozen=True, kw_only=True):
    """Limits of the REST server. Times are in seconds and sizes are in bytes."""

    connections_max: int = 1024
    header_bytes_max: int = 8190
    """Maximum size of the request line and of each header."""
    headers_max: int = 64
    body_bytes_max: int = 1 << 20
    public_body_bytes_max: int = 4096
    """Maximum size of the body of a request that has not been authenticated."""
    buffered_bytes_max: int = 32 << 20
    """Maximum size of the unanswered requests of all connections together."""
    head_s: float = 10.0
    """Time allowed from the first byte of a request to the end of its headers."""
    body_s: float = 10.0
    """Time allowed from the end of the headers to the end of the body."""
    idle_s: float = 60.0
    """Time that a connection may stay idle between two requests."""
    unread_s: float = 30.0
    """Time allowed for a client to read the data that was sent to it."""
    command_s: float = 120.0
    """Timeout of a command if the client does not pass ?timeout=."""
    command_s_max: float = 600.0
    wait_s_max: float = 300.0
    read_s: float = 30.0
    """Timeout of every request that is not a command."""
    catch_up_s: float = 5.0
    """Time allowed to catch up for ?min-revision= and ?consistency=linearizable."""
    close_s: float = 5.0
    """Time allowed for requests in progress to finish when the server shuts down."""
    page_max: int = 1000
    watches_max: int = 64
    watch_s_max: float = 3600.0
    heartbeat_s: float = 15.0


class ApiSender:
    """Lets a request that has an `api` send queries (see Sender in gd2raft/queries/kind.py)."""

    __slots__ = ()
    api: Api

    async def query_peers(
        self,
        volume: model.Volume | None,
        query: str,
        arguments: Mapping[str, Any],
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]:
        return await self.api.ask(volume, query, arguments, peers=peers, timeout_s=timeout_s)
