"""Serves the handshake procedures that the daemon adds, and notifies callers of new answers."""

import contextlib
import errno
from collections.abc import Mapping, Sequence
from functools import partial
from typing import NamedTuple

from gd2raft.sunrpc.backend import ServedLookup
from gd2raft.sunrpc.connection import Connection, ConnectionClosedError
from gd2raft.sunrpc.dict_codec import decode_text_dict, encode_dict
from gd2raft.sunrpc.messages import DICT_BYTES_MAX
from gd2raft.sunrpc.oncrpc import OncCall, encode_call
from gd2raft.sunrpc.xdr import Reader, Writer

HANDSHAKE = 14398633, 2
CALLBACKS = 52743234, 1
"""The numbers and versions of the two RPC programs."""


class _Given(NamedTuple):
    request: Mapping[str, str]
    answer: Mapping[str, str]


class Lookups:
    def __init__(self, served: Sequence[ServedLookup]) -> None:
        self._served = {lookup.procedure: lookup for lookup in served}
        self._given: dict[tuple[Connection, int], _Given] = {}

    def serves(self, call: OncCall) -> bool:
        return (call.program, call.version) == HANDSHAKE and call.procedure in self._served

    def answer(self, connection: Connection, call: OncCall) -> bytes:
        """Return the encoded results. Raises XdrError if the arguments cannot be decoded."""
        if not connection.info.is_local:
            return bytes(Writer().i32(-1).i32(errno.EPERM).string("").opaque(b""))
        request = decode_text_dict(Reader(call.args).opaque(DICT_BYTES_MAX))
        answer = self._served[call.procedure].answer(request)
        self._given[connection, call.procedure] = _Given(request, answer)
        return bytes(Writer().i32(0).i32(0).string("").opaque(encode_dict(answer)))

    def notify(self) -> None:
        """Send the callback once to each caller whose answer has changed."""
        for (connection, procedure), given in list(self._given.items()):
            lookup = self._served[procedure]
            if lookup.answer(given.request) != given.answer:
                del self._given[connection, procedure]
                with contextlib.suppress(ConnectionClosedError):
                    connection.call_back(partial(_callback, lookup.callback))

    def forget(self, connection: Connection) -> None:
        for procedure in self._served:
            self._given.pop((connection, procedure), None)


def _callback(procedure: int, xid: int) -> bytes:
    return encode_call(xid, *CALLBACKS, procedure)
