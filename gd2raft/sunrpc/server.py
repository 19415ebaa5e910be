"""The server that glusterfsd, glusterfs, gfapi and mount.glusterfs connect to.

It takes ownership of accepted streams or sockets of any transport. It does not listen, handle TLS
or know about volumes. One task per connection answers its requests in order. `refresh` sends
FETCHSPEC to the connections whose volfile has changed.
"""

import asyncio
import contextlib
import functools
import itertools
import os
import socket
import time
from collections.abc import Awaitable, Callable, Collection, Sequence

import msgspec
from structlog.typing import FilteringBoundLogger as Log

from gd2raft.core.security.buffer_budget import BufferBudget
from gd2raft.core.security.connection_shares import ConnectionShares, TurnedAway
from gd2raft.sunrpc.addresses import describe, is_local_address, keep_alive
from gd2raft.sunrpc.backend import (
    Backend,
    ClientInfo,
    GetspecReply,
    GetspecRequest,
    Limits,
    Program,
    ServedLookup,
)
from gd2raft.sunrpc.connection import Connection, ConnectionClosedError, Watch
from gd2raft.sunrpc.lookups import Lookups
from gd2raft.sunrpc.oncrpc import CALL, message_type
from gd2raft.sunrpc.procedures import Procedures, fetchspec, spec_hash, statedump
from gd2raft.sunrpc.records import RecordError
from gd2raft.sunrpc.socket_owner import user_of
from gd2raft.sunrpc.xdr import XdrError
from gd2raft.tasks import Tasks, cancel_tasks, loop_time

_REFUSAL_LOG_S = 10.0
_RECONNECT_S = 1.0
_FETCH_POLL_S = 0.002
_CONFIRMING_FETCHES = 2
"""GlusterFS does not acknowledge a volfile, but it holds a lock while it applies one, and it needs
that lock to fetch again. One further fetch could overtake the thread that applies the volfile.
"""


class SunRpcServer:
    """Serves GlusterFS's RPC programs.

    `is_local` decides which addresses belong to this machine, and only tests replace it. `programs`
    adds RPC programs to those that GlusterFS itself needs.
    """

    def __init__(
        self,
        backend: Backend,
        *,
        limits: Limits | None = None,
        log: Log,
        is_local: Callable[[str], bool] = is_local_address,
        programs: Sequence[Program] = (),
        lookups: Sequence[ServedLookup] = (),
    ) -> None:
        self._limits = limits or Limits()
        self._procedures = Procedures(backend, self._limits, log, programs)
        self._lookups = self._procedures.lookups = Lookups(lookups)
        self.recent = self._procedures.recent
        self._log = log
        self._is_local = is_local
        self.started_at = time.time()
        self._ids = itertools.count(1)
        self._connections: dict[int, Connection] = {}
        self._budget = BufferBudget(self._limits.buffered_bytes_max)
        self._own_budget = BufferBudget(self._limits.buffered_bytes_max)
        self._others = ConnectionShares[Connection]()
        self.turned_away = TurnedAway("the connections of GlusterFS clients")
        self._tasks = Tasks()
        self._closing = False
        self._refusal_logged_at = float("-inf")

    async def adopt(self, sock: socket.socket) -> None:
        """Start serving an accepted, unread socket in a new task and return. Never raises."""
        if self._closing:
            sock.close()
            return
        try:
            sock.setblocking(False)
            unix = sock.family == socket.AF_UNIX
            connect = asyncio.open_unix_connection if unix else asyncio.open_connection
            reader, writer = await connect(sock=sock)
        except OSError as error:
            sock.close()
            self._log.debug("connection lost before it was served", cause=str(error))
            return
        self._tasks.spawn(self.serve(reader, writer))

    def protocol(self) -> asyncio.Protocol:
        """Return a protocol for a connection that the caller has accepted and decrypts."""
        return asyncio.StreamReaderProtocol(asyncio.StreamReader(), self.serve)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve a stream (TCP, TLS or unix) until it ends, then close it.

        Raises only CancelledError.
        """
        connection = self._open(reader, writer)
        if connection is None:
            writer.transport.abort()
            return
        try:
            await self._converse(connection)
        except (RecordError, XdrError, ConnectionClosedError) as error:
            self._log.warning(
                "GlusterFS RPC connection closed after an error; GlusterFS clients reconnect "
                "automatically. If this repeats, check the program at the other end and the "
                "network",
                cause=str(error),
                **connection.log_fields,
            )
            connection.abort()
        except OSError as error:
            self._log.debug(
                "GlusterFS RPC connection lost",
                cause=str(error),
                **connection.log_fields,
            )
        finally:
            await self._forget(connection)

    @property
    def connected(self) -> int:
        """The number of connected GlusterFS processes."""
        return len(self._connections)

    def _open(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> Connection | None:
        if self._closing:
            return None
        sock: socket.socket = writer.get_extra_info("socket")
        try:
            info = describe(sock, next(self._ids), self._is_local)
            keep_alive(sock)
        except OSError as error:
            self._log.debug("connection lost before it was served", cause=str(error))
            return None
        user = user_of(info) if info.is_local else None
        of_root = user in (0, os.geteuid())
        budget = self._own_budget if of_root else self._budget
        connection = Connection(info, reader, writer, self._limits, time.time(), budget, of_root)
        # A local user can choose among many loopback addresses.
        caller = f"the local user {user}" if info.is_local else info.peer_host
        if not of_root and not self._make_room(caller, connection):
            return None
        self._connections[info.id] = connection
        self._log.debug(
            "GlusterFS RPC connection opened", **connection.log_fields, local=info.is_local
        )
        return connection

    def _make_room(self, caller: str, connection: Connection) -> bool:
        """Count a connection against the limit, and return whether it may stay."""
        self._others.add(caller, connection)
        if len(self._others) <= self._limits.connections_max:
            return True
        closed = self._others.take_newest(caller)
        closed.abort()
        now = loop_time()
        self.turned_away.note(self._others, now)
        # Keep a flood of refused clients from flooding the log.
        if now - self._refusal_logged_at > _REFUSAL_LOG_S:
            self._refusal_logged_at = now
            self._log.warning(
                "too many GlusterFS connections, so the machine with the most is refused; check "
                "that machine, or spread the mounts over more peers",
                connections_max=self._limits.connections_max,
                cause=self.turned_away.problem(now),
            )
        return closed is not connection

    async def _converse(self, connection: Connection) -> None:
        while (record := await connection.receive()) is not None:
            if message_type(record) != CALL:
                continue  # GlusterFS does not reply to FETCHSPEC, and a reply would be harmless.
            async with connection.answering:
                if not (reply := await self._procedures.answer(connection, record)):
                    return
                connection.send(reply)
            await connection.drain()
            if connection.is_dismissed:
                return

    async def _forget(self, connection: Connection) -> None:
        del self._connections[connection.info.id]
        self._lookups.forget(connection)
        self._others.discard(connection)
        connection.budget.hold(connection, 0)
        if self._closing:
            connection.abort()
            return
        for watch in (each for each in connection.watches.values() if each.given):
            host, came = connection.info.peer_host, connection.connected_at
            self.recent.closed.note(host, watch.group, time.time())
            if not connection.info.is_local:
                self.recent.note_left(host, watch.group, came, time.time())
        self._log.debug("GlusterFS RPC connection ended", **connection.log_fields)
        await connection.close()

    async def refresh(self, affected: Callable[[str], bool]) -> int:
        """Notify the connections whose volfile has changed, and return how many were notified.

        `affected` receives the group of each volfile that a connection holds, or its key if there
        was no reply. Each affected volfile costs one `Backend.getspec`. A connection whose volfile
        no longer exists is not notified.
        """
        self._lookups.notify()
        gate = asyncio.Semaphore(self._limits.refresh_parallel)

        def concerned(connection: Connection) -> list[Watch]:
            return [w for w in connection.watches.values() if not w.answered or affected(w.group)]

        async def one(connection: Connection, watches: list[Watch]) -> bool:
            async with gate, connection.answering:
                current = [w for w in watches if connection.watches.get(w.request.key) is w]
                return await self._tell(connection, current)

        found = [(c, watches) for c in self._connections.values() if (watches := concerned(c))]
        return sum(await asyncio.gather(*itertools.starmap(one, found)))

    async def _tell(
        self, connection: Connection, watches: Sequence[Watch], *, again: bool = False
    ) -> bool:
        """Send FETCHSPEC if one of the volfiles has changed, or with `again` even if none has.

        The process then fetches all its volfiles.
        """
        try:
            due = []
            for watch in watches:
                async with asyncio.timeout(self._limits.backend_s):
                    reply = await self._procedures.backend.getspec(watch.request)
                # A mounted client exits if it refetches and is refused (ENOTSUP).
                if reply is not None and not reply.op_errno:
                    changed = (digest := spec_hash(reply)) not in (watch.given, watch.announced)
                    if changed or again:
                        due.append((watch, digest, changed))
            if not due:
                return False
            connection.call_back(fetchspec)
            for watch, digest, changed in due:
                watch.announced = digest
                if changed:
                    connection.unconfirmed = True
                    self.recent.refreshed.note(connection.info.peer_host, watch.group, time.time())
        except ConnectionClosedError as error:
            self._log.warning(
                "GlusterFS RPC connection closed after an error; GlusterFS clients reconnect "
                "automatically. If this repeats, check the program at the other end and the "
                "network",
                cause=str(error),
                **connection.log_fields,
            )
            connection.abort()
            return False
        except Exception as error:
            # A failure to generate one volfile must not affect the other clients.
            self._log.error(
                "internal error while notifying a client of a changed volfile, so that client "
                "keeps its old configuration; please report this bug (see `gd2 support-bundle --help`)",
                cause=repr(error),
                exc_info=True,
                connection=connection.info.id,
            )
            return False
        return True

    async def await_applied(self, group: str, timeout_s: float) -> int:
        """Wait until the notified processes of a group have applied their new volfile.

        Return the number of processes that have not done so within the timeout.
        """
        notified = [
            c for c in self._connections.values() if c.unconfirmed and _watches_of(c, group)
        ]
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await asyncio.gather(*(self._confirm(c, group) for c in notified))
        return sum(c.unconfirmed and not c.gone() for c in notified)

    async def _confirm(self, connection: Connection, group: str) -> None:
        for _ in range(_CONFIRMING_FETCHES):
            await self._await_fetch(connection, group)
            async with connection.answering:
                watches = _watches_of(connection, group)
                if connection.gone() or not await self._tell(connection, watches, again=True):
                    break
        await self._await_fetch(connection, group)
        connection.unconfirmed = False

    async def _await_fetch(self, connection: Connection, group: str) -> None:
        while any(w.announced for w in _watches_of(connection, group)) and not connection.gone():  # noqa: ASYNC110
            await asyncio.sleep(_FETCH_POLL_S)

    def request_statedump(self, selects: Callable[[ClientInfo], bool], pid: int) -> int:
        """Ask the selected clients for a statedump, and return how many were asked.

        A client only writes one if it uses libgfapi and has this pid.
        """
        asked = 0
        for connection in self._connections.values():
            if any(map(selects, _clients(connection))):
                with contextlib.suppress(ConnectionClosedError):
                    connection.call_back(functools.partial(statedump, pid))
                    asked += 1
        return asked

    def withhold(self, concerned: Callable[[str], Awaitable[bool]]) -> None:
        """From now on, disconnect clients that request a volfile whose key matches."""
        self._procedures.withholds = concerned

    def hang_up(self, concerned: Callable[[str], bool]) -> None:
        """Disconnect the clients that have received a volfile whose key matches."""
        for connection in self._connections.values():
            if any(w.answered and concerned(key) for key, w in connection.watches.items()):
                connection.abort()

    def is_fetching(self, group: str) -> bool:
        """Return whether a client of this group was notified of a change and has not refetched."""
        watches = (w for c in self._connections.values() for w in c.watches.values())
        return any(watch.group == group and watch.announced for watch in watches)

    def request_of(self, keys: Collection[str]) -> GetspecRequest | None:
        """Return a request of the local process that holds one of these volfiles."""
        return found[1].request if (found := self._holder_of(keys)) else None

    def watch_attached(self, key: str, reply: GetspecReply, others: Collection[str]) -> None:
        """Record that the process with the volfiles `others` was handed another one directly."""
        for connection in self._connections.values():
            if not connection.watches.keys().isdisjoint(others):
                connection.dropped.discard(key)
        self._tasks.spawn(self._check_attached(key, reply, others, self._watch(key, reply, others)))

    async def _check_attached(
        self, key: str, reply: GetspecReply, others: Collection[str], connection: Connection | None
    ) -> None:
        """Announce a change that happened during the attach.

        A process that is not connected fetches all its volfiles when it connects. If it was
        connecting during the attach, it may have left this one out.
        """
        if connection is None:
            await asyncio.sleep(_RECONNECT_S)
            connection = self._watch(key, reply, others)
        if connection is not None and (watch := connection.watches.get(key)):
            async with connection.answering:
                await self._tell(connection, [watch])

    def _watch(self, key: str, reply: GetspecReply, others: Collection[str]) -> Connection | None:
        if (found := self._holder_of(others)) is None:
            return None
        connection, other = found
        watch = Watch(msgspec.structs.replace(other.request, key=key))
        watch.answered, watch.group, watch.given = True, reply.group or key, spec_hash(reply)
        connection.watches.setdefault(key, watch)
        return connection

    def _holder_of(self, keys: Collection[str]) -> tuple[Connection, Watch] | None:
        """Return the oldest match, because `gluster system getspec` can request any volfile too."""
        for connection in self._connections.values():
            for key in connection.watches.keys() & keys:
                if (watch := connection.watches[key]).given:
                    return connection, watch
        return None

    def unwatch(self, key: str) -> None:
        """Forget a volfile that its process no longer serves, and refuse its late requests."""
        for connection in self._connections.values():
            if watch := connection.watches.pop(key, None):
                connection.dropped.add(key)
                self.recent.closed.note(connection.info.peer_host, watch.group, time.time())

    def clients(self) -> list[ClientInfo]:
        """Return all open connections, oldest first, once for each volfile that they hold."""
        return [client for each in self._connections.values() for client in _clients(each)]

    async def close(self) -> None:
        """Drop all connections immediately. GlusterFS processes reconnect automatically.

        The backend is not notified, because no brick has signed out.
        """
        self._closing = True
        for connection in list(self._connections.values()):
            connection.abort()
        await cancel_tasks(*self._tasks)


def _watches_of(connection: Connection, group: str) -> list[Watch]:
    return [watch for watch in connection.watches.values() if watch.group == group]


def _clients(connection: Connection) -> list[ClientInfo]:
    return [_client(connection, watch) for watch in connection.watches.values() or [None]]


def _client(connection: Connection, watch: Watch | None) -> ClientInfo:
    info = connection.info
    op_version = watch.request.xdata.get("max-op-version", "") if watch else ""
    return ClientInfo(
        info.id,
        watch.request.key if watch else "",
        watch.group if watch else "",
        info.peer_host,
        info.peer_port,
        info.is_local,
        connection.connected_at,
        watch.given if watch else "",
        connection.of_root,
        int(op_version) if op_version.isdecimal() and len(op_version) < 10 else 0,
    )
