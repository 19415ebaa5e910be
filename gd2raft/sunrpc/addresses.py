"""Identifies the remote end of a socket and whether it is on this machine.

The check uses the operating system's list of interface addresses. A trial bind() would be cheaper,
but it succeeds for any address if net.ipv4.ip_nonlocal_bind is set. That would be unsafe, because
local clients receive the trusted volfile.
"""

from __future__ import annotations

import os
import socket
import struct
from collections.abc import Callable
from pathlib import Path

from gd2raft.core.addresses import canonical, ip_address
from gd2raft.sunrpc.backend import ConnectionInfo

KEEPALIVE_IDLE_S, KEEPALIVE_INTERVAL_S, KEEPALIVE_PROBES = 20, 2, 9
"""GlusterFS's own defaults, which detect a vanished machine within 40 s."""
CREDENTIALS = struct.Struct("3i")
"""The pid, uid and gid that SO_PEERCRED returns."""


def is_local_address(host: str) -> bool:
    """Return whether the address is loopback or belongs to an interface of this machine."""
    address = ip_address(host)
    return address is not None and (address.is_loopback or host in interface_addresses())


def interface_addresses() -> list[str]:
    """Return the addresses of all interfaces, sorted."""
    import psutil  # Imported lazily to keep the daemon's startup fast.

    families = (socket.AF_INET, socket.AF_INET6)
    return sorted(
        canonical(entry.address)
        for entries in psutil.net_if_addrs().values()
        for entry in entries
        if entry.family in families
    )


def describe(
    sock: socket.socket, connection_id: int, is_local: Callable[[str], bool] = is_local_address
) -> ConnectionInfo:
    """Describe the two ends of a socket. Raise OSError if the remote end is already gone."""
    if sock.family == socket.AF_UNIX:
        program = _program_behind(sock)
        return ConnectionInfo(
            connection_id, "", 0, "", is_local=True, is_unix=True, program=program
        )
    peer, local = sock.getpeername(), sock.getsockname()
    host, here = canonical(peer[0]), canonical(local[0])
    return ConnectionInfo(
        connection_id,
        host,
        peer[1],
        here,
        is_local=host == here or is_local(host),
        local_port=local[1],
    )


def _program_behind(sock: socket.socket) -> str:
    """Return the name of the process at the other end of a unix socket, or "" if it is unknown."""
    credentials = sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, CREDENTIALS.size)
    try:
        name = Path(f"/proc/{CREDENTIALS.unpack(credentials)[0]}/comm").read_bytes()
    except OSError:
        return ""
    return os.fsdecode(name).strip()


def keep_alive(sock: socket.socket) -> None:
    """Enable TCP keep-alive, so that the connection of a vanished client is eventually closed."""
    if sock.family == socket.AF_UNIX:
        return
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, KEEPALIVE_IDLE_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, KEEPALIVE_PROBES)
