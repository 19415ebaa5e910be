"""Identifies the remote end of a socket and whether it is on this machine.

The check uses the operating system's list of interface addresses. A trial bind() would be cheaper,
but it succeeds for any address if net.ipv4.ip_nonlocal_bind is set. That would be unsafe, because
local clients receive the trusted volfile.
"""

import os
import socket
import struct
from collections.abc import Callable
from pathlib import Path

lazy import psutil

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
        return ConnectionInfo(
            connection_id,
            "",
            0,
            "",
            is_local=True,
            is_unix=True,
            program=_of_process(sock, "comm").strip(),
            arguments=tuple(filter(None, _of_process(sock, "cmdline").split("\0"))),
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


def _of_process(sock: socket.socket, file: str) -> str:
    """Read a /proc file of the process at the other end of a unix socket, or return ""."""
    credentials = sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, CREDENTIALS.size)
    try:
        return os.fsdecode(Path(f"/proc/{CREDENTIALS.unpack(credentials)[0]}/{file}").read_bytes())
    except OSError:
        return ""


def keep_alive(sock: socket.socket) -> None:
    """Enable TCP keep-alive, so that the connection of a vanished client is eventually closed."""
    if sock.family == socket.AF_UNIX:
        return
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, KEEPALIVE_IDLE_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, KEEPALIVE_PROBES)
