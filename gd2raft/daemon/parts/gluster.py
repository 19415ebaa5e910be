"""Creates the parts that run GlusterFS on this peer, and that answer queries about it."""

from collections.abc import Callable
from pathlib import Path

import structlog

from gd2raft.certificates.volume_tls import VolumeTls
from gd2raft.config import Config
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.daemon.controllers import fragments, layout_graphs
from gd2raft.daemon.controllers.restored_bricks import (
    later_brick_lists,
    publication,
    set_comparison,
)
from gd2raft.daemon.feature_context import DaemonFeatureContext
from gd2raft.daemon.parts.peers import PeerParts
from gd2raft.daemon.registry import Registry
from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.gluster.rebalance.half_moved import HalfMoved
from gd2raft.gluster.rebalance.workers import Workers
from gd2raft.gluster.reconciler import Reconciler
from gd2raft.gluster.restored_bricks.counter import Counter
from gd2raft.gluster.restored_bricks.exchange import Exchange
from gd2raft.gluster.restored_bricks.start_check import StartCheck
from gd2raft.gluster.server_quorum import ServerQuorum
from gd2raft.gluster.services import FeatureServices
from gd2raft.gluster.volfile_watch import VolfileWatch
from gd2raft.healing import passes
from gd2raft.healing.port_hold import PortHold
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.process import ProcessManager
from gd2raft.process.mount import MountPlace
from gd2raft.sunrpc.brickop import BrickOpClient


class GlusterParts:
    """`process_changed` receives the key of a process that came online or went offline."""

    def __init__(
        self,
        config: Config,
        pool: PoolMembership,
        registry: Registry,
        network: PeerParts,
        *,
        process_changed: Callable[[str], None],
    ) -> None:
        self._registry = registry
        self._network = network
        self._process_changed = process_changed
        self._make_gluster(config, pool)
        self._make_generations()

    def _make_gluster(self, config: Config, pool: PoolMembership) -> None:
        rundir, logdir = Path(config.rundir), Path(config.logdir)
        client_host = config.client_host or "127.0.0.1"  # For local GlusterFS processes.
        self.processes = ProcessManager(
            rundir=config.rundir,
            logdir=config.logdir,
            log=structlog.get_logger("process"),
            terminate=self._terminate,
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
            links=self._network.links,
            on_change=lambda: self.gluster.changed(None),
        )
        registry = self._registry
        self.context = DaemonFeatureContext(
            pool,
            links=self._network.links,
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
            misplaced=lambda: self._network.mover.misplaced() or pool.member.superseded,
            stale=self.context.instance(StartCheck).holds,
            quorum=self.quorum,
            certificates=VolumeTls(config.state, pool),
            may_mean=self._network.names.may_mean,
            global_threading=config.globalthreading,
        )
        self.gluster.rebalances.half_moved = HalfMoved(self.context)
        self.gluster.rebalances.workers = Workers(
            self.context,
            Path(config.logdir),
            lambda volume: passes.hurry(self.context, volume, *range(len(volume.subvols))),
            lambda job, need: layout_graphs.meet(self.context, job, need),
        )
        self.volfiles = VolfileWatch(
            pool, lambda v: self.gluster.volfiles.client_volfile(v, trusted=False)
        )
        self.queries = VolumeQueries(pool, self._network.peers, self.gluster, self.context)
        hold = PortHold(self.context, self.queries.ask_for_clients)
        self.gluster.volfiles.before_port = hold.until_prepared
        self.queries.add(*registry.queries.values())
        self.context.connect(self.gluster, self.queries)

    def _make_generations(self) -> None:
        """Create the parts that keep a rolled-back brick offline."""
        start_check = self.context.instance(StartCheck)
        start_check.exchange = Exchange(start_check.bricks, self.queries.ask_for_clients)
        start_check.bricks.on_verdict = self._publish_verdicts
        self.generations = Counter(self.context, start_check.bricks, start_check.exchange)
        self.queries.add(start_check.exchange.query)
        self.processes.admit_with(self._admit)

    def _publish_verdicts(self) -> None:
        self.context.wake(publication.NAME)
        self.context.wake(set_comparison.NAME)
        self.context.wake(later_brick_lists.NAME)

    async def _admit(self, brick_path: str) -> int:
        port = await self.context.instance(StartCheck).admit(brick_path)
        await fragments.before_start(self.context, brick_path)
        return port

    async def _terminate(self, socket_path: str, brick_path: str, timeout_s: float) -> None:
        name = self.gluster.volfiles.names.name_of(brick_path)
        await BrickOpClient(socket_path, timeout_s=timeout_s).terminate(name)
