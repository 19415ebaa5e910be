"""Hands running bricks over to glusterd through its run directory (/var/run/gluster).

glusterd finds running bricks by the pid files and sockets in that directory. This module creates
both for the bricks that gd2raft started, so that glusterd adopts them.
"""

import contextlib
import os
import select
import signal
from pathlib import Path

import xxhash

from gd2raft.durable_files import write_atomically
from gd2raft.gluster.glusterd_directory import Values, parse, text_of
from gd2raft.gluster.glusterd_files import pid_files
from gd2raft.process import members, procfs, programs
from gd2raft.process.command_line import BRICK_MUX, GLUSTER_RUN, SELF_HEAL, CommandLine, Places

SERVICES = ("shd/", "gluster/", "snapd/", "/snaps/")
EXIT_S = 5.0


def hand_over(workdir: Path, rundir: Path) -> None:
    """Hand gd2raft's bricks to glusterd, and stop gd2raft's services so glusterd starts its own."""
    pid_files.remove_pid_links()
    run = os.path.realpath(rundir)
    members.forget_all(run)
    _stop_programs(run)
    running = dict(procfs.running())
    _give_bricks(workdir, running, run)
    for pid, line in running.items():
        if not _works_for_us(pid, line, run):
            continue
        if line.volfile_id == "gluster/quotad":
            # Writes block while no quotad runs, so leave it for glusterd to replace shortly.
            place = Path(GLUSTER_RUN) / "quotad" / "quotad.pid"
            place.parent.mkdir(exist_ok=True)
            place.unlink(missing_ok=True)
            place.symlink_to(line.pid_file)
        elif line.volfile_id.startswith(SERVICES):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)


def _stop_programs(run: str) -> None:
    """Stop the features' programs, such as gsyncd, and wait so that glusterd can start its own."""
    for pid, pidfd, _ in list(programs.find_all(Places(run, "", ""))):
        with open(pidfd, "rb", buffering=0) as exited:
            for number in (signal.SIGTERM, signal.SIGKILL):
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(pid, number)
                select.select([exited], [], [], EXIT_S)


def _works_for_us(pid: int, line: CommandLine, run: str) -> bool:
    """Return whether gd2raft started the process, or may have attached something to it."""
    if not line.pid_file.startswith(f"{GLUSTER_RUN}/"):
        return line.pid_file.startswith(f"{run}/")
    if SELF_HEAL in line.words:
        return any(path.startswith(f"{run}/") for path in procfs.open_files(pid).values())
    return BRICK_MUX in line.words or members.has_guests(pid, line)


def _give_bricks(workdir: Path, running: dict[int, CommandLine], run: str) -> None:
    own = parse((workdir / "glusterd.info").read_text())["UUID"]
    files = (file for file in sorted(workdir.glob("vols/*/bricks/*")) if file.suffix != ".tmp")
    stored = ((file, parse(file.read_text())) for file in files)
    bricks = {v["path"]: (file, v) for file, v in stored if v.get("uuid") == own}
    sockets = {line.socket for line in running.values()}
    for pid, line in running.items():
        if line.port and _works_for_us(pid, line, run):
            for path in members.bricks_of(pid, line, bricks):
                _give(*bricks[path], pid, line, sockets)


def _give(file: Path, values: Values, pid: int, line: CommandLine, sockets: set[str]) -> None:
    volume = file.parents[1].name
    pid_file = pid_files.brick_pid_file(volume, values["hostname"], values["path"])
    pid_file.parent.mkdir(parents=True, exist_ok=True)
    pid_file.write_text(f"{pid}\n")
    socket = Path(socket_of(volume, values["hostname"], values["path"]))
    if str(socket) not in sockets:  # A shared process keeps the socket of its first brick.
        socket.unlink(missing_ok=True)
        socket.symlink_to(line.socket)
    if values.get("listen-port") != str(line.port):
        write_atomically(file, text_of({**values, "listen-port": str(line.port)}).encode())


def socket_of(volume: str, host: str, path: str) -> str:
    """Return the path of a brick's socket, whose name is the hash of a nonexistent path.

    >>> socket_of("v1", "node1", "/bricks/b1")
    '/var/run/gluster/a9d3dae8657111dd.socket'
    """
    name = pid_files.brick_pid_file(volume, host, path).stem
    place = f"{GLUSTER_RUN}/vols/{volume}/run/{name}"
    return f"{GLUSTER_RUN}/{xxhash.xxh64(place.encode(), seed=0).hexdigest()}.socket"
