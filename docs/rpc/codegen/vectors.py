"""Generates deterministic golden vectors: the encodings of every message and frame in five variants.

    minimal   Every field is empty.
    typical   Every field has a value.
    limits    Every integer, text and byte string is as large as possible. Every list has its
              maximum number of minimal items.
    older     Like minimal, without the fields that have a default.
    newer     Like typical, with an extra field from a later version.

`older` and `newer` test receivers, which must read them as `minimal` and `typical`. Each line holds
a name, a variant and hex bytes, where `{65536x61}` stands for the byte 61 repeated 65536 times.
This module does no I/O.
"""

import re
from collections.abc import Iterator
from typing import Any

from docs.rpc.codegen.schema import Record, Schema, Type
from gd2raft.rpc import cbor

KINDS = ("minimal", "typical", "limits", "older", "newer")
SAME_AS = {"older": "minimal", "newer": "typical"}
RUN_MIN = 32
_WIDEST = "\U00010348"  # This character takes four bytes in UTF-8.
_RUN = re.compile(rb"(.{1,4}?)\1{%d}" % (RUN_MIN - 1), re.DOTALL)
_REPEAT = re.compile(r"\{(\d+)x([0-9a-f]+)\}")


def document(schema: Schema) -> str:
    head = [
        "# Golden vectors of the messages between daemons, peer protocol version "
        + str(schema.version)
        + ".",
        "# Written by `python -m docs.rpc.codegen`: do not edit.",
        "# Each line holds a message or frame name, a variant, and its CBOR in hex. Frames have no",
        "# length prefix. {65536x61} stands for the byte 61 repeated 65536 times.",
        "# A receiver must read `older` as `minimal`, and `newer` as `typical`.",
        "",
    ]
    return (
        "\n".join(head)
        + "\n".join(f"{name} {kind} {squeeze(data)}" for name, kind, data in vectors(schema))
        + "\n"
    )


def vectors(schema: Schema) -> Iterator[tuple[str, str, bytes]]:
    """Yield the name, variant and CBOR of each vector, starting with the frames."""
    for record in (*schema.frames, *schema.records):
        for kind in KINDS:
            yield record.name, kind, cbor.dumps(_array(schema, record, kind))


def parse(text: str) -> Iterator[tuple[str, str, bytes]]:
    for line in text.splitlines():
        if line and not line.startswith("#"):
            name, kind, data = line.split(" ")
            yield name, kind, expand(data)


def squeeze(data: bytes) -> str:
    """Convert bytes to hex, abbreviating long runs.

    >>> squeeze(b"ab" + b"c" * 1000)
    '6162{1000x63}'
    """
    parts, at = [], 0
    while (run := _RUN.search(data, at)) is not None:
        unit = run.group(1)
        end = _end_of_run(data, unit, run.end())
        parts += [
            data[at : run.start()].hex(),
            f"{{{(end - run.start()) // len(unit)}x{unit.hex()}}}",
        ]
        at = end
    return "".join([*parts, data[at:].hex()])


def _end_of_run(data: bytes, unit: bytes, at: int) -> int:
    """Find the end of a run in large steps, because a payload at its limit is megabytes long."""
    for step in (unit * 65_536, unit * 256, unit):
        while data.startswith(step, at):
            at += len(step)
    return at


def expand(text: str) -> bytes:
    """Convert the output of squeeze() back to bytes."""
    data, at = bytearray(), 0
    for match in _REPEAT.finditer(text):
        data += bytes.fromhex(text[at : match.start()])
        data += bytes.fromhex(match.group(2)) * int(match.group(1))
        at = match.end()
    return bytes(data + bytes.fromhex(text[at:]))


def _array(schema: Schema, record: Record, kind: str) -> list[Any]:
    """Return a record's fields as plain values."""
    made: list[Any] = [record.tag] if record.tag else []
    for at, field in enumerate(record.fields):
        if kind in ("minimal", "older") and field.optional:
            if kind == "minimal":
                made.append(
                    bytes.fromhex(field.default)
                    if field.type.kind == "bytes" and field.default is not None
                    else field.default
                )
        else:
            made.append(_value(schema, field.type, SAME_AS.get(kind, kind), field.name, at))
    return [*made, ["a field of a later version", 1]] if kind == "newer" else made


def _value(schema: Schema, t: Type, kind: str, name: str, at: int) -> Any:
    if t.kind == "record":
        return _array(schema, schema.record(t.record), kind)
    if kind == "minimal":
        return (
            None
            if t.null
            else {
                "bool": False,
                "int": t.low,
                "float": 0.0,
                "text": "",
                "bytes": b"",
                "list": [],
                "map": {},
                "any": [],
            }[t.kind]
        )
    if kind == "limits":
        return _largest(schema, t)
    return _typical(schema, t, name, at)


def _typical(schema: Schema, t: Type, name: str, at: int) -> Any:
    match t.kind:
        case "bool":
            return True
        case "int":
            return min(t.high, max(t.low, 24 + at))
        case "float":
            return 1.5
        case "text":
            return f"{name.replace('_', '-')} ä"[: t.most]
        case "bytes":
            return bytes([0, 1, 0xFE, 0xFF])[: t.most]
        case "list":
            return [
                _value(schema, t.items[0], "typical", f"{name}-{n}", at + n)
                for n in range(min(2, t.most))
            ]
        case "map":
            return {
                _value(schema, t.items[0], "typical", "key", at): _value(
                    schema, t.items[1], "typical", "value", at
                )
            }
    return ["any", 1]


def _largest(schema: Schema, t: Type) -> Any:
    match t.kind:
        case "bool":
            return True
        case "int":
            return t.high
        case "float":
            return -1.7976931348623157e308
        case "text":
            return _WIDEST * t.most
        case "bytes":
            return b"\xff" * t.most
        case "list":
            return [_value(schema, t.items[0], "minimal", "", 0)] * t.most
        case "map":
            return {f"{n:04d}": _value(schema, t.items[1], "minimal", "", 0) for n in range(t.most)}
    return [0] * 8
