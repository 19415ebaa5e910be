"""Finds and removes the pid files, sockets, notes, TLS keys and logs that nothing uses."""

import asyncio
import contextlib
import os
import re
import shutil
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from gd2raft.certificates import volume_tls
from gd2raft.core import model
from gd2raft.core.glusterd.workdir import LOGDIR
from gd2raft.core.kv import Event
from gd2raft.core.security import volume_authority
from gd2raft.extension import expiry
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.cleanup import run_directory
from gd2raft.gluster.hooks import MARKER, VOLS
from gd2raft.process.command_line import GLUSTER_RUN, brick_log_name

SETTLE_S, LOOK_S, LOGS_KEPT_S = 2.0, 3600.0, 28 * 86400.0
LOG = re.compile(r"(.+\.log)([.-]\d+)?(\.gz)?")
"""A log, or one of its rotated copies."""


class _Pause:
    """The time until the next pass. It grows while a process that should exit keeps running."""

    def __init__(self, context: FeatureContext) -> None:
        self._retry_s = SETTLE_S

    def after_pass(self, *, met_process: bool) -> float:
        self._retry_s = min(2 * self._retry_s, LOOK_S) if met_process else SETTLE_S
        return self._retry_s if met_process else LOOK_S


async def sweep(context: FeatureContext) -> float:
    await asyncio.sleep(SETTLE_S)  # Pid files go first, and many deletions share one pass.
    met_process = _sweep_run_directories(context)
    await remove_notes(context.state_dir, context.view, context.peer_id)
    await remove_former_certificates(context.state_dir, context.view)
    if await _unused_logs(context, time.time()):
        now = await context.instance(expiry.Clock).trusted_now()
        old = await _unused_logs(context, now) if now else []
        await expiry.record(context, "logs of former bricks", await asyncio.to_thread(_remove, old))
    return context.instance(_Pause).after_pass(met_process=met_process)


def _sweep_run_directories(context: FeatureContext) -> bool:
    """Return whether a process has kept something from being removed.

    Do not yield to the event loop, where a new volume of the same name could start.
    """
    processes = context.processes
    view = context.view()
    keys = processes.keys()
    with_process = {Path(processes.pid_file_of(key)).parent.name for key in keys}
    needed = run_directory.Needed(
        is_volume=lambda name: view.volume(name) is not None,
        local=with_process.union(view.bricks_of(context.peer_id).volumes),
        bricks=keys,
        sockets={os.path.basename(processes.socket_of(key)) for key in keys},
    )
    of_services = (each.key.partition("/")[0] for each in context.services if not each.is_shared)
    kinds = {*run_directory.KINDS, *of_services}
    sweeps = [run_directory.Sweep(context.mounts.rundir, kinds, needed)]
    if context.has_glusterd_socket:
        sweeps.append(run_directory.Sweep(Path(GLUSTER_RUN), run_directory.KINDS, needed))
    for each in sweeps:
        each.remove_unused()
    return any(each.met_process for each in sweeps)


async def remove_notes(state: Path, view: Callable[[], model.View], peer_id: str) -> None:
    """Remove job notes, markers and the files for hook scripts that this peer no longer needs.

    The first two leave with its last brick, because it is not notified of a later deletion.
    """
    for note, volume in (await asyncio.to_thread(_notes_of_bricks, state)).items():
        if volume not in view().bricks_of(peer_id).volumes:
            with contextlib.suppress(OSError):
                await asyncio.to_thread(note.unlink)
    for directory in await asyncio.to_thread(lambda: list(state.glob(f"{VOLS}/*"))):
        if view().volume(directory.name) is None:
            await asyncio.to_thread(shutil.rmtree, directory, ignore_errors=True)


def _notes_of_bricks(state: Path) -> dict[Path, str]:
    of_jobs = {note: note.name.partition(".")[0] for note in state.glob("jobs/*.json")}
    return of_jobs | {note: note.parent.name for note in state.glob(f"{VOLS}/*/{MARKER}")}


async def remove_former_certificates(state: Path, view: Callable[[], model.View]) -> None:
    """Remove this peer's key of each authority that ended with its last TLS volume.

    The files are issued again whenever a volfile needs them.
    """
    for directory in await asyncio.to_thread(
        lambda: list((state / volume_tls.DIRECTORY).glob("*"))
    ):
        authority = volume_authority.find(view())
        if authority and authority.name == directory.name:
            continue
        if all(volume.tls != directory.name for volume in view().volumes()):
            await asyncio.to_thread(shutil.rmtree, directory, ignore_errors=True)


def _logs_in_use(context: FeatureContext) -> set[str]:
    """A shared process keeps the log of its first brick, even after that brick is deleted."""
    running = map(context.processes.log_of, context.processes.keys())
    bricks = context.view().brick_claims(context.peer_id)
    return {*map(os.path.basename, running), *map(brick_log_name, bricks)}


async def _unused_logs(context: FeatureContext, now: float) -> list[Path]:
    old = await asyncio.to_thread(_old_logs, context.mounts.logdir / "bricks", now)
    used = _logs_in_use(context) if old else ()
    return [file for file, name in old.items() if name not in used]


def _old_logs(directory: Path, now: float) -> dict[Path, str]:
    """Return the old files, each with the name that it had before its rotation."""
    found = {}
    for file in sorted(directory.glob("*")):
        with contextlib.suppress(OSError):
            name = LOG.fullmatch(file.name)
            if name and now - file.lstat().st_mtime > LOGS_KEPT_S:
                found[file] = name[1]
    return found


def _remove(logs: Sequence[Path]) -> list[Path]:
    """Remove the logs and their links in glusterd's directory, and return the removed logs."""
    removed = []
    for file in logs:
        with contextlib.suppress(OSError):
            file.unlink()
            removed.append(file)
            if (link := Path(LOGDIR, "bricks", file.name)).readlink() == file:
                link.unlink()
    return removed


def _ends_something(context: FeatureContext, event: Event) -> bool:
    """Return whether a record is deleted, or a volume has lost its last brick on this peer."""
    if event.value is None:
        return True
    own = context.view().bricks_of(context.peer_id).volumes
    return event.key.startswith(model.VOLUMES) and event.key[len(model.VOLUMES) :] not in own


CONTROLLER = Controller(
    name="clean-up after deleted volumes",
    reconcile=sweep,
    watches=(volume_authority.KEY,),
    watches_own_volumes=True,
    is_relevant=_ends_something,
)
