"""Connects to one of this peer's bricks for a limited time, as the volume's own services would.

Locks on a brick last as long as their connection. A timer process shuts the socket down when its
time is up or the daemon dies, so clients do not stay blocked even if the daemon hangs.
"""

import asyncio
import contextlib
import socket
import sys
from collections.abc import AsyncIterator, Mapping

from gd2raft.core import model
from gd2raft.core.options.option_values import truth
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import tls_files
from gd2raft.sunrpc import brick_locks
from gd2raft.sunrpc.brick_access import Login
from gd2raft.sunrpc.brick_locks import BrickLocks
from gd2raft.timeouts import scaled

CONNECT_S = 10.0
TIMER = """
import select, socket, sys
select.select([0], [], [], float(sys.argv[2]))
socket.socket(fileno=int(sys.argv[1])).shutdown(socket.SHUT_RDWR)
"""


@contextlib.asynccontextmanager
async def connected(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, lifetime_s: float
) -> AsyncIterator[BrickLocks]:
    """Yield a connection that ends after `lifetime_s` at the latest. Raises OSError."""
    async with contextlib.AsyncExitStack() as stack:
        async with asyncio.timeout(scaled(CONNECT_S)):
            login = await login_of(context, volume, brick)
            connection = stack.enter_context(await brick_locks.connect(login))
            await stack.enter_async_context(_timer(connection, lifetime_s))
            locks = await BrickLocks.log_in(connection, login, delay_removal=False)
            stack.push_async_callback(locks.close)
        yield locks


async def login_of(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, volfile: str = ""
) -> Login:
    """Return the login that the volume's trusted clients on this peer use."""
    options = _client_options(volfile or context.volfile(volume), brick)
    names = (
        f"{volume.name}-{volume.kind}-{number}"
        for number, subvol in enumerate(volume.subvols)
        if brick in subvol.bricks and volume.kind != "distribute"
    )
    return Login(
        host=context.bind_address or options["remote-host"],
        port=context.processes.status(brick.path).port,
        brick=options["remote-subvolume"],
        username=options["username"],
        password=options["password"],
        op_version=_op_version(context),
        privileged=not truth(volume.options.get("server.allow-insecure", "on")),
        tls=await asyncio.to_thread(_tls_files, options),
        marker=f"{volume.name}-marker",
        subvolume=next(names, ""),
        dispersed=volume.kind == "disperse",
    )


def _op_version(context: FeatureContext) -> int:
    peer = context.view().peer(context.peer_id)
    return peer.op_version_max if peer else model.OP_VERSION


def _client_options(volfile: str, brick: model.Brick) -> dict[str, str]:
    """Return the options of the brick's protocol/client block."""
    block = volfile.partition(f"-client-{brick.index}\n    type protocol/client\n")[2]
    lines = (line.split(maxsplit=2) for line in block.partition("\nend-volume")[0].splitlines())
    return {words[1]: words[2] for words in lines if len(words) == 3 and words[0] == "option"}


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
        assert timer.stdin is not None
        timer.stdin.close()  # A write would fail if the timer has already ended.
        await timer.wait()


def _tls_files(options: Mapping[str, str]) -> tuple[str, ...]:
    if not truth(options.get("transport.socket.ssl-enabled", "off")):
        return ()
    files = {
        name: options.get(f"transport.socket.{name.replace('.', '-')}", "")
        for name in tls_files.FILES
    }
    return tuple(tls_files.paths_of(files).values())
