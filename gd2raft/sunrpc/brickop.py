"""A client for "Gluster Brick operations", which glusterfsd and glusterfs serve on their -S socket.

Each operation uses its own connection and has one overall deadline, because a process never replies
if a key that it needs is missing. This module knows the wire format and the operations, but not
which process should receive them.
"""

import asyncio
from collections.abc import Mapping, Sequence
from enum import IntEnum, IntFlag

import msgspec

from gd2raft.sunrpc import client
from gd2raft.sunrpc.messages import BrickOpReply, attach_args, brick_op_args
from gd2raft.sunrpc.records import RecordError
from gd2raft.sunrpc.xdr import Reader, XdrError

PROGRAM, VERSION = 4867634, 2
PING = 123451501, 1, 2
"""The program, version and procedure of a call that every listening process answers."""


class BrickOp(IntEnum):
    TERMINATE = 1
    XLATOR_INFO = 2
    XLATOR_OP = 3
    STATUS = 4
    XLATOR_DEFRAG = 6
    NODE_BITROT = 11
    ATTACH = 12
    DUMP_METRICS = 13
    SVC_ATTACH = 14
    SVC_DETACH = 15


class StatusOf(IntFlag):
    """The details that STATUS reports. Every query about a brick includes BRICK."""

    MEM = 1
    CLIENTS = 2
    INODE = 4
    FD = 8
    CALLPOOL = 16
    BRICK = 0x100


class HealOp(IntEnum):
    """The values of `xl-op` for a self-heal daemon."""

    INDEX = 1
    FULL = 2
    STATISTICS = 7
    COUNT = 8


class BrickOpFailed(Exception):
    """The process is unreachable, did not reply in time, or sent an invalid reply."""

    def __init__(self, socket_path: str, op: BrickOp, cause: str) -> None:
        super().__init__(
            f"the request {op.name} to the GlusterFS process at {socket_path} failed: {cause}"
        )


class BrickOpClient:
    """Sends operations to one process.

    Each method returns the reply or raises BrickOpFailed within `timeout_s`. The caller must check
    the reply's op_ret.
    """

    def __init__(self, socket_path: str, *, timeout_s: float = 5.0) -> None:
        self._path = socket_path
        self._timeout_s = timeout_s

    async def call(
        self, op: BrickOp, name: str = "", values: Mapping[str, str | bytes] | None = None
    ) -> BrickOpReply:
        """Send an operation.

        `name` is the brick's top xlator (its path or alias) or empty. `values` is the input dict.
        """
        return await self._send(op, brick_op_args(name, op, values or {}))

    async def _send(self, op: BrickOp, args: bytes) -> BrickOpReply:
        try:
            async with asyncio.timeout(self._timeout_s):
                return await self._exchange(op, args)
        except TimeoutError as error:
            raise BrickOpFailed(
                self._path, op, f"no answer within {self._timeout_s:g} s"
            ) from error
        except (OSError, RecordError, XdrError) as error:
            raise BrickOpFailed(self._path, op, str(error)) from error

    async def is_silent(self) -> bool:
        """Return whether the process lets a ping time out. Any other failure proves nothing."""
        try:
            async with asyncio.timeout(self._timeout_s):
                await client.call(await asyncio.open_unix_connection(self._path), *PING, b"")
        except (OSError, RecordError, XdrError) as error:
            return isinstance(error, TimeoutError)
        return False

    async def terminate(self, brick: str) -> BrickOpReply:
        """Ask a process to stop serving a brick. It exits if that was its last brick.

        The reply is 0 immediately, even for an unknown brick, so wait for the process itself.
        """
        return await self.call(BrickOp.TERMINATE, brick)

    async def attach_brick(self, volfile_path: str) -> BrickOpReply:
        """Ask a brick process to serve another brick. The file must be named VOLFILE_ID.vol."""
        return await self.call(BrickOp.ATTACH, volfile_path)

    async def attach_service(self, volfile_id: str, volfile: str, pid_file: str) -> BrickOpReply:
        """Ask a self-heal daemon to serve another volume, for which it writes `pid_file`."""
        op = BrickOp.SVC_ATTACH
        return await self._send(op, attach_args(volfile_id, op, volfile, {"pidfile": pid_file}))

    async def detach_service(self, volfile_id: str) -> BrickOpReply:
        """Ask a self-heal daemon to stop serving a volume. The reply is 0 for an unknown one."""
        return await self.call(BrickOp.SVC_DETACH, volfile_id)

    async def status(self, volume: str, brick: str, of: StatusOf) -> BrickOpReply:
        reply = await self.call(
            BrickOp.STATUS,
            brick,
            {"cmd": str(int(of | StatusOf.BRICK)), "volname": volume, "brick-name": brick},
        )
        if of is StatusOf.CLIENTS and reply.op_ret and not reply.error:  # This means no clients.
            return msgspec.structs.replace(reply, op_ret=0, output={"clientcount": "0"})
        return reply

    async def xlator_info(self, brick: str, values: Mapping[str, str | bytes]) -> BrickOpReply:
        """Query a brick's io-stats xlator for profile or top."""
        return await self.call(BrickOp.XLATOR_INFO, brick, values)

    async def heal(self, op: HealOp, subvolumes: Sequence[str]) -> BrickOpReply:
        """Send an operation to a self-heal daemon.

        `subvolumes` names its replicate or disperse xlators, such as 'v1-replicate-0'. The output
        keys are "<i>-<child>-status" and, for COUNT, "<i>-<child>-hardlinks" (the entries to heal),
        where i is the index in `subvolumes`.

        Each subvolume needs both of the keys below. Without its own name as a key, the daemon does
        nothing and replies 0.
        """
        values = {"xl-op": str(int(op)), "count": str(len(subvolumes))}
        for i, name in enumerate(subvolumes):
            values |= {f"xl-{i}": name, name: str(i)}
        return await self.call(BrickOp.XLATOR_OP, "", values)

    async def _exchange(self, op: BrickOp, args: bytes) -> BrickOpReply:
        results = await client.call(
            await asyncio.open_unix_connection(self._path), PROGRAM, VERSION, op, args
        )
        if not results:
            raise XdrError("the process replied without a result; its log says why")
        return BrickOpReply.decode(Reader(results))
