"""Finds and removes the run directories, notes, TLS keys and logs that nothing uses."""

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
from gd2raft.gluster.hooks import MARKER, VOLS
from gd2raft.process.command_line import GLUSTER_RUN, brick_log_name

SETTLE_S, LOOK_S, LOGS_KEPT_S = 2.0, 3600.0, 28 * 86400.0
LOG = re.compile(r"(.+\.log)([.-]\d+)?(\.gz)?")
"""A log, or one of its rotated copies."""


async def sweep(context: FeatureContext) -> float:
    await asyncio.sleep(SETTLE_S)  # Pid files go first, and many deletions share one pass.
    _remove_run_directories(context)
    await remove_notes(context.state_dir, context.view, context.peer_id)
    await remove_former_certificates(context.state_dir, context.view)
    if await _unused_logs(context, time.time()):
        now = await context.instance(expiry.Clock).trusted_now()
        old = await _unused_logs(context, now) if now else []
        await expiry.record(context, "logs of former bricks", await asyncio.to_thread(_remove, old))
    return LOOK_S


def _remove_run_directories(context: FeatureContext) -> None:
    """Do not yield to the event loop, where a new volume of the same name could start."""
    processes, view = context.processes, context.view()
    used = {Path(processes.pid_file_of(key)).parent.name for key in processes.keys()}
    run_directories = [context.mounts.rundir]
    if context.has_glusterd_socket:
        run_directories.append(Path(GLUSTER_RUN))
    for run in run_directories:
        for directory in (*run.glob("vols/*"), *run.glob("shd/*")):
            if directory.name not in used and view.volume(directory.name) is None:
                with contextlib.suppress(OSError):  # It is not empty.
                    directory.rmdir()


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
