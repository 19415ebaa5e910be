"""Suggestions for a misspelled option name, computed as glusterd computes them.

The closest section is chosen first, and then the closest names within it.
"""

from collections.abc import Iterable

COMPARED_MAX = 100
"""Maximum number of characters to compare. No name is longer, and each character costs time."""


def did_you_mean(options: Iterable[str], given: str) -> str:
    """Return a suggestion as a question, or "" if there is none.

    >>> did_you_mean(["dht.force-readdirp", "performance.io-cache"], "foo.bar")
    'Did you mean dht.force-readdirp?'
    """
    parts = [option.split(".", 1) for option in options if "." in option]
    section, dot, name = given.partition(".")
    if not dot:
        found = nearest({option for _, option in parts}, given, 2)
        return f"Did you mean {' or '.join(found)}?" if found else ""
    of = nearest({section for section, _ in parts}, section, 1)
    if not of:
        return ""
    found = nearest({option for section, option in parts if section == of[0]}, name, 2)
    return f"Did you mean {of[0]}.{' or ...'.join(found)}?"


def nearest(words: Iterable[str], given: str, count: int) -> list[str]:
    """Return the closest word, or up to `count` words if they are equally close."""
    found = sorted((distance(word, given[:COMPARED_MAX]), word) for word in words)[:count]
    return [word for far, word in found if far == found[0][0]]


def distance(one: str, other: str) -> int:
    """Return the edit distance between two strings.

    >>> distance("cache", "cash")
    2
    """
    row = list(range(len(other) + 1))
    for i, a in enumerate(one, 1):
        before, row[0] = row[0], i
        for j, b in enumerate(other, 1):
            before, row[j] = row[j], min(row[j] + 1, row[j - 1] + 1, before + (a != b))
    return row[-1]
