"""Decodes untrusted CBOR with cbor2, restricted to the subset that the peer RPC uses.

The protocol allows null, booleans, 64-bit integers, floats, text, bytes, arrays, and maps with text
or byte keys. Tags (dates, big numbers, shared references, MIME messages, ...), indefinite lengths,
duplicate keys, deep nesting and trailing bytes are refused. No message needs them, they cost memory
or code, and C implementations would have to support them too.

This module does not depend on frames or methods.
"""

import io
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import cbor2

from gd2raft.rpc.errors import FrameError

# The types that msgspec must pass through unchanged. It would otherwise encode bytes as base64.
SUPPORTED = (bytes,)
_READ_BYTES = 64 * 1024
_SMALL_BYTES = 4 * 1024


class _NoTags(Mapping[int, Callable[..., Any]]):
    """Replaces cbor2's table of tag decoders with one that refuses every tag."""

    def __getitem__(self, tag: int) -> Callable[..., Any]:
        def refuse(*_: Any) -> Any:
            raise ValueError(f"it contains CBOR tag {tag}, which the peer protocol does not allow")

        return refuse

    def __iter__(self) -> Iterator[int]:
        return iter(())

    def __len__(self) -> int:
        return 0


_NO_TAGS = _NoTags()

_spare: dict[int, list[cbor2.CBORDecoder]] = {}
"""Idle decoders for small messages, by depth_max.

Creating a decoder costs more than decoding a small message.
"""


def dumps(value: Any) -> bytes:
    """Encode plain values, such as the result of msgspec.to_builtins."""
    return cbor2.dumps(value)


def loads(data: bytes, *, depth_max: int) -> Any:
    """Decode `data` as exactly one item, or raise FrameError.

    cbor2 has no option to refuse simple values and `undefined`. msgspec.convert refuses them in
    typed fields, and `check_plain` does so in fields of type Any.
    """
    stream = io.BytesIO(data)
    small = len(data) <= _SMALL_BYTES
    spare = _spare.setdefault(depth_max, []) if small else []
    try:
        try:
            decoder = spare.pop()  # This gives exclusive use, even across threads.
            decoder.fp = stream
        except IndexError:
            decoder = _decoder(
                stream, _SMALL_BYTES if small else min(len(data), _READ_BYTES), depth_max
            )
        value = decoder.decode()
        spare.append(decoder)  # A decoder that raised an error is not reused.
    except (
        cbor2.CBORError,
        ValueError,
        TypeError,
        OverflowError,
        RecursionError,
        MemoryError,
    ) as error:
        cause = error.__cause__ or error
        raise FrameError(
            "a message from the other peer cannot be decoded (it is not valid CBOR for this "
            f"protocol): {cause}"
        ) from None
    if (rest := len(data) - stream.tell()) != 0:
        raise FrameError(
            f"a message from the other peer is malformed: {rest} bytes follow the CBOR item that "
            "should end it"
        )
    return value


def _decoder(stream: io.BytesIO, read_bytes: int, depth_max: int) -> cbor2.CBORDecoder:
    """Create a restricted decoder that allocates `read_bytes` for each read."""
    return cbor2.CBORDecoder(
        stream,
        semantic_decoders=_NO_TAGS,
        read_size=read_bytes,
        max_depth=depth_max,
        allow_indefinite=False,
        allow_duplicate_keys=False,
        strict_hashable_types=True,
    )


def check_plain(value: Any, path: str = "$") -> None:
    """Raise ValueError, naming the path, if `value` contains a simple value or `undefined`.

    `loads` has already limited the depth.
    """
    if value is None or isinstance(value, (bool, int, float, str, bytes)):
        return
    if isinstance(value, list):
        for index, item in enumerate(value):
            check_plain(item, f"{path}[{index}]")
    elif isinstance(value, dict):
        for key, item in value.items():
            check_plain(item, f"{path}[{key!r}]")
    else:
        raise ValueError(f"a CBOR {type(value).__name__} is not allowed - at `{path}`")
