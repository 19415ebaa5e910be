"""Formats counts and long lists for messages."""

from collections.abc import Iterable, Sequence
lazy import difflib


def counted(number: int, noun: str) -> str:
    """
    >>> counted(1, "brick"), counted(3, "brick")
    ('1 brick', '3 bricks')
    """
    return f"{number} {noun}" + ("" if number == 1 else "s")


def some(names: Sequence[str], most: int = 10) -> str:
    """
    >>> some("abc", 2)
    'a, b, ...'
    """
    return ", ".join(names[:most]) + (", ..." if len(names) > most else "")


def listed(names: Sequence[str], most: int, separator: str = ", ") -> str:
    """
    >>> listed("abcde", 2)
    'a, b and 3 more'
    """
    return separator.join(names[:most]) + (f" and {len(names) - most} more" if names[most:] else "")


def duration(seconds: float) -> str:
    """
    >>> duration(1.2), duration(100), duration(200_000)
    ('1 second', '100 seconds', '2 days')
    """
    for unit, length_s in (("day", 86400), ("hour", 3600), ("minute", 60)):
        if seconds >= 2 * length_s:
            return counted(round(seconds / length_s), unit)
    return counted(round(seconds), "second")


def closest(text: str, known: Iterable[str], most: int = 1, cutoff: float = 0.6) -> list[str]:
    """Return the known names that `text` may be a misspelling of, the best first.

    >>> closest("replcia", ["replica", "arbiter"])
    ['replica']
    """
    return difflib.get_close_matches(text, list(known), most, cutoff)
