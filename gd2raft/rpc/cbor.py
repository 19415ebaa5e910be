"""CBOR for untrusted bytes: cbor2 with every surprise switched off.

Only null, booleans, integers of 64 bits, floats, text, bytes, arrays and maps with text or byte
keys exist on our wire. Tags (dates, big numbers, shared references, MIME messages, ...), indefinite
lengths, duplicate keys, deep nesting and trailing bytes are refused: they cost memory or code that
no message of ours needs, and C readers would have to know them too. This file must not know frames
or methods.
"""

from __future__ import annotations

import io
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import cbor2

from gd2raft.rpc.errors import FrameError

# what msgspec must hand over as it is; bytes would become base64 text otherwise
SUPPORTED = (bytes,)
_READ_BYTES = 64 * 1024
_SMALL_BYTES = 4 * 1024


class _NoTags(Mapping[int, Callable[..., Any]]):
    """Stands in for cbor2's table of tag decoders: has an entry for every tag there is, and each
    one refuses.
    """

    def __getitem__(self, tag: int) -> Callable[..., Any]:
        def refuse(*_: Any) -> Any:
            raise ValueError(f"CBOR tag {tag} is not allowed")

        return refuse

    def __iter__(self) -> Iterator[int]:
        return iter(())

    def __len__(self) -> int:
        return 0


_NO_TAGS = _NoTags()

_spare: dict[int, list[cbor2.CBORDecoder]] = {}
"""By depth_max: decoders for small messages that are not in use.

Making one costs more than decoding such a message.
"""


def dumps(value: Any) -> bytes:
    """Encode plain values (what msgspec.to_builtins gives)."""
    return cbor2.dumps(value)


def loads(data: bytes, *, depth_max: int) -> Any:
    """Decode exactly one item that fills `data`; FrameError says what is wrong with it.

    Simple values and `undefined` still come through, as cbor2 has no switch for them: typed
    messages refuse them in msgspec.convert, and `check_plain` is for the places that take anything.
    """
    stream = io.BytesIO(data)
    small = len(data) <= _SMALL_BYTES
    spare = _spare.setdefault(depth_max, []) if small else []
    try:
        try:
            decoder = spare.pop()  # nobody else has it now, also in another thread
            decoder.fp = stream
        except IndexError:
            decoder = _decoder(
                stream, _SMALL_BYTES if small else min(len(data), _READ_BYTES), depth_max
            )
        value = decoder.decode()
        spare.append(decoder)  # one that has met an error is not used again
    except (
        cbor2.CBORError,
        ValueError,
        TypeError,
        OverflowError,
        RecursionError,
        MemoryError,
    ) as error:
        cause = error.__cause__ or error
        raise FrameError(f"not valid CBOR for this wire: {cause}") from None
    if (rest := len(data) - stream.tell()) != 0:
        raise FrameError(f"{rest} bytes follow the CBOR item")
    return value


def _decoder(stream: io.BytesIO, read_bytes: int, depth_max: int) -> cbor2.CBORDecoder:
    """`read_bytes`: it allocates as much at once."""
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
    """Refuse simple values and `undefined` inside a value of type Any; ValueError names where.

    Depth is bounded by loads.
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
