"""Keeps the pid files through which scripts, Pacemaker agents and monitors find processes.

Our pid files in glusterd's run directory are links to the processes' own pid files.
They therefore cannot disagree with them, and they carry the lock by which GlusterFS tests whether a
process is running.

An update visits every process, so it uses strings for paths. Path objects would take most of its time.
"""

import contextlib
import os
from collections.abc import Iterator, Mapping
from pathlib import Path

from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.glusterd_files import service_files
from gd2raft.process import procfs
from gd2raft.process.command_line import GLUSTER_RUN
from gd2raft.process.spawn import KEEPS_PID_FILE

RUN = Path(GLUSTER_RUN)
_NAME_BYTES_MAX = 255
_SERVICES = ("glustershd", "nfs", *(key.partition("/")[2] for key in service_files.FILES))
"""These have NAME/NAME.pid. Other directories are not listed, as they may be mounted volumes."""
_ALWAYS_PRESENT = f"{KEEPS_PID_FILE.partition('/')[2]}.pid"
"""`gluster` needs this file to exist even while its process is not running."""


def brick_pid_file(volume: str, host: str, path: str, run: Path = RUN) -> Path:
    """
    >>> str(brick_pid_file("v1", "node1", "/bricks/b1"))
    '/var/run/gluster/vols/v1/node1-bricks-b1.pid'
    """
    return Path(run, "vols", volume, _brick_file_name(host, path))


def _brick_file_name(host: str, path: str) -> str:
    return f"{host}-{path.strip('/').replace('/', '-')}.pid"


def remove_pid_links(run: Path = RUN) -> None:
    """Remove our links, so that a returning glusterd does not write through them."""
    for place in _existing_pid_files(run):
        if os.path.islink(place):
            os.unlink(place)


def links(context: FeatureContext, run: Path) -> dict[str, str]:
    """Return the pid file of each running process, by the place where glusterd would have it."""
    processes = context.processes
    return {
        place: processes.pid_file_of(key)
        for key in processes.keys()
        if processes.status(key).pid and (place := _place_of(context, key, run)) is not None
    }


def _place_of(context: FeatureContext, key: str, run: Path) -> str | None:
    kind, _, name = key.partition("/")
    if kind == "shd":
        return f"{run}/shd/{name}/{name}-shd.pid"
    if kind == "gluster" and name in _SERVICES:
        return f"{run}/{name}/{name}.pid"
    view = context.view()
    claim = view.brick_claims(context.peer_id).get(key)
    if claim is None or (volume := view.volume(claim.volume)) is None:
        return None
    for brick in volume.with_joining().bricks():
        if (brick.peer_id, brick.path) == (context.peer_id, key):
            name = _brick_file_name(view.brick_host(brick), key)
            fits = len(os.fsencode(name)) <= _NAME_BYTES_MAX
            return f"{run}/vols/{volume.name}/{name}" if fits else None
    return None


def write(run: Path, links: Mapping[str, str]) -> None:
    missing = dict(links)
    for place in _existing_pid_files(run):
        if _is_true(place, links.get(place)):
            missing.pop(place, None)
        else:
            _clear(Path(place), replaced=place in links)
    for place, target in missing.items():
        if place != target and not os.path.lexists(place):
            os.makedirs(os.path.dirname(place), exist_ok=True)
            os.symlink(target, place)


def _existing_pid_files(run: Path) -> Iterator[str]:
    for directory in (*_paths_in(f"{run}/vols"), *_paths_in(f"{run}/shd")):
        yield from (path for path in _paths_in(directory) if path.endswith(".pid"))
    yield from filter(os.path.lexists, (f"{run}/{name}/{name}.pid" for name in _SERVICES))


def _paths_in(directory: str) -> list[str]:
    with contextlib.suppress(FileNotFoundError, NotADirectoryError, PermissionError):
        return [f"{directory}/{name}" for name in os.listdir(directory)]
    return []


def _is_true(place: str, target: str | None) -> bool:
    """Return whether this is the right link, or names a running process that glusterd started."""
    if os.path.islink(place):
        return os.readlink(place) == target
    line = procfs.command_line_of(procfs.read_pid_file(place))
    return line is not None and line.pid_file.startswith(f"{GLUSTER_RUN}/")


def _clear(place: Path, *, replaced: bool) -> None:
    if replaced or place.name != _ALWAYS_PRESENT:
        place.unlink(missing_ok=True)
    elif not place.is_symlink():
        place.write_bytes(b"")
