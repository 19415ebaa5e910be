"""Opens TCP connections without asking the event loop to resolve a name.

The loop queues one lookup for each call, and cannot cancel it. While DNS hangs, that queue grows
without limit and delays the daemon's exit.
"""

import asyncio
import errno
import os
import socket
from collections.abc import Awaitable, Callable, Sequence

from gd2raft.core.addresses import ip_address

Resolve = Callable[[str], Awaitable[Sequence[str]]]
"""Returns the addresses of a host name, at least one. Raises OSError."""


async def resolve_uncached(host: str) -> list[str]:
    """Resolve a name in the event loop's threads, for a program that dials only a few times."""
    found = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
    return [str(info[4][0]) for info in found]


async def connect(
    host: str, port: int, resolve: Resolve, local_host: str | None = None
) -> socket.socket:
    """Connect to the first address of the host that accepts. Raises OSError.

    ConnectionRefusedError means that every address has refused.
    """
    local_ips = await _addresses(local_host, resolve) if local_host else ()
    errors = []
    for ip in await _addresses(host, resolve):
        try:
            return await _connect(ip, port, local_ips)
        except OSError as error:
            errors.append(error)
    raise min(errors, key=lambda error: isinstance(error, ConnectionRefusedError))


async def _addresses(host: str, resolve: Resolve) -> Sequence[str]:
    return (host,) if ip_address(host) is not None else await resolve(host)


def _family(ip: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in ip else socket.AF_INET


async def _connect(ip: str, port: int, local_ips: Sequence[str]) -> socket.socket:
    sources = [local for local in local_ips if _family(local) == _family(ip)]
    if local_ips and not sources:
        raise OSError(errno.EAFNOSUPPORT, os.strerror(errno.EAFNOSUPPORT))
    sock = socket.socket(_family(ip), socket.SOCK_STREAM)
    try:
        sock.setblocking(False)
        if sources:
            sock.bind(_socket_address(sources[0], 0))
        failure = sock.connect_ex(_socket_address(ip, port))
        if failure == errno.EINPROGRESS:
            await _writable(sock)
            failure = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if failure:
            raise OSError(failure, os.strerror(failure))
    except BaseException:
        sock.close()
        raise
    return sock


def _socket_address(ip: str, port: int) -> tuple[object, ...]:
    """Parse a numeric address, including the zone of a link-local one. This asks no name server."""
    return socket.getaddrinfo(ip, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)[0][4]


async def _writable(sock: socket.socket) -> None:
    loop = asyncio.get_running_loop()
    is_writable = asyncio.Event()
    loop.add_writer(sock.fileno(), is_writable.set)
    try:
        await is_writable.wait()
    finally:
        loop.remove_writer(sock.fileno())
