"""Completes each changelog before gsyncd reads it, because its records are only hints.

A changelog has at most two records about a file's attributes, whatever changed. It can name a new
shard by a gfid that lost a race, and it includes the moves that self-heal makes on one brick. The
records are therefore rewritten to ask for everything that may have changed about a file.

A line is "D GFID" for data, "M GFID OPERATION" for attributes, or "E GFID OPERATION ... PARENT/NAME".
gsyncd runs rsync for D and SETXATTR, and sets the owner, mode and times for SETATTR.
"""

from __future__ import annotations

import contextlib
import io
import os
import stat
from collections.abc import Callable, Iterable, Iterator
from importlib import import_module
from typing import Any

from . import patches
from .brick_files import BY_GFID, HEAL_DIRECTORY, Brick, gfid_of
from .corrections import creation, escaped
from .unlogged import has_lost_its_time

CREATING = ("CREATE", "MKNOD", "MKDIR")


def complete(brick: Brick, lines: Iterable[str], written: set[str]) -> list[str]:
    """Return the records to replay, and add the files whose contents may differ to `written`."""
    records = list(_entries_for_secondary(brick, (line.split(" ") for line in lines)))
    created = {words[1] for words in records if words[0] == "E" and words[2] in CREATING}
    data = {words[1] for words in records if words[0] == "D"}
    changed = created | {words[1] for words in records if words[0] == "M"}
    written.update(data)
    more = []
    for gfid in sorted(changed | data):
        if (status := brick.status(gfid)) is None:
            if gfid not in created:  # A rebalance may have moved it to another brick.
                more += [f"M {gfid} {'SETXATTR' if is_file(gfid) else 'SETATTR'}"]
        elif stat.S_ISREG(status.st_mode):
            more += [] if gfid in created else _ensure_exists(brick, gfid, status)
            more += [] if gfid in data else [f"M {gfid} SETXATTR"]
            if has_lost_its_time(brick, gfid, status):
                written.add(gfid)
        else:
            more += [f"M {gfid} {'SETXATTR' if stat.S_ISDIR(status.st_mode) else 'SETATTR'}"]
    return [*map(" ".join, records), *more]


def entry_records(changelog: str, *operations: str) -> Iterator[list[str]]:
    """Yield the fields of each record of these operations, as the brick has written it."""
    with open(changelog, "rb") as file:
        yield from entries_among(file, *operations)


def entries_among(lines: Iterable[bytes], *operations: str) -> Iterator[list[str]]:
    for words in (os.fsdecode(line).removesuffix("\n").split(" ") for line in lines):
        if words[0] == "E" and len(words) > 3 and words[2] in operations:
            yield words


def heal_directories(brick: Brick) -> set[str]:
    """Return the gfids of the hidden directories into which self-heal moves outdated names."""
    names = (name for name in os.listdir(brick.path) if name.startswith(HEAL_DIRECTORY))
    return set(map(brick.gfid_at, names))


def is_file(gfid: str) -> bool:
    return os.path.isfile(BY_GFID + gfid) and not os.path.islink(BY_GFID + gfid)


def _ensure_exists(brick: Brick, gfid: str, status: os.stat_result) -> list[str]:
    """Create the file unless the secondary has it, because rsync skips a missing file silently."""
    for entry in brick.entries(gfid):
        with contextlib.suppress(OSError):
            if gfid_of(BY_GFID + entry) == gfid:
                return [creation(gfid, status, entry, new_name=False)]
    return []


def _entries_for_secondary(brick: Brick, records: Iterable[list[str]]) -> Iterator[list[str]]:
    hidden = heal_directories(brick)
    for words in records:
        if words[0] != "E":
            yield from [] if words[1] in hidden else [words]
        elif words[2] == "RENAME" and hidden & {words[3][:36], words[4][:36]}:
            # Self-heal renames a directory by way of a hidden one. No other brick may have sent
            # that rename, and gsyncd answers the MKDIR of an existing directory by moving it.
            if words[4][:36] not in hidden and (status := brick.status(words[1])):
                yield [*creation(words[1], status, "").split(), words[4]]
        elif words[2] == "SYMLINK" and (status := brick.status(words[1])) and status.st_nlink > 2:
            yield ["E", words[1], "LINK", words[3]]  # A second SYMLINK of one gfid would fail.
        elif words[1] not in hidden and words[-1][:36] not in hidden:
            # A correction may have created the file under a later name. Only MKNOD then links it.
            is_named = words[2] == "CREATE" and words[-1] in map(escaped, brick.entries(words[1]))
            yield [*words[:2], "MKNOD", *words[3:]] if is_named else words


class ChangelogLine(str):
    """Keeps the tab, carriage return or other white space in which a file name may end."""

    def strip(self, chars: str | None = " \n", /) -> str:
        return super().strip(chars)


def install(brick: Brick, written: set[str]) -> None:
    class ChangelogFile(io.TextIOWrapper):
        """Reads and writes gsyncd's lists of changes without altering the file names in them."""

        def __init__(self, path: str, mode: str) -> None:
            file: Any = open(path, f"{mode}b")  # noqa: SIM115
            super().__init__(file, "utf-8", "surrogateescape", newline="\n")

        def readlines(self, hint: int = -1, /) -> list[str]:  # type: ignore[override]
            lines = (line.removesuffix("\n") for line in super().readlines(hint))
            return list(map(ChangelogLine, complete(brick, lines, written)))

    def with_special_files(
        is_sticky: Callable[..., bool], crawler: Any, path: str, mode: int
    ) -> bool:
        """Add the pipes, sockets and devices that a full crawl passes over."""
        if stat.S_IFMT(mode) not in (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK):
            gfid, (parent, name) = brick.gfid_at(path), os.path.split(path)
            if gfid and (status := brick.status(gfid)):
                line = creation(gfid, status, f"{brick.gfid_at(parent)}/{name}")
                crawler.write_entry_change("E", line.split(" ")[1:])
                crawler.counter = (
                    crawler.counter or 1
                )  # It discards a list that it counts as empty.
        return is_sticky(crawler, path, mode)

    vars(import_module("primary"))["open"] = ChangelogFile
    patches.wrap("primary.GPrimaryXsyncMixin.is_sticky", with_special_files)
