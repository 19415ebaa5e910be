"""Walks a tree in the order of its names, so that a walk can continue after any path.

File names can be any bytes, so paths are Latin-1 text. They begin with a slash.
"""

import bisect
import os
from collections.abc import Callable, Iterator

Directories = dict[str, list[tuple[str, bool]]]
"""The sorted children of the directories that a walk is in, each with whether it is a directory."""


def paths(
    root: bytes,
    after: str = "/",
    *,
    is_skipped: Callable[[str], bool] = lambda name: False,
    known: Directories | None = None,
) -> Iterator[tuple[str, bool]]:
    """Yield the paths that follow `after`, each with whether it is a directory. Raises OSError.

    `is_skipped` judges the names in the root. With `known`, a later call reads no directory again.
    """
    listed = {} if known is None else known

    def enter(directory: str, rest: list[str]) -> tuple[str, list[str], Iterator[tuple[str, bool]]]:
        children = listed[directory] = listed.get(directory) or _children(root, directory)
        numbers = range(bisect.bisect_left(children, tuple(rest[:1])), len(children))
        return directory, rest, map(children.__getitem__, numbers)

    above = [enter("", after.split("/")[1:])]
    while above:
        directory, rest, children = above[-1]
        for name, is_directory in children:
            if not directory and is_skipped(name):
                continue
            if not (is_passed := [name] == rest[:1]):
                yield f"{directory}/{name}", is_directory
            if is_directory:
                above.append(enter(f"{directory}/{name}", rest[1:] if is_passed else []))
                break
        else:
            listed.pop(above.pop()[0], None)


def _children(root: bytes, directory: str) -> list[tuple[str, bool]]:
    try:
        with os.scandir(root + directory.encode("latin-1")) as found:
            return sorted(
                (c.name.decode("latin-1"), c.is_dir(follow_symlinks=False)) for c in found
            )
    except FileNotFoundError, NotADirectoryError:
        return []
