"""Creates the daemon's parts and passes each one its dependencies.

This is the only module that knows all of them. peers.py and gluster.py create two groups
of them. Create a new part in one of the `_make_` methods. Add it to `_connect` if it has
`handlers()`, follows the state or runs background work.
"""

import functools
import secrets
import socket
from collections.abc import Callable, Coroutine, Sequence
from pathlib import Path
from typing import Any, Protocol

import structlog

from gd2raft.certificates.service_tls import ServiceTls, Shown
from gd2raft.config import Config
from gd2raft.conversions import stored_state
from gd2raft.conversions.controllers import of_features as conversions_of
from gd2raft.core import model
from gd2raft.core.addresses import host_of, hosts_of
from gd2raft.core.changes import Changes, Listener, Listeners, OwnVolumes, volumes_in
from gd2raft.core.kv import Event
from gd2raft.core.monitoring.machine.codes import VOLUME_NOT_SERVED
from gd2raft.core.security import secret_rotation
from gd2raft.core.storage import heketi
from gd2raft.daemon import heap
from gd2raft.daemon.admission import built_in, graph_switch
from gd2raft.daemon.admission.intake import Intake
from gd2raft.daemon.admission.peer_lookup import PeerLookup
from gd2raft.daemon.admission.replica_reachability import NewCopies
from gd2raft.daemon.admission.runner import AdmissionRunner
from gd2raft.daemon.controllers import (
    brick_walks,
    ext4_directories,
    fragments,
    key_rotation,
    layout_graphs,
    mount_restrictions,
    self_heal,
    stale_volfiles,
)
from gd2raft.daemon.controllers.device_evacuation.controller import Evacuation
from gd2raft.daemon.controllers.restored_bricks import (
    later_brick_lists,
    old_files,
    publication,
    set_comparison,
    stray_bricks,
)
from gd2raft.daemon.controllers.runner import ControllerRunner
from gd2raft.daemon.controllers.voter_survey import VoterSurvey
from gd2raft.daemon.history_rpc import HistoryRpc
from gd2raft.daemon.monitoring.feature_metrics import FeatureMetrics
from gd2raft.daemon.monitoring.loop_stalls import LoopStalls, is_among_voters
from gd2raft.daemon.monitoring.machine import Machine
from gd2raft.daemon.monitoring.metrics import DaemonMetrics
from gd2raft.daemon.monitoring.network_checks import NetworkChecks
from gd2raft.daemon.parts.gluster import GlusterParts
from gd2raft.daemon.parts.peers import PeerParts
from gd2raft.daemon.peer_rpc import PeerRpc
from gd2raft.daemon.recovery_api import RecoveryApi
from gd2raft.daemon.registry import registry
from gd2raft.daemon.rest_backend import DaemonApi
from gd2raft.daemon.step_context import StepDependencies
from gd2raft.devices.manager import MOUNTS, Storage
from gd2raft.extension.controller import AnyController, Controller
from gd2raft.gluster import tls_files
from gd2raft.gluster.broken_graphs import BrokenGraphs
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.gluster.glusterd_files import keeper
from gd2raft.gluster.hooks import Hooks
from gd2raft.gluster.volume_clients import volume_clients
from gd2raft.gluster_cli import system
from gd2raft.gluster_cli.server import GlusterCli
from gd2raft.healing import controller as healing
from gd2raft.observe.bricks import split_brain_search
from gd2raft.observe.observer import Observer
from gd2raft.peers.history.recovery_listener import RecoveryListener
from gd2raft.peers.joining.probed import Probed
from gd2raft.peers.membership.member import MemberDependencies
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.own_info import OwnInfo
from gd2raft.peers.pool_switch import PoolSwitch
from gd2raft.peers.reach import Reach
from gd2raft.peers.secret_change import SecretChange
from gd2raft.queries.built_in import HISTORY
from gd2raft.rest.heketi.tokens import Keys
from gd2raft.rest.server import RestServer
from gd2raft.steps import notes
from gd2raft.sunrpc.server import SunRpcServer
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
        self.hooks = Hooks(
            directory=Path(config.hooksdir),
            state=config.state,
            membership=pool,
            on_change=lambda: pool.member.renew(),
        )
        self.own_info = OwnInfo(config, pool, self.hooks, self.registry.abilities)

        self.link = PeerParts(
            config,
            pool,
            self.own_info,
            add_peer=lambda *command: self.api.add_peer(*command),
            moved=lambda: self.local.gluster.changed(None),
            stop=stop,
        )
        self.traffic = self.link.traffic
        self.local = GlusterParts(
            config,
            pool,
            self.registry,
            self.link,
            process_changed=self._process_changed,
        )
        self._make_steps(config, pool)
        self._make_pool_switch(config, pool)
        self._make_servers(config, pool)
        self._make_controllers()
        self._connect(config, pool)

    def _make_steps(self, config: Config, pool: PoolMembership) -> None:
        """Create the step runner and the device storage that steps work on."""
        self.storage = Storage(
            membership=pool,
            mounts_directory=config.state / MOUNTS,
            forbidden=(config.state, Path(config.rundir)),
            on_mounted=lambda brick: self.local.processes.retry([brick]),
            pid_of=lambda brick: self.local.processes.status(brick).pid,
        )
        steps = self._steps = StepDependencies(
            config=config,
            pool=pool,
            gluster=self.local.gluster,
            wake_healing=lambda: self.controllers.wake(healing.NAME),
            hooks=self.hooks,
            mounts=self.local.mounts,
            storage=self.storage,
            prober=self.link.prober,
            queries=self.local.queries,
            steps=self.registry.steps,
        )
        kinds, locks = self.registry.step_kinds, StepLocks()
        self.undo_worker = UndoWorker(pool, steps.do, kinds, locks, notes.NotesOnDisk(config.state))
        self.step_runner = StepRunner(
            pool,
            steps.do,
            kinds,
            locks,
            self.undo_worker.make_way,
            lambda: pool.member.log.persist(),
        )

    def _make_pool_switch(self, config: Config, pool: PoolMembership) -> None:
        dependencies = MemberDependencies(
            connections=self.link.connections,
            peers=self.link.peers,
            steps=self.step_runner,
            prober=self.link.prober,
            hooks=self.hooks,
            names=self.link.names,
            options=option_table(),
            commands=self.registry.commands,
            step_kinds=self.registry.step_kinds,
            abilities=self.registry.abilities,
            next_conversion=stored_state.next_commit,
            changed=self._state_changed,
            pool_changed=self._pool_changed,
            check_clients=functools.partial(graph_switch.look_again, self.local.context),
        )
        self.switch = PoolSwitch(
            config,
            pool,
            dependencies,
            self.link.rpc,
            self.link.duplicates,
            switched=self._switched,
            spawn=self._spawn,
            stop=self._stop,
        )
        self.probed = Probed(config, pool, self.switch, self.own_info, self.link.tokens.is_of_token)
        self.recovery_listener = RecoveryListener(pool, self.switch, config.state, self._stop)

    def _make_servers(self, config: Config, pool: PoolMembership) -> None:
        """Create the REST and ONC RPC servers, and the observer that they report from."""
        self.machine = Machine(config, pool, self.local.processes, self.local.quorum, self.storage)
        reach = Reach(pool, self.link.names)
        self.network = NetworkChecks(
            pool,
            self.link.peers,
            reach,
            self.link.links,
            self.machine,
            lambda volume: volume_clients(
                volume, pool.peer_id, self.local.processes, self.sunrpc, self.local.features
            ),
        )
        admission = self._make_admission(config, pool)
        intake = Intake(pool, admission, self.registry)
        self.local.context.connect_intake(intake)
        self.api = DaemonApi(
            config,
            pool,
            self.link.peers,
            self.local.gluster,
            self.local.queries,
            admission,
            intake,
            self.machine,
            self.link.tokens,
            self.network,
            self.link.links,
            self.registry,
            RecoveryApi(pool, self.link.links, self.recovery_listener),
        )
        self.stalls = LoopStalls(lambda: is_among_voters(pool.store.status()))
        self.rest = RestServer(
            self.api,
            self.registry.endpoints,
            auth_required=config.restauth,
            heketi_keys=Keys(admin=config.heketi_admin_key, user=config.heketi_user_key),
            metrics=DaemonMetrics(
                pool,
                self.local.processes,
                self.link.traffic,
                FeatureMetrics(self.local.context, self.registry.metrics),
                self.stalls,
            ),
            quorum_lost_at=lambda: self.observer.quorum_lost_at(),
            pool_key=lambda: pool.identity.key(),
        )
        self.local.context.connect_monitoring(self.rest.pool_health, self.network.clock_offset)
        self.glusterd_files = keeper.GlusterdFiles(
            config,
            self.local.context,
            self.local.features,
            lambda: self.controllers.wake(keeper.NAME),
        )
        cli = GlusterCli(
            {
                **self.registry.procedures,
                system.UUID_RESET: system.uuid_reset(self.probed.reset_id),
            },
            self.api,
            self.rest.ask,
            lambda: secrets.token_hex(16),
            self.local.context,
            self.glusterd_files.command_answered,
        )
        self.sunrpc = SunRpcServer(
            self.local.gluster.volfiles,
            log=structlog.get_logger("sunrpc"),
            programs=[cli],
            lookups=self.local.features.lookups,
        )
        self.local.gluster.server = self.sunrpc
        self.machine.report(VOLUME_NOT_SERVED, self.local.context.instance(BrokenGraphs).problems)
        for server in (self.sunrpc, self.rest, self.link.rpc):
            self.machine.report_refusals(server.turned_away)
        self.stale = stale_volfiles.StaleVolfiles(
            pool,
            self.link.peers,
            self.sunrpc,
            lambda: self.controllers.wake(stale_volfiles.NAME),
            lambda: pool.member.superseded,
        )
        self.sunrpc.withhold(self.stale.withholds)
        self.local.queries.add(Query.of(stale_volfiles.QUERY, self.stale.answer))
        self.observer = Observer(
            pool,
            self.local.processes,
            sunrpc=self.sunrpc,
            host=config.client_host,
            certificate_ends=tls_files.certificate_ends,
            notices=lambda: self.machine.notices(patient=True),
            ask=self.local.queries.answer,
            ask_clients=self.network.reports,
            context=self.local.context,
        )
        self.local.queries.add(
            Query.of(split_brain_search.QUERY, split_brain_search.answer, members_only=True)
        )
        self.local.queries.add(Query.of(HISTORY, self.observer.history.answer))

    def _make_admission(self, config: Config, pool: PoolMembership) -> AdmissionRunner:
        peer_lookup = PeerLookup(
            config,
            pool,
            self.link.prober,
            self.link.movers,
            self.link.names,
            self.own_info.instance,
        )
        new_copies = NewCopies(config, self.local.queries, self.link.names)
        own = built_in.entries(config, peer_lookup, self.network)
        rules = built_in.rules(
            new_copies, self.link.peers, self.link.names, self.network, self.registry.rules
        )
        return AdmissionRunner(
            self.local.context, self.link.names.addresses, (*own, *self.registry.admission), rules
        )

    def _make_controllers(self) -> None:
        own: tuple[AnyController, ...] = (
            Evacuation().controller(),
            publication.CONTROLLER,
            set_comparison.CONTROLLER,
            old_files.CONTROLLER,
            stray_bricks.CONTROLLER,
            later_brick_lists.CONTROLLER,
            fragments.CONTROLLER,
            ext4_directories.CONTROLLER,
            layout_graphs.CONTROLLER,
            *conversions_of(self.registry.features),
            *brick_walks.controllers(self._steps),
            self_heal.controller(self.local.context, self.observer.local),
            key_rotation.PasswordRotation().controller(),
            key_rotation.certificate_renewal(self.local.gluster.certificates),
            mount_restrictions.controller(self.storage.mount_points),
            self.stale.controller(),
            VoterSurvey(self.pool, self.link.peers, self.machine).controller(),
            Controller(
                name=keeper.NAME,
                reconcile=self.glusterd_files.reconcile,
                needs_current_state=False,
            ),
        )
        self.controllers = ControllerRunner(self.local.context, (*own, *self.registry.controllers))
        self.local.context.connect_controllers(self.controllers.wake)

    def _connect(self, config: Config, pool: PoolMembership) -> None:
        """Register the RPC handlers, state listeners, workers and parts to close."""
        for part in (
            PeerRpc(pool, self.step_runner, self.machine),
            HistoryRpc(pool),
            self.recovery_listener,
            self.probed,
            self.link.tokens,
            self.link.movers,
            self.network,
            self.local.queries,
            self.local.volfiles,
        ):
            self.link.rpc.serve(part.handlers())
            self.link.connections.serve(part.handlers())
        secret_change = SecretChange(pool, self.service_tls.wake, self._spawn)
        own_volumes = OwnVolumes(
            lambda: pool.view().bricks_of(pool.peer_id).volumes,
            self.controllers.own_volume_listeners(),
        )
        listeners = [
            *self.controllers.listeners(),
            Listener.of(secret_change.on_events, secret_rotation.CHANGES, secret_rotation.DUE),
            Listener.of(self.undo_worker.on_events, model.LEFTOVERS, model.TRANSACTIONS),
            Listener.of(lambda _: self.local.gluster.changed(()), model.LEFTOVERS),
            Listener.of(self.storage.on_events, model.DEVICES, model.SPACES, model.COPIES),
            Listener.of(self.rest.on_events, heketi.OPERATIONS),
            Listener.of(self.glusterd_files.on_events, *keeper.GlusterdFiles.about),
            Listener.of(self.hooks.on_events, model.RESULTS),
            Listener.of(own_volumes.on_events, model.VOLUMES),
            Listener.of(self._peers_changed, model.PEERS),
            Listener.of(heap.Trim().later, model.PEERS),
            Listener.of(self.observer.on_events, *Observer.about),
        ]
        if watches := self.local.features.watches:
            listeners.append(Listener.of(self.local.gluster.features_changed, *watches))
        self._listeners = Listeners(listeners)
        self.workers: list[Worker] = [
            self.local.generations,
            self.local.gluster,
            self.hooks,
            self.local.quorum,
            self.undo_worker,
            self.controllers,
            self.observer,
            self.stalls,
        ]
        self.to_close: list[Any] = [
            *(
                self.link.names,
                self.link.rpc,
                self.link.connections,
                self.link.links,
                self.local.processes,
                self.switch,
                self.network,
            ),
            *(
                self.storage,
                self.step_runner,
                *self.workers,
                self.sunrpc,
                self.rest,
            ),
        ]

    # Events that concern several parts

    def _pool_changed(self) -> None:
        self.observer.pool_changed()
        self.controllers.role_changed()

    def _process_changed(self, key: str) -> None:
        self.local.gluster.rebalances.process_changed(key)
        if self.local.processes.status(key).failed_xlator:
            self.local.gluster.changed(())  # A shared service now leaves that volume out.
        self.observer.process_changed()
        self.local.generations.wake()
        self.glusterd_files.process_changed()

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

    def _renew_certificate(self) -> None:
        """Check the HTTPS certificate, unless a joining peer has yet to learn its names."""
        if self.pool.identity.role != "invited" or self.pool.own_record() is not None:
            self.service_tls.wake()

    def _switched(self) -> None:
        self._renew_certificate()
        self.local.processes.claim_unknown()
        self.local.gluster.changed(None)

    def _peers_changed(self, events: Sequence[Event] | None) -> None:
        own = model.peer_key(self.pool.peer_id)
        if events is None or any(event.key == own for event in events):
            self._renew_certificate()
            self.link.mover.wake()

    def _state_changed(self, changes: Changes | None) -> None:
        """Notify the listeners, bricks and clients of a change. None means anything changed."""
        self._listeners.tell(changes)
        if changes is not None and not (
            self.local.gluster.cares(changes) or self.local.volfiles.wanted
        ):
            return
        names = None if changes is None else volumes_in(changes, self.pool.view)
        if names is None or names:
            self.local.gluster.changed(names)
            self.local.volfiles.changed(names)
