"""A minimal client of a brick, which takes GlusterFS's own locks and changes pending marks.

Clients of a replicated or dispersed volume lock a file on its bricks for every change. While we
hold that lock, no change is half done and none begins. The brick releases the locks when the
connection closes. All calls block, and raise OSError.
"""

from __future__ import annotations

import errno
import itertools
import os
import socket
import ssl
import struct
import uuid
from collections.abc import Mapping, Sequence

import msgspec

from gd2raft.core.model import OP_VERSION
from gd2raft.sunrpc import oncrpc
from gd2raft.sunrpc.dict_codec import encode_dict
from gd2raft.sunrpc.records import RecordAssembler, RecordError, frame
from gd2raft.sunrpc.xdr import Reader, Writer, XdrError

HANDSHAKE, SETVOLUME = (14398633, 2), 1
FOPS, INODELK, ENTRYLK, XATTROP = (1298437, 400), 29, 31, 33
SETLK, SETLKW, WRITE_LOCK, UNLOCK = 1, 2, 1, 2
BYTES_VALUE = 6
CALLER = bytes(Writer().raw(bytes(32)).opaque(b"gd2check"))
"""The credential of root, with a lock owner."""
NO_DICT = struct.pack(">IiI", 0, -1, 0)


class Login(msgspec.Struct, frozen=True, kw_only=True):
    """How to reach a brick. `tls` is empty, or names the certificate, key and authority files."""

    host: str
    port: int
    brick: str
    username: str
    password: str
    tls: tuple[str, ...] = ()


class Lock(msgspec.Struct, frozen=True):
    """A lock on the whole file `gfid`, or on one `name` in the directory `gfid`.

    `domain` is the name of the client xlator whose operations are to be excluded.
    """

    domain: str
    gfid: str
    name: bytes = b""


class BrickLocks:
    def __init__(self, login: Login, timeout_s: float) -> None:
        self._socket = socket.create_connection((login.host, login.port), timeout_s)
        self._records, self._xids = RecordAssembler(), itertools.count(1)
        try:
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if login.tls:
                self._socket = _tls_context(*login.tls).wrap_socket(self._socket)
            self._call(HANDSHAKE, SETVOLUME, Writer().opaque(encode_dict(_greeting(login))))
        except OSError:
            self.close()
            raise

    def close(self) -> None:
        self._socket.close()

    def lock(self, lock: Lock) -> None:
        """Wait for a lock. After a TimeoutError, only `close` withdraws the request."""
        self._change(lock, release=False)

    def unlock(self, lock: Lock) -> None:
        self._change(lock, release=True)

    def add_to_counters(
        self, gfid: str, deltas: Mapping[str, Sequence[int]], *, wide: bool
    ) -> None:
        """Add to the 32-bit or `wide` counters in extended attributes, and update the heal index."""
        request = Writer().raw(uuid.UUID(gfid).bytes).u32(int(wide))
        request.u32(0).i32(len(deltas)).u32(len(deltas))
        for name, numbers in deltas.items():
            value = struct.pack(f">{len(numbers)}{'q' if wide else 'i'}", *numbers)
            request.opaque(name.encode() + b"\0").u32(BYTES_VALUE).opaque(value)
        self._call(FOPS, XATTROP, request.raw(NO_DICT))

    def _change(self, lock: Lock, *, release: bool) -> None:
        request = Writer().raw(uuid.UUID(lock.gfid).bytes)
        if lock.name:
            request.u32(int(release)).u32(WRITE_LOCK).u64(1).opaque(lock.name)
        else:
            kind = UNLOCK if release else WRITE_LOCK
            request.u32(SETLK if release else SETLKW).u32(kind)
            request.u32(kind).u32(0).u64(0).u64(0).u32(0).opaque(b"")
        self._call(
            FOPS, ENTRYLK if lock.name else INODELK, request.string(lock.domain).raw(NO_DICT)
        )

    def _call(self, program: tuple[int, int], procedure: int, arguments: Writer) -> None:
        xid = next(self._xids)
        call = oncrpc.encode_call(
            xid, *program, procedure, bytes(arguments), credential=True, caller=CALLER
        )
        self._socket.sendall(frame(call))
        try:
            results = Reader(self._reply(xid).results)
            if results.i32() < 0:
                raise OSError(number := results.i32(), os.strerror(number))
        except (XdrError, RecordError) as error:
            raise OSError(errno.EPROTO, str(error)) from error

    def _reply(self, xid: int) -> oncrpc.Reply:
        while True:
            while (record := self._records.pop()) is not None:
                # The brick also sends notifications, which need no answer.
                is_reply = oncrpc.message_type(record) == oncrpc.REPLY
                if is_reply and (reply := oncrpc.decode_reply(record)).xid == xid:
                    return reply
            if not (data := self._socket.recv(65536)):
                raise OSError(errno.ECONNRESET, "the brick closed the connection")
            self._records.feed(data)


def _greeting(login: Login) -> dict[str, str]:
    return {
        "remote-subvolume": login.brick,
        "process-uuid": f"CTX_ID:{uuid.uuid4()}-GRAPH_ID:0-PID:{os.getpid()}-HOST:gd2raft"
        "-PC_NAME:check-RECON_NO:-0",
        "process-name": "gd2-check",
        "username": login.username,
        "password": login.password,
        "fops-version": str(FOPS[0]),
        "mgmt-version": "0",
        "opversion": str(OP_VERSION),
    }


def _tls_context(certificate: str, key: str, authority: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False  # GlusterFS's certificates do not name addresses.
    context.load_cert_chain(certificate, key)
    context.load_verify_locations(authority)
    return context
