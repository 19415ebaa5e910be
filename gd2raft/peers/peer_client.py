"""The client side of the peer RPC: converts between the daemon's types and RPC messages.

The server side is in daemon/peer_rpc.py.
"""

import asyncio
import contextlib
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from gd2raft.core import model, plan
from gd2raft.core.monitoring.network.reachability import VolumeClients
from gd2raft.core.plan import CommandError
from gd2raft.core.transactions.phases import DISK_HANGS, StepOutcome, StepProblem
from gd2raft.core.volumes import jobs
from gd2raft.membership import Membership
from gd2raft.queries.kind import Answered
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import (
    DialFailed,
    HelloRefused,
    Overloaded,
    RemoteError,
    RpcClosed,
    RpcError,
    RpcRefusal,
    RpcTimeout,
)
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.rpc.server import RpcServer
from gd2raft.rpc.service import Method
from gd2raft.store.interface import StoreError
from gd2raft.timeouts import scaled
from gd2raft.transaction.messages import CommandCall, Done, NotLeader, StepCall, Unchecked

PING_S, PING_LATE_S = 8.0, 0.9
ALIVE_S, ALIVE_AT_ONCE_S = 2.0, 0.1
REPORT_S = 1.0
STEP_PATIENCE_S = 1.0
"""Time for which a step retries its connection. A newly invited peer may have just refused one."""
COMMAND_REFUSED = "command"
FAMILIES = (
    Unchecked,
    plan.NotFound,
    plan.Conflict,
    plan.Moved,
    plan.Unavailable,
    plan.OutcomeUnknown,
    plan.Failed,
    NotLeader,
    plan.Refused,
)


def explain(error: Exception) -> RpcRefusal | None:
    """Convert a command or store error to an RPC error, so that the initiator can raise it too."""
    if isinstance(error, CommandError):
        family = next((f.__name__ for f in FAMILIES if isinstance(error, f)), "CommandError")
        more = {
            "family": family,
            "code": error.code,
            "http": error.http,
            "hint": error.hint,
            "fields": error.fields,
            "revision": error.revision,
        }
        return RpcRefusal(
            COMMAND_REFUSED, error.message, {"error": msgspec.json.encode(more).decode()}
        )
    if isinstance(error, StoreError):
        return RpcRefusal("store", str(error))
    return None


def command_error(error: RemoteError) -> CommandError:
    """Convert an RPC error made by `explain` back to a CommandError."""
    more = msgspec.json.decode(error.fields.get("error", "{}"))
    family: Any = next((f for f in FAMILIES if f.__name__ == more.get("family")), plan.Failed)
    made: CommandError = family(
        error.message,
        hint=more.get("hint", ""),
        code=more.get("code", ""),
        http=more.get("http", 0),
        fields=more.get("fields"),
        revision=more.get("revision", 0),
    )
    return made


AskMethod = Method[methods.VolumeAsk, methods.VolumeAnswer]


class PeerClient:
    """Calls other peers.

    If a peer is unreachable at its recorded address, the call uses a connection that the peer has
    opened to `server`.
    """

    def __init__(
        self, membership: Membership, connections: ConnectionPool, server: RpcServer
    ) -> None:
        self._membership = membership
        self._connections = connections
        self._server = server

    async def forward_operation(self, leader: str, data: bytes, timeout_s: float) -> bytes:
        return await self._forward(methods.STORE_FORWARD, leader, data, timeout_s)

    async def forward_read(self, leader: str, data: bytes, timeout_s: float) -> bytes:
        return await self._forward(methods.STORE_READ, leader, data, timeout_s)

    async def _forward(
        self,
        method: Method[methods.Forwarded, methods.Answer],
        leader: str,
        data: bytes,
        timeout_s: float,
    ) -> bytes:
        """Forward a store request. Raises TimeoutError or OSError, as the store expects."""
        try:
            request = methods.Forwarded(data, int(timeout_s * 1000))
            answer = await self._call(leader, method, request, timeout_s)
        except RpcTimeout as error:
            raise TimeoutError(str(error)) from error
        except RpcError as error:
            raise ConnectionError(str(error)) from error
        return answer.payload

    async def forward_command(self, leader: str, call: CommandCall, timeout_s: float) -> Done:
        message = methods.CommandMessage(
            call.id,
            call.command,
            call.request,
            call.initiator,
            call.request_id,
            call.user,
            int(call.timeout_s * 1000),
            call.digest,
            [methods.ExpectMessage(e.key, e.modified) for e in call.expect],
            [methods.HostMessage(host, list(ips)) for host, ips in call.resolved.items()],
            call.checks.effects,
            list(call.checks.consent),
            list(call.checks.accepted),
            call.address,
        )
        try:
            reply = await self._call(leader, methods.COMMAND_RUN, message, timeout_s)
        except (DialFailed, HelloRefused, Overloaded) as error:
            raise NotLeader(f"the leader is unreachable: {error}") from error
        except RemoteError as error:
            if error.code == COMMAND_REFUSED:
                raise command_error(error) from error
            raise ConnectionError(str(error)) from error
        except RpcTimeout as error:
            raise TimeoutError(str(error)) from error
        except RpcError as error:
            raise ConnectionError(str(error)) from error
        return Done(reply.revision, msgspec.json.decode(reply.result), tuple(reply.warnings))

    async def run_step(
        self, peer_id: str, call: StepCall, entries: Sequence[methods.FrameMessage]
    ) -> StepOutcome:
        """Run a step on a peer. Network and remote errors are returned in the outcome.

        `entries` are log entries that the peer needs for the step and may not have yet.
        """
        message = methods.StepMessage(
            call.transaction,
            call.revision,
            call.kind,
            call.arguments,
            call.undo,
            call.request_id,
            int(call.timeout_s * 1000),
            list(entries),
        )
        try:
            reply = await self._call(
                peer_id,
                methods.STEP_RUN,
                message,
                call.timeout_s + scaled(15.0),
                patience_s=STEP_PATIENCE_S,
            )
        except RemoteError as error:
            # The step itself did not fail: the daemon is stopping or busy. Leave an undo for later,
            # as if the peer were down. A failed undo would hold the locks until an administrator
            # intervenes.
            problem = StepProblem(
                peer_id=peer_id, step=call.kind, error=error.message, unreachable=call.undo
            )
        except RpcError as error:
            # These errors are raised before anything is sent.
            begun = not isinstance(error, DialFailed | HelloRefused | Overloaded)
            problem = StepProblem(
                peer_id=peer_id,
                step=call.kind,
                error=f"the peer is unreachable: {error}",
                unreachable=True,
                begun=begun,
            )
        else:
            facts = msgspec.json.decode(reply.facts, type=dict[str, Any])
            if not reply.error:
                return StepOutcome(facts=facts)
            problem = StepProblem(
                peer_id=peer_id,
                step=call.kind,
                error=reply.error,
                hint=reply.hint,
                unreachable=reply.kind == DISK_HANGS,
                away=reply.away,
                kind=reply.kind,
                path=reply.path,
                refused=reply.refused,
            )
        return StepOutcome(problem=problem)

    async def bricks(self, peer_id: str, volume: str) -> dict[str, Any]:
        """Return the status of the volume's bricks on the peer by id. Empty if the call fails."""
        reply = await self._try(peer_id, methods.BRICKS_STATUS, methods.VolumeQuery(volume), 3.0)
        return msgspec.json.decode(reply.payload, type=dict[str, Any]) if reply else {}

    async def ask(
        self,
        peer_id: str,
        volume: str,
        ask: str,
        arguments: Mapping[str, Any],
        timeout_s: float,
        method: AskMethod = methods.VOLUME_ASK,
        *,
        follows: bool = False,
    ) -> Answered:
        """Run a volume query on the peer. RPC errors are returned in the result.

        If the peer `follows` this one, its own connection saves a handshake.
        """
        request = methods.VolumeAsk(volume, ask, msgspec.json.encode(arguments))
        try:
            if follows and (inbound := self._server.connections_from(peer_id)):
                connection = min(inbound, key=lambda each: each.silent_s)
                reply = await connection.call(method, request, timeout_s=timeout_s)
            else:
                reply = await self._call(peer_id, method, request, timeout_s)
        except RpcError as error:
            disconnected = isinstance(error, DialFailed | RpcClosed)
            return Answered(error=f"the peer cannot be queried: {error}", disconnected=disconnected)
        return Answered(
            value=msgspec.json.decode(reply.payload, type=dict[str, Any]), error=reply.error
        )

    async def job(self, peer_id: str, job_id: str) -> jobs.Progress | None:
        """Return the peer's progress on a job, or None if the call fails or the job is unknown."""
        reply = await self._try(peer_id, methods.JOB_PROGRESS, methods.JobQuery(job_id), 5.0)
        return (
            msgspec.json.decode(reply.payload, type=jobs.Progress)
            if reply and reply.payload
            else None
        )

    async def state(self, peer_id: str, timeout_s: float = ALIVE_S) -> methods.PeerState | None:
        """Return the peer's state, or None if it does not answer in time."""
        return await self._try(peer_id, methods.PEER_STATE, methods.Empty(), timeout_s)

    async def report(self, peer_id: str) -> methods.PeerState | None:
        """Return the peer's state for a health report, which does not wait long for any peer."""
        return await self.state(peer_id, REPORT_S)

    async def reach(
        self, peer_id: str, query: methods.ReachQuery, timeout_s: float
    ) -> methods.ReachAnswer:
        """Run connectivity checks on the peer. The answer is empty if the call fails."""
        answer = await self._try(peer_id, methods.PEER_REACH, query, timeout_s)
        return answer or methods.ReachAnswer([])

    async def clients(self, peer_id: str, volume: str) -> VolumeClients:
        """Return the volume's clients as that peer knows them. Empty if the call fails."""
        query = methods.VolumeQuery(volume)
        reply = await self._try(peer_id, methods.VOLUME_CLIENTS, query, ALIVE_S)
        return msgspec.json.decode(reply.payload, type=VolumeClients) if reply else VolumeClients()

    async def ping(self, peer_id: str) -> bool:
        """Return whether the peer's daemon answers.

        After a network break, TCP can take as long again to revive the shared connection. A new
        connection is therefore tried too if that one is silent. A daemon that is merely late is
        spared the handshakes, which would keep it late.
        """
        shared = asyncio.create_task(self._try(peer_id, methods.JOIN_ASK, methods.Empty(), PING_S))
        try:
            await asyncio.wait([shared], timeout=PING_LATE_S)
            if shared.done() and shared.result() is not None:
                return True
            silent_s = self._connections.silent_s(self._membership.address_of(peer_id))
            if not shared.done() and silent_s < ALIVE_S:
                return await shared is not None
            peer = self._membership.view().peer(peer_id)
            return (peer is not None and await self.answers(peer)) or await shared is not None
        finally:
            shared.cancel()

    async def is_alive(self, peer: model.Peer) -> bool:
        """Check the peer like `answers`, but try an inbound connection first to save a handshake."""
        return await self.answers_inbound(peer.id, ALIVE_AT_ONCE_S) or await self.answers(peer)

    async def answers_inbound(self, peer_id: str, timeout_s: float) -> bool:
        """Return whether the peer's daemon answers on a connection that it has opened."""
        for connection in self._inbound(peer_id)[:1]:
            with contextlib.suppress(RpcError, OSError, TimeoutError):
                await connection.call(methods.JOIN_ASK, methods.Empty(), timeout_s=timeout_s)
                return True
        return False

    def _inbound(self, peer_id: str) -> list[Connection]:
        """Return the connections that the peer has opened, with the one heard from last first."""
        found = self._server.connections_from(peer_id)
        return sorted(found, key=lambda connection: connection.silent_s)

    async def answers(self, peer: model.Peer) -> bool:
        """Return whether the peer's daemon answers on a new connection."""
        try:
            connection = await self._connections.dial(
                peer.addresses[0], expect_peer_id=peer.id, timeout_s=ALIVE_S
            )
            try:
                await connection.call(methods.PEER_STATE, methods.Empty(), timeout_s=ALIVE_S)
            finally:
                connection.drop("asked")
        except RpcError, OSError, TimeoutError:
            return False
        return True

    async def _try[Req: msgspec.Struct, Rep: msgspec.Struct](
        self, peer_id: str, method: Method[Req, Rep], request: Req, timeout_s: float
    ) -> Rep | None:
        """Call a method on the peer, and return None if the call fails."""
        try:
            return await self._call(peer_id, method, request, timeout_s)
        except RpcError:
            return None

    async def _call[Req: msgspec.Struct, Rep: msgspec.Struct](
        self,
        peer_id: str,
        method: Method[Req, Rep],
        request: Req,
        timeout_s: float,
        patience_s: float = 0.0,
    ) -> Rep:
        address = self._membership.address_of(peer_id)
        if not address:
            raise DialFailed(f"the address of peer {peer_id} is not known; check `gd2 peer list`")
        try:
            return await self._connections.call(
                address, method, request, timeout_s, expect_peer_id=peer_id, patience_s=patience_s
            )
        except DialFailed, HelloRefused:
            if not (back := self._inbound(peer_id)):
                raise
            # The peer is not at its recorded address. It may have moved and may even be the leader.
            return await back[0].call(method, request, timeout_s=timeout_s)
