"""Declares which record is stored under a key prefix, and finds the secret fields of a record."""

import functools
from collections.abc import Callable
from typing import Any, get_args

import msgspec

from gd2raft.core.records import GeneratedSecret, Record, Secret
from gd2raft.core.security.secret_options import hide_in_pairs, is_secret


class KeySpace(msgspec.Struct, frozen=True):
    """Every key that starts with `prefix` holds a `record`.

    Give the record's passwords, tokens and private keys the type `model.Secret`.
    """

    prefix: str
    record: type[Record]


def hide_secrets(value: Any, regenerate: Callable[[str], str]) -> Any:
    """Return a copy of a struct in which no secret field has its value, at any depth.

    A `Secret` becomes empty. A `GeneratedSecret` becomes `regenerate(old value)`. Secret volume
    options are removed.
    """

    def hide(value: Any, kind: object) -> Any:
        if isinstance(value, msgspec.Struct):
            fields = _field_kinds(type(value))
            hidden = {name: hide(getattr(value, name), own or kind) for name, own in fields}
            return msgspec.structs.replace(value, **hidden)
        if isinstance(value, dict):
            return {key: hide(item, kind) for key, item in value.items() if not is_secret(key)}
        if type(value) in (list, tuple, set, frozenset):
            return type(value)(hide(item, kind) for item in value)
        if kind and value and isinstance(value, str):
            return regenerate(value) if kind is GeneratedSecret else ""
        return hide_in_pairs(value) if type(value) is str else value

    return hide(value, None)


@functools.cache
def _field_kinds(struct: type[msgspec.Struct]) -> tuple[tuple[str, object], ...]:
    return tuple((field.name, _kind_of(field.type)) for field in msgspec.structs.fields(struct))


def _kind_of(annotation: object) -> object:
    """Return the secret type in an annotation such as `dict[str, Secret]`, or None."""
    for kind in (Secret, GeneratedSecret):
        if annotation == kind:
            return kind
    return next(filter(None, map(_kind_of, get_args(annotation))), None)
