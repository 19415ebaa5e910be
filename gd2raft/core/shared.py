"""Interns tuples of names, so that equal tuples share one object.

Tuples are immutable, so callers cannot observe the cache.
"""

import functools

NAMES_SHARED_MAX = 256


@functools.lru_cache(maxsize=NAMES_SHARED_MAX)
def shared(names: tuple[str, ...]) -> tuple[str, ...]:
    """Return the shared tuple equal to `names`. The last NAMES_SHARED_MAX tuples are cached.

    >>> shared(("a", "b")) is shared(tuple("ab"))
    True
    """
    return names
