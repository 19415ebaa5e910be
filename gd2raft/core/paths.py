"""Compares directory paths as strings.

The peer that owns the disk must resolve symbolic links and mounts first.
"""


def within(outer: str, inner: str) -> bool:
    """
    >>> within("/b/a", "/b/a/c"), within("/b/a", "/b/ab"), within("/b/a", "/b/a")
    (True, False, False)
    """
    return inner.startswith(outer + "/")


def overlap(one: str, other: str) -> bool:
    """Return whether the paths are equal or one contains the other.

    >>> overlap("/b", "/b"), overlap("/b/c", "/b"), overlap("/b", "/bc")
    (True, True, False)
    """
    return one == other or within(one, other) or within(other, one)


def upwards(path: str) -> list[str]:
    """Return the path and its parent directories, excluding the root.

    >>> upwards("/b/a/c")
    ['/b/a/c', '/b/a', '/b']
    """
    found = []
    while path and path != "/":
        found.append(path)
        path = path.rpartition("/")[0]
    return found
