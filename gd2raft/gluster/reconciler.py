"""Reconciles bricks and services with the replicated state, and notifies clients of new volfiles.

The reconciler is level-triggered. Whatever changed, it computes the desired processes from the
current state and passes them to the process supervisor. It then notifies the connections whose
volfile changed, and volfile_server.py serves their requests. This module must not depend on how the
state came about.
"""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

import structlog

from gd2raft.certificates import volume_tls
from gd2raft.core import model
from gd2raft.core.changes import Changes
from gd2raft.core.volumes.stored_format import is_on
from gd2raft.gluster import heal_detach, volume_clients
from gd2raft.gluster.attacher import Attacher
from gd2raft.gluster.client_screening import MayMean
from gd2raft.gluster.desired_processes import DesiredProcesses
from gd2raft.gluster.former_connections import FormerConnections
from gd2raft.gluster.process_flags import with_flags
from gd2raft.gluster.rebalance.process import key_of as rebalance_key
from gd2raft.gluster.rebalance.tracker import Rebalances
from gd2raft.gluster.server_quorum import ServerQuorum
from gd2raft.gluster.services import FeatureServices, Spec
from gd2raft.gluster.volfile_server import VolfileServer, is_of_mount, never_had_volumes
from gd2raft.membership import Membership
from gd2raft.process import BrickSpec, ProcessManager
from gd2raft.sunrpc.brickop import BrickOpClient, BrickOpFailed, StatusOf
from gd2raft.sunrpc.server import SunRpcServer
from gd2raft.tasks import Worker, loop_time, supervised

BREATH_S = 0.01
"""Delay before reconciling, so that the reply goes out first and changes are batched.

Steps that wait for the result reconcile immediately.
"""
CLIENTS_GO_S = 4.0
"""Maximum time that a removed brick waits for its clients to disconnect.

An active client disconnects within a second. An idle client keeps its old graph, but switches
before its next operation (observed).
"""
QUOTA_RETRIES_S = 10.0
"""It waits this much longer with quota. A new volfile restarts quotad, and a brick that misses it
holds the clients' calls up for five seconds at a time."""
FETCH_S = 2.0
CLIENTS_POLL_S = 0.2
SIGNER_KEY = "gluster/bitd"
SIGNER_S = 3.0

log = structlog.get_logger("gluster")


class Reconciler(Worker):
    """Keeps this peer's processes in line with the state.

    `host` is the address at which bricks and services reach this daemon. `misplaced` returns true
    while no brick may run here, because clients would mistake it for another peer's. `stale` returns
    whether the brick at a path is kept offline because it was rolled back.
    """

    task_name = "brick and service management"

    def __init__(
        self,
        *,
        membership: Membership,
        host: str,
        port: int,
        bind_address: str,
        workdir: Path,
        processes: ProcessManager,
        features: FeatureServices,
        misplaced: Callable[[], bool],
        stale: Callable[[str], bool],
        quorum: ServerQuorum,
        certificates: volume_tls.VolumeTls,
        may_mean: MayMean,
        global_threading: bool = False,
    ) -> None:
        self._global_threading = global_threading
        self.certificates = certificates
        self._membership = membership
        self._workdir = workdir
        self._misplaced = misplaced
        self._stale = stale
        self._processes = processes
        self._quorum = quorum
        self.features = features
        self.server: SunRpcServer | None = None
        self._dirty: set[str] = set()
        self._everything = False
        self._wake = asyncio.Event()
        self._was_idle = False  # As of the last reconciliation.
        self._follow_lock = asyncio.Lock()
        self.rebalances = Rebalances(
            membership=membership,
            processes=processes,
            directory=workdir / "jobs",
            host=host,
            port=port,
            changed=lambda volume: self.changed([volume]),
        )
        self._desired = DesiredProcesses(
            membership=membership,
            host=host,
            port=port,
            bind_address=bind_address,
            workdir=workdir,
            processes=processes,
            rebalances=self.rebalances,
            misplaced=misplaced,
            quorum=quorum,
        )
        self._former = FormerConnections(workdir, self._bricks_listen, self._reconfigure)
        self.volfiles = VolfileServer(
            membership=membership,
            bind_address=bind_address,
            workdir=workdir,
            processes=processes,
            features=features,
            former=self._former,
            rebalances=self.rebalances,
            certificates=certificates,
            wake=self._wake,
            refresh=lambda volume: self.changed([volume]),
            may_mean=may_mean,
        )
        volfiles = processes.shared_directory / "volfiles"
        processes.attach_with(
            Attacher(
                self.volfiles,
                self.volfiles.names,
                lambda: self.server,
                volfiles,
                self._before_heal_detach,
                self._before_brick_detach,
            )
        )
        self.started_volumes = self._desired.started
        self._starts: dict[str, int] = {}  # How often each started volume has been started.
        self._volume_of: dict[str, str] = {}  # The volume of each desired process, by key.

    # Reconciliation

    def start(self) -> asyncio.Task[None]:
        if self._membership.view().reader.get(model.VOLUMES_GUARD) is None:
            self._keep_unknown()
        self._everything = True
        self._wake.set()
        return super().start()

    def _keep_unknown(self) -> None:
        """Leave unknown processes running if the state has never had a volume.

        Such a state may be a new one that was created because the real state directory was not
        found.
        """
        if pids := self._processes.keep_unknown():
            log.warning(
                "GlusterFS processes are running here, but this peer's state has never had a "
                "volume, so they are left alone. Check that localstatedir is the right state "
                "directory",
                state=str(self._workdir),
                pids=pids,
            )

    async def close(self) -> None:
        await super().close()
        await self.rebalances.close()

    def changed(self, volumes: Iterable[str] | None) -> None:
        """Schedule a reconciliation for these volumes. None means that anything may have changed.

        An idle peer returns early, because in a large pool most peers have nothing to do when
        others join.
        """
        if self._was_idle and self._nothing_here() and not self._claims():
            return
        self._was_idle = False
        if volumes is None:
            self._everything = True
        else:
            volumes = set(volumes)
            self._dirty |= volumes
            for name in volumes:
                self.rebalances.wake(name)
        self._wake.set()

    def features_changed(self, events: object) -> None:
        """Schedule a reconciliation, even on an idle peer, because a key that a feature watches changed."""
        self._was_idle = False
        self._dirty.add(
            ""
        )  # No volume has this name, so only the features' volfiles are refreshed.
        self._wake.set()

    async def _run(self) -> None:
        while True:
            await self._wake.wait()
            await asyncio.sleep(BREATH_S)
            await supervised(self.task_name, self._apply_changes)

    async def _apply_changes(self) -> None:
        self._wake.clear()
        names, everything = self._dirty, self._everything
        self._dirty, self._everything = set(), False
        try:
            await self.follow()
            await self._refresh(names, everything)
            await self._former.end(self._membership.view(), self._desired.started())
        except Exception:
            self._everything = True  # The retry cannot know which volumes were finished.
            raise
        if self.server is not None and never_had_volumes(self._membership):
            self.server.hang_up(is_of_mount)
        self._was_idle = self._nothing_here() and not self._claims()

    def cares(self, changes: Changes) -> bool:
        """Return False if this peer is idle and the changes give it no brick.

        Idle means that no GlusterFS process runs here and no client is connected. In a large pool,
        that applies to nearly every peer for each change.
        """
        return not (self._was_idle and self._nothing_here()) or (
            bool(changes.under(model.BRICKS)) and bool(self._claims())
        )

    def _nothing_here(self) -> bool:
        return not self._processes.keys() and not (self.server and self.server.connected)

    def _claims(self) -> Mapping[str, model.BrickClaim]:
        """Return the bricks that this peer should have."""
        return self._membership.view().brick_claims(self._membership.peer_id)

    async def _refresh(self, names: set[str], everything: bool) -> None:
        if self.server is not None and (names or everything):
            notified = await self.server.refresh(
                lambda group: (
                    everything or self.features.serves(group) or group_volume(group) in names
                )
            )
            if notified:
                log.info(
                    "notified clients and bricks of changed volfiles",
                    connections=notified,
                    volumes=sorted(names)[:10],
                )

    async def follow(self) -> None:
        """Start and stop this peer's processes according to the state."""
        async with self._follow_lock:
            self._resume_started()
            bricks, built_in = self._desired.look()
            services = [*built_in, *self.features.specs()]
            own = self._membership.view().peer(self._membership.peer_id)
            if own is not None and own.bricks_suspended:
                bricks, services = [], []
            view = self._membership.view()
            bricks = with_flags(view, bricks)
            services = with_flags(view, services, threaded_services=self._global_threading)
            self._remember(bricks, services)
            # A stale state may lack a volume or show it as stopped, so it must not stop anything.
            await self._processes.follow(
                bricks,
                services,
                stop_others=self._membership.current or self._misplaced(),
                stop=self._quorum.stopped,
            )

    async def _before_heal_detach(self, name: str, daemon: BrickOpClient) -> None:
        volume = self._membership.view().volume(name)
        if volume is not None and volume.state is not model.VolumeState.STARTED:
            await heal_detach.until_disconnected(volume, self._membership.peer_id, daemon)

    async def _before_brick_detach(self) -> None:
        """A shared process can crash if the bitrot signer exits while a brick is being detached."""
        await self._processes.settled([SIGNER_KEY], SIGNER_S)

    def _resume_started(self) -> None:
        """Undo manual stops after `volume start`, for the volume's bricks and for all services."""
        starts = {v.name: v.starts for v in self._desired.started()}
        again = {name for name, count in starts.items() if count != self._starts.get(name, count)}
        self._starts = starts
        if again:
            services = {status.key for status in self._processes.services_status()}
            self._processes.resume(lambda key: key in services or self._volume_of.get(key) in again)

    async def follow_volume(
        self, volume: str, timeout_s: float, bricks: list[str] | None = None
    ) -> list[str]:
        """Reconcile, wait for the volume's processes to settle, and return any problems.

        If `bricks` is given, other bricks of the volume are not awaited. They are tried again all
        the same, because the change may have removed the reason why they were refused.
        """
        await self.notify(volume)
        found = self._membership.view().volume(volume)
        if found is not None and found.state is model.VolumeState.STARTED:
            mine = [
                b.path
                for b in found.with_joining().bricks()
                if b.peer_id == self._membership.peer_id
            ]
            keys = [path for path in mine if bricks is None or path in bricks]
            self._processes.retry(mine)
            await self._bricks_fetch(volume)
            keys.append(rebalance_key(volume))
        else:
            keys = [key for key in self._processes.keys() if self._volume_of.get(key) == volume]
        if found is not None and self._membership.peer_id in found.peer_ids():
            keys += self.features.keys_of(found)
        return await self._problems(keys, timeout_s)

    async def _problems(self, keys: list[str], timeout_s: float) -> list[str]:
        """Wait for the processes. A stale brick is offline on purpose, so it fails no command."""
        problems = await self._processes.settled(keys, timeout_s)
        return [str(problem) for problem in problems if not self._stale(problem.key)]

    async def notify(self, volume: str) -> None:
        """Apply the volume's state now, and notify the processes whose volfile has changed."""
        self._dirty.discard(volume)  # The next pass need not generate the same volfiles again.
        try:
            await self.follow()
            await self._refresh({volume}, False)
        except BaseException:  # The query that waits for this may have been cancelled.
            self._dirty.add(volume)
            self._wake.set()
            raise

    async def start_early(self, volume: str, transaction: str, timeout_s: float) -> list[str]:
        """Run the bricks of a volume that a transaction is about to start.

        Return the reasons why bricks did not come online.
        """
        self._desired.starting[volume] = transaction
        self._was_idle = False
        await self.follow()
        paths = self._local_paths(volume)
        self._processes.retry(paths)
        return await self._problems(paths, timeout_s)

    async def cancel_start(self, volume: str, timeout_s: float) -> None:
        """Stop the bricks that `start_early` has started."""
        self._desired.starting.pop(volume, None)
        await self.follow()
        await self._processes.settled(self._local_paths(volume), timeout_s)

    def _local_paths(self, volume: str) -> list[str]:
        return [path for path, claim in self._claims().items() if claim.volume == volume]

    def _bricks_listen(self, volume: model.Volume) -> bool:
        """Return whether all running local bricks are connected and have their latest volfile."""
        group, here = f"brick/{volume.name}", self._membership.peer_id
        if self.server is None or self.server.is_fetching(group):
            return False
        pids = [self._processes.status(b.path).pid for b in volume.bricks() if b.peer_id == here]
        return sum(c.group == group for c in self.server.clients()) >= sum(map(bool, pids))

    async def _reconfigure(self, volume: str) -> None:
        await self._refresh({volume}, False)
        await self._bricks_fetch(volume)

    async def _bricks_fetch(self, volume: str) -> None:
        """Wait for the bricks to fetch their volfiles, as the next process may need the password."""
        for _ in range(int(FETCH_S / BREATH_S)):
            if self.server is None or not self.server.is_fetching(f"brick/{volume}"):
                return
            await asyncio.sleep(BREATH_S)

    async def mounted_from(self, volume: str, path: str) -> set[str]:
        """Return the addresses of the brick's clients. Raises BrickOpFailed."""

        def is_service(name: str) -> bool:
            # The brick of a snapshot sees snapd under the name of libgfapi.
            is_snapd = path not in self._claims() and name.startswith("gfapi")
            return is_snapd or self.features.is_service(name)

        return await volume_clients.mounted_from(
            volume,
            path,
            self.volfiles.names.name_of(path),
            self._processes,
            is_service,
        )

    async def brick_online(self, path: str, timeout_s: float) -> bool:
        """Return whether the brick is online or comes online within the timeout."""
        if not self._processes.status(path).online:
            await self._processes.settled([path], timeout_s)
        return self._processes.status(path).online

    async def release_brick(self, volume: str, path: str, timeout_s: float) -> None:
        """Stop a removed brick, after giving its already notified clients time to disconnect."""
        record = self._membership.view().volume(volume)
        has_quota = record is not None and is_on(record.options, "features.quota")
        patience_s = CLIENTS_GO_S + (QUOTA_RETRIES_S if has_quota else 0.0)
        deadline = loop_time() + min(patience_s, timeout_s / 2)
        while loop_time() < deadline and await self._clients_of(volume, path):  # noqa: ASYNC110
            await asyncio.sleep(CLIENTS_POLL_S)
        self._desired.released.add(path)
        await self.follow()
        await self._processes.settled([path], timeout_s / 2)

    async def _clients_of(self, volume: str, path: str) -> int:
        """Return the brick's number of clients, or 0 if it is down or does not answer."""
        if not self._processes.status(path).online:
            return 0
        try:
            reply = await BrickOpClient(self._processes.socket_of(path), timeout_s=2.0).status(
                volume, self.volfiles.names.name_of(path), StatusOf.CLIENTS
            )
            return int(reply.output.get("clientcount", "0"))
        except BrickOpFailed, ValueError:
            return 0

    def _remember(self, bricks: list[BrickSpec], services: list[Spec]) -> None:
        self._volume_of |= {b.brick_path: b.volume for b in bricks}
        self._volume_of |= {s.name: s.name.partition("/")[2] for s in services}
        known = set(self._processes.keys())
        wanted = {b.brick_path for b in bricks} | {s.name for s in services}
        self._volume_of = {k: v for k, v in self._volume_of.items() if k in known or k in wanted}

    async def hold(self, path: str, transaction: str, timeout_s: float) -> list[str]:
        """Stop a brick and keep it stopped for as long as the transaction exists.

        Return the reasons why it is still running, if it is.
        """
        self._desired.held[path] = transaction
        await self.follow()
        return [str(p) for p in await self._processes.settled([path], timeout_s)]

    async def unhold(self, path: str) -> None:
        self._desired.held.pop(path, None)
        await self.follow()


def group_volume(group: str) -> str:
    """Return the volume of a GETSPEC group or key.

    >>> group_volume("client/v1"), group_volume("shd/v1"), group_volume("/v1")
    ('v1', 'v1', 'v1')
    """
    head, slash, tail = group.partition("/")
    return tail if slash and head else (head or tail).partition(".")[0]
