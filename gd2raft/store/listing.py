"""Lists the keys of a live state, from the event loop or from any other thread."""

import asyncio

from gd2raft.core.kv import Items, Versioned


def listed(items: Items, prefix: str, after: str, limit: int | None) -> list[tuple[str, Versioned]]:
    """Return up to `limit` items under `prefix` in key order, starting after the key `after`.

    A listing brings the index of `items` up to date. If another thread did that beside the event
    loop, the index could lose or repeat keys for good. Such a thread therefore lists a copy.
    """
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        everything = items.by_key.copy()  # No other thread runs during this call.
        items = Items({key: item for key, item in everything.items() if key.startswith(prefix)})
    return items.list(prefix, after=after, limit=limit)
