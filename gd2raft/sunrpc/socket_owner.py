"""Queries the kernel for the user who owns the remote socket of a local connection."""

import contextlib
import functools
import ipaddress
import os
import socket
import struct

from gd2raft.sunrpc.backend import ConnectionInfo

_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY, _NLM_F_REQUEST = 4, 20, 1
_LOOPBACK = "127.0.0.1"
_ANY = 0xFFFFFFFF
_HEADER = struct.Struct("=IHHII")  # nlmsghdr
_ENDS = struct.Struct("!HH16s16s")  # The first fields of inet_diag_sockid
_REQUEST = struct.Struct(f"=BBxxI{_ENDS.size}sIII")  # inet_diag_req_v2
_ANSWER = struct.Struct("=4x2s2s44x12xII")  # From inet_diag_msg: ports, uid, inode


def user_of(info: ConnectionInfo) -> int | None:
    """Return the uid of a local client, or None if it cannot be determined.

    The user of a unix socket was checked when it was accepted (see daemon/glusterd_socket.py).
    """
    if info.is_unix:
        return os.geteuid()
    user = by_sock_diag(info)
    # The kernel knows the owner of a socket only for as long as the process lives. Searching
    # /proc/net for one that has gone would hold up the loop, so that more clients give up.
    with contextlib.suppress(OSError):
        if user is None and not has_sock_diag():
            return by_table(info)
    return user


@functools.cache
def has_sock_diag() -> bool:
    """Return whether the kernel names the owner of a connection of our own. Raises OSError.

    A kernel without the tcp_diag module gives the same answer as for a socket that has gone.
    """
    with (
        socket.create_server((_LOOPBACK, 0)) as listener,
        socket.create_connection(listener.getsockname(), timeout=1) as client,
    ):
        client_port, our_port = client.getsockname()[1], listener.getsockname()[1]
        info = ConnectionInfo(
            0, _LOOPBACK, client_port, _LOOPBACK, is_local=True, local_port=our_port
        )
        return by_sock_diag(info) is not None


def by_sock_diag(info: ConnectionInfo) -> int | None:
    """Look up the socket's owner with sock_diag(7).

    Returns None if the socket no longer has an owner or the kernel lacks the tcp_diag module.
    """
    theirs, ours = ipaddress.ip_address(info.peer_host), ipaddress.ip_address(info.local_address)
    family = socket.AF_INET if theirs.version == 4 else socket.AF_INET6
    ends = _ENDS.pack(info.peer_port, info.local_port, theirs.packed, ours.packed)
    request = _REQUEST.pack(family, socket.IPPROTO_TCP, _ANY, ends, 0, _ANY, _ANY)
    header = _HEADER.pack(_HEADER.size + len(request), _SOCK_DIAG_BY_FAMILY, _NLM_F_REQUEST, 0, 0)
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG) as kernel:
            kernel.send(header + request)
            answer = kernel.recv(8192, socket.MSG_DONTWAIT)
    except OSError:
        return None
    if _HEADER.unpack_from(answer)[1] != _SOCK_DIAG_BY_FAMILY:
        return None
    source, destination, user, inode = _ANSWER.unpack_from(answer, _HEADER.size)
    # If there is no such connection, the kernel returns the socket that listens on that port.
    return int(user) if inode and source + destination == ends[:4] else None


def by_table(info: ConnectionInfo) -> int | None:
    """Look up the socket's owner in /proc/net, which takes milliseconds and grows with its size."""
    wanted = {f"{address}:{info.peer_port:04X}" for address in _in_proc(info.peer_host)}
    ours = {f"{address}:{info.local_port:04X}" for address in _in_proc(info.local_address)}
    # Read the tables repeatedly, because the kernel may skip a line while sockets change.
    for table in ("/proc/net/tcp", "/proc/net/tcp6") * 3:
        with contextlib.suppress(OSError), open(table) as lines:
            for line in lines:
                fields = line.split()
                # Field 9 is the inode, which is 0 if the socket no longer has an owner.
                if fields[1] in wanted and fields[2] in ours and fields[9] != "0":
                    return int(fields[7])
    return None


def _in_proc(host: str) -> tuple[str, ...]:
    """Format an address as /proc/net/tcp and tcp6 do: 32-bit words in host byte order.

    >>> _in_proc("127.0.0.1")
    ('0100007F', '0000000000000000FFFF00000100007F')
    """
    address = ipaddress.ip_address(host)
    words = struct.unpack(f"={len(address.packed) // 4}I", address.packed)
    text = "".join(f"{word:08X}" for word in words)
    return (text, f"{0:016X}FFFF0000{text}") if address.version == 4 else (text,)
