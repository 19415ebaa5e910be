"""The parsers of outside input, each with valid samples and its most expensive shapes of input.

tests/bench/test_bench_fuzz.py checks their errors and memory. `bench fuzz` measures their time.
"""

import asyncio
import contextlib
import random
import struct
from collections.abc import Callable, Mapping, Sequence
from types import SimpleNamespace
from typing import Any, NamedTuple, cast

from bench.rig.rest import token
from gd2raft.commands.create_request import VolumeCreate
from gd2raft.core import model
from gd2raft.core.kv import KeyValueState
from gd2raft.core.monitoring.events import gluster_events
from gd2raft.core.options import options
from gd2raft.core.plan import CommandError
from gd2raft.features.quota import conf_file
from gd2raft.gluster import glusterd_directory
from gd2raft.rest import auth, body, proxies
from gd2raft.rest.backend import Limits
from gd2raft.rest.call import Call
from gd2raft.rest.heketi import bodies, requests, tokens
from gd2raft.rest.ui import sessions
from gd2raft.rpc import wire
from gd2raft.rpc.errors import FrameError
from gd2raft.rpc.limits import RpcLimits
from gd2raft.sunrpc import dict_codec, oncrpc, records, xdr
from gd2volgen.tables import option_table

Shape = Callable[[int], bytes]
"""Builds an input of about the given size."""

MIB = 1 << 20
HEADER_BYTES = Limits().header_bytes_max
SECRET = "s" * 64
SPECIAL = (b"\0", b"\xff" * 4, b"\x7f\xff\xff\xff", b"null", b"1e999", b"\\ud800", b"9" * 400)
PUNCTUATION = b'"\\[]{}(),:;=%&|*/.- \n'


class Parser(NamedTuple):
    """`errors` are the only exceptions that `parse` may raise. `bytes_max` is its size limit."""

    parse: Callable[[bytes], object]
    errors: tuple[type[Exception], ...]
    bytes_max: int
    samples: Sequence[bytes]
    shapes: Mapping[str, Shape]

    def feed(self, data: bytes) -> None:
        with contextlib.suppress(*self.errors):
            self.parse(data)


def mutated(chance: random.Random, sample: bytes) -> bytes:
    """Return the sample with a few parts replaced, removed or repeated."""
    data = bytearray(sample)
    for _ in range(chance.randint(1, 4)):
        start = chance.randint(0, len(data))
        end = start + chance.choice((0, 1, 1, 4, 16))
        data[start:end] = chance.choice(
            (
                b"",
                chance.randbytes(end - start),
                chance.choice(SPECIAL),
                bytes([chance.choice(PUNCTUATION)]),
                bytes(data[start:end]) * chance.choice((2, 50)),
            )
        )
    return bytes(data)


def repeated(unit: bytes, head: bytes = b"", tail: bytes = b"") -> Shape:
    return lambda size: head + unit * ((size - len(head) - len(tail)) // len(unit)) + tail


def numbered(unit: bytes, head: bytes = b"", tail: bytes = b"") -> Shape:
    """Repeat a unit that contains %06d with a different number each time."""

    def build(size: int) -> bytes:
        count = (size - len(head) - len(tail)) // len(unit % 0)
        return head + b"".join(unit % number for number in range(count)) + tail

    return build


def _text(data: bytes) -> str:
    return data.decode(errors="replace")


async def _query(data: bytes) -> None:
    call = Call(cast(Any, None), Limits(), method="GET", target="/?" + _text(data), headers={})
    names = [SimpleNamespace(name=name) for name in ("timeout", "wait")]
    call.read_query(cast(Any, SimpleNamespace(parameters=names)))
    call.timeout_s()


def _header(data: bytes) -> str:
    """Decode a header's value as aiohttp does."""
    return data.decode(errors="surrogateescape")


def _headers(data: bytes) -> None:
    text = _header(data)
    hop = proxies.Sender("127.0.0.1", encrypted=False, private=True)
    proxies.sender_of(hop, dict.fromkeys(proxies.PROXY_HEADERS, text), local=True, http_1_0=False)
    with contextlib.suppress(CommandError):
        sessions.check_same_origin({"Origin": text, "Host": "peer"})
    api = SimpleNamespace(secret=SECRET.encode, view=lambda: model.View(KeyValueState()))
    call = SimpleNamespace(api=api, method="GET", headers={"Cookie": text})
    sessions.authenticate(cast(Any, call))


def _bearer(data: bytes) -> None:
    header = "Bearer " + _header(data)
    auth.claimed_user(header)
    with contextlib.suppress(CommandError):
        tokens.authenticate(header, tokens.Keys(), SECRET.encode(), "GET", "/volumes", 0.0)
    auth.authenticate(header, SECRET.encode(), "GET", "/v1/peers")


def _in_pieces(data: bytes) -> list[bytes]:
    return [data[start : start + 512] for start in range(0, len(data), 512)]


def _onc_rpc(data: bytes) -> None:
    assembler = records.RecordAssembler()
    for piece in _in_pieces(data):
        assembler.feed(piece)
        while (record := assembler.pop()) is not None:
            decode = oncrpc.decode_reply if oncrpc.message_type(record) else oncrpc.decode_call
            decode(record)


def _peer_frames(data: bytes) -> None:
    decoder = wire.Decoder()
    for piece in _in_pieces(data):
        list(decoder.feed(piece))


def _frame_of(item: bytes, head: bytes = b"\x9a") -> Shape:
    """Build a frame that holds one CBOR array of many items."""

    def build(size: int) -> bytes:
        count = (size - 16) // len(item)
        payload = head + struct.pack(">I", count) + item * count
        return wire.LENGTH.pack(len(payload)) + payload

    return build


def _option_values(data: bytes) -> None:
    """Validate the value for one option of each type."""
    of_type = {
        option.type: option for option in option_table().options.values() if not option.set_by
    }
    for option in of_type.values():
        with contextlib.suppress(options.OptionRefused):
            options.validate(option, _text(data), "replicate")


def _large_dict(size: int) -> bytes:
    count = dict_codec.ENTRIES_MAX
    return dict_codec.encode_dict({f"{n:04}": "v" * (size // count - 16) for n in range(count)})


VOLUME = (
    b'{"name": "v1", "replica": 3, "options": {"a": "b"}, "size": 1.0, "subvols": '
    b'[{"type": "replicate", "subvols": null, "bricks": [{"peerid": "p", "path": "/b"}]}]}'
)
JSON_SHAPES = {
    "last name twice": numbered(b'"%06d":0,', b"{", b'"z":0,"z":0}'),
    "unknown null fields": numbered(b'"%06d":null,', b"{", b'"name":"v"}'),
    "long list": repeated(b'"a",', b'{"name":"v","bricks":[', b'"a"]}'),
    "many objects": repeated(b"{},", b'{"subvols":[', b"{}]}"),
    "deep nesting": repeated(b"["),
    "long number": repeated(b"9", b'{"size":', b"}"),
}
TEXT_SHAPES = {
    f"repeated {unit.decode()!r}": repeated(unit, b"1", b"?x")
    for unit in (b" ", b"0", b"a", b"a,", b"1.", b"/(", b"a=b;", b"%41&", b":")
}
CALL = oncrpc.encode_call(1, 14398633, 2, 2, bytes(xdr.Writer().u32(0).string("v1").opaque(b"")))
PEER_CALL = wire.encode(wire.Notify(1, {"a": [1, 2.5, b"x", None]}))

PARSERS: Mapping[str, Parser] = {
    "REST body": Parser(
        lambda data: body.to_request(VolumeCreate, body.decode_object(data)),
        (body.BadBody,),
        Limits().body_bytes_max,
        [VOLUME],
        JSON_SHAPES,
    ),
    "heketi body": Parser(
        lambda data: bodies.parse(requests.VolumeCreateBody, data),
        (CommandError,),
        Limits().body_bytes_max,
        [b'{"size": 1, "durability": {"type": "replicate"}, "snapshot": {"factor": 1.5}}'],
        JSON_SHAPES,
    ),
    "REST query": Parser(
        lambda data: asyncio.run(_query(data)),
        (CommandError,),
        HEADER_BYTES,
        [b"timeout=10s&wait=%C3%A9"],
        TEXT_SHAPES,
    ),
    "cookie and proxy headers": Parser(
        _headers,
        (CommandError,),
        HEADER_BYTES,
        [
            b"a=b; gd2raft=" + token(SECRET, "GET", "/").encode(),
            b'for="[::1]";proto=https, 10.0.0.1',
            b"https://[::1]:1",
        ],
        TEXT_SHAPES,
    ),
    "token": Parser(
        _bearer,
        (CommandError,),
        HEADER_BYTES,
        [token(SECRET, "GET", "/v1/peers").encode()],
        {**TEXT_SHAPES, "nested claims": repeated(b"W1tb", b"e30.", b".AA")},
    ),
    "ONC RPC": Parser(
        _onc_rpc,
        (records.RecordError, xdr.XdrError),
        records.REQUEST_BYTES_MAX,
        [records.frame(CALL), records.frame(oncrpc.encode_success(1, b"done"))],
        {
            "one record": lambda size: records.frame(CALL.ljust(size - 4, b"\0")),
            "many records": repeated(records.frame(CALL)),
            "tiny fragments": repeated(b"\0\0\0\1x"),
        },
    ),
    "GlusterFS dictionary": Parser(
        dict_codec.decode_text_dict,
        (xdr.XdrError,),
        records.REQUEST_BYTES_MAX,
        [dict_codec.encode_dict({"volname": "v1", "id": bytes(16)})],
        {"most entries": _large_dict, "huge count": repeated(b"\xff")},
    ),
    "peer RPC": Parser(
        _peer_frames,
        (FrameError,),
        RpcLimits().frame_bytes_max,
        [PEER_CALL],
        {
            "many numbers": _frame_of(b"\0"),
            "many lists": _frame_of(b"\x83\0\0\0"),
            "deep": _frame_of(b"\x81"),
        },
    ),
    "UDP event": Parser(
        lambda data: gluster_events.parse(data, "peer", 60.0),
        (),
        gluster_events.DATAGRAM_BYTES_MAX,
        [b"1 110 client-pid=-6; subvol=v1-replicate-0;type=data;file=<gfid:x>"],
        {
            "many pairs": numbered(b"k%06d=v;", b"1 110 "),
            "long subvolume": repeated(b"-client-1", b"1 110 subvol=", b"x"),
        },
    ),
    "oversized option value": Parser(
        _option_values, (), Limits().body_bytes_max, [b"on"], TEXT_SHAPES
    ),
    "option value": Parser(
        _option_values,
        (),
        options.VALUE_BYTES_MAX,
        [b"64 MB", b"0x1f", b"1.5e3%", b"10min", b"10.0.0.0/8,web*,fd00::/64", b"/a(1.2.3.4-9|b)"],
        TEXT_SHAPES,
    ),
    "quota.conf": Parser(
        conf_file.parse,
        (),
        MIB,
        [conf_file.HEADER + bytes(34)],
        {"many limits": repeated(bytes(17), conf_file.HEADER)},
    ),
    "glusterd file": Parser(
        lambda data: glusterd_directory.parse(_text(data)),
        (),
        MIB,
        [b"type=2\nauth.allow=a=b,c\n"],
        {"many lines": numbered(b"k%06d=v\n"), "one line": repeated(b"=")},
    ),
}
