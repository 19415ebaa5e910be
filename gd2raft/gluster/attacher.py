"""Attaches bricks and self-heal volumes to running processes, and detaches them.

A process does not request the volfile of a member that is attached to it. The volfile comes with
the request, so the RPC server must be told to notify the process of later changes.
"""

import asyncio
import os
from collections.abc import Awaitable, Callable, Collection
from pathlib import Path

from gd2raft.gluster.brick_names import BrickNames
from gd2raft.process.command_line import CommandLine
from gd2raft.sunrpc.backend import Backend, ConnectionInfo, GetspecReply, GetspecRequest
from gd2raft.sunrpc.brickop import BrickOpClient, BrickOpFailed, StatusOf
from gd2raft.sunrpc.messages import BrickOpReply
from gd2raft.sunrpc.server import SunRpcServer

_LOCAL = ConnectionInfo(0, "", 0, "", is_local=True, is_unix=True)
_NO_TIMEOUT_S = 3600.0
_NAME_BYTES_MAX = 255


class Attacher:
    """Implements the process package's Attacher. `directory` holds volfiles while they are read.

    `before_heal_detach` receives the name of a volume and the self-heal daemon that it leaves.
    `before_brick_detach` is awaited before a brick leaves its process.
    """

    def __init__(
        self,
        volfiles: Backend,
        names: BrickNames,
        server: Callable[[], SunRpcServer | None],
        directory: Path,
        before_heal_detach: Callable[[str, BrickOpClient], Awaitable[None]],
        before_brick_detach: Callable[[], Awaitable[None]],
    ) -> None:
        self._before_brick_detach = before_brick_detach
        self._before_heal_detach = before_heal_detach
        self._server = server
        self._names = names
        self._volfiles = volfiles
        self._directory = directory

    async def attach(self, line: CommandLine, others: Collection[str]) -> bool:
        server = self._server()
        known = server.request_of(others) if server else None
        request = GetspecRequest(line.volfile_id, 0, known.xdata if known else {}, _LOCAL)
        if (volfile := await self._volfiles.getspec(request)) is None:
            return False
        attach = self._attach_brick if line.brick_name else self._attach_service
        if not await attach(line, volfile):
            return False
        if server is not None:
            server.watch_attached(line.volfile_id, volfile, others)
        return True

    async def _attach_brick(self, line: CommandLine, volfile: GetspecReply) -> bool:
        path = self._directory / f"{line.volfile_id}.vol"
        await asyncio.to_thread(_write_private, path, volfile.spec)
        try:
            return await _succeeds(_client(line).attach_brick(str(path)))
        finally:
            path.unlink(missing_ok=True)

    async def _attach_service(self, line: CommandLine, volfile: GetspecReply) -> bool:
        # A volfile that was on its way during the last detach has attached the volume again.
        if os.path.lexists(line.pid_file):
            await self.detach(line)
        request = _client(line).attach_service(line.volfile_id, volfile.spec, line.pid_file)
        return await _succeeds(request)

    async def detach(self, line: CommandLine) -> None:
        client = _client(line)
        if line.brick_name:
            await self._before_brick_detach()
            await _succeeds(client.terminate(self._names.name_of(line.brick_name)))
            return
        await self._before_heal_detach(line.volfile_id.removeprefix("shd/"), client)
        await _succeeds(client.detach_service(line.volfile_id))

    async def serves(self, line: CommandLine) -> bool:
        name = self._names.name_of(line.brick_name)
        return await _succeeds(_client(line).status("", name, StatusOf.CALLPOOL))

    def forget(self, volfile_id: str) -> None:
        if (server := self._server()) is not None:
            server.unwatch(volfile_id)


def can_attach(volfile_id: str) -> bool:
    """Return whether the id can be a file name. A process takes a brick's id from that name."""
    return "/" not in volfile_id and len(os.fsencode(f"{volfile_id}.vol")) <= _NAME_BYTES_MAX


def _client(line: CommandLine) -> BrickOpClient:
    return BrickOpClient(line.socket, timeout_s=_NO_TIMEOUT_S)


async def _succeeds(request: Awaitable[BrickOpReply]) -> bool:
    try:
        return (await request).op_ret == 0
    except BrickOpFailed as error:
        if isinstance(error.__cause__, FileNotFoundError):
            raise FileNotFoundError(str(error)) from error
        raise ConnectionError(str(error)) from error


def _write_private(path: Path, text: str) -> None:
    """Write a volfile, which contains the volume's password."""
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    path.write_bytes(text.encode("utf-8", "surrogateescape"))
