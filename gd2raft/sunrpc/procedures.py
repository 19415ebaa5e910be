"""The RPC programs served to GlusterFS processes, and their procedures.

`PROGRAMS` is the table of built-in programs. DUMP lists them together with the programs that the
daemon adds. This module knows nothing about streams and records. The numbers and the behaviour were
observed with GlusterFS 10.3.
"""

import asyncio
import errno
import hashlib
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, NamedTuple

import msgspec
from structlog.typing import FilteringBoundLogger as Log

from gd2raft.sunrpc import messages as m
from gd2raft.sunrpc import portmap
from gd2raft.sunrpc.backend import Backend, Caller, GetspecReply, GetspecRequest, Limits
from gd2raft.sunrpc.backend import Program as OtherProgram
from gd2raft.sunrpc.connection import Connection, Watch
from gd2raft.sunrpc.lookups import Lookups
from gd2raft.sunrpc.oncrpc import (
    AcceptStat,
    OncCall,
    decode_call,
    encode_call,
    encode_error,
    encode_rpc_mismatch,
    encode_success,
)
from gd2raft.sunrpc.recent_clients import RecentClients
from gd2raft.sunrpc.xdr import Reader, XdrError, printable

CALLBACK_PROGRAM, CALLBACK_VERSION, CALLBACK_FETCHSPEC = 52743234, 1, 1
CALLBACK_STATEDUMP = 9
PORT_MAX = 65535


def fetchspec(xid: int) -> bytes:
    """Encode the callback that makes a client refetch its volfile. It has no arguments or reply."""
    return encode_call(xid, CALLBACK_PROGRAM, CALLBACK_VERSION, CALLBACK_FETCHSPEC)


def statedump(pid: int, xid: int) -> bytes:
    """Encode the callback that makes the libgfapi client with this pid write a statedump."""
    arguments = pid.to_bytes(4, "big")
    return encode_call(xid, CALLBACK_PROGRAM, CALLBACK_VERSION, CALLBACK_STATEDUMP, arguments)


def spec_hash(reply: GetspecReply) -> str:
    return hashlib.sha256(reply.spec.encode("utf-8", "surrogateescape")).hexdigest()


class Procedures:
    """Answers calls.

    If the backend raises or hangs, the only effects are an error reply and a log line.
    """

    def __init__(
        self, backend: Backend, limits: Limits, log: Log, others: Sequence[OtherProgram] = ()
    ) -> None:
        self.backend = backend
        self.recent = RecentClients()
        self.lookups = Lookups(())
        self.withholds: Callable[[str], Awaitable[bool]] | None = None
        self._others = {program.number: program for program in others}
        self._limits = limits
        self._log = log

    async def answer(self, connection: Connection, record: bytes) -> bytes:
        """Return the reply to one CALL record, or b"" if the connection was dropped instead.

        Raises XdrError if the call's header cannot be decoded.
        """
        call = decode_call(record)
        if call.rpc_version != 2:
            return encode_rpc_mismatch(call.xid)
        if (other := self._others.get(call.program)) is not None:
            return await self._ask_other(connection, call, other)
        if self.lookups.serves(call):
            return encode_success(call.xid, self.lookups.answer(connection, call))
        found = _find(call)
        if not isinstance(found, Procedure):
            return encode_error(call.xid, *found)
        try:
            args = found.decode(Reader(call.args))
        except XdrError as error:
            self._log.warning(
                "can't decode the arguments of a GlusterFS RPC request; check the client's "
                "GlusterFS version",
                procedure=found.name,
                cause=str(error),
                **connection.log_fields,
            )
            return encode_error(call.xid, AcceptStat.GARBAGE_ARGS)
        return await self._perform(connection, call, found, args)

    async def _ask_other(
        self, connection: Connection, call: OncCall, program: OtherProgram
    ) -> bytes:
        if call.version != program.version:
            versions = (program.version, program.version)
            return encode_error(call.xid, AcceptStat.PROG_MISMATCH, versions)
        caller = Caller(connection.info, connection.gone)
        try:
            results = await program.answer(caller, call.procedure, call.args)
        except XdrError as error:
            self._log.warning(
                "can't decode the arguments of a GlusterFS RPC request; check the client's "
                "GlusterFS version",
                procedure=f"{program.name} {call.procedure}",
                cause=str(error),
                **connection.log_fields,
            )
            return encode_error(call.xid, AcceptStat.GARBAGE_ARGS)
        if results is None:
            return encode_error(call.xid, AcceptStat.PROC_UNAVAIL)
        return encode_success(call.xid, results)

    async def _perform(
        self, connection: Connection, call: OncCall, procedure: Procedure, args: Any
    ) -> bytes:
        try:
            if isinstance(args, m.GetspecArgs):
                if self.withholds is not None and await self.withholds(args.key):
                    # After an error reply, a mount would not try another server.
                    connection.abort()
                    return b""
                if not connection.watches:
                    await self.backend.await_bricks(args.key, connection.info)
            async with asyncio.timeout(self._limits.backend_s):
                return encode_success(call.xid, await procedure.perform(self, connection, args))
        except TimeoutError:  # A new brick's port can be held back that long. Clients ask again.
            self._log.warning(
                "a GlusterFS RPC request was not answered in time",
                procedure=procedure.name,
                **connection.log_fields,
            )
        except Exception as error:  # The connection survives any backend error.
            self._log.error(
                "internal error: a GlusterFS RPC request failed; please report this bug (see `gd2 support-bundle --help`)",
                procedure=procedure.name,
                cause=repr(error),
                exc_info=True,
                **connection.log_fields,
            )
        if procedure.failed is None:
            return encode_error(call.xid, AcceptStat.SYSTEM_ERR)
        return encode_success(call.xid, procedure.failed)

    async def dump(self, _connection: Connection, gfs_id: int) -> bytes:
        served = [(program.name, number, program.version) for number, program in PROGRAMS.items()]
        served += [(other.name, other.number, other.version) for other in self._others.values()]
        return m.dump_result(gfs_id, served)

    async def ping(self, _connection: Connection, _args: bytes) -> bytes:
        return m.common_result()

    async def getspec(self, connection: Connection, args: m.GetspecArgs) -> bytes:
        if args.key in connection.dropped:
            return m.getspec_refused(errno.ENOENT)
        info = connection.info
        if info.is_local and not connection.of_root:  # Only root may receive passwords.
            info = msgspec.structs.replace(info, is_local=False)
        request = GetspecRequest(args.key, args.flags, args.xdata, info)
        if not info.is_local:
            connection.watches.clear()
        watch = connection.watches[args.key] = Watch(request)
        reply = await self.backend.getspec(request)
        watch.answered = True
        if reply is None:
            self._log.info(
                "a client requested an unknown volfile; check the volume name in its mount command",
                key=printable(args.key),
                **connection.log_fields,
            )
            return m.getspec_refused(errno.ENOENT)
        if reply.op_errno == errno.ENOTSUP:
            self.recent.note_too_old(info.peer_host, reply.group, time.time())
        if reply.op_errno:
            connection.is_dismissed = reply.hangs_up
            return m.getspec_refused(reply.op_errno)
        watch.group, watch.given = reply.group or args.key, spec_hash(reply)
        self.recent.note_served(info.peer_host, watch.group)
        return m.getspec_result(reply.spec, reply.xdata)

    async def event_notify(self, connection: Connection, args: m.EventArgs) -> bytes:
        if not self._is_ours(connection, "event"):
            return m.common_result(-1, errno.EPERM)
        self.backend.event_notify(args.op, args.info)
        return m.common_result()

    async def volume_info(self, connection: Connection, volume: str) -> bytes:
        volume_id = self.backend.volume_id(volume, connection.info) if volume else None
        if volume_id is None:
            return m.volume_info_refused(errno.ENOENT, f"volume {printable(volume)} does not exist")
        return m.volume_info_result(volume_id)

    async def port_by_brick(self, connection: Connection, brick: str) -> bytes:
        self.recent.note_asked(connection.info.peer_host, brick, time.time())
        await self.backend.await_port(brick, connection.info)
        return m.port_result(self.backend.port_of_brick(brick, connection.info.local_address))

    async def sign_in(self, connection: Connection, args: m.SigninArgs) -> bytes:
        if not self._is_welcome(connection, "sign-in", args.brick):
            return m.portmap_result(-1, errno.EPERM)
        if not args.brick or not 0 < args.port <= PORT_MAX:
            return m.portmap_result(-1, errno.EINVAL)
        if not self.backend.sign_in(connection.info, args.brick, args.port, args.pid):
            self._log.warning(
                "refused to register a brick's port because this daemon does not expect that "
                "process; stop it if it is left over",
                brick=printable(args.brick),
                port=args.port,
                pid=args.pid,
                **connection.log_fields,
            )
            return m.portmap_result(-1, errno.EACCES)
        return m.portmap_result()

    async def sign_out(self, connection: Connection, brick: str) -> bytes:
        if not self._is_welcome(connection, "sign-out", brick) or not self._is_ours(
            connection, "sign-out"
        ):
            return m.portmap_result(-1, errno.EPERM)
        self.backend.sign_out(connection.info, brick)
        return m.portmap_result()

    def _is_welcome(self, connection: Connection, what: str, brick: str) -> bool:
        if not connection.info.is_local:
            self._log.warning(
                f"{what} from another machine refused: only bricks on this machine may register "
                "their ports here",
                brick=printable(brick),
                **connection.log_fields,
            )
        return connection.info.is_local

    def _is_ours(self, connection: Connection, what: str) -> bool:
        """Return whether the caller is a local GlusterFS process. Any user can connect."""
        if not connection.of_root:
            self._log.warning(
                f"{what} refused: the caller is not a GlusterFS process on this machine",
                **connection.log_fields,
            )
        return connection.of_root


class Procedure(NamedTuple):
    """An RPC procedure.

    `failed` is the result that is sent if the backend raises or times out. If it is None, the RPC
    layer's SYSTEM_ERR is sent.
    """

    name: str
    decode: Callable[[Reader], Any]
    perform: Callable[[Procedures, Connection, Any], Awaitable[bytes]]
    failed: bytes | None = None


class Program(NamedTuple):
    name: str
    version: int
    procedures: dict[int, Procedure]


PROGRAMS: dict[int, Program] = {
    123451501: Program(
        "GF-DUMP",
        1,
        {
            1: Procedure("DUMP", Reader.u64, Procedures.dump),
            2: Procedure("PING", Reader.rest, Procedures.ping),
        },
    ),
    portmap.PROGRAM: Program(
        "Gluster Portmap",
        1,
        {
            portmap.PORT_BY_BRICK: Procedure(
                "PORTBYBRICK",
                m.brick_name,
                Procedures.port_by_brick,
                m.port_result(0, errno.EIO),
            ),
            4: Procedure(
                "SIGNIN", m.SigninArgs.decode, Procedures.sign_in, m.portmap_result(-1, errno.EIO)
            ),
            5: Procedure(
                "SIGNOUT",
                m.signed_out_brick,
                Procedures.sign_out,
                m.portmap_result(-1, errno.EIO),
            ),
        },
    ),
    14398633: Program(
        "Gluster Handshake",
        2,
        {
            2: Procedure(
                "GETSPEC", m.GetspecArgs.decode, Procedures.getspec, m.getspec_refused(errno.EIO)
            ),
            3: Procedure("PING", Reader.rest, Procedures.ping),
            5: Procedure(
                "EVENT_NOTIFY",
                m.EventArgs.decode,
                Procedures.event_notify,
                m.common_result(-1, errno.EIO),
            ),
            6: Procedure(
                "GET_VOLUME_INFO",
                m.volume_name,
                Procedures.volume_info,
                m.volume_info_refused(errno.EIO, "internal error"),
            ),
        },
    ),
}


def _find(call: OncCall) -> Procedure | tuple[AcceptStat, tuple[int, int]]:
    program = PROGRAMS.get(call.program)
    if program is None:
        return AcceptStat.PROG_UNAVAIL, (0, 0)
    if call.version != program.version:
        return AcceptStat.PROG_MISMATCH, (program.version, program.version)
    return program.procedures.get(call.procedure) or (AcceptStat.PROC_UNAVAIL, (0, 0))
