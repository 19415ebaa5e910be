"""One object for equal lists of names.

PURE: what is shared never changes, and who asks can't tell.
"""

from __future__ import annotations

import functools

NAMES_SHARED_MAX = 256


@functools.lru_cache(maxsize=NAMES_SHARED_MAX)
def shared(names: tuple[str, ...]) -> tuple[str, ...]:
    """An equal tuple, the same one for all who ask (for the last NAMES_SHARED_MAX different ones).

    >>> shared(("a", "b")) is shared(tuple("ab"))
    True
    """
    return names
