"""Who is at the other end of a socket, and is it this machine?

Asks the operating system for its interface addresses. A trial bind() would be cheaper, but says yes
to everything where net.ipv4.ip_nonlocal_bind is set, and being local opens the trusted volfile.
"""

from __future__ import annotations

import socket
from collections.abc import Callable

from gd2raft.core.addresses import canonical, ip_address
from gd2raft.sunrpc.backend import ConnectionInfo

KEEPALIVE_IDLE_S, KEEPALIVE_INTERVAL_S, KEEPALIVE_PROBES = 20, 2, 9
"""The defaults of GlusterFS' own connections: a vanished machine is noticed within 40 s."""


def is_local_address(host: str) -> bool:
    """True for loopback and for an address of an interface of this machine."""
    address = ip_address(host)
    return address is not None and (address.is_loopback or host in interface_addresses())


def interface_addresses() -> list[str]:
    """Of all interfaces, in one order."""
    import psutil  # here: a daemon that starts need not wait for it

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
    """Raises OSError when the other end is gone already."""
    if sock.family == socket.AF_UNIX:
        return ConnectionInfo(connection_id, "", 0, "", is_local=True, is_unix=True)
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


def keep_alive(sock: socket.socket) -> None:
    """Makes the kernel notice a peer that vanished without a word, so that its connection isn't
    kept for ever.
    """
    if sock.family == socket.AF_UNIX:
        return
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, KEEPALIVE_IDLE_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, KEEPALIVE_PROBES)
