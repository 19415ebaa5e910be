"""Strict decoding of JSON request bodies. Errors identify the position or field at fault.

This module performs no I/O.
"""

import functools
import json
from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any

import msgspec
from msgspec import inspect

from gd2raft.core.list_limits import limit_of, too_many
from gd2raft.core.plan import Refused

INTEGER_DIGITS_MAX = 15
"""No count or size needs more digits, and other JSON parsers would lose precision."""


class BadBody(Refused):
    """The body, combined with the fields of the path, is not a valid request for this route."""

    code = "bad-request"


def decode_object(body: bytes) -> dict[str, Any]:
    """Decode a JSON object. An empty body decodes to {}, and so does Go's `null` for no body.

    Raises BadBody for invalid JSON or UTF-8, excessive nesting, a duplicate field or a number that
    is too large.
    """
    if body.strip() in (b"", b"null"):
        return {}
    try:
        value = msgspec.json.decode(body)  # msgspec is strict and reports the byte offset.
        value = json.loads(body, object_pairs_hook=_pairs, parse_int=_integer, parse_float=_number)
    except msgspec.ValidationError:
        raise BadBody(
            "unable to parse the request: a number is too large", hint="send a smaller number"
        ) from None
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise BadBody(
            f"unable to parse the request: {error}",
            hint="send a JSON object encoded in UTF-8",
            fields={"position": _position(error)},
        ) from None
    except RecursionError:
        raise BadBody(
            "unable to parse the request: it is nested too deeply",
            hint="send only the fields that /openapi.json describes for this route",
        ) from None
    except ValueError as error:
        raise BadBody(f"unable to parse the request: {error}") from None
    if not isinstance(value, dict):
        raise BadBody(
            "unable to parse the request: a JSON object is expected",
            hint='for example {"name": "v1"}',
        )
    return value


def decode_as[T](type_: type[T], body: bytes) -> T:
    """Decode a body that is not a struct, such as a list. Raises BadBody."""
    try:
        value = msgspec.json.decode(body, type=type_)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise BadBody(f"unable to use the request: {error}") from error
    _checked(msgspec.to_builtins(value), _type_info(type_), "$")
    return value


def to_request[Q](type_: type[Q], given: Mapping[str, Any]) -> Q:
    """Convert a JSON object to a request. Raise BadBody for an unknown, missing or invalid field.

    An optional field that is null counts as absent, because Go encodes empty lists and maps so.
    """
    try:
        return msgspec.convert(_checked(given, _type_info(type_), "$"), type_)
    except msgspec.ValidationError as error:
        message, _, path = str(error).partition(" - at ")
        field = path.strip("`")
        raise BadBody(
            f"unable to use the request: {error}",
            fields={"field": field or message.partition("`")[2].rstrip("`")},
        ) from None
    except RecursionError:
        raise BadBody(
            "unable to use the request: it is nested too deeply",
            hint="send only the fields that /openapi.json describes for this route",
        ) from None


_type_info: Callable[[Any], inspect.Type] = functools.cache(inspect.type_info)


def _checked(value: Any, kind: inspect.Type, path: str) -> Any:
    """Refuse long lists and maps, and remove null fields, at every depth.

    A null in a list or map stays, and is refused later.
    """
    if isinstance(kind, inspect.Metadata):
        return _checked(value, kind.type, path)
    if isinstance(kind, inspect.UnionType):
        for option in kind.types:
            value = _checked(value, option, path)
        return value
    if isinstance(kind, inspect.CollectionType) and isinstance(value, list):
        _check_length(len(value), limit_of(kind), path)
        return [_checked(item, kind.item_type, f"{path}[{n}]") for n, item in enumerate(value)]
    if isinstance(kind, inspect.DictType) and isinstance(value, dict):
        _check_length(len(value), limit_of(kind), path)
        return {key: _checked(item, kind.value_type, f"{path}[...]") for key, item in value.items()}
    if isinstance(kind, inspect.StructType) and isinstance(value, Mapping):
        fields = {field.encode_name: field for field in kind.fields}
        return {
            name: _checked(item, fields[name].type, f"{path}.{name}") if name in fields else item
            for name, item in value.items()
            if item is not None or (name in fields and fields[name].required)
        }
    return value


def _check_length(count: int, limit: int, path: str) -> None:
    if count > limit:
        raise BadBody(
            f"unable to use the request: `{path}` is too long: {too_many(count, limit)}",
            hint="send fewer entries in each request",
            fields={"field": path},
        )


def _pairs(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) != len(pairs):
        [(twice, _)] = Counter(name for name, _ in pairs).most_common(1)
        raise ValueError(f"field {twice[:100]!r} is given twice")
    return found


def _integer(digits: str) -> int:
    if len(digits.lstrip("-")) > INTEGER_DIGITS_MAX:
        raise ValueError(
            f"the number {digits[:30]}{'...' if len(digits) > 30 else ''} is too large: the limit "
            f"is {INTEGER_DIGITS_MAX} digits"
        )
    return int(digits)


def _number(text: str) -> int | float:
    """Parse a JSON number. As in JSON Schema, which describes the API, 3.0 is an integer.

    >>> _number("3.0"), _number("2.5"), _number("1e30")
    (3, 2.5, 1e+30)
    """
    number = float(text)
    return int(number) if number.is_integer() and abs(number) < 10**INTEGER_DIGITS_MAX else number


def _position(error: Exception) -> str:
    text = str(error)
    return text.partition("(byte ")[2].rstrip(")") if "(byte " in text else ""
