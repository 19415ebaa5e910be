"""Queries a volume's peers for facts that are not in the replicated state.

These are brick status, job progress and the queries in gluster/built_in_queries.py. This peer's part is
answered locally, and other peers are queried by RPC.
"""

import asyncio
from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from functools import partial
from typing import Any

import msgspec

from gd2raft.beside_loop import few_collections
from gd2raft.certificates.issuing import CannotIssue
from gd2raft.core import model
from gd2raft.core.findings import ASKED_MAX
from gd2raft.core.plan import BadExtension
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.brick_facts import BrickFacts
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import client_report, client_statedump, volfile_delivery
from gd2raft.gluster.brick_status import brick_facts
from gd2raft.gluster.diagnostics.query import (
    AnyQuery,
    DiskQuery,
    PeerQuery,
    Query,
    QueryFailed,
    VolumeAction,
)
from gd2raft.gluster.evidence import brick_disks, brick_listing
from gd2raft.gluster.reconciler import Reconciler
from gd2raft.healing.marking import REPLICA_ROOT
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.peer_client import PeerClient
from gd2raft.peers.relayed_queries import RELAY, Branches, Question, Relayed, ask_through
from gd2raft.process.disk_calls import DiskHangs
from gd2raft.process.disk_errors import FAILURES
from gd2raft.queries import built_in
from gd2raft.queries.kind import UNSUPPORTED, Answered
from gd2raft.rpc import errors, methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers
from gd2raft.rpc.errors import RpcRefusal
from gd2raft.rpc.fields import cut
from gd2raft.steps import previews
from gd2raft.tasks import loop_time


class VolumeQueries:
    def __init__(
        self,
        pool: PoolMembership,
        peers: PeerClient,
        gluster: Reconciler,
        context: FeatureContext,
    ) -> None:
        self._pool = pool
        self._peers = peers
        self._gluster = gluster
        self.context = context
        self._processes = context.processes
        self._queries: dict[str, AnyQuery | DiskQuery[Any, Any]] = {
            q.name: q
            for q in (
                brick_listing.LIST,
                REPLICA_ROOT,
                previews.QUERY,
                brick_disks.NAMES,
                brick_disks.USAGE,
                brick_disks.OWN_USAGE,
                brick_disks.TRACES,
                brick_disks.ROOT,
            )
        }
        self.add(
            PeerQuery(RELAY, self._relay, Question),
            PeerQuery(
                built_in.CLIENT_REPORT.name,
                partial(client_report.answer, gluster),
                built_in.CLIENT_REPORT.arguments,
                relayed=True,
            ),
            Query.of(
                volfile_delivery.QUERY,
                partial(volfile_delivery.answer, gluster, self._wait_revision),
                members_only=True,
            ),
            VolumeAction.of(
                built_in.CLIENT_STATEDUMP,
                partial(client_statedump.answer, gluster),
            ),
        )

    def add(self, *queries: AnyQuery) -> None:
        """Answer these queries from now on. Raises BadExtension if a name is taken."""
        for query in queries:
            if self._queries.setdefault(query.name, query) is not query:
                raise BadExtension(f"two queries are named {query.name!r}; rename one")

    async def _wait_revision(self, revision: int, timeout_s: float) -> None:
        await self._pool.store.wait_revision(revision, timeout_s=timeout_s)

    async def ask(
        self,
        volume: model.Volume | None,
        ask: str,
        arguments: Mapping[str, Any],
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]:
        """Run a query on each of the peers and return the answers by peer id."""
        online, name = self._pool.online(), volume.name if volume else ""

        relayed: Mapping[str, Answered] = {}
        if len(online) > ASKED_MAX and self._is_relayed(ask):
            others = [p for p in peers if p in online and p != self._pool.peer_id]
            question = Question(
                volume=name, ask=ask, arguments=dict(arguments), peers=others, timeout_s=timeout_s
            )
            with few_collections():
                relayed = await ask_through(self._branches(others), question, self._ask_neighbour)

        async def one(peer_id: str) -> Answered:
            if peer_id != self._pool.peer_id and peer_id not in online:
                return Answered(error="the peer is down", disconnected=True)
            return await self.ask_peer(peer_id, name, ask, arguments, timeout_s)

        rest = [peer_id for peer_id in peers if peer_id not in relayed]
        answers = dict(zip(rest, await asyncio.gather(*map(one, rest)), strict=True))
        answers |= relayed
        return {peer_id: answers[peer_id] for peer_id in peers}

    def _is_relayed(self, ask: str) -> bool:
        return ask in self._queries and self._queries[ask].relayed

    def _branches(self, peers: Sequence[str]) -> Branches:
        """Return this peer's followers. The leader, above all peers, is the way to many others."""
        branches: dict[str, AbstractSet[str]] = {**self._pool.member.liveness.branches(loop_time())}
        leader = self._pool.store.status().leader
        if len(peers) > ASKED_MAX and leader not in ("", self._pool.peer_id):
            branches[leader] = set(peers)
        return branches

    async def _ask_neighbour(
        self, peer_id: str, volume: str, ask: str, arguments: Mapping[str, Any], timeout_s: float
    ) -> Answered | None:
        answer = await self._peers.ask(peer_id, volume, ask, arguments, timeout_s, follows=True)
        return None if answer.disconnected else answer

    async def _relay(self, context: FeatureContext, question: Question) -> Relayed:
        """Pass another peer's question on to the peers below this one."""
        if not self._is_relayed(question.ask):
            raise QueryFailed(f"this peer's daemon does not relay the query {question.ask!r}")
        branches = self._pool.member.liveness.branches(loop_time())
        return Relayed(await ask_through(branches, question, self._ask_neighbour))

    async def ask_peer(
        self, peer_id: str, volume: str, ask: str, arguments: Mapping[str, Any], timeout_s: float
    ) -> Answered:
        if peer_id == self._pool.peer_id:
            return await self.answer(volume, ask, arguments)
        return await self._peers.ask(peer_id, volume, ask, arguments, timeout_s)

    async def ask_for_clients(
        self, peer_id: str, volume: str, ask: str, arguments: Mapping[str, Any], timeout_s: float
    ) -> Answered:
        """Like `ask_peer`, but counted apart, because these messages follow the clients' I/O."""
        if peer_id == self._pool.peer_id:
            return await self.answer(volume, ask, arguments)
        method = methods.BRICK_GENERATIONS
        return await self._peers.ask(peer_id, volume, ask, arguments, timeout_s, method)

    async def brick_facts(
        self, volume: model.Volume, *, own_only: bool = False
    ) -> Mapping[str, BrickFacts]:
        """Return the status of the bricks by id, omitting those of unreachable peers."""
        me, online = self._pool.peer_id, self._pool.online()
        others = [] if own_only else [p for p in volume.peer_ids() if p != me and p in online]
        replies = await asyncio.gather(*(self._peers.bricks(p, volume.name) for p in others))
        mine = me in volume.peer_ids()
        found = await brick_facts(volume, me, self._processes) if mine else {}
        for reply in replies:
            found |= msgspec.convert(reply, dict[str, BrickFacts])
        return found

    async def job_progress(self, job: jobs.Job) -> Mapping[str, jobs.Progress]:
        """Return each peer's progress: its stored result, or its live answer if unfinished."""
        known = jobs.results(self._pool.view(), job)
        online = self._pool.online()
        asked = [p for p in job.peers if p not in known and p in online]
        replies = await asyncio.gather(*(self._ask_job(p, job) for p in asked))
        found = {p: reply for p, reply in zip(asked, replies, strict=True) if reply is not None}
        lost = jobs.Progress(
            status=jobs.Status.UNKNOWN, note="the peer cannot be queried for its progress"
        )
        return {p: known.get(p) or found.get(p) or lost for p in job.peers}

    async def _ask_job(self, peer_id: str, job: jobs.Job) -> jobs.Progress | None:
        if peer_id == self._pool.peer_id:
            return await self._gluster.rebalances.progress(job)
        return await self._peers.job(peer_id, job.id)

    # Answers for this peer

    def handlers(self) -> Handlers:
        return {
            methods.BRICKS_STATUS: self.on_bricks,
            methods.VOLUME_ASK: self.on_ask,
            methods.BRICK_GENERATIONS: self.on_ask,
            methods.JOB_PROGRESS: self.on_job,
        }

    async def answer(self, name: str, ask: str, arguments: Mapping[str, Any]) -> Answered:
        if (query := self._queries.get(ask)) is None:
            return Answered(
                value={"kind": UNSUPPORTED},
                error=f"this peer's daemon does not support the query {ask!r}; upgrade it",
            )
        try:
            decoded = msgspec.convert(arguments, query.arguments)
        except msgspec.ValidationError as error:
            return Answered(
                error=(
                    f"the arguments of the query {ask!r} are malformed: {error}; check that all "
                    "peers run the same version"
                )
            )
        try:
            if isinstance(query, DiskQuery):
                reply = await query.answer(decoded)
            elif isinstance(query, PeerQuery):
                reply = await query.answer(self.context, decoded)
            else:
                reply = await query.answer(self.context, await self._volume(name), decoded)
            return Answered(value=msgspec.to_builtins(reply))
        except QueryFailed as error:
            hint = {"hint": error.hint} if error.hint else {}
            return Answered(value=hint, error=str(error))
        except OSError as error:
            if not isinstance(error, DiskHangs) and error.errno not in FAILURES:
                raise
            return Answered(error=f"cannot read {error.filename or 'a disk'}: {error.strerror}")

    async def _volume(self, name: str) -> model.Volume:
        """Return the volume once this peer is ready to use it. Raises QueryFailed."""
        if (volume := self._pool.view().volume(name)) is None:
            raise QueryFailed(
                f"this peer does not know volume {name}; check the name with `gd2 volume list`"
            )
        # glfsheal needs the certificates, even on a peer without a brick of the volume.
        if volume.tls:
            try:
                await self._gluster.certificates.ready(volume.tls)
            except (CannotIssue, OSError) as error:
                text = (
                    f"this peer has no certificate for volume {name}: {error}; run `gd2 "
                    "health` for advice"
                )
                raise QueryFailed(text) from error
        return volume

    async def on_bricks(
        self, connection: Connection, request: methods.VolumeQuery
    ) -> methods.Answer:
        volume = self._pool.view().volume(request.volume)
        if volume is None:
            return methods.Answer(b"{}")
        found = await brick_facts(volume, self._pool.peer_id, self._processes)
        return methods.Answer(msgspec.json.encode(found))

    async def on_ask(
        self, connection: Connection, request: methods.VolumeAsk
    ) -> methods.VolumeAnswer:
        query = self._queries.get(request.ask)
        if query is not None and query.members_only and not self._pool.is_member(connection):
            raise RpcRefusal(
                errors.NO_MEMBER,
                f"the query {request.ask} was refused, because the peer that sent it is not a "
                "member of the pool; check `gd2 peer list`",
            )
        arguments = msgspec.json.decode(request.arguments, type=dict[str, Any])
        answered = await self.answer(request.volume, request.ask, arguments)
        return methods.VolumeAnswer(msgspec.json.encode(answered.value), cut(answered.error))

    async def on_job(self, connection: Connection, request: methods.JobQuery) -> methods.Answer:
        job = jobs.find(self._pool.view(), request.job)
        if job is None:
            return methods.Answer(b"")
        return methods.Answer(msgspec.json.encode(await self._gluster.rebalances.progress(job)))
