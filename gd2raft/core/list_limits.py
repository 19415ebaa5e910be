"""The most entries of a list or a map in a request or a pool file.

A command is planned on the event loop, so its input must not delay a vote. A field's type can
declare another limit with `msgspec.Meta(max_length=...)`.
"""

from msgspec import inspect

ITEMS_MAX = 1024
SECTION_ITEMS_MAX = 10_000
"""The limit of a pool file's sections, such as its volumes. Each entry is planned by itself."""


def limit_of(kind: inspect.CollectionType | inspect.DictType, default: int = ITEMS_MAX) -> int:
    return kind.max_length or default


def too_many(count: int, limit: int) -> str:
    return f"it has {count:,} entries, and the limit is {limit:,}"
