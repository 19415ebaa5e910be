"""Resets the TCP sockets of another process, as `ss --kill` does.

A killed process keeps its sockets until its last thread has left the kernel. That never happens
while a thread waits for a hung disk, so its clients would keep waiting.
"""

from __future__ import annotations

import errno
import os
import socket
import struct
from collections.abc import Iterator
from collections.abc import Set as AbstractSet

_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY, _SOCK_DESTROY = 4, 20, 21
_REQUEST_DUMP, _REQUEST_ACK = 0x301, 0x005
_NLMSG_ERROR, _NLMSG_DONE = 2, 3
_ALL_STATES = 0xFFFFFFFF
_HEADER = struct.Struct("=IHH8x")  # nlmsghdr
_REQUEST = struct.Struct("=BBxxI48s")  # inet_diag_req_v2
_SOCKET = struct.Struct("=4x48s16xI")  # From inet_diag_msg: the socket's id and its inode
_REPLY_S, _REPLY_BYTES = 5.0, 1 << 16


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
    kernel: socket.socket, kind: int, flags: int, family: int, socket_id: bytes = b""
) -> Iterator[bytes]:
    """Send one request and yield its replies. A socket that has closed meanwhile is no error."""
    body = _REQUEST.pack(family, socket.IPPROTO_TCP, _ALL_STATES, socket_id)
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
