"""The result of a search that a cap or a deadline has cut short.

A search whose result feeds a guard, the rating of copies or health returns `T | Incomplete[T]`. The
type checker then makes every caller decide what an unfinished search means for it. What the search
has found is true, but it proves nothing about the rest. So a command that could lose data refuses
and names its override, and a count is shown as unknown.
"""

from dataclasses import dataclass


@dataclass(frozen=True)
class Incomplete[T]:
    """`why` is a clause that can follow "because"."""

    so_far: T
    why: str

    def __bool__(self) -> bool:
        raise TypeError("an incomplete result is neither true nor false")


def at_least[T](found: T | Incomplete[T]) -> T:
    """Return what a search has found, for a caller that concludes nothing from what is missing.

    >>> at_least([1]), at_least(Incomplete([1], "the time was up"))
    ([1], [1])
    """
    return found.so_far if isinstance(found, Incomplete) else found
