"""Hands running bricks over to glusterd through its run directory (/var/run/gluster).

glusterd finds running bricks by the pid files and sockets in that directory. This module creates
both for the bricks that gd2raft started, so that glusterd adopts them.
"""

from __future__ import annotations

import contextlib
import os
import signal
from pathlib import Path

import xxhash

from gd2raft.gluster.glusterd_directory import Values, parse, text_of
from gd2raft.gluster.glusterd_files import pid_files
from gd2raft.process import procfs
from gd2raft.process.command_line import GLUSTER_RUN, CommandLine

SERVICES = ("shd/", "gluster/")


def hand_over(workdir: Path, rundir: Path) -> None:
    """Hand gd2raft's bricks to glusterd, and stop gd2raft's services so glusterd starts its own."""
    pid_files.remove_pid_links()
    ours = {
        pid: line
        for pid, line in procfs.running()
        if line.pid_file.startswith(f"{os.path.realpath(rundir)}/")
    }
    bricks = {line.brick_name: (pid, line) for pid, line in ours.items() if line.port}
    own = parse((workdir / "glusterd.info").read_text())["UUID"]
    for file in sorted(workdir.glob("vols/*/bricks/*")):
        values = {} if file.suffix == ".tmp" else parse(file.read_text())
        if values.get("uuid") != own:
            continue
        if (found := bricks.get(values["path"])) is not None:
            _give(file, values, *found)
    for pid, line in ours.items():
        if line.volfile_id == "gluster/quotad":
            # Writes block while no quotad runs, so leave it for glusterd to replace shortly.
            place = Path(GLUSTER_RUN) / "quotad" / "quotad.pid"
            place.parent.mkdir(exist_ok=True)
            place.unlink(missing_ok=True)
            place.symlink_to(line.pid_file)
        elif line.volfile_id.startswith(SERVICES):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)


def _give(file: Path, values: Values, pid: int, line: CommandLine) -> None:
    volume = file.parents[1].name
    pid_file = pid_files.brick_pid_file(volume, values["hostname"], values["path"])
    pid_file.parent.mkdir(parents=True, exist_ok=True)
    pid_file.write_text(f"{pid}\n")
    socket = Path(socket_of(volume, values["hostname"], values["path"]))
    socket.unlink(missing_ok=True)
    socket.symlink_to(line.socket)
    if values.get("listen-port") != str(line.port):
        draft = file.with_name(f"{file.name}.tmp")
        draft.write_text(text_of({**values, "listen-port": str(line.port)}))
        draft.replace(file)


def socket_of(volume: str, host: str, path: str) -> str:
    """Return the path of a brick's socket, whose name is the hash of a nonexistent path.

    >>> socket_of("v1", "node1", "/bricks/b1")
    '/var/run/gluster/a9d3dae8657111dd.socket'
    """
    name = pid_files.brick_pid_file(volume, host, path).stem
    place = f"{GLUSTER_RUN}/vols/{volume}/run/{name}"
    return f"{GLUSTER_RUN}/{xxhash.xxh64(place.encode(), seed=0).hexdigest()}.socket"
