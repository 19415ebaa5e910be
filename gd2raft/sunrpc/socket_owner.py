"""Queries the kernel for the user who owns the remote socket of a local connection."""

import os

from gd2raft import connections
from gd2raft.sunrpc.backend import ConnectionInfo


def user_of(info: ConnectionInfo) -> int | None:
    """Return the uid of a local client, or None if it has gone or cannot be determined.

    The user of a unix socket was checked when it was accepted (see daemon/glusterd_socket.py).
    """
    if info.is_unix:
        return os.geteuid()
    try:
        return connections.owner(
            info.peer_host, info.peer_port, info.local_address, info.local_port
        )
    except OSError:
        return None
