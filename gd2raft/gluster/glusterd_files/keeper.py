"""Decides where glusterd's files are kept, and updates them after each change."""

import asyncio
import contextlib
import datetime
import time
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

import structlog

from gd2raft.config import Config
from gd2raft.core import hooks, model
from gd2raft.core.addresses import is_loopback
from gd2raft.core.glusterd.workdir import LOGDIR, WORKDIR
from gd2raft.core.kv import Event
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.glusterd_files import logs, peer_file, pid_files, service_files, volume_files
from gd2raft.gluster.reconciler import BREATH_S
from gd2raft.gluster.services import FeatureServices
from gd2raft.process.command_line import GLUSTER_RUN
from gd2raft.process.disk_calls import DISKS

NAME = "glusterd's files"
SMALL_POOL_PEERS, SMALL_POOL_VOLUMES = 16, 100
"""In a pool up to this size, each peer has the files of all volumes, and not only of its own."""
RETRY_S = 60.0
SETTLE_S = 2.0
"""The longest time for which the answer to a `gluster` command waits for the files."""

PAUSE_FACTOR, PAUSE_MAX_S = 20, 5.0
"""An update of the pid files visits every process. While hundreds of bricks start, each update is
followed by a pause of this multiple of its processor time, so that it does not delay them.
"""
FEW_PROCESSES = 32
"""A peer with at most this many processes never pauses."""

log = structlog.get_logger("glusterd-files")


class GlusterdFiles:
    """This daemon's copy of glusterd's files. `wake` must cause a call of `reconcile`."""

    about = (model.VOLUMES, model.GLOBAL_OPTIONS, model.PEERS, model.CLUSTER)

    def __init__(
        self,
        config: Config,
        context: FeatureContext,
        features: FeatureServices,
        wake: Callable[[], None],
    ) -> None:
        self._config = config
        self._context = context
        self._features = features
        self._wake = wake
        self._updating = asyncio.Lock()
        self._linking = asyncio.Lock()
        self._is_small_pool = True
        self._has_hook_directories = False
        self._processes_changed = True
        self._paused_until = 0.0
        self._is_paused = False
        self._all_changed = True
        self._changed: set[str] = set()
        self._postponed: set[str] = set()
        self._peers_of: dict[str, frozenset[str]] = {}
        """The peers with a brick, for each volume whose files are kept."""
        self._service_volfiles: dict[str, str] | None = None
        self._failures: dict[str, str] = {}

    # Directories. Each is None if this daemon keeps no files there.

    def workdir(self) -> Path | None:
        return _first(self._config.glusterdworkdir, WORKDIR if self._owns_machine() else "")

    def _logdir(self) -> Path | None:
        return _first(self._config.glusterdlogdir, LOGDIR if self._owns_machine() else "")

    def _rundir(self) -> Path | None:
        usual = GLUSTER_RUN if self._context.has_glusterd_socket else ""
        return _first(self._config.glusterdrundir, usual)

    def _owns_machine(self) -> bool:
        """A daemon on a loopback address shares its machine with other daemons."""
        return self._context.has_glusterd_socket and not is_loopback(self._config.peer_host)

    # Changes

    def process_changed(self) -> None:
        self._processes_changed = True
        self._wake()

    def on_events(self, events: Sequence[Event] | None) -> None:
        if self.workdir() is None:
            return
        for event in events or ():
            if event.key.startswith(model.VOLUMES):
                self._volume_changed(event.key.removeprefix(model.VOLUMES))
            elif event.key.startswith(model.PEERS):
                self._peer_changed(event.key.removeprefix(model.PEERS))
            else:
                self._all_changed = True
        self._all_changed |= events is None
        if self._is_small_pool and not self._is_small_now():
            self._is_small_pool = False
            self._changed |= self._peers_of.keys() - self._own_volumes()
        if self._all_changed or self._changed:
            self._wake()

    def _volume_changed(self, name: str) -> None:
        if self._is_small_pool or name in self._peers_of or name in self._own_volumes():
            self._changed.add(name)

    def _peer_changed(self, peer_id: str) -> None:
        """Update the files that contain the peer's host name."""
        self._changed.update(name for name, peers in self._peers_of.items() if peer_id in peers)

    def _is_small_now(self) -> bool:
        reader = self._context.view().reader
        peers, volumes = model.PEERS, model.VOLUMES
        return (
            len(reader.list(peers)) <= SMALL_POOL_PEERS
            and len(reader.list(volumes)) <= SMALL_POOL_VOLUMES
        )

    def _own_volumes(self) -> frozenset[str]:
        return self._context.view().bricks_of(self._context.peer_id).volumes

    async def command_answered(self, command: str, failure: str | None, changes: bool) -> None:
        """Record a `gluster` command, and let a script find the files that match its answer.

        A query can report a process that has just started, so it waits for the pid files too.
        """
        if changes or self._processes_changed or self._linking.locked():
            update = self._update if changes else self._update_processes
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(asyncio.shield(update(at_once=True)), SETTLE_S)
        if command and (directory := self._logdir()) is not None:
            line = logs.history_line(datetime.datetime.now(datetime.UTC), command, failure)
            with contextlib.suppress(TimeoutError):
                writing = DISKS.run(directory, logs.append_history, directory, line)
                await asyncio.wait_for(self._attempt(logs.HISTORY, writing), SETTLE_S)

    # Writing

    async def reconcile(self, context: FeatureContext) -> float | None:
        if self._changed and not self._processes_changed:
            await asyncio.sleep(BREATH_S)  # Generating volfiles would delay the command's answer.
        self._changed |= self._postponed
        self._postponed = set()
        await self._update()
        if self._processes_changed and self._is_paused:
            return max(0.001, self._paused_until - time.monotonic())
        return RETRY_S if self._postponed or self._all_changed or self._processes_changed else None

    async def _update(self, *, at_once: bool = False) -> None:
        async with self._updating:
            await self._update_processes(at_once=at_once)
            if (workdir := self.workdir()) is None:
                self._all_changed = False
                return
            if self._all_changed:
                self._all_changed = False
                if not await self._attempt("the working directory", self._update_all(workdir)):
                    self._all_changed = True
            for name in sorted(self._changed):
                self._changed.discard(name)
                if not await self._attempt("volume files", self._update_volume(workdir, name)):
                    self._postponed.add(name)
                await self._update_processes()  # Pid files must not wait for many volumes.
            await self._attempt("service volfiles", self._update_services(workdir))

    async def _update_processes(self, *, at_once: bool = False) -> None:
        async with self._linking:
            self._is_paused = not at_once and time.monotonic() < self._paused_until
            if self._processes_changed and not self._is_paused:
                await self._link_processes()

    async def _link_processes(self) -> None:
        began = time.process_time()
        self._processes_changed, config, done = False, self._config, True
        if (run := self._rundir()) is not None:
            links = pid_files.links(self._context, run)
            done = await self._attempt("pid files", asyncio.to_thread(pid_files.write, run, links))
        if (logdir := self._logdir()) is not None:
            linking = asyncio.to_thread(logs.link, Path(config.logdir), config.logfile, logdir)
            done &= await self._attempt("log links", linking)
        self._processes_changed |= not done
        if len(self._context.processes.keys()) > FEW_PROCESSES:
            pause_s = min(PAUSE_MAX_S, PAUSE_FACTOR * (time.process_time() - began))
            self._paused_until = time.monotonic() + pause_s

    async def _update_all(self, workdir: Path) -> None:
        view = self._context.view()
        self._is_small_pool = self._is_small_now()
        self._changed |= (
            {volume.name for volume in view.volumes()}
            if self._is_small_pool
            else self._own_volumes()
        )
        self._changed.update(await asyncio.to_thread(volume_files.linked, workdir))
        if (cluster := view.cluster()) is not None:
            peer_id = self._context.peer_id
            await asyncio.to_thread(peer_file.write, workdir, peer_id, cluster.op_version)
        if not self._has_hook_directories:
            await asyncio.to_thread(_make_hook_directories, Path(self._config.hooksdir))
            self._has_hook_directories = True

    async def _update_volume(self, workdir: Path, name: str) -> None:
        view, peer_id = self._context.view(), self._context.peer_id
        own = Path(self._config.rundir, volume_files.OWN, name)
        place = workdir / volume_files.VOLS / name
        volume = view.volume(name)
        if volume is None or not (self._is_small_pool or peer_id in volume.peer_ids()):
            self._peers_of.pop(name, None)
            await asyncio.to_thread(volume_files.remove, own, place)
            return
        self._peers_of[name] = frozenset(volume.peer_ids())
        files = volume_files.texts(view, volume, peer_id, self._config.state)
        if not await asyncio.to_thread(volume_files.write, own, place, files):
            self._postponed.add(name)  # `gd2 takeover finish` frees the place.

    async def _update_services(self, workdir: Path) -> None:
        texts = {
            key: reply.spec
            for key in service_files.FILES.keys() & set(self._context.processes.keys())
            if self._features.serves(key) and (reply := self._features.volfile(key, is_local=True))
        }
        if texts != self._service_volfiles:
            await asyncio.to_thread(service_files.write, workdir, texts)
            self._service_volfiles = texts

    async def _attempt(self, what: str, writing: Awaitable[None]) -> bool:
        """Return whether the writing succeeded. A failure is logged once, not at every attempt."""
        try:
            await writing
        except OSError as error:
            if self._failures.get(what) != error.strerror:
                log.warning(
                    "cannot update glusterd's files, so scripts that read them may see old data; "
                    "check the permissions and free space of the path in the `cause` field",
                    files=what,
                    cause=str(error),
                )
            self._failures[what] = error.strerror or ""
            return False
        return True


def _first(*paths: str) -> Path | None:
    return next((Path(path) for path in paths if path), None)


def _make_hook_directories(top: Path) -> None:
    for operation in {*hooks.OPERATIONS, "gsync-create"}:
        for when in ("pre", "post"):
            (top / hooks.VERSION / operation / when).mkdir(parents=True, exist_ok=True)
