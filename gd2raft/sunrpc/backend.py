"""The interface between this package and the daemon: `Backend`, its requests and the limits.

This module knows nothing about volumes, peers or the store. Volfile keys, brick names and volume
names are plain strings here.
"""

from collections.abc import Callable, Mapping
from typing import Protocol

import msgspec

CLIENT_GROUP = "client/"
"""The prefix that, followed by a volume's name, is the group of its mounts (GetspecReply)."""
BRICK_GROUP = "brick/"
"""The same for its bricks."""


class Limits(msgspec.Struct, frozen=True):
    """Limits of one server. Times are in seconds and sizes are in bytes."""

    connections_max: int = 4096
    """The connections of root on this machine are not counted, and have their own buffers."""
    buffered_bytes_max: int = 32 << 20
    """Maximum size of the incomplete records of all connections together."""
    record_bytes_max: int = 1 << 20
    record_s: float = 30.0
    """Time allowed from the first byte of a record to its last."""
    backend_s: float = 10.0
    """Time allowed for one call to the backend."""
    pending_bytes_max: int = 4 << 20
    """The amount of unsent data at which a client is considered stuck."""
    drain_s: float = 30.0
    """Time allowed for a client to read the replies to its requests."""
    refresh_parallel: int = 16


class ConnectionInfo(msgspec.Struct, frozen=True):
    """Describes the remote end of a connection.

    `id` is unique for the lifetime of the server. A unix socket has no addresses and is local.
    `program` and `arguments` are the name and command line of the process behind a unix socket.
    They are empty if the process is unknown.
    """

    id: int
    peer_host: str
    peer_port: int
    local_address: str
    is_local: bool
    is_unix: bool = False
    local_port: int = 0
    program: str = ""
    arguments: tuple[str, ...] = ()


class GetspecRequest(msgspec.Struct, frozen=True):
    """A request for a volfile.

    `key` is as the client sent it, such as "/v1", "v1.tcp", "shd/v1" or "v1.host.bricks-b1". Bit 0
    of `flags` means that the client accepts a list of servers.
    """

    key: str
    flags: int
    xdata: Mapping[str, str]
    connection: ConnectionInfo


class GetspecReply(msgspec.Struct, frozen=True):
    """A volfile, or the reason for refusing it.

    `group` is the name by which `SunRpcServer.refresh` selects the connection. It defaults to the
    key. A nonzero `op_errno` is the reason why this caller gets no volfile. With `hangs_up`, the
    connection ends after that refusal, so that a running mount tries its next server.
    """

    spec: str
    xdata: Mapping[str, str] = {}
    group: str = ""
    op_errno: int = 0
    hangs_up: bool = False


class ClientInfo(msgspec.Struct, frozen=True):
    """One open connection.

    `connected_at` is in seconds since the epoch. `key` is empty until it requests a volfile.
    """

    id: int
    key: str
    group: str
    peer_host: str
    peer_port: int
    is_local: bool
    connected_at: float
    spec_sha256: str
    """The hash of the volfile that it last received, or empty if it has none."""
    of_root: bool = False
    """Whether it belongs to root on this machine. Only such a client receives passwords."""
    op_version: int = 0
    """The highest op-version that it supports, or 0 if it has not sent one."""


class Backend(Protocol):
    """The daemon's side. If a method raises, the client gets an error and stays connected."""

    async def await_bricks(self, key: str, connection: ConnectionInfo) -> None:
        """Wait before serving a connection's first volfile. `backend_s` does not apply."""

    async def await_port(self, brick: str, connection: ConnectionInfo) -> None:
        """Wait before `port_of_brick`, because a client that gets no port retries only after 3 s."""

    async def getspec(self, request: GetspecRequest) -> GetspecReply | None:
        """Return the volfile, or None for an unknown key, which the client sees as ENOENT."""

    def port_of_brick(self, brick: str, local_address: str) -> int:
        """Return the port that the brick signed in with, or 0 if it is unknown.

        `local_address` is the address that the client connected to.
        """

    def sign_in(self, connection: ConnectionInfo, brick: str, port: int, pid: int) -> bool:
        """Register a brick's port, or return False to refuse. Only local connections get here."""

    def sign_out(self, connection: ConnectionInfo, brick: str) -> None: ...

    def volume_id(self, volume: str, connection: ConnectionInfo) -> str | None: ...

    def event_notify(self, op: int, info: Mapping[str, str]) -> None: ...


class ServedLookup(msgspec.Struct, frozen=True):
    """A handshake procedure that the daemon adds. `answer` maps one dictionary to another.

    A caller receives the procedure `callback` when its last answer is out of date.
    """

    name: str
    procedure: int
    callback: int
    answer: Callable[[Mapping[str, str]], Mapping[str, str]]


class Caller(msgspec.Struct, frozen=True):
    """The caller of a Program. `gone()` returns whether it has stopped waiting."""

    connection: ConnectionInfo
    gone: Callable[[], bool]


class Program(Protocol):
    """An RPC program that the daemon adds to those of procedures.py.

    It sets its own deadlines, because a command may take minutes.
    """

    @property
    def name(self) -> str: ...

    @property
    def number(self) -> int: ...

    @property
    def version(self) -> int: ...

    async def answer(self, caller: Caller, procedure: int, args: bytes) -> bytes | None:
        """Return the encoded results, or None if this caller has no such procedure.

        May raise XdrError.
        """
