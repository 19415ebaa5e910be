"""Generates the Markdown page that describes the handshake, error codes, methods and frames."""

from docs.rpc.codegen.schema import Schema
from gd2raft.rpc import errors, handshake, hello
from gd2raft.rpc.limits import RpcLimits

_ERRORS = {
    errors.UNKNOWN_METHOD: "The peer does not know the method because it runs another version.",
    errors.BAD_REQUEST: "The body is not a valid request. The message says which field is wrong.",
    errors.JOIN_ONLY: "The method cannot be used before the peer is a member of the pool.",
    errors.NO_MEMBER: "The caller must be a current member of the pool and prove it with TLS.",
    errors.BUSY: "Too many calls are in progress. Try again later.",
    errors.DEADLINE: "The call did not finish before its deadline.",
    errors.TOO_LARGE: "The reply does not fit into a frame.",
    errors.INTERNAL: "The other peer had an internal error. See its log.",
}


def document(schema: Schema) -> str:
    return (
        "\n".join([*_head(schema), *_handshake(), *_errors(), *_methods(schema), *_frames(schema)])
        + "\n"
    )


def _head(schema: Schema) -> list[str]:
    return [
        "# Methods between daemons",
        "",
        f"This page describes version {schema.version} of the peer protocol."
        " Written by `python -m docs.rpc.codegen`: do not edit.",
        "",
        "[wire.cddl](wire.cddl) defines the messages, and [wire-vectors.txt](wire-vectors.txt)"
        " shows their encodings. [rpc.md](rpc.md) explains how to use and change them."
        " [rpc/c](rpc/c/README.md) is an implementation in C.",
        "",
    ]


def _handshake() -> list[str]:
    size, proof = handshake.PREFACE.size, handshake.PROOF_BYTES
    return [
        "## Before the first frame",
        "",
        "| sender | bytes | contents |",
        "|---|---|---|",
        f"| dialer | {size} | preface: `{handshake.MAGIC.decode()}`, version (2 bytes, {handshake.PROTOCOL_VERSION}), mode (1: {handshake.MODE_POOL} pool,"
        f" {handshake.MODE_JOIN} join), status (1: 0), key id ({hello.KEY_ID_BYTES}), nonce ({handshake.NONCE_BYTES}, random) |",
        f"| listener | {size} | preface with the same version, mode and key id, and its own nonce;"
        " a status other than 0 ends the handshake |",
        f"| dialer | {proof} | HMAC-SHA256(key, `gd2raft dialer` 0 dialer's preface, listener's preface) |",
        f"| listener | {1 + proof} | status, HMAC-SHA256(key, `gd2raft listener` 0 dialer's preface, listener's preface) |",
        "| dialer | a frame | `hello` |",
        "| listener | a frame | `hello`, or `refused` |",
        "",
        "Numbers are big-endian. Status 1 means a different protocol version, 2 a different pool,"
        " and 3 a different key.",
        "",
        "In pool mode, the key is the pool key, and the key id is the first"
        f" {hello.KEY_ID_BYTES} bytes of SHA-256(pool id). In join mode, the key is"
        " SHA-256(`gd2raft join secret:` secret) or SHA-256(`gd2raft join without a secret`), and"
        " the key id is all zeros unless it names a token. Join mode allows only the methods under"
        ' "before joining".',
        "",
        "A connection that begins with a TLS hello uses TLS 1.3. Any other connection uses clear"
        " text. With TLS, the SHA-256 of the listener's DER certificate follows the prefaces in"
        " both proofs.",
        "",
        "After the handshake, either end may call the other. A peer that is silent for"
        f" {RpcLimits.keepalive_s:g} s is sent a `ping` and answers with a `pong`. The connection"
        f" is closed after {RpcLimits.dead_after_s:g} s of silence. Deadlines are relative and in"
        " milliseconds. A caller that abandons a call sends `cancel`.",
        f"At most {RpcLimits.calls_in_max} calls per connection are served at a time.",
        "",
    ]


def _errors() -> list[str]:
    return [
        "## Codes of `error`",
        "",
        "| code | meaning |",
        "|---|---|",
        *(f"| `{code}` | {meaning} |" for code, meaning in _ERRORS.items()),
        "",
        "Individual methods define further codes.",
        "",
    ]


def _methods(schema: Schema) -> list[str]:
    rows = [
        f"| {s.number} | {s.name} | `{s.request}` | {'' if s.one_way else f'`{s.reply}`'} | {'yes' if s.join else ''} |"
        for s in schema.services
    ]
    head = [
        "## Methods",
        "",
        "A method without a reply is sent as `notify`, and is dropped if the receiver is too slow.",
        "",
    ]
    return [
        *head,
        "| number | name | request | reply | before joining |",
        "|---|---|---|---|---|",
        *rows,
        "",
    ]


def _frames(schema: Schema) -> list[str]:
    rows = [
        f"| {f.tag} | `{f.name}` | {', '.join(field.name for field in f.fields)} |"
        for f in schema.frames
    ]
    return ["## Frames", "", "| kind | name | fields |", "|---|---|---|", *rows]
