"""Lists, identifies and resets the TCP sockets of other processes, as `ss` does (sock_diag(7)).

A killed process keeps its sockets until its last thread has left the kernel. That never happens
while a thread waits for a hung disk, so its clients would keep waiting.
"""

import errno
import ipaddress
import os
import socket
import struct
from collections.abc import Iterator
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from gd2raft.core.addresses import canonical

_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY, _SOCK_DESTROY = 4, 20, 21
_REQUEST_ONE, _REQUEST_DUMP, _REQUEST_ACK = 0x001, 0x301, 0x005
_NLMSG_ERROR, _NLMSG_DONE = 2, 3
_ALL_STATES, _ESTABLISHED = 0xFFFFFFFF, 1
_INET_DIAG_INFO = 2
_HEADER = struct.Struct("=IHH8x")  # nlmsghdr
_REQUEST = struct.Struct("=BBBxI48s")  # inet_diag_req_v2
_SOCKET = struct.Struct("=4x48s16xI")  # From inet_diag_msg: the socket's id and its inode
_OWNER = struct.Struct("=64xII")  # From inet_diag_msg: the uid and the inode
_ANY_DEVICE_AND_COOKIE = bytes(4) + b"\xff" * 8  # The last fields of inet_diag_sockid
_REPLY_S, _REPLY_BYTES = 5.0, 1 << 16
_ENDS = struct.Struct("!HH16s16s")  # The first fields of inet_diag_sockid
_ATTRIBUTE = struct.Struct("=HH")  # rtattr
_INFO = struct.Struct(
    "=52xII8xI28xI16xQQ12xIII56xI"
)  # The fields of tcp_info that `_connection` names


class Counts(NamedTuple):
    """Totals since a connection began. The first two are bytes, and the others data segments."""

    sent: int = 0
    received: int = 0
    segments_in: int = 0
    segments_out: int = 0
    resent: int = 0
    resent_needlessly: int = 0


class Connection(NamedTuple):
    inode: int
    local: str
    port: int
    remote: str
    remote_port: int
    rtt_s: float
    least_rtt_s: float
    counts: Counts
    silent_s: float = 0.0
    """The time since the other end last sent anything, even only an acknowledgement."""


def established() -> dict[int, Connection]:
    """Return the established TCP connections by the inodes of their sockets. Raises OSError."""
    found: list[Connection] = []
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG) as kernel:
        kernel.settimeout(_REPLY_S)
        for family in (socket.AF_INET, socket.AF_INET6):
            listed = _request(
                kernel, _SOCK_DIAG_BY_FAMILY, _REQUEST_DUMP, family, states=1 << _ESTABLISHED
            )
            found += (_connection(family, reply) for reply in listed)
    return {each.inode: each for each in found if each.inode}


def _connection(family: int, reply: bytes) -> Connection:
    socket_id, inode = _SOCKET.unpack_from(reply)
    port, remote_port, *addresses = _ENDS.unpack_from(socket_id)
    size = 4 if family == socket.AF_INET else 16
    # Importing pysyncobj replaces socket.inet_ntop with a function that works only on Windows.
    local, remote = (canonical(str(ipaddress.ip_address(end[:size]))) for end in addresses)
    at, info = _SOCKET.size, b""
    while at < len(reply):
        length, kind = _ATTRIBUTE.unpack_from(reply, at)
        if kind == _INET_DIAG_INFO:
            info = reply[at + _ATTRIBUTE.size : at + length]
        at += (length + 3) & ~3
    padded = info.ljust(_INFO.size, b"\0")  # An old kernel has fewer fields.
    since_data_ms, since_ack_ms, *fields = _INFO.unpack_from(padded)
    rtt_us, resent, sent, received, least_us, segments_in, segments_out, needless = fields
    counts = Counts(sent, received, segments_in, segments_out, resent, needless)
    silent_s = min(since_data_ms, since_ack_ms) / 1e3
    ends = local, port, remote, remote_port
    return Connection(inode, *ends, rtt_us / 1e6, least_us / 1e6, counts, silent_s)


def owner(local: str, port: int, remote: str, remote_port: int) -> int | None:
    """Return the uid of the socket with these ends, or None if no process has it. Raises OSError."""
    found = _user_and_inode(local, port, remote, remote_port)
    return found[0] if found else None


def inode_of(local: str, port: int, remote: str, remote_port: int) -> int | None:
    """Like `owner`, but return the inode of the socket."""
    found = _user_and_inode(local, port, remote, remote_port)
    return found[1] if found else None


def _user_and_inode(local: str, port: int, remote: str, remote_port: int) -> tuple[int, int] | None:
    source = ipaddress.ip_address(local)
    destination = ipaddress.ip_address(remote)
    family = socket.AF_INET if source.version == 4 else socket.AF_INET6
    wanted = _ENDS.pack(port, remote_port, source.packed, destination.packed)
    wanted += _ANY_DEVICE_AND_COOKIE
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG) as kernel:
        kernel.setblocking(False)  # The kernel replies before `send` returns.
        reply = next(_request(kernel, _SOCK_DIAG_BY_FAMILY, _REQUEST_ONE, family, wanted), None)
    if reply is None:
        return None
    user, inode = _OWNER.unpack_from(reply)
    found, _ = _SOCKET.unpack_from(reply)
    # If there is no such connection, the kernel returns the socket that listens on that port.
    is_connection = _ENDS.unpack_from(found)[:2] == (port, remote_port)
    return (user, inode) if inode and is_connection else None


def reset(inodes: AbstractSet[int]) -> None:
    """Reset the TCP sockets with these inodes, including listening ones. Raises OSError.

    This needs CAP_NET_ADMIN, and a kernel with CONFIG_INET_DIAG_DESTROY.
    """
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG) as kernel:
        kernel.settimeout(_REPLY_S)
        for family in (socket.AF_INET, socket.AF_INET6):
            listed = list(_request(kernel, _SOCK_DIAG_BY_FAMILY, _REQUEST_DUMP, family))
            for socket_id, inode in map(_SOCKET.unpack_from, listed):
                if inode in inodes:
                    list(_request(kernel, _SOCK_DESTROY, _REQUEST_ACK, family, socket_id))


def _request(
    kernel: socket.socket,
    kind: int,
    flags: int,
    family: int,
    socket_id: bytes = b"",
    states: int = _ALL_STATES,
) -> Iterator[bytes]:
    """Send one request and yield its replies. A socket that has closed meanwhile is no error."""
    body = _REQUEST.pack(family, socket.IPPROTO_TCP, 1 << (_INET_DIAG_INFO - 1), states, socket_id)
    kernel.send(_HEADER.pack(_HEADER.size + len(body), kind, flags) + body)
    data = b""
    while data := data or kernel.recv(_REPLY_BYTES):
        length, reply_kind, _ = _HEADER.unpack_from(data)
        reply, data = data[_HEADER.size : length], data[(length + 3) & ~3 :]
        if reply_kind in (_NLMSG_ERROR, _NLMSG_DONE):
            error = -struct.unpack_from("=i", reply)[0]
            if error and not (socket_id and error in (errno.ENOENT, errno.ESTALE)):
                raise OSError(error, os.strerror(error))
            return
        yield reply
