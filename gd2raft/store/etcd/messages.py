"""The requests and answers of etcd's JSON gateway, following etcd's rpc.proto and kv.proto.

Bytes are encoded as base64, and 64-bit numbers as strings. Only the fields that the store uses are
declared. Absent fields have protobuf's defaults.
"""

from typing import Any

import msgspec


class Header(msgspec.Struct, frozen=True):
    cluster_id: int = 0
    revision: int = 0


class KeyValue(msgspec.Struct, frozen=True):
    key: bytes = b""
    value: bytes = b""
    create_revision: int = 0
    mod_revision: int = 0
    lease: int = 0


class RangeAnswer(msgspec.Struct, frozen=True):
    header: Header = Header()
    kvs: tuple[KeyValue, ...] = ()
    more: bool = False


class OneAnswer(msgspec.Struct, frozen=True):
    """The answer to one operation in a transaction."""

    response_range: RangeAnswer | None = None


class TxnAnswer(msgspec.Struct, frozen=True):
    header: Header = Header()
    succeeded: bool = False
    responses: tuple[OneAnswer, ...] = ()


class LeaseAnswer(msgspec.Struct, frozen=True):
    ID: int = 0
    TTL: int = 0


class KeepAliveAnswer(msgspec.Struct, frozen=True):
    result: LeaseAnswer = LeaseAnswer()


class Member(msgspec.Struct, frozen=True):
    name: str = ""


class MembersAnswer(msgspec.Struct, frozen=True):
    members: tuple[Member, ...] = ()


class Alarm(msgspec.Struct, frozen=True):
    alarm: str = ""


class AlarmsAnswer(msgspec.Struct, frozen=True):
    alarms: tuple[Alarm, ...] = ()


class EtcdEvent(msgspec.Struct, frozen=True):
    """A change to one key. `type` is PUT, which etcd omits, or DELETE."""

    kv: KeyValue = KeyValue()
    type: str = "PUT"


class WatchPart(msgspec.Struct, frozen=True):
    header: Header = Header()
    created: bool = False
    canceled: bool = False
    compact_revision: int = 0
    cancel_reason: str = ""
    fragment: bool = False
    events: tuple[EtcdEvent, ...] = ()


class ErrorAnswer(msgspec.Struct, frozen=True):
    message: str = ""
    error: Any = ""
    code: int = 0


class StreamError(msgspec.Struct, frozen=True):
    message: str = ""


class WatchLine(msgspec.Struct, frozen=True):
    """One line of a watch stream. It holds a result or, at the end of the stream, an error."""

    result: WatchPart | None = None
    error: StreamError | None = None


def decode[T](data: bytes, kind: type[T]) -> T:
    """Decode an answer. Raises msgspec.MsgspecError.

    >>> decode(b'{"kv": {"key": "YQ==", "mod_revision": "7"}}', EtcdEvent).kv.mod_revision
    7
    """
    return msgspec.json.decode(data, type=kind, strict=False)


# Requests. msgspec encodes their bytes as base64.


def compare(key: bytes, target: str, value: int | bytes, result: str = "EQUAL") -> dict[str, Any]:
    """Build a comparison of the key's `target` with `value`.

    `target` is MOD, CREATE or VALUE. `result` is EQUAL, LESS or GREATER.
    """
    field = {"MOD": "mod_revision", "CREATE": "create_revision", "VALUE": "value"}[target]
    return {"key": key, "target": target, "result": result, field: value}


def put(key: bytes, value: bytes, lease: int = 0) -> dict[str, Any]:
    return {"request_put": {"key": key, "value": value, "lease": lease}}


def delete(key: bytes, end: bytes = b"") -> dict[str, Any]:
    """Build a request that deletes one key, or the range from `key` up to but excluding `end`."""
    return {"request_delete_range": {"key": key, "range_end": end} if end else {"key": key}}


def nested(operations: list[dict[str, Any]]) -> dict[str, Any]:
    """Build a request that performs several others as part of the enclosing transaction."""
    return {"request_txn": {"success": operations}}


def look(key: bytes) -> dict[str, Any]:
    """Build a request that reads one key without its value."""
    return {"request_range": {"key": key, "keys_only": True}}


def read(key: bytes) -> dict[str, Any]:
    """Build a request that reads one key with its value."""
    return {"request_range": {"key": key}}


def prefix_end(prefix: bytes) -> bytes:
    """Return the first key that sorts after every key that begins with `prefix`.

    >>> prefix_end(b"/a/")
    b'/a0'
    """
    return prefix[:-1] + bytes([prefix[-1] + 1])
