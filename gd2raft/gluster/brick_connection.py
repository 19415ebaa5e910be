"""Connects to one of this peer's bricks for a limited time, as the volume's own services would.

Locks on a brick last as long as their connection. A timer process shuts the socket down when its
time is up or the daemon dies, so clients do not stay blocked even if the daemon hangs.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
import sys
from collections.abc import AsyncIterator, Mapping

from gd2raft.core import model
from gd2raft.core.volumes.option_values import truth
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import tls_files
from gd2raft.sunrpc.inode_locks import InodeLocks

CONNECT_S = 5.0
PRIVILEGED_PORTS = range(1023, 511, -1)
TIMER = """
import select, socket, sys
select.select([0], [], [], float(sys.argv[2]))
socket.socket(fileno=int(sys.argv[1])).shutdown(socket.SHUT_RDWR)
"""


@contextlib.asynccontextmanager
async def connected(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, lifetime_s: float
) -> AsyncIterator[InodeLocks]:
    """Yield a connection that ends after `lifetime_s` at the latest. Raises OSError."""
    options = _client_options(context.volfile(volume), brick)
    host, port = (
        context.bind_address or options["remote-host"],
        context.processes.status(brick.path).port,
    )
    privileged = not truth(volume.options.get("server.allow-insecure", "on"))
    async with contextlib.AsyncExitStack() as stack:
        async with asyncio.timeout(CONNECT_S):
            connection = stack.enter_context(await _connect(host, port, privileged))
            await stack.enter_async_context(_timer(connection, lifetime_s))
            tls = await asyncio.to_thread(_tls, options)
            streams = await asyncio.open_connection(
                sock=connection.dup(), ssl=tls, server_hostname="" if tls else None
            )
            locks = InodeLocks(*streams)
            stack.push_async_callback(locks.close)
            login = {name: options[name] for name in ("remote-subvolume", "username", "password")}
            own = {"process-name": "gd2raft", "opversion": str(_op_version(context))}
            await locks.log_in({**login, **own, "volume-id": volume.id})
        yield locks


def _op_version(context: FeatureContext) -> int:
    peer = context.view().peer(context.peer_id)
    return peer.op_version_max if peer else model.OP_VERSION


def _client_options(volfile: str, brick: model.Brick) -> dict[str, str]:
    """Return the options of the brick's protocol/client block."""
    block = volfile.partition(f"-client-{brick.index}\n    type protocol/client\n")[2]
    lines = (line.split(maxsplit=2) for line in block.partition("\nend-volume")[0].splitlines())
    return {words[1]: words[2] for words in lines if len(words) == 3 and words[0] == "option"}


async def _connect(host: str, port: int, privileged: bool) -> socket.socket:
    loop, failure = asyncio.get_running_loop(), OSError(f"{host} has no address")
    for family, kind, _, _, address in await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM):
        with contextlib.ExitStack() as unless_connected:
            connection = unless_connected.enter_context(socket.socket(family, kind))
            connection.setblocking(False)
            if privileged:
                _bind_privileged(connection)
            try:
                await loop.sock_connect(connection, address)
            except OSError as error:
                failure = error
                continue
            unless_connected.pop_all()
            return connection
    raise failure


def _bind_privileged(connection: socket.socket) -> None:
    for port in PRIVILEGED_PORTS:
        with contextlib.suppress(OSError):
            connection.bind(("", port))
            return
    raise OSError("server.allow-insecure is off, and no privileged port is free")


@contextlib.asynccontextmanager
async def _timer(connection: socket.socket, lifetime_s: float) -> AsyncIterator[None]:
    timer = await asyncio.create_subprocess_exec(
        *(sys.executable, "-I", "-S", "-c", TIMER, str(connection.fileno()), f"{lifetime_s:g}"),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.DEVNULL,
        start_new_session=True,
        pass_fds=(connection.fileno(),),
    )
    try:
        yield
    finally:
        with contextlib.suppress(OSError):
            connection.shutdown(socket.SHUT_RDWR)
        with contextlib.suppress(ProcessLookupError):
            timer.kill()
        await timer.communicate(b"")


def _tls(options: Mapping[str, str]) -> ssl.SSLContext | None:
    if not truth(options.get("transport.socket.ssl-enabled", "off")):
        return None
    files = {
        name: options.get(f"transport.socket.{name.replace('.', '-')}", "")
        for name in tls_files.FILES
    }
    certificate, key, authority = tls_files.paths_of(files).values()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname = False  # GlusterFS checks only who signed a certificate.
    tls.load_cert_chain(certificate, key, password="")
    tls.load_verify_locations(authority)
    return tls
