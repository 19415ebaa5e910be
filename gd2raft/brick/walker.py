"""Walks the tree of a brick in the order of its names, so that a walk can continue after any path.

A directory comes before its names, and symbolic links are never followed. A directory that cannot be
read is reported as `Incomplete`, and the walk continues behind it. File names can be any bytes, so
paths are Latin-1 text. They begin with a slash.

`by_path` keeps nothing open, so the daemon can pause it while a disk is unmounted. `by_descriptor`
is for worker processes. It reaches paths of any length, and follows a directory that is renamed.
"""

import bisect
import errno
import math
import os
import time
from collections.abc import Callable, Generator, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from gd2raft.brick import tree
from gd2raft.core.copies.entries import readable
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes.brick_layout import is_internal


@dataclass(slots=True)
class Entry:
    """The walk enters the entry if `is_directory` is true when the caller asks for the next one."""

    path: str
    name: str
    is_directory: bool


@dataclass(slots=True)
class OpenDirectory[T]:
    """`facts` is what the caller's `describe` has returned. Set `is_abandoned` to skip the rest."""

    path: str
    descriptor: int
    facts: T
    is_abandoned: bool = False


@dataclass(slots=True)
class OpenEntry[T](Entry):
    """The caller examines each name anyway, and sets `is_directory` for those that it wants entered.

    `fraction` estimates the part of the walk that is done, and `share` the part that this entry has.
    """

    directory: OpenDirectory[T]
    fraction: float
    share: float


class Gap(NamedTuple):
    """A directory that was not read to its end."""

    path: str
    error: OSError

    @property
    def has_vanished(self) -> bool:
        """Whether a client has deleted or renamed the directory."""
        return isinstance(self.error, FileNotFoundError | NotADirectoryError)


type Walk[E] = Generator[E | Incomplete[Gap]]
Directories = dict[str, list[tuple[str, bool]]]
"""The sorted children of the directories that a walk is in, each with whether it is a directory."""

# The rules for what to skip. They apply only to the names in the root.

type Skip = Callable[[Entry], bool]


def skip_nothing(entry: Entry) -> bool:
    return False


def skip_metadata(entry: Entry) -> bool:
    """Skip what a new brick creates for itself instead of copying it."""
    return entry.name == ".glusterfs"


def skip_metadata_and_shards(entry: Entry) -> bool:
    """Skip the directories whose files have no path on a mount."""
    return entry.is_directory and entry.name in (".glusterfs", ".shard")


def skip_metadata_and_trash(entry: Entry) -> bool:
    """Skip what may be lost with a brick that is removed."""
    return entry.name in (".glusterfs", ".trashcan")


def skip_hidden(entry: Entry) -> bool:
    """Skip what is never part of the volume. A lost+found stays, because users can have one."""
    return tree.is_hidden(entry.name)


def skip_internal(entry: Entry) -> bool:
    """Skip all that can belong to GlusterFS or to the file system, including lost+found."""
    return is_internal(entry.name)


def by_path(
    root: bytes,
    after: str = "/",
    *,
    skip: Skip = skip_nothing,
    known: Directories | None = None,
    deadline: float = math.inf,
) -> Walk[Entry]:
    """Yield the entries that follow the path `after`.

    With `known`, a later call reads no directory again. A directory that is still being read at the
    monotonic time `deadline` is incomplete.
    """
    listed = {} if known is None else known

    def names_in(directory: Entry, first: str) -> Generator[Entry]:
        path = directory.path
        children = listed.get(path) or _children(root + path.encode("latin-1"), deadline)
        listed[path] = children
        for number in range(bisect.bisect_left(children, (first,)), len(children)):
            name, is_directory = children[number]
            yield Entry(f"{path}/{name}", name, is_directory)
        listed.pop(path, None)

    return _walk(Entry("", "", True), after, skip, names_in)


def paths(
    root: bytes, after: str = "/", *, skip: Skip = skip_nothing, known: Directories | None = None
) -> Iterator[tuple[str, bool]]:
    """Like `by_path`, but raise the OSError of an unreadable directory, unless it has vanished.

    Each path comes with whether it is a directory.
    """
    for found in by_path(root, after, skip=skip, known=known):
        if not isinstance(found, Incomplete):
            yield found.path, found.is_directory
        elif not found.so_far.has_vanished:
            raise found.so_far.error


def by_descriptor[T](
    parent: int | None,
    name: bytes,
    describe: Callable[[int], T | None],
    *,
    path: str = "",
    after: str = "",
    skip: Skip = skip_nothing,
) -> Walk[OpenEntry[T]]:
    """Yield the entries below the directory `name` in `parent` that follow the path `after`.

    `path` is that directory's path in the brick, or "" for the root. `describe` is called with each
    directory that has been opened, and returns None to leave it out. A vanished one is empty.
    """

    def names_in(entry: Entry, first: str) -> Generator[OpenEntry[T]]:
        if isinstance(entry, OpenEntry):
            opening = tree.opened(entry.directory.descriptor, entry.name.encode("latin-1"))
            done = entry.fraction
            whole = entry.share
        else:
            opening = tree.opened(parent, name)
            done = 0.0
            whole = 1.0
        with opening as descriptor:
            if descriptor is None or (facts := describe(descriptor)) is None:
                return
            directory = OpenDirectory(entry.path, descriptor, facts)
            for text, place, share in tree.sorted_names(descriptor):
                if text < first:
                    continue
                yield OpenEntry(
                    f"{entry.path}/{text}",
                    text,
                    is_directory=text == first,  # The caller is not asked on the way to `after`.
                    directory=directory,
                    fraction=done + whole * place,
                    share=whole * share,
                )
                if directory.is_abandoned:
                    return

    return _walk(Entry(path, "", True), after[len(path) :], skip, names_in)


def _walk[E: Entry](
    top: Entry, after: str, skip: Skip, names_in: Callable[[Entry, str], Generator[E]]
) -> Walk[E]:
    """`names_in` yields the entries of a directory, beginning at a name."""

    def enter(directory: Entry, rest: list[str]) -> tuple[str, list[str], Generator[E]]:
        return directory.path, rest, names_in(directory, rest[0] if rest else "")

    above = [enter(top, after.split("/")[1:])]
    try:
        while above:
            path, rest, entries = above[-1]
            try:
                entry = next(entries, None)
            except OSError as error:
                entry = None
                why = f"{readable(path or '/')} cannot be read: {error.strerror}"
                yield Incomplete(Gap(path, error), why)
            if entry is None:
                above.pop()
                continue
            if not path and skip(entry):
                continue
            is_passed = [entry.name] == rest[:1]
            if not is_passed:
                yield entry
            if entry.is_directory:
                above.append(enter(entry, rest[1:] if is_passed else []))
    finally:
        for _, _, entries in reversed(above):
            entries.close()


def _children(directory: bytes, deadline: float) -> list[tuple[str, bool]]:
    children = []
    with os.scandir(directory) as found:
        for child in found:
            if time.monotonic() > deadline:
                raise TimeoutError(errno.ETIMEDOUT, "the time is up")
            children.append((child.name.decode("latin-1"), child.is_dir(follow_symlinks=False)))
    return sorted(children)
