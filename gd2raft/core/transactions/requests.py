"""Requests of commands as they travel to the leader, whose daemon may be older. PURE.

An older daemon refuses a field that it doesn't know. So a field that a request, or a struct within
one, has got since the first release is marked as such, and is only sent when it says something:

    strict: Annotated[bool, ADDED] = False

The digest that belongs to an Idempotency-Key is of the same bytes, so that old and new daemons
agree on it when a client asks one after the other. But it is without what the daemon has FOUND out
for the request: who was probed and has joined says something else of itself the next time.
"""

from __future__ import annotations

import hashlib
from functools import cache
from typing import Annotated, Any, get_args, get_origin

import msgspec

ADDED = msgspec.Meta(extra={"added": True})
"""Marks a field that the first release doesn't have. It needs a default."""
FOUND = msgspec.Meta(extra={"found": True})
"""Marks a field that the daemon fills in, and not always alike. It needs a default."""


def encoded(request: object) -> bytes:
    """As JSON, without fields that are ADDED and have their default."""
    plain = msgspec.to_builtins(request)
    _leave_out(request, plain)
    return msgspec.json.encode(plain)


def digest(command: str, request: msgspec.Struct) -> str:
    """Tells requests of one Idempotency-Key apart."""
    found = {
        field.name: _default(field)
        for field in msgspec.structs.fields(request)
        if _is_marked(field, FOUND)
    }
    asked = msgspec.structs.replace(request, **found) if found else request
    return hashlib.sha256(command.encode() + b"\0" + encoded(asked)).hexdigest()[:32]


def _leave_out(value: object, plain: Any) -> None:
    """`plain`: what msgspec made of the value, to be changed in place."""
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
    """Name, name in JSON, and the default of those that are ADDED."""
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
