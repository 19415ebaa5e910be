"""The daemon's implementation of the REST backend (`Api` in rest/backend.py)."""

import asyncio
import contextlib
import os
import uuid
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from typing import Any

import msgspec

from gd2raft import __version__
from gd2raft.certificates import service_tls
from gd2raft.certificates.issuing import CannotIssue
from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.findings import ASKED_MAX
from gd2raft.core.kv import ABSENT, Commit, Event, Expect, Put
from gd2raft.core.options.options import OptionTable
from gd2raft.core.plan import (
    REGAIN_QUORUM,
    Failed,
    Moved,
    OutcomeUnknown,
    Refused,
    Request,
    Unavailable,
)
from gd2raft.core.security import export_secrets
from gd2raft.core.security.volume_authority import Authority
from gd2raft.core.transactions.request_context import RequestContext
from gd2raft.core.volumes.brick_facts import BrickFacts, SizeInfo
from gd2raft.daemon.admission.intake import Intake
from gd2raft.daemon.admission.runner import AdmissionRunner
from gd2raft.daemon.monitoring.machine import Machine
from gd2raft.daemon.monitoring.network_checks import NetworkChecks
from gd2raft.daemon.registry import Registry
from gd2raft.daemon.simulation import DaemonSimulation
from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.gluster import option_groups
from gd2raft.gluster.brick_status import volume_size
from gd2raft.gluster.reconciler import Reconciler
from gd2raft.log_shipping.null_log import NoLog
from gd2raft.peers.cluster_status import cluster_status
from gd2raft.peers.joining.token_join import TokenJoin
from gd2raft.peers.links.knowledge import Links
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.peer_client import PeerClient
from gd2raft.peers.store_backend import etcd_notices, snapshot_command
from gd2raft.process import installed
from gd2raft.rest.backend import Compacted, PeerReports, Watch
from gd2raft.rest.recovery_backend import Recovery
from gd2raft.store.interface import Compacted as StoreCompacted
from gd2raft.store.interface import NoQuorum, StoreError
from gd2raft.store.interface import OutcomeUnknown as StoreOutcomeUnknown
from gd2raft.store.interface import Watch as StoreWatch
from gd2raft.store.raft import snapshot
from gd2raft.tasks import loop_time, wait_event
from gd2raft.transaction.initiator import transaction_id
from gd2raft.transaction.messages import Done
from gd2raft.transaction.results import unavailable
from gd2volgen.tables import option_table_of

CATCH_UP_S = 10.0
SETTLE_S = 3.0
"""Maximum time after startup for which replies wait for this peer to catch up."""
KEEP_S = 10.0
ADD_PEER_S = 90.0
PROGRESS_S = 3.0


class DaemonApi:
    def __init__(
        self,
        config: Config,
        pool: PoolMembership,
        peers: PeerClient,
        gluster: Reconciler,
        queries: VolumeQueries,
        admission: AdmissionRunner,
        intake: Intake,
        machine: Machine,
        tokens: TokenJoin,
        network: NetworkChecks,
        links: Links,
        registry: Registry,
        recovery: Recovery,
    ) -> None:
        self.recovery = recovery
        self._config = config
        self._pool = pool
        self._peers = peers
        self._gluster = gluster
        self._admission = admission
        self._intake = intake
        self._machine = machine
        self._tokens = tokens
        self._registry = registry
        self.services = registry.services
        self.version = __version__
        self.log_level = config.loglevel.upper()
        # Methods that are delegated unchanged to other components.
        self.view = pool.view
        self.ask = queries.ask
        self.brick_facts = queries.brick_facts
        self.job_progress = queries.job_progress
        self.describe = gluster.volfiles.description
        self.look_up = admission.look_up
        self.probe_network = network.probes
        self.survey_links = links.survey
        self.stale = links.may_be_outdated

    @property
    def peer_id(self) -> str:
        return self._pool.peer_id

    @property
    def option_table(self) -> OptionTable:
        return option_table_of(installed.op_version())

    async def option_group_files(self) -> Mapping[str, Mapping[str, str]]:
        def found() -> dict[str, Mapping[str, str]]:
            groups: dict[str, Mapping[str, str]] = {}
            for name in option_groups.names(self._config.hooksdir):
                with contextlib.suppress(Refused):
                    groups[name] = option_groups.read(self._config.hooksdir, name) or {}
            return groups

        return await asyncio.to_thread(found)

    def cluster_id(self) -> str:
        return self._pool.pool_id

    def secret(self) -> bytes:
        return self._pool.secret.encode()

    def other_secrets(self) -> Sequence[bytes]:
        return [secret.encode() for secret in self._pool.other_secrets]

    def authority(self) -> str:
        return self._pool.tls.authority

    async def join(self, token: str) -> None:
        await self._tokens.join(token)
        # The join has succeeded either way. If catching up is slow, the reply is marked as stale.
        await wait_event(self._pool.member.became_current, CATCH_UP_S)

    async def add_peer(self, command: str, request: Request, user: str) -> None:
        """Add or replace a peer on behalf of the user. Raises CommandError."""
        context = RequestContext(
            request_id=str(uuid.uuid4()),
            user=user,
            timeout_s=ADD_PEER_S,
            received=loop_time(),
        )
        await self.run(command, request, context)

    def revision(self) -> int:
        return self._pool.store.revision

    async def settled(self) -> None:
        await self._pool.switched()
        member = self._pool.member
        if not member.current:
            await wait_event(member.became_current, member.began_at + SETTLE_S - loop_time())

    def online(self) -> Mapping[str, int]:
        pids = dict.fromkeys(self._pool.online(), 0)
        if self.peer_id in pids:
            pids[self.peer_id] = os.getpid()
        return pids

    def cluster_status(self) -> Mapping[str, Any]:
        return cluster_status(self._pool.member)

    async def peer_reports(self, *, only_troubled: bool = False) -> PeerReports:
        member = self._pool.member
        status, online = member.store.status(), member.online()
        voters = set(member.known_voters() if member.replicates else ())
        asked = online if len(online) <= ASKED_MAX else online & {status.leader, *voters}
        if not status.leader or member.log_traffic.is_cut_off():  # Only a leader knows the others.
            asked |= member.members() if len(member.members()) <= ASKED_MAX else voters
        elif only_troubled and (troubled := member.troubled_voters()) is not None:
            asked = asked.intersection(troubled)
        others = sorted(asked - {self.peer_id})
        ours, answers = await asyncio.gather(
            self._machine.notices(), asyncio.gather(*map(self._peers.report, others))
        )
        ours += member.notices()
        if not member.replicates:
            ours += await etcd_notices(member.store)
        states = {peer: state for peer, state in zip(others, answers, strict=True) if state}
        full = {peer for peer, state in states.items() if state.disk_full}
        notices = [*ours, *(notice for state in states.values() for notice in state.notices)]
        found = dict.fromkeys((n.code, n.peer_id, n.what) for n in notices)
        return PeerReports(
            full_disks=frozenset(full | {self.peer_id} if status.disk_full else full),
            notices=[{"code": code, "peer": peer, "what": what} for code, peer, what in found],
            silent=frozenset(others).difference(states),
            answered=frozenset(states),
        )

    async def undecided_commands(self) -> Mapping[str, str]:
        member = self._pool.member
        if not member.replicates:
            return {}
        leader = member.store.status().leader
        asked = {leader} if leader else set(member.known_voters())
        states = await asyncio.gather(*map(self._peers.report, sorted(asked - {self.peer_id})))
        found = member.undecided()
        for state in filter(None, states):
            found.update((each.transaction, each.command) for each in state.undecided)
        return found

    def https_authority(self) -> str:
        try:
            return (self._config.state / service_tls.DIRECTORY / "ca.pem").read_text()
        except OSError as error:
            raise Unavailable(
                f"this peer has no certificate for HTTPS: {error.strerror}",
                hint="restart its daemon to create one; if that fails, the daemon's log gives the "
                "reason",
            ) from error

    def export(self, *, with_secrets: bool) -> Iterator[bytes]:
        log = self._pool.member.log
        if isinstance(log, NoLog):
            raise Refused(
                "this pool keeps its state in etcd, so gd2raft cannot export it",
                hint=snapshot_command(self._config),
                code="in-etcd",
            )
        try:
            return log.export() if with_secrets else _without_secrets(log.export(), self._registry)
        except StoreError as error:
            raise Unavailable(str(error), hint="try another peer") from error

    async def wait_revision(self, revision: int, timeout_s: float) -> None:
        await self._pool.store.wait_revision(revision, timeout_s=timeout_s)

    async def linearizable(self, timeout_s: float) -> int:
        try:
            return await self._pool.store.linearizable(timeout_s=timeout_s)
        except StoreError as error:
            code = "no-quorum" if isinstance(error, NoQuorum) else "no-leader"
            raise Unavailable(
                str(error),
                hint="omit ?consistency=linearizable to read this peer's local state (`gd2 "
                f"cluster export FILE local`), or {REGAIN_QUORUM}",
                code=code,
            ) from error

    async def run(self, command: str, request: Request, context: RequestContext) -> Done:
        request.check_body()
        await self._pool.switched()
        self._pool.member.require_one_history()
        await self._pool.member.old_pool.require_converted()
        await self._follow_earlier_attempt(context)
        return await self._intake.run(command, request, context)

    async def _follow_earlier_attempt(self, context: RequestContext) -> None:
        """Wait if the request's command is walking a brick. Admission must not refuse it now."""
        identity = transaction_id(context.user, context.idempotency_key)
        follow = self._pool.member.initiator.follow
        if context.shows_progress:  # The command may also have failed between two requests.
            await follow(identity, min(context.timeout_s, PROGRESS_S))
        elif self._pool.store.get(model.TRANSACTIONS + identity) is not None:
            await follow(identity, context.timeout_s)

    def simulation(self) -> DaemonSimulation:
        return DaemonSimulation(self._admission, self._registry, self.option_table)

    async def keep(self, key: str, record: model.Record | None, revision: int) -> None:
        self._pool.member.require_one_history()
        await self._pool.member.old_pool.require_converted()
        store = self._pool.store
        old = store.get(key)
        put = (
            ()
            if record is None
            else (Put(key, model.dump(record, old.value if old is not None else None)),)
        )
        commit = Commit((Expect(key, revision or ABSENT),), put, (key,) if record is None else ())
        try:
            result = await store.commit(commit, timeout_s=KEEP_S)
        except StoreOutcomeUnknown as error:
            raise OutcomeUnknown(
                str(error), hint="check whether the change was applied before you retry"
            ) from error
        except StoreError as error:
            raise unavailable(error) from error
        if result.outcome != "done":
            raise Moved(
                "another request changed the record in the meantime", hint="try again", http=409
            )

    def volume_size(self, volume: model.Volume, facts: Mapping[str, BrickFacts]) -> SizeInfo:
        return volume_size(self.view(), volume, dict(facts))

    async def client_certificate(
        self, name: str, authority: Authority
    ) -> tuple[tuple[str, str, str], str]:
        try:
            return await self._gluster.certificates.for_client(name, authority)
        except CannotIssue as error:
            raise Failed(str(error), code="no-certificate") from error

    def watch(self, prefix: str, from_revision: int) -> Watch:
        try:
            return _Watch(self._pool.store.watch(prefix, from_revision))
        except StoreCompacted as error:
            raise Compacted(str(error)) from error


def _without_secrets(pieces: Iterator[bytes], registry: Registry) -> Iterator[bytes]:
    meta, frozen = snapshot.decode("export", b"".join(pieces))
    frozen = export_secrets.without_secrets(
        frozen, os.urandom(32), registry.records, registry.step_kinds.values()
    )
    yield from snapshot.encode(msgspec.structs.replace(meta, items=len(frozen.items)), frozen)


class _Watch:
    """Wraps the store's watch and converts its error to the one that REST expects."""

    def __init__(self, watch: StoreWatch) -> None:
        self._watch = watch

    def __aiter__(self) -> AsyncIterator[Sequence[Event]]:
        return self

    async def __anext__(self) -> Sequence[Event]:
        try:
            return await self._watch.__anext__()
        except StoreCompacted as error:
            raise Compacted(str(error)) from error

    def close(self) -> None:
        self._watch.close()
