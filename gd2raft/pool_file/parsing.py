"""Converts the data of a pool file to the types of its sections, with errors that name the key.

`gd2` sends every scalar as the text that the file contains, so YAML's rules for `on`, `no` and
`010` never apply. The type that a key expects decides what its text means.
"""

import re
from collections.abc import Collection
from typing import Any

from msgspec import inspect

from gd2raft.core.list_limits import ITEMS_MAX, SECTION_ITEMS_MAX, limit_of, too_many
from gd2raft.core.options.option_values import truth
from gd2raft.core.plan import Refused
from gd2raft.core.pool_file import Invalid, Location
from gd2raft.core.storage.sizes import SIZE_MAX, UNITS, bytes_of
from gd2raft.core.wording import closest

SCALAR, LIST, MAPPING = "a single value", "a list", "a mapping of keys to values"
"""The API accepts numbers of up to 15 digits."""


def parse(value: Any, kind: inspect.Type, at: Location = ()) -> Any:
    """Return the value as the given type, or raise Invalid."""
    options = alternatives(kind)
    if value is None:
        return _nothing(options, at)
    found = LIST if isinstance(value, list) else MAPPING if isinstance(value, dict) else SCALAR
    shapes = {_shape(each): each for each in options if not isinstance(each, inspect.NoneType)}
    if (chosen := shapes.get(found)) is None:
        raise Invalid(
            f"expected {' or '.join(shapes)}, but found {found}",
            at=at,
            hint="check the indentation, and that every key is followed by a colon and a space",
        )
    if isinstance(chosen, inspect.StructType):
        return _entry(value, chosen, at)
    if isinstance(chosen, inspect.DictType | inspect.CollectionType):
        _check_length(len(value), chosen, at)
    if isinstance(chosen, inspect.DictType):
        return {key: parse(each, chosen.value_type, (*at, key)) for key, each in value.items()}
    if isinstance(chosen, inspect.CollectionType):
        return [parse(each, chosen.item_type, (*at, index)) for index, each in enumerate(value)]
    return _scalar(str(value).lower() if isinstance(value, bool) else str(value), chosen, at)


def _check_length(
    count: int, kind: inspect.DictType | inspect.CollectionType, at: Location
) -> None:
    limit = limit_of(kind, SECTION_ITEMS_MAX if len(at) == 1 else ITEMS_MAX)
    if count > limit:
        hint = "spread the entries over several files, and apply each"
        raise Invalid(f"this is too long: {too_many(count, limit)}", at=at, hint=hint)


def alternatives(kind: inspect.Type) -> list[inspect.Type]:
    """Return the members of a union, or the type itself, without annotations."""
    if isinstance(kind, inspect.Metadata):
        return alternatives(kind.type)
    if isinstance(kind, inspect.UnionType):
        return [member for each in kind.types for member in alternatives(each)]
    return [kind]


def _shape(kind: inspect.Type) -> str:
    if isinstance(kind, inspect.StructType | inspect.DictType):
        return MAPPING
    return LIST if isinstance(kind, inspect.CollectionType) else SCALAR


def _nothing(options: list[inspect.Type], at: Location) -> Any:
    if any(isinstance(each, inspect.NoneType) for each in options):
        return None
    if isinstance(options[0], inspect.StructType):
        return _entry({}, options[0], at)
    raise Invalid("the value is missing", at=at, hint="add a value, or remove this entry")


def _entry(value: dict[str, Any], kind: inspect.StructType, at: Location) -> Any:
    fields = {field.encode_name: field for field in kind.fields}
    for key in value:
        if key not in fields:
            raise Invalid(f"unknown key {key[:80]!r}", at=(*at, key), hint=_choices(key, fields))
    for key, field in fields.items():
        if field.required and value.get(key) is None:
            raise Invalid(f"the key {key!r} is missing", at=at, hint=f"add {key} to this entry")
    given = {key: each for key, each in value.items() if each is not None}
    return kind.cls(
        **{fields[k].name: parse(v, fields[k].type, (*at, k)) for k, v in given.items()}
    )


def _scalar(text: str, kind: inspect.Type, at: Location) -> Any:
    shown = repr(text[:80])
    if isinstance(kind, inspect.BoolType):
        if (value := truth(text)) is None:
            raise Invalid(f"{shown} is not a boolean", at=at, hint="use true or false")
        return value
    if isinstance(kind, inspect.IntType):
        if not re.fullmatch(r"[0-9]{1,15}", text):
            raise Invalid(f"{shown} is not a whole number", at=at, hint="use digits only, as in 3")
        return int(text)
    if isinstance(kind, inspect.FloatType):
        if not re.fullmatch(r"[0-9]{1,15}(\.[0-9]{1,15})?", text):
            raise Invalid(f"{shown} is not a number", at=at, hint="write it like 1.5")
        return float(text)
    if isinstance(kind, inspect.LiteralType):
        known = {str(each).lower(): each for each in kind.values}
        if text.lower() not in known:
            raise Invalid(f"{shown} is not a valid value", at=at, hint=_choices(text, known))
        return known[text.lower()]
    return text


def _choices(text: str, known: Collection[str]) -> str:
    close = closest(text[:80].lower(), known)
    return f"did you mean {close[0]!r}?" if close else "use one of " + ", ".join(known)


def parse_size(text: str) -> int:
    """Return a size in bytes, or raise Refused. As in gluster, all units are powers of 1024.

    >>> parse_size("1.5 GB"), parse_size("2k")
    (1610612736, 2048)
    """
    if not 1 <= (size := bytes_of(text)) <= SIZE_MAX:
        raise Refused(
            f"{text[:80]!r} is not a valid size",
            hint="give a number with a unit, such as 20GiB, up to 909TiB",
        )
    return size


def format_size(size: int) -> str:
    """Return the size in the largest unit that represents it exactly.

    >>> format_size(3 << 29), format_size(1000)
    ('1536MiB', '1000')
    """
    power = max(each for each in range(len(UNITS)) if size % 1024**each == 0)
    return f"{size // 1024**power}{UNITS[power]}iB" if power and size else str(size)
