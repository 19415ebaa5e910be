"""Serves the Unix socket at which the local `gluster`, glfsheal and gfapi expect glusterd."""

import asyncio
import contextlib
import os
import socket
from pathlib import Path

import structlog

from gd2raft.config import Config
from gd2raft.daemon import process_name
from gd2raft.feature_context import FeatureContext
from gd2raft.port_mux import Handoff, PortMux
from gd2raft.process.file_watch import DirectoryWatch
from gd2raft.sunrpc.addresses import CREDENTIALS
from gd2raft.tasks import cancel_tasks, wait_event

QUIET_S = 86_400.0
"""Idle timeout. An interactive `gluster` connects first and then waits for input."""
CHECK_S = 1.0
"""Interval between checks of the socket's file while inotify cannot report its loss."""

log = structlog.get_logger("glusterd-socket")


async def serve(config: Config, context: FeatureContext, sunrpc: Handoff) -> None:
    """Serve the socket until cancelled. If another process owns it, continue without it."""
    path = config.glusterdsocket
    if not path or (listener := listen(Path(path))) is None:
        return
    context.has_glusterd_socket = path == Config().glusterdsocket
    if context.has_glusterd_socket:
        process_name.add_glusterd()

    async def checked(sock: socket.socket) -> None:
        if (user := user_of(sock)) not in (0, os.geteuid()):
            log.warning(
                "refused a `gluster` command: only root may use its socket", path=path, user=user
            )
            sock.close()
            return
        await sunrpc(sock)

    handoffs = {"sunrpc": checked}
    while listener is not None:
        await _serve_until_lost(PortMux(listener, handoffs, log=log, decide_s=QUIET_S), Path(path))
        log.info("another program removed the `gluster` command's socket; recreating it", path=path)
        listener = listen(Path(path))


async def _serve_until_lost(mux: PortMux, path: Path) -> None:
    """Serve until the path no longer leads to this socket and no other process listens there.

    Each upgrade of GlusterFS's RPM deletes the socket's file.
    """
    inode, serving, changed = _inode(path), asyncio.create_task(mux.run()), asyncio.Event()
    serving.add_done_callback(lambda _: changed.set())
    watch = DirectoryWatch(changed.set)
    is_watched = watch.watch([str(path.parent)])

    def is_ours() -> bool:
        return inode is not None and _inode(path) == inode

    try:
        while is_ours() or in_the_way(path):
            await wait_event(changed, QUIET_S if is_watched and is_ours() else CHECK_S)
            changed.clear()
            if serving.done():
                return serving.result()
    finally:
        watch.close()
        if is_ours():
            with contextlib.suppress(OSError):
                path.unlink()
        await cancel_tasks(serving)


def _inode(path: Path) -> int | None:
    try:
        return path.stat().st_ino
    except OSError:
        return None


def listen(path: Path) -> socket.socket | None:
    """Listen on the socket. If that fails, log the reason and return None."""
    if (why := in_the_way(path)) is not None:
        log.warning(
            "the `gluster` command cannot reach this daemon; see the `why` field and the "
            "glusterdsocket setting",
            path=str(path),
            why=why,
        )
        return None
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        path.unlink(missing_ok=True)
        listener.bind(str(path))
        # Connecting requires write permission, and is impossible before listen().
        path.chmod(0o755)
        listener.listen(64)
    except OSError as error:
        listener.close()
        log.warning(
            "the `gluster` command cannot reach this daemon; see the `why` field and the "
            "glusterdsocket setting",
            path=str(path),
            why=str(error),
        )
        return None
    return listener


def in_the_way(path: Path) -> str | None:
    """Return why the path cannot be used, or None if it is free or holds a stale socket."""
    if not os.path.lexists(path):
        return None
    if not path.is_socket():
        return (
            "the path exists and is not a socket; remove it, or set glusterdsocket to another path"
        )
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as probe:
        probe.setblocking(False)
        try:
            probe.connect(str(path))
        except ConnectionRefusedError:
            return None
        except OSError as error:
            return str(error)
    return (
        "glusterd or another gd2raft is listening there; stop it, or set glusterdsocket to "
        "another path"
    )


def user_of(sock: socket.socket) -> int:
    _pid, uid, _gid = CREDENTIALS.unpack(
        sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, CREDENTIALS.size)
    )
    return int(uid)
