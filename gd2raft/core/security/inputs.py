"""Declares what the free text in a request can reach, and finds that text in a request.

The peers act as root on whatever a request names. A user who is restricted to one volume may
therefore give only inputs whose reach is `volume`. Text without a declaration counts as reaching
beyond the volume. rest/v1/permissions.py enforces this.

A request declares each text field in its annotation:

    path: VolumeText
    hostname: Annotated[str, reaches("host")] = ""

A route with the scope `pool` needs no declarations, because restricted users cannot call it.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import cache
from typing import Annotated, Any, Literal, NamedTuple

import msgspec
from msgspec import inspect

Reach = Literal["volume", "process", "limit", "program", "key", "host", "path", "xlator"]
"""What an input can name. With `volume`, it names nothing outside the request's volume.

`process` stays within the volume unless one of its bricks shares a process with another volume.
`limit` decides how strictly the volume's use of shared disks is limited, so it needs the role admin.
"""

NAMED: Mapping[Reach | None, str] = {
    "process": "applies to a brick's whole process",
    "limit": "can let the volume exceed its quota",
    "program": "names a program that the peers run, or its arguments",
    "key": "names a key that the peers use or trust",
    "host": "names a host to connect to",
    "path": "can make the peers use a path outside the volume",
    "xlator": "names an xlator to load",
    None: "is not declared to stay within the volume",
}
"""Explains each reach beyond the volume. None stands for a missing declaration."""

Declaration = Reach | Literal["option-group"] | Callable[[str], Reach | None]
"""A reach, or how to find it. A function declares a mapping of settings, and returns the reach of
one setting by its name. `option-group` stands for the volume options of the named group.
"""


def reaches(declaration: Declaration) -> msgspec.Meta:
    """Return the annotation that declares a request field, including everything inside it."""
    return msgspec.Meta(extra={"reach": declaration})


VolumeText = Annotated[str, reaches("volume")]
"""Text that is only stored, or that selects something in the request's volume."""

_EACH = "*"
_BOUNDED = (
    inspect.BoolType,
    inspect.IntType,
    inspect.FloatType,
    inspect.NoneType,
    inspect.EnumType,
    inspect.LiteralType,
)


class Input(NamedTuple):
    """A field that is declared or that takes free text. `at` lists the JSON keys that lead to it."""

    at: tuple[str, ...]
    declaration: Declaration | None

    @property
    def name(self) -> str:
        return ".".join(key for key in self.at if key != _EACH)

    def values(self, body: Any) -> list[Any]:
        """Return the values that a decoded JSON body gives for this field, except empty ones."""
        found = [body]
        for key in self.at:
            found = [inner for value in found for inner in _below(value, key)]
        return list(filter(None, found))


def _below(value: Any, key: str) -> list[Any]:
    if key == _EACH:
        return value if isinstance(value, list) else []
    return [value.get(key)] if isinstance(value, dict) else []


@cache
def inputs_of(type_: Any) -> tuple[Input, ...]:
    """Return the inputs of a request type, at any depth.

    >>> class Copy(msgspec.Struct):
    ...     files: list[VolumeText]
    ...     to: str
    ...     force: bool
    >>> [(each.name, each.declaration) for each in inputs_of(Copy)]
    [('files', 'volume'), ('to', None)]
    """
    return tuple(_inputs(inspect.type_info(type_), (), ()))


def _inputs(kind: inspect.Type, at: tuple[str, ...], within: tuple[type, ...]) -> Iterator[Input]:
    if isinstance(kind, inspect.Metadata):
        if declaration := (kind.extra or {}).get("reach"):
            yield Input(at, declaration)
        else:
            yield from _inputs(kind.type, at, within)
    elif isinstance(kind, inspect.UnionType):
        for member in kind.types:
            yield from _inputs(member, at, within)
    elif isinstance(kind, inspect.CollectionType):
        yield from _inputs(kind.item_type, (*at, _EACH), within)
    elif isinstance(kind, inspect.StructType) and not kind.array_like and kind.cls not in within:
        for field in kind.fields:
            yield from _inputs(field.type, (*at, field.encode_name), (*within, kind.cls))
    elif not isinstance(kind, _BOUNDED):
        yield Input(at, None)
