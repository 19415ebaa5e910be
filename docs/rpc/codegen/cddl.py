"""Describes the messages in CDDL (RFC 8610), in two forms that come from the same records.

In the form for readers, each appended field is an optional group nested inside the previous field's
group. An array may therefore end before such a field but may not skip it, and unknown fields may
appear only after the last known one.

In the form for zcbor, the same fields are flat, because zcbor derives its C names from the nesting.
The generated stubs enforce the rules that the nesting expresses (c_tree.py).

A text's limit is in characters, but CDDL counts UTF-8 bytes, up to four per character. This module
does not depend on C or files.
"""

import textwrap

from docs.rpc.codegen.schema import Field, Record, Schema, Type
from gd2raft.rpc.limits import RpcLimits

UTF8_BYTES_MAX = 4
UNKNOWN_MAX = 64
"""The number of unknown fields from later versions that zcbor's decoders skip."""
_PRELUDE = """any uint nint int bstr bytes tstr text tdate time number biguint bignint bigint integer unsigned decfrac bigfloat eb64url
eb64legacy eb16 uri b64url b64legacy regexp float16 float32 float64 float16-32 float32-64 float false true bool nil null undefined"""
PRELUDE = frozenset(_PRELUDE.split())
PREFIX = "gd2-"


def document(schema: Schema) -> str:
    limits = RpcLimits()
    lines = [
        "; The messages between daemons of gd2raft, peer protocol version "
        + str(schema.version)
        + ".",
        "; Written by `python -m docs.rpc.codegen` from gd2raft/rpc: do not edit.",
        ";",
        "; Each frame is a 4-byte big-endian length followed by that many bytes of CBOR.",
        f"; The length is 1 to {limits.frame_bytes_max}. It is at most "
        f"{limits.join_frame_bytes_max} before a peer has joined,",
        f"; and at most {limits.hello_bytes_max} for a hello or refused frame.",
        "; The handshake before the first frame is not CBOR. wire-services.md describes it, and",
        "; lists the message that each method uses as the body of a call, reply or notify.",
        ";",
        "; The CBOR is deterministic (RFC 8949, 4.2.1) except for the order of keys: lengths are",
        "; definite and heads are as short as possible. Tags and duplicate map keys are not",
        "; allowed. The only simple values are false, true and null. Text is UTF-8.",
        f"; Containers are nested at most {limits.depth_max} deep.",
        ";",
        "; A sender writes every field that it knows. A receiver accepts an array that ends at a",
        "; `?` and uses the defaults in the comments for the missing fields. It ignores anything",
        "; after the last field that it knows.",
        "",
        "frame = " + " / ".join(f.name for f in schema.frames),
        "",
    ]
    for record in (*schema.frames, *schema.records):
        lines += [
            f"; {line}"
            for line in textwrap.wrap(
                record.about, 130, break_long_words=False, break_on_hyphens=False
            )
        ]
        lines += _nested(record)
        lines.append("")
    return "\n".join(lines)


def for_zcbor(schema: Schema) -> str:
    """Return the CDDL for zcbor, with prefixed names and flat fields.

    It omits the frames, which our own template parses.
    """
    lines = [
        "; What zcbor is given: the rules of docs/wire.cddl with names for C. Written by docs.rpc.codegen: do not edit.",
        "",
    ]
    for record in schema.records:
        for field in record.fields:
            if (rule := own_rule(record, field)) is not None:
                lines += [f"{rule} = {_body(field.type)}", ""]
        lines.append(f"{PREFIX}{record.name} = [")
        lines += [
            f"  {'? ' if field.optional else ''}{c_field(field.name)}: {_for_c(record, field)},"
            for field in record.fields
        ]
        lines += [f"  0*{UNKNOWN_MAX} unknown: any", "]", ""]
    return "\n".join(lines)


def own_rule(record: Record, field: Field) -> str | None:
    """Return the name of a list's or nullable field's own rule, or None for other fields.

    A separate rule gives the C type and its members predictable names.
    """
    if field.type.null:
        return f"{PREFIX}{record.name}-{c_field(field.name)}-value"
    return f"{PREFIX}{record.name}-{c_field(field.name)}" if field.type.kind == "list" else None


def _body(t: Type) -> str:
    return (
        f"[0*{t.most} items: {_plain(t.items[0], PREFIX)}]"
        if t.kind == "list"
        else _plain(t, PREFIX)
    )


def _for_c(record: Record, field: Field) -> str:
    text = own_rule(record, field) or _plain(field.type, PREFIX)
    return f"({text} / null)" if field.type.null else text


def c_field(name: str) -> str:
    """Return a field's name for zcbor, which would mistake a name from the prelude for a type."""
    return f"{name}-field" if name in PRELUDE else name.replace("_", "-")


def _nested(record: Record) -> list[str]:
    lines, indent, depth = [f"{record.name} = ["], "  ", 0
    if record.tag:
        lines.append(f"{indent}{record.tag},")
    for field in record.fields:
        if field.optional:
            lines.append(f"{indent * (depth + 1)}? (")
            depth += 1
        lines.append(
            f"{indent * (depth + 1)}{field.name.replace('_', '-')}: {_type(field.type)},{_note(field)}"
        )
    lines.append(f"{indent * (depth + 1)}* any")
    return [*lines, indent + ")" * depth, "]"] if depth else [*lines, "]"]


def _note(field: Field) -> str:
    notes = []
    if field.type.kind == "text":
        notes.append(f"{field.type.most} characters")
    if field.optional:
        notes.append(f"left out: {_default(field)}")
    return f"  ; {', '.join(notes)}" if notes else ""


def _default(field: Field) -> str:
    if field.default is None:
        return "null"
    if field.type.kind == "bytes":
        return f"h'{field.default}'"
    return (
        {True: "true", False: "false"}.get(field.default, "")
        if isinstance(field.default, bool)
        else f"{field.default!r}".replace("'", '"')
    )


def _type(t: Type, prefix: str = "") -> str:
    text = _plain(t, prefix)
    return f"({text} / null)" if t.null else text


def _plain(t: Type, prefix: str) -> str:
    match t.kind:
        case "int":
            return f"{t.low}..{t.high}"
        case "text":
            return f"tstr .size (0..{t.most * UTF8_BYTES_MAX})"
        case "bytes":
            return f"bstr .size (0..{t.most})"
        case "float":
            return "float64"
        case "list":
            return f"[0*{t.most} {_item(t.items[0], prefix)}]"
        case "map":
            key, value = (_plain(item, prefix) for item in t.items)
            return f"{{ 0*{t.most} {key} => {value} }}"
        case "record":
            return prefix + t.record
    return t.kind


def _item(t: Type, prefix: str) -> str:
    text = _type(t, prefix)
    return text if t.kind in ("record", "bool", "any") and not t.null else f"({text})"
