"""Creates the daemon's parts and passes each one its dependencies.

This is the only module that knows all of them. Create a new part in one of the `_make_` methods.
Add it to `_connect` if it has `handlers()`, follows the state or runs background work.
"""

from __future__ import annotations

import random
import secrets
import socket
from collections.abc import Callable, Coroutine, Sequence
from pathlib import Path
from typing import Any, Protocol

import structlog

from gd2raft.certificates.service_tls import ServiceTls, Shown
from gd2raft.certificates.volume_tls import VolumeTls
from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.addresses import host_of, hosts_of
from gd2raft.core.changes import Changes, Listener, Listeners, OwnVolumes, volumes_in
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.core.kv import Event
from gd2raft.core.security import secret_rotation
from gd2raft.core.storage import heketi
from gd2raft.daemon import heap
from gd2raft.daemon.admission import built_in
from gd2raft.daemon.admission.peer_lookup import PeerLookup
from gd2raft.daemon.admission.replica_reachability import NewCopies
from gd2raft.daemon.admission.runner import AdmissionRunner
from gd2raft.daemon.controllers import key_rotation, rolled_back_bricks, stale_volfiles
from gd2raft.daemon.controllers.device_evacuation import Evacuation
from gd2raft.daemon.controllers.heal_after_restart import HealAfterRestart
from gd2raft.daemon.controllers.runner import ControllerRunner
from gd2raft.daemon.feature_context import DaemonFeatureContext
from gd2raft.daemon.history_rpc import HistoryRpc
from gd2raft.daemon.monitoring.feature_metrics import FeatureMetrics
from gd2raft.daemon.monitoring.machine import Machine
from gd2raft.daemon.monitoring.metrics import DaemonMetrics
from gd2raft.daemon.monitoring.network_checks import NetworkChecks
from gd2raft.daemon.peer_rpc import PeerRpc
from gd2raft.daemon.recovery_api import RecoveryApi
from gd2raft.daemon.registry import registry
from gd2raft.daemon.rest_backend import DaemonApi
from gd2raft.daemon.step_context import StepDependencies
from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.devices.manager import MOUNTS, Storage
from gd2raft.extension.controller import Controller
from gd2raft.gluster import tls_files
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.gluster.generations.counter import Counter
from gd2raft.gluster.generations.exchange import Exchange
from gd2raft.gluster.generations.gate import Gate
from gd2raft.gluster.glusterd_files import keeper
from gd2raft.gluster.heal_trigger import HealTrigger
from gd2raft.gluster.hooks import Hooks
from gd2raft.gluster.reconciler import Reconciler
from gd2raft.gluster.server_quorum import ServerQuorum
from gd2raft.gluster.services import FeatureServices
from gd2raft.gluster.volfile_watch import VolfileWatch
from gd2raft.gluster.volume_clients import volume_clients
from gd2raft.gluster_cli import system
from gd2raft.gluster_cli.server import GlusterCli
from gd2raft.observe import split_brain_search
from gd2raft.observe.observer import Observer
from gd2raft.peers.address_change import Mover, Movers
from gd2raft.peers.history.duplicate_identity import RUNS_TWICE, DuplicateIdentity
from gd2raft.peers.history.recovery_listener import RecoveryListener
from gd2raft.peers.history.recovery_notice import RecoveryNotifier
from gd2raft.peers.joining.probe import Prober
from gd2raft.peers.joining.probed import Probed
from gd2raft.peers.joining.token_join import TokenJoin
from gd2raft.peers.membership.member import MemberDependencies
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.names import Names
from gd2raft.peers.own_info import OwnInfo
from gd2raft.peers.peer_client import PeerClient, explain
from gd2raft.peers.pool_switch import PoolSwitch
from gd2raft.peers.reach import Reach
from gd2raft.peers.secret_change import SecretChange
from gd2raft.peers.upgrade import is_too_old, too_old
from gd2raft.process import ProcessManager
from gd2raft.process.mount import MountPlace
from gd2raft.queries.built_in import HISTORY
from gd2raft.rest.heketi.tokens import Keys
from gd2raft.rest.server import RestServer
from gd2raft.rpc.errors import HelloRefused, RemoteError
from gd2raft.rpc.hello import HelloInfo, HelloPolicy, Refusal
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.rpc.server import RpcServer
from gd2raft.rpc.traffic import Traffic
from gd2raft.steps import notes
from gd2raft.sunrpc.brickop import BrickOpClient
from gd2raft.sunrpc.server import SunRpcServer
from gd2raft.tasks import loop_time
from gd2raft.transaction.step_locks import StepLocks
from gd2raft.transaction.step_runner import StepRunner
from gd2raft.transaction.undo_worker import UndoWorker
from gd2volgen.tables import option_table


class Worker(Protocol):
    """A part with background work. It starts once no duplicate of this peer has been found."""

    def start(self) -> object: ...

    async def close(self) -> None: ...


class Parts:
    def __init__(
        self,
        config: Config,
        pool: PoolMembership,
        spawn: Callable[[Coroutine[Any, Any, None]], None],
        stop: Callable[..., None],
    ) -> None:
        self.config = config
        self.pool = pool
        self.registry = registry()
        self._spawn = spawn
        self._stop = stop
        self.service_tls = ServiceTls(config.state, self._shown, public=Path(config.rundir))
        self.traffic = Traffic()
        self.names = Names()
        self.hooks = Hooks(
            directory=Path(config.hooksdir),
            state=config.state,
            membership=pool,
            on_change=lambda: pool.member.renew(),
        )
        self.own_info = OwnInfo(config, pool, self.hooks, self.registry.abilities)

        self._make_peer_rpc(config, pool)
        self._make_peer_changes(config, pool)
        self._make_gluster(config, pool)
        self._make_generations()
        self._make_steps(config, pool)
        self._make_pool_switch(config, pool)
        self._make_servers(config, pool)
        self._make_controllers()
        self._connect(config, pool)

    def _make_peer_rpc(self, config: Config, pool: PoolMembership) -> None:
        self.duplicates = DuplicateIdentity(
            self.own_info.hello,
            lambda peer_id: [(c.peer, c.remote) for c in self.rpc.connections_from(peer_id)],
        )
        self.policy = HelloPolicy(
            own_info=self.own_info.hello,
            key_for=self.own_info.key_for,
            fits=pool.fits,
            accept=self._accept_peer,
            accept_join=lambda hello: None,
            join_secret=self.own_info.join_secret,
            token=lambda key_id: self.tokens.secret_of(key_id),
            guest_key=pool.guest_key,
        )
        self.rpc = RpcServer(
            config.peer_host,
            config.peer_port,
            self.policy,
            {},
            traffic=self.traffic,
            explain=explain,
            on_close=pool.connection_closed,
            standing=pool,
            tls=lambda: pool.tls.listener,
            ready=pool.switched,
        )
        self.connections = ConnectionPool(
            self.policy,
            {},
            local_address=config.peer_host or None,
            traffic=self.traffic,
            explain=explain,
            on_refused=self._refused,
            others=lambda at: (*pool.all_addresses(at), *self.names.remembered(at)),
            standing=pool,
            tls=lambda: pool.tls.dialer,
            clear_text=pool.clear_text,
        )
        self.peers = PeerClient(pool, self.connections, self.rpc)

    def _make_peer_changes(self, config: Config, pool: PoolMembership) -> None:
        """Create the parts for joining, address changes and recovery notices."""
        self.prober = Prober(self.connections, self.own_info.join_secret, config.store, self.names)
        self.tokens = TokenJoin(
            config, pool, self.prober, lambda *command: self.api.add_peer(*command)
        )
        self.movers = Movers(pool, self.connections, config.store)
        self.mover = Mover(
            pool,
            self.connections,
            lambda address: self.movers.record(pool.peer_id, self.own_info.instance, address),
            self._refused,
            lambda: self.gluster.changed(None),
            host=config.peer_host,
            port=config.peer_port,
            client_port=config.client_port,
            chance=random.Random(),
        )
        self.recovery_notifier = RecoveryNotifier(pool, self.policy, config.peer_host or None)

    def _make_gluster(self, config: Config, pool: PoolMembership) -> None:
        rundir, logdir = Path(config.rundir), Path(config.logdir)
        client_host = config.client_host or "127.0.0.1"  # For local GlusterFS processes.
        self.processes = ProcessManager(
            rundir=config.rundir,
            logdir=config.logdir,
            log=structlog.get_logger("process"),
            terminate=terminate,
            on_change=self._process_changed,
            base_port=config.baseport,
            max_port=config.maxport,
        )
        self.mounts = MountPlace(
            host=client_host, port=config.client_port, rundir=rundir, logdir=logdir
        )
        self.quorum = ServerQuorum(
            membership=pool,
            running=lambda path: self.processes.status(path).online,
            ping=self.peers.ping,
            on_change=lambda: self.gluster.changed(None),
        )
        registry = self.registry
        self.context = DaemonFeatureContext(
            pool,
            processes=self.processes,
            mounts=self.mounts,
            state_dir=config.state,
            glusterd_workdir=Path(config.glusterdworkdir or WORKDIR),
            services=registry.services,
            bind_address=config.client_host,
        )
        self.features = FeatureServices(self.context, registry.feature_services, registry.volfiles)
        self.gluster = Reconciler(
            membership=pool,
            host=client_host,
            port=config.client_port,
            bind_address=config.client_host,
            workdir=config.state,
            processes=self.processes,
            features=self.features,
            misplaced=lambda: self.mover.misplaced() or pool.member.superseded,
            stale=self.context.instance(Gate).holds,
            quorum=self.quorum,
            certificates=VolumeTls(config.state, pool),
            global_threading=config.globalthreading,
        )
        self.volfiles = VolfileWatch(
            pool, lambda v: self.gluster.volfiles.client_volfile(v, trusted=False)
        )
        self.healing = HealTrigger(pool, self.processes)
        self.queries = VolumeQueries(pool, self.peers, self.gluster, self.context)
        self.queries.add(*registry.queries.values())
        self.context.connect(self.gluster, self.queries)

    def _make_generations(self) -> None:
        """Create the parts that keep a rolled-back brick offline."""
        gate = self.context.instance(Gate)
        gate.exchange = Exchange(gate.bricks, self.queries.ask_peer)
        gate.bricks.on_verdict = lambda: self.controllers.wake(rolled_back_bricks.NAME)
        self.generations = Counter(self.context, gate.bricks, gate.exchange)
        self.queries.add(gate.exchange.query)
        self.processes.admit_with(gate.admit)

    def _make_steps(self, config: Config, pool: PoolMembership) -> None:
        """Create the step runner and the device storage that steps work on."""
        self.storage = Storage(
            membership=pool,
            folder=config.state / MOUNTS,
            forbidden=(config.state, Path(config.rundir)),
            on_mounted=lambda brick: self.processes.retry([brick]),
            pid_of=lambda brick: self.processes.status(brick).pid,
        )
        steps = StepDependencies(
            config=config,
            pool=pool,
            gluster=self.gluster,
            healing=self.healing,
            hooks=self.hooks,
            mounts=self.mounts,
            storage=self.storage,
            prober=self.prober,
            queries=self.queries,
            steps=self.registry.steps,
        )
        kinds, locks = self.registry.step_kinds, StepLocks()
        self.undo_worker = UndoWorker(pool, steps.do, kinds, locks, notes.NotesOnDisk(config.state))
        self.step_runner = StepRunner(
            pool, steps.do, kinds, locks, self.undo_worker.make_way, lambda: pool.member.expedite()
        )

    def _make_pool_switch(self, config: Config, pool: PoolMembership) -> None:
        dependencies = MemberDependencies(
            connections=self.connections,
            peers=self.peers,
            steps=self.step_runner,
            prober=self.prober,
            hooks=self.hooks,
            names=self.names,
            options=option_table(),
            commands=self.registry.commands,
            step_kinds=self.registry.step_kinds,
            abilities=self.registry.abilities,
            changed=self._state_changed,
            pool_changed=self._pool_changed,
        )
        self.switch = PoolSwitch(
            config,
            pool,
            dependencies,
            self.rpc,
            self.duplicates,
            switched=self._switched,
            spawn=self._spawn,
            stop=self._stop,
        )
        self.probed = Probed(config, pool, self.switch, self.own_info, self.tokens.is_of_token)
        self.recovery_listener = RecoveryListener(pool, self.switch, config.state, self._stop)

    def _make_servers(self, config: Config, pool: PoolMembership) -> None:
        """Create the REST and ONC RPC servers, and the observer that they report from."""
        self.machine = Machine(config, pool, self.processes, self.quorum, self.storage)
        reach = Reach(pool, self.connections, self.names)
        self.network = NetworkChecks(
            pool,
            self.peers,
            reach,
            self.machine,
            lambda volume: volume_clients(volume, pool.peer_id, self.processes, self.sunrpc),
        )
        self.api = DaemonApi(
            config,
            pool,
            self.peers,
            self.gluster,
            self.queries,
            self._make_admission(config, pool, reach),
            self.machine,
            self.tokens,
            self.network,
            self.registry,
            RecoveryApi(pool, self.recovery_listener),
        )
        self.rest = RestServer(
            self.api,
            self.registry.endpoints,
            auth_required=config.restauth,
            heketi_keys=Keys(admin=config.heketi_admin_key, user=config.heketi_user_key),
            metrics=DaemonMetrics(
                pool,
                self.processes,
                self.traffic,
                FeatureMetrics(self.context, self.registry.metrics),
            ),
            quorum_lost_at=lambda: self.observer.quorum_lost_at(),
        )
        self.glusterd_files = keeper.GlusterdFiles(
            config, self.context, self.features, lambda: self.controllers.wake(keeper.NAME)
        )
        cli = GlusterCli(
            {
                **self.registry.procedures,
                system.UUID_RESET: system.uuid_reset(self.probed.reset_id),
            },
            self.api,
            self.rest.ask,
            lambda: secrets.token_hex(16),
            self.context,
            self.glusterd_files.command_answered,
        )
        self.sunrpc = SunRpcServer(
            self.gluster.volfiles,
            log=structlog.get_logger("sunrpc"),
            programs=[cli],
            lookups=self.features.lookups,
        )
        self.gluster.server = self.sunrpc
        self.stale = stale_volfiles.StaleVolfiles(
            pool,
            self.peers,
            self.sunrpc,
            lambda: self.controllers.wake(stale_volfiles.NAME),
            lambda: pool.member.superseded,
        )
        self.sunrpc.withhold(self.stale.withholds)
        self.queries.add(Query.of(stale_volfiles.QUERY, self.stale.answer))
        self.observer = Observer(
            pool,
            self.processes,
            sunrpc=self.sunrpc,
            host=config.client_host,
            certificate_ends=tls_files.certificate_ends,
            notices=self.machine.notices,
            ask=self.queries.answer,
            ask_clients=self.network.reports,
            context=self.context,
        )
        self.queries.add(
            Query(
                split_brain_search.ASK,
                split_brain_search.answer,
                split_brain_search.Wanted,
                members_only=True,
            )
        )
        self.queries.add(Query.of(HISTORY, self.observer.history.answer))

    def _make_admission(
        self, config: Config, pool: PoolMembership, reach: Reach
    ) -> AdmissionRunner:
        peer_lookup = PeerLookup(
            config, pool, self.prober, self.movers, self.names, self.own_info.instance
        )
        new_copies = NewCopies(config, self.queries, self.names)
        own = built_in.entries(config, peer_lookup, new_copies, self.peers, reach, self.network)
        return AdmissionRunner(self.context, self.names.addresses, (*own, *self.registry.admission))

    def _make_controllers(self) -> None:
        evacuation = Evacuation(heal=self.queries.launch_heal)
        own = (
            evacuation.controller(),
            rolled_back_bricks.CONTROLLER,
            HealAfterRestart(self.queries).controller(),
            key_rotation.PasswordRotation().controller(),
            key_rotation.certificate_renewal(self.gluster.certificates),
            self.stale.controller(),
            Controller(
                name=keeper.NAME,
                reconcile=self.glusterd_files.reconcile,
                needs_current_state=False,
            ),
        )
        self.controllers = ControllerRunner(self.context, (*own, *self.registry.controllers))

    def _connect(self, config: Config, pool: PoolMembership) -> None:
        """Register the RPC handlers, state listeners, workers and parts to close."""
        for part in (
            PeerRpc(pool, self.step_runner, self.machine),
            HistoryRpc(pool),
            self.recovery_listener,
            self.probed,
            self.tokens,
            self.movers,
            self.network,
            self.queries,
            self.volfiles,
        ):
            self.rpc.serve(part.handlers())
            self.connections.serve(part.handlers())
        secret_change = SecretChange(pool, self.service_tls.wake, self._spawn)
        own_volumes = OwnVolumes(
            lambda: pool.view().bricks_of(pool.peer_id).volumes,
            self.controllers.own_volume_listeners(),
        )
        listeners = [
            *self.controllers.listeners(),
            Listener.of(secret_change.on_events, secret_rotation.CHANGES, secret_rotation.DUE),
            Listener.of(self.undo_worker.on_events, model.LEFTOVERS, model.TRANSACTIONS),
            Listener.of(lambda _: self.gluster.changed(()), model.LEFTOVERS),
            Listener.of(self.storage.on_events, model.DEVICES, model.SPACES, model.COPIES),
            Listener.of(self.rest.on_events, heketi.OPERATIONS),
            Listener.of(self.glusterd_files.on_events, *keeper.GlusterdFiles.about),
            Listener.of(self.hooks.on_events, model.RESULTS),
            Listener.of(own_volumes.on_events, model.VOLUMES),
            Listener.of(self._peers_changed, model.PEERS),
            Listener.of(heap.Trim().later, model.PEERS),
            Listener.of(self.observer.on_events, *Observer.about),
        ]
        if watches := self.features.watches:
            listeners.append(Listener.of(self.gluster.features_changed, *watches))
        self._listeners = Listeners(listeners)
        self.workers: list[Worker] = [
            self.generations,
            self.gluster,
            self.hooks,
            self.quorum,
            self.undo_worker,
            self.controllers,
            self.observer,
        ]
        self.to_close: list[Any] = [
            *(self.names, self.rpc, self.connections, self.processes, self.switch, self.network),
            *(
                self.storage,
                self.step_runner,
                *self.workers,
                self.healing,
                self.sunrpc,
                self.rest,
            ),
        ]

    # Events that concern several parts

    def _pool_changed(self) -> None:
        self.observer.pool_changed()
        self.controllers.role_changed()

    def _process_changed(self, key: str) -> None:
        self.gluster.rebalances.process_changed(key)
        self.observer.process_changed()
        self.generations.wake()
        self.glusterd_files.process_changed()

    def _accept_peer(self, hello: HelloInfo) -> Refusal | None:
        """Refuse a daemon that has the pool key but is a duplicate or too old.

        A program that is not a peer has no feature level, so it is never too old.
        """
        if (verdict := self.duplicates.verdict(hello)) or self.pool.is_guest(hello.peer_id):
            return verdict
        return too_old(self.pool.feature_level(), hello)

    def _refused(self, error: HelloRefused | RemoteError) -> None:
        if is_too_old(self.pool.peer_id, error.code, error.message):
            self._stop(error.message)
        if error.code == RUNS_TWICE and self.duplicates.refused(loop_time()):
            self._stop(error.message)

    def _shown(self) -> Shown:
        """Return the identity and host names for this peer's HTTPS certificate."""
        identity, record = self.pool.identity, self.pool.own_record()
        names = (*hosts_of(record), *map(host_of, record.client_addresses)) if record else ()
        hosts = ("localhost", "127.0.0.1", "::1", socket.gethostname(), self.config.client_host)
        return Shown(
            identity.pool_id,
            (identity.pool_key, self.pool.secret),
            identity.peer_id,
            tuple(dict.fromkeys(host for host in (*hosts, *names) if host and host.isascii())),
            secret_rotation.chain(self.pool.view(), self.pool.secret),
        )

    def _switched(self) -> None:
        self.service_tls.wake()
        self.processes.claim_unknown()
        self.gluster.changed(None)

    def _peers_changed(self, events: Sequence[Event] | None) -> None:
        own = model.peer_key(self.pool.peer_id)
        if events is None or any(event.key == own for event in events):
            self.service_tls.wake()
            self.mover.wake()

    def _state_changed(self, changes: Changes | None) -> None:
        """Notify the listeners, bricks and clients of a change. None means anything changed."""
        self._listeners.tell(changes)
        if changes is not None and not (self.gluster.cares(changes) or self.volfiles.wanted):
            return
        names = None if changes is None else volumes_in(changes, self.pool.view)
        if names is None or names:
            self.gluster.changed(names)
            self.volfiles.changed(names)


async def terminate(socket_path: str, brick_path: str, timeout_s: float) -> None:
    await BrickOpClient(socket_path, timeout_s=timeout_s).terminate(brick_path)
