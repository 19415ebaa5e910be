"""Encodes command requests for the leader, which may run an older version.

An older daemon rejects fields that it does not know. Every field that was added to a request (or to
a struct inside one) after the first release is therefore marked ADDED, and is sent only if it
differs from its default:

    strict: Annotated[bool, ADDED] = False

The digest for an Idempotency-Key uses the same encoding, so that old and new daemons agree on it
when a client retries on another peer. The digest omits fields marked FOUND, which the daemon looks
up itself and which can differ on a retry. For example, a probed peer describes itself differently
once it has joined.
"""

import hashlib
from functools import cache
from typing import Annotated, Any, get_args, get_origin

import msgspec

ADDED = msgspec.Meta(extra={"added": True})
"""Marks a field that was added after the first release. The field needs a default."""
FOUND = msgspec.Meta(extra={"found": True})
"""Marks a field that the daemon fills in and that can differ on a retry. It needs a default."""


def encoded(request: object) -> bytes:
    """Encode a request as JSON, omitting ADDED fields that have their default value."""
    plain = msgspec.to_builtins(request)
    _leave_out(request, plain)
    return msgspec.json.encode(plain)


def digest(command: str, request: msgspec.Struct) -> str:
    """Return a digest that distinguishes different requests with the same Idempotency-Key."""
    found = {
        field.name: _default(field)
        for field in msgspec.structs.fields(request)
        if _is_marked(field, FOUND)
    }
    asked = msgspec.structs.replace(request, **found) if found else request
    return hashlib.sha256(command.encode() + b"\0" + encoded(asked)).hexdigest()[:32]


@cache
def has_found_fields(type_: type[msgspec.Struct]) -> bool:
    """Return whether the daemon adds what it has looked up to requests of this type."""
    return any(_is_marked(field, FOUND) for field in msgspec.structs.fields(type_))


def _leave_out(value: object, plain: Any) -> None:
    """Remove ADDED fields with default values from `plain`, the builtin form of `value`."""
    if isinstance(value, msgspec.Struct) and isinstance(plain, dict):
        for name, encoded_name, default in _fields(type(value)):
            inner = getattr(value, name)
            if default is not msgspec.NODEFAULT and inner == default:
                plain.pop(encoded_name, None)
            elif encoded_name in plain:
                _leave_out(inner, plain[encoded_name])
    elif isinstance(value, list | tuple) and isinstance(plain, list | tuple):
        for one, its_plain in zip(value, plain, strict=True):
            _leave_out(one, its_plain)


@cache
def _fields(type_: type[msgspec.Struct]) -> tuple[tuple[str, str, object], ...]:
    """Return each field's name, its JSON name and, if the field is ADDED, its default."""
    return tuple(
        (
            field.name,
            field.encode_name,
            _default(field) if _is_marked(field, ADDED) else msgspec.NODEFAULT,
        )
        for field in msgspec.structs.fields(type_)
    )


def _is_marked(field: msgspec.structs.FieldInfo, mark: msgspec.Meta) -> bool:
    return get_origin(field.type) is Annotated and mark in get_args(field.type)[1:]


def _default(field: msgspec.structs.FieldInfo) -> object:
    made: object = field.default
    return field.default_factory() if field.default_factory is not msgspec.NODEFAULT else made
