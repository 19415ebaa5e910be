"""The wire format of `gluster`'s requests and responses (GlusterFS's cli1-xdr.x).

Nearly all procedures exchange a dict, and a few have structures of their own. This module performs
no I/O and knows nothing about individual commands.
"""

from collections.abc import Callable, Mapping

import msgspec

from gd2raft.core.volumes.volume_paths import escaped
from gd2raft.sunrpc.dict_codec import decode_text_dict, encode_dict
from gd2raft.sunrpc.xdr import Reader, Writer

NAME, NUMBER, VERSION = "GlusterD svc cli", 1238463, 2
DICT_BYTES_MAX = 1 << 20
ENTRIES_MAX = 10_000
TEXT_BYTES_MAX = 8192

LIST_PEERS, FSM_LOG, GETWD, MOUNT, UMOUNT = 3, 21, 26, 29, 30
THIN_ARBITER = "ta-brick"

Values = Mapping[str, str]


class GlusterReply(msgspec.Struct, frozen=True):
    """A response to `gluster`.

    `ret` is 0 for success, or -1 for a refusal that `error` explains. `errno` is an error number of
    GlusterFS or of the system. `settled` is False if the command's outcome is not known yet.
    """

    values: Values = {}
    ret: int = 0
    errno: int = 0
    error: str = ""
    settled: bool = True


def decode(procedure: int, args: bytes) -> dict[str, str]:
    """Decode a request into a dict, adding any other fields under names. Raises XdrError."""
    reader = Reader(args)
    found = _REQUESTS[procedure](reader) if procedure in _REQUESTS else _dict(reader)
    if THIN_ARBITER in found:
        found[THIN_ARBITER] = _thin_arbiter(found)
    return found


def not_text(values: Values, exempt: tuple[str, ...]) -> str:
    """Return an argument that is not valid UTF-8, or "". `exempt` holds prefixes of keys."""
    for key, value in values.items():
        for text in (key,) if key.startswith(("cmd-str", *exempt)) else (key, value):
            if (shown := escaped(text)) != text:
                return shown
    return ""


def encode(procedure: int, answer: GlusterReply) -> bytes:
    """Encode a response. The dict is reversed because `gluster` lists unnumbered keys backwards."""
    values = encode_dict(dict(reversed(list(answer.values.items()))))
    writer = Writer().i32(answer.ret).i32(answer.errno)
    if procedure == LIST_PEERS:
        return bytes(writer.opaque(values))
    if procedure == UMOUNT:
        return bytes(writer)
    if procedure in (GETWD, MOUNT):
        return bytes(writer.string(answer.values.get("path", "")))
    return bytes(writer.string(answer.error).opaque(values))


def _thin_arbiter(request: Values) -> str:
    """Return the thin arbiter, which is the last brick of the command line.

    `gluster` builds the value of `ta-brick` in an uninitialized buffer and can overrun it, so
    random bytes may surround the brick or overwrite its end.
    """
    text = request.get("cmd-str", request[THIN_ARBITER])
    return next((word for word in reversed(text.split(" ")) if ":/" in word), "")


def _dict(reader: Reader) -> dict[str, str]:
    return decode_text_dict(reader.opaque(DICT_BYTES_MAX), ENTRIES_MAX)


def _peers(reader: Reader) -> dict[str, str]:
    return {"flags": str(reader.i32())} | _dict(reader)


def _name(reader: Reader) -> dict[str, str]:
    return {"name": reader.string(TEXT_BYTES_MAX)}


def _mount(reader: Reader) -> dict[str, str]:
    label = reader.string(TEXT_BYTES_MAX)
    return _dict(reader) | {"label": label}


def _umount(reader: Reader) -> dict[str, str]:
    return {"lazy": str(reader.i32()), "path": reader.string(TEXT_BYTES_MAX)}


def _nothing(_reader: Reader) -> dict[str, str]:
    return {}


_REQUESTS: Mapping[int, Callable[[Reader], dict[str, str]]] = {
    LIST_PEERS: _peers,
    FSM_LOG: _name,
    GETWD: _nothing,
    MOUNT: _mount,
    UMOUNT: _umount,
}
