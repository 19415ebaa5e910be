"""Serves the REST API to root on this peer, on a Unix socket in the run directory.

The kernel reports who has connected, so `gd2` needs neither TLS nor a token there. Loading those
would take longer than the rest of a command. Without the socket, `gd2` uses the client port.
"""

import contextlib
import socket
from pathlib import Path

import structlog

from gd2raft.daemon.glusterd_socket import in_the_way, user_of
from gd2raft.port_mux import Handoff, PortMux

NAME = "api.socket"

log = structlog.get_logger("api-socket")


async def serve(rundir: Path, of_root: Handoff) -> None:
    """Pass the connections of root to `of_root` until cancelled, and close all others."""
    path = rundir / NAME
    try:
        listener = _listen(path)
    except OSError as error:
        log.info(
            "cannot create the API's socket, so `gd2` on this peer uses the client port",
            path=str(path),
            why=str(error),
        )
        return

    async def checked(sock: socket.socket) -> None:
        if (user := user_of(sock)) != 0:
            log.warning("refused a connection: only root may use the API's socket", user=user)
            sock.close()
            return
        await of_root(sock)

    try:
        await PortMux(listener, {"http": checked}, log=log).run()
    finally:
        with contextlib.suppress(OSError):
            path.unlink()


def _listen(path: Path) -> socket.socket:
    if in_the_way(path) is not None:
        raise FileExistsError("another daemon uses this run directory, or the path is no socket")
    with contextlib.ExitStack() as on_error:
        listener = on_error.enter_context(socket.socket(socket.AF_UNIX))
        path.unlink(missing_ok=True)
        listener.bind(str(path))
        path.chmod(0o600)  # Nobody can connect before listen().
        # A full backlog refuses a client at once, where TCP would make it wait.
        listener.listen(socket.SOMAXCONN)
        on_error.pop_all()
    return listener
