"""Preserves unknown fields when a daemon rewrites a record that a newer version stored.

Unknown fields are kept at every depth, and follow their object if it moves within the record. This
module does not know what the records mean.
"""

from collections.abc import Iterator
from typing import Any

import msgspec


def with_unknown_keys(record: msgspec.Struct, old: bytes, known: msgspec.Struct) -> dict[str, Any]:
    """Return `record` as JSON values, merged with the unknown fields of the stored value `old`.

    `known` is `old` as this version decodes it.
    """
    before = _Before(msgspec.json.decode(old), known)
    return _merge(msgspec.to_builtins(record), record, before.raw, before.record, before)


class _Before:
    """An old value in raw and decoded form, with an index of the records in its lists."""

    def __init__(self, raw: dict[str, Any], record: msgspec.Struct) -> None:
        self.raw = raw
        self.record = record
        self._listed: list[tuple[dict[str, Any], msgspec.Struct, frozenset[str]]] = []
        self._collect(raw, record)

    def _collect(self, raw: dict[str, Any], record: msgspec.Struct) -> None:
        for name, value in _fields(record):
            items = (
                zip(raw.get(name, ()), value, strict=False)
                if isinstance(value, tuple)
                else ((raw.get(name), value),)
            )
            for stored, item in items:
                if isinstance(item, msgspec.Struct) and isinstance(stored, dict):
                    if isinstance(value, tuple):
                        self._listed.append((stored, item, _ids(item)))
                    self._collect(stored, item)

    def earlier_item(self, item: msgspec.Struct) -> tuple[dict[str, Any], msgspec.Struct] | None:
        """Find the old version of `item` by its id, or by the ids it contains if it has none."""
        ids = _ids(item)
        for raw, record, their_ids in self._listed:
            if type(record) is type(item) and ids & their_ids:
                return raw, record
        return None


def _merge(
    new: dict[str, Any],
    record: msgspec.Struct,
    raw: dict[str, Any],
    old: msgspec.Struct,
    before: _Before,
) -> dict[str, Any]:
    """Merge the unknown fields of `raw` (`old` as JSON) into `new` (`record` as JSON)."""
    known = {name for name, _ in _fields(old)}
    merged = {key: value for key, value in raw.items() if key not in known} | new
    was = dict(_fields(old))
    for name, value in _fields(record):
        if isinstance(value, msgspec.Struct) and isinstance(
            earlier := was.get(name), msgspec.Struct
        ):
            merged[name] = _merge(new[name], value, raw[name], earlier, before)
        elif isinstance(value, tuple) and name in new:
            merged[name] = [
                _merge_item(data, item, before) for data, item in zip(new[name], value, strict=True)
            ]
    return merged


def _merge_item(data: Any, item: Any, before: _Before) -> Any:
    earlier_item = before.earlier_item(item) if isinstance(item, msgspec.Struct) else None
    return data if earlier_item is None else _merge(data, item, *earlier_item, before)


def _fields(record: msgspec.Struct) -> Iterator[tuple[str, Any]]:
    """Yield the JSON key and the value of each field."""
    return (
        (key, getattr(record, name))
        for key, name in zip(record.__struct_encode_fields__, record.__struct_fields__, strict=True)
    )


def _ids(record: msgspec.Struct) -> frozenset[str]:
    """Return the ids that identify a record in a list: its own, or else those of its children."""
    own = getattr(record, "id", None)
    if isinstance(own, str):
        return frozenset((own,))
    held = (
        item
        for _, value in _fields(record)
        if isinstance(value, tuple)
        for item in value
        if isinstance(item, msgspec.Struct)
    )
    return frozenset(i for item in held for i in _ids(item))
