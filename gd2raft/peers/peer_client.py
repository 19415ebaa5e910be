"""How this peer asks others: messages of the RPC from the daemon's own types and back.

What others ask of this one is in daemon/peer_rpc.py.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from gd2raft.core import model, plan
from gd2raft.core.monitoring.reachability import VolumeClients
from gd2raft.core.plan import CommandError
from gd2raft.core.transactions.phases import StepOutcome, StepProblem
from gd2raft.core.volumes import jobs
from gd2raft.membership import Membership
from gd2raft.rest.backend import Answered
from gd2raft.rpc import methods
from gd2raft.rpc.errors import (
    DialFailed,
    HelloRefused,
    Overloaded,
    RemoteError,
    RpcError,
    RpcRefusal,
    RpcTimeout,
)
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.rpc.server import RpcServer
from gd2raft.rpc.service import Method, Rep, Req
from gd2raft.store.interface import StoreError
from gd2raft.transaction.messages import CommandCall, Done, NotLeader, StepCall

ALIVE_S, ALIVE_AT_ONCE_S = 2.0, 0.1
DISK_S = 1.0
NOTICES_S = 1.0
STEP_PATIENCE_S = 1.0
"""A peer that was invited a moment ago may have refused us a moment before that."""
COMMAND_REFUSED = "command"
FAMILIES = (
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
    """A command's end as an error of the RPC, so that the initiator can raise the same."""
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
    """The other way round."""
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


class PeerClient:
    """`server`: a peer that isn't where it is known to be is answered on a connection of its own."""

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
        """Raises TimeoutError, OSError: what the store expects of a forward."""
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
        )
        try:
            reply = await self._call(leader, methods.COMMAND_RUN, message, timeout_s)
        except (DialFailed, HelloRefused, Overloaded) as error:
            raise NotLeader(f"the leader can't be reached: {error}") from error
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
        """Never raises for what the world does.

        `entries`: of the log, that the peer needs for the step and may not have yet.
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
                call.timeout_s + 15.0,
                patience_s=STEP_PATIENCE_S,
            )
        except RemoteError as error:
            # Not the step's verdict: that daemon is stopping, or busy. An undo is left for it, as
            # if it were down; a failed one would keep the locks until an administrator comes.
            problem = StepProblem(
                peer_id=peer_id, step=call.kind, error=error.message, unreachable=call.undo
            )
        except RpcError as error:
            # those are raised before anything is sent
            begun = not isinstance(error, DialFailed | HelloRefused | Overloaded)
            problem = StepProblem(
                peer_id=peer_id,
                step=call.kind,
                error=f"the peer can't be reached: {error}",
                unreachable=True,
                begun=begun,
            )
        else:
            facts = msgspec.json.decode(reply.facts, type=dict[str, Any])
            if not reply.error:
                return StepOutcome(facts=facts)
            problem = StepProblem(
                peer_id=peer_id, step=call.kind, error=reply.error, hint=reply.hint, away=reply.away
            )
        return StepOutcome(problem=problem)

    async def bricks(self, peer_id: str, volume: str) -> dict[str, Any]:
        """Brick id -> facts of the volume's bricks on that peer; empty when it can't be asked."""
        reply = await self._try(peer_id, methods.BRICKS_STATUS, methods.VolumeQuery(volume), 3.0)
        return msgspec.json.decode(reply.payload, type=dict[str, Any]) if reply else {}

    async def ask(
        self, peer_id: str, volume: str, ask: str, arguments: Mapping[str, Any], timeout_s: float
    ) -> Answered:
        """Never raises for what the world does."""
        request = methods.VolumeAsk(volume, ask, msgspec.json.encode(arguments))
        try:
            reply = await self._call(peer_id, methods.VOLUME_ASK, request, timeout_s)
        except RpcError as error:
            return Answered(error=f"the peer can't be asked: {error}")
        return Answered(
            value=msgspec.json.decode(reply.payload, type=dict[str, Any]), error=reply.error
        )

    async def job(self, peer_id: str, job_id: str) -> jobs.Progress | None:
        """How far that peer is with a job; None when it can't be asked, or doesn't know the job
        yet.
        """
        reply = await self._try(peer_id, methods.JOB_PROGRESS, methods.JobQuery(job_id), 5.0)
        return (
            msgspec.json.decode(reply.payload, type=jobs.Progress)
            if reply and reply.payload
            else None
        )

    async def state(self, peer_id: str, timeout_s: float = ALIVE_S) -> methods.PeerState | None:
        """None when the peer can't be asked in time."""
        return await self._try(peer_id, methods.PEER_STATE, methods.Empty(), timeout_s)

    async def disk_full(self, peer_id: str) -> bool:
        """Whether the peer says that the disk of its log is full; False too when it can't be asked
        in time.
        """
        state = await self.state(peer_id, DISK_S)
        return state is not None and state.disk_full

    async def notices(self, peer_id: str) -> list[methods.Notice]:
        """What the peer has to say of its machine and, if it leads, of other peers; nothing when it
        can't be asked in time.
        """
        state = await self.state(peer_id, NOTICES_S)
        return state.notices if state else []

    async def reach(
        self, peer_id: str, query: methods.ReachQuery, timeout_s: float
    ) -> methods.ReachAnswer:
        """Why each check fails on that peer; nothing when it can't be asked."""
        answer = await self._try(peer_id, methods.PEER_REACH, query, timeout_s)
        return answer or methods.ReachAnswer([])

    async def clients(self, peer_id: str, volume: str) -> VolumeClients:
        """What that peer knows of the volume's clients; nothing when it can't be asked."""
        query = methods.VolumeQuery(volume)
        reply = await self._try(peer_id, methods.VOLUME_CLIENTS, query, ALIVE_S)
        return msgspec.json.decode(reply.payload, type=VolumeClients) if reply else VolumeClients()

    async def is_alive(self, peer: model.Peer) -> bool:
        """As `answers`, but a connection that the peer has made will do: that saves a handshake."""
        for connection in self._server.connections_from(peer.id)[:1]:
            with contextlib.suppress(RpcError, OSError, TimeoutError):
                await connection.call(methods.JOIN_ASK, methods.Empty(), timeout_s=ALIVE_AT_ONCE_S)
                return True
        return await self.answers(peer)

    async def answers(self, peer: model.Peer) -> bool:
        """Whether the peer's daemon is there now, asked on a connection of its own."""
        try:
            connection = await self._connections.dial(
                peer.addresses[0], expect_peer_id=peer.id, timeout_s=ALIVE_S
            )
            try:
                await connection.call(methods.PEER_STATE, methods.Empty(), timeout_s=ALIVE_S)
            finally:
                connection.drop("asked")
        except (RpcError, OSError, TimeoutError):
            return False
        return True

    async def _try(
        self, peer_id: str, method: Method[Req, Rep], request: Req, timeout_s: float
    ) -> Rep | None:
        """None when the peer can't be asked."""
        try:
            return await self._call(peer_id, method, request, timeout_s)
        except RpcError:
            return None

    async def _call(
        self,
        peer_id: str,
        method: Method[Req, Rep],
        request: Req,
        timeout_s: float,
        patience_s: float = 0.0,
    ) -> Rep:
        address = self._membership.address_of(peer_id)
        if not address:
            raise DialFailed(f"the address of peer {peer_id} is not known")
        try:
            return await self._connections.call(
                address, method, request, timeout_s, expect_peer_id=peer_id, patience_s=patience_s
            )
        except (DialFailed, HelloRefused):
            if not (back := self._server.connections_from(peer_id)):
                raise
            # it isn't where it is known to be: it may have moved, and lead
            return await back[0].call(method, request, timeout_s=timeout_s)
