"""The server side of the peer RPC for the log, commands and steps.

This module converts between RPC messages and the daemon's types. Other components serve their own
methods through `handlers()`, which parts/ registers. The client side is in peers/peer_client.py.
"""

from collections.abc import Awaitable

import msgspec
import structlog

from gd2raft.core.kv import Expect
from gd2raft.core.plan import Refused
from gd2raft.daemon.monitoring.machine import Machine
from gd2raft.log_shipping.feed import fetchable, message_of
from gd2raft.log_shipping.follower import UNKNOWN_WAIT_S
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Deferred, Handlers
from gd2raft.rpc.errors import BUSY, RpcRefusal
from gd2raft.rpc.fields import NOTICES_MAX, cut
from gd2raft.store.raft.log import entries_of
from gd2raft.store.raft.timelines import Position
from gd2raft.store.raft.wal import unpack
from gd2raft.transaction.messages import OF_RELEASE_1_4, Checks, CommandCall, StepCall
from gd2raft.transaction.step_runner import StepRunner

log = structlog.get_logger("remote")

JOINING_S = 0.5


class PeerRpc:
    """Serves the other members of the pool."""

    def __init__(
        self,
        pool: PoolMembership,
        steps: StepRunner,
        machine: Machine,
    ) -> None:
        self._pool = pool
        self._steps = steps
        self._machine = machine

    def handlers(self) -> Handlers:
        pool = self._pool
        return {
            methods.RAFT_MESSAGE: self.on_raft,
            methods.STORE_FORWARD: self.on_forward,
            methods.STORE_READ: self.on_read,
            methods.FOLLOW_OPEN: self.on_follow,
            methods.FOLLOW_FRAMES: lambda c, m: pool.member.follower.on_entries(
                c, entries_of(m.frames)
            ),
            methods.FOLLOW_RUN: lambda c, m: pool.member.follower.on_entries(c, unpack(m.payload)),
            methods.FOLLOW_STATE: lambda c, m: pool.member.follower.on_state(c, m),
            methods.FOLLOW_LEASE: lambda c, m: pool.member.followers.on_lease(c, m),
            methods.FOLLOW_MISSED: self.on_missed,
            methods.FOLLOW_SNAPSHOT: lambda c, m: pool.member.snapshots.on_request(c, m),
            methods.COMMAND_RUN: self.on_command,
            methods.STEP_RUN: self.on_step,
            methods.PEER_STATE: self.on_state,
        }

    def on_raft(self, connection: Connection, message: methods.RaftMessage) -> None:
        member = self._pool.member
        member.transport.heard(connection)
        if not member.transport.muted():
            member.log.receive(connection.peer.peer_id, message.payload)
            member.followers.on_raft_message(connection.peer.peer_id)

    def on_missed(self, connection: Connection, request: methods.Missed) -> methods.Frames:
        position = Position(request.index, request.term, request.mark, request.checksum)
        store = self._pool.member.log
        if request.term and store.contradicts(position):
            return message_of([])
        return message_of(fetchable(store, request.index))

    def on_forward(self, connection: Connection, request: methods.Forwarded) -> Deferred:
        later = Deferred()
        log = self._pool.member.log
        log.take_forward(
            request.payload,
            request.timeout_ms / 1000,
            lambda reply: later.answer(methods.Answer(reply)),
            connection.peer.peer_id,
        )
        return later

    async def on_read(self, connection: Connection, request: methods.Forwarded) -> methods.Answer:
        timeout_s = request.timeout_ms / 1000
        return methods.Answer(await self._pool.member.reads.answer(request.payload, timeout_s))

    def on_follow(
        self, connection: Connection, request: methods.FollowRequest
    ) -> methods.FollowReply | Awaitable[methods.FollowReply]:
        """Answer a follow request before any later message on the connection.

        The request of a new peer is deferred until this peer has its record.
        """
        reply = self._pool.member.followers.on_follow(connection, request)
        return (
            self._follow_later(connection, request, reply) if reply.verdict == "unknown" else reply
        )

    async def _follow_later(
        self, connection: Connection, request: methods.FollowRequest, unknown: methods.FollowReply
    ) -> methods.FollowReply:
        member = self._pool.member
        arrived = await member.member_list.arrives(connection.peer.peer_id, UNKNOWN_WAIT_S)
        return (
            member.followers.on_follow(connection, request)
            if arrived and member is self._pool.member and self._pool.is_member(connection)
            else unknown
        )

    async def on_command(
        self, connection: Connection, m: methods.CommandMessage
    ) -> methods.DoneMessage:
        expect = tuple(Expect(e.key, e.revision) for e in m.expect)
        call = CommandCall(
            m.id,
            m.command,
            m.request,
            m.initiator,
            m.request_id,
            m.user,
            m.timeout_ms / 1000,
            m.digest,
            expect,
            {one.host: tuple(one.addresses) for one in m.resolved},
            Checks(m.effects, tuple(m.consent), tuple(m.accepted)) if m.effects else OF_RELEASE_1_4,
            m.address,
        )
        done = await self._pool.member.commands.run(call)
        # The initiator cannot answer its client until it has the change.
        self._pool.member.log.tell(connection.peer.peer_id)
        return methods.DoneMessage(
            done.revision,
            msgspec.json.encode(done.result),
            [cut(warning) for warning in done.warnings],
        )

    async def on_step(self, connection: Connection, m: methods.StepMessage) -> methods.StepReply:
        try:
            await self._pool.member.old_pool.require_converted()
        except Refused as refusal:  # The leader treats this peer as unreachable.
            raise RpcRefusal(BUSY, f"{refusal.message}; {refusal.hint}") from refusal
        call = StepCall(
            m.transaction,
            m.revision,
            m.kind,
            m.arguments,
            m.undo,
            m.request_id,
            m.timeout_ms / 1000,
        )
        if self._pool.member.follower.following is not None:  # Or else the history is unverified.
            self._pool.member.missed.offer(m.frames)
        outcome = await self._steps.run(call)
        if outcome.problem and outcome.problem.unreachable:  # The step was not attempted.
            raise RpcRefusal(BUSY, outcome.problem.error)
        facts, problem = msgspec.json.encode(outcome.facts), outcome.problem
        if problem is None:
            return methods.StepReply(facts, "", "")
        error, hint, path = cut(problem.error), cut(problem.hint), cut(problem.path)
        return methods.StepReply(
            facts, error, hint, problem.away, problem.kind[:255], path, problem.refused
        )

    async def on_state(self, connection: Connection, request: methods.Empty) -> methods.PeerState:
        """Return this peer's state. A joining peer first waits for it, to save the caller polling."""
        own: list[methods.Notice] = []
        if self._pool.identity.role == "invited":  # The caller only waits for the join.
            await self._pool.member.member_list.arrives(self._pool.peer_id, JOINING_S)
        else:
            own = await self._machine.notices()
        store = self._pool.member.store
        index, term = store.last_applied
        status = store.status()
        undecided = list(self._pool.member.undecided().items())
        return methods.PeerState(
            status.role,
            index,
            term,
            store.revision,
            status.disk_full,
            [*own, *self._pool.member.notices()][:NOTICES_MAX],
            [methods.Undecided(*each) for each in undecided[:NOTICES_MAX]],
            self._pool.member.log_traffic.flapping()[:NOTICES_MAX],
        )
