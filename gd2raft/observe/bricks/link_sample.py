"""Samples a brick for files whose name and handle in .glusterfs are not one file. This blocks.

Clients write through the handle and often read sizes through the name, so such a brick serves wrong
data. It comes from copying a brick without its hard links, or without .glusterfs. That affects many
files, so a sample is enough. A check finds the single ones.
"""

import contextlib
import itertools
import os
import random
import re
import stat
import time
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Literal, NamedTuple

from gd2raft.core.volumes.brick_layout import handle_of, is_internal

NOTE = ".glusterfs/gd2-broken-links"
"""Lists the files that the last sample found, so that the next one cannot miss them by chance."""
FILES_MAX, DIRECTORIES_MAX, NAMES_MAX, FILES_PER_DIRECTORY = 1000, 2000, 1000, 10
EXAMPLE_MAX = 200
SIDE_S = 2.0
"""The longest search through the names, and again through the handles."""
SETTLED_S = 1.0
"""A file lacks its handle for a moment while it is being created or deleted."""
ENOUGH = 3
"""A crash can leave a file without its handle, which self-heal repairs. This many are no accident."""
_LEVEL = re.compile("[0-9a-f]{2}")

State = Literal["linked", "separate", "missing", "changing"]


class Sample(NamedTuple):
    """`example` is the path of an affected file, or "". `unsure` asks for another sample soon."""

    example: str = ""
    unsure: bool = False


def take(brick: str) -> Sample:
    """Examine a bounded number of files, and stop at the first proof."""
    found: dict[State, list[str]] = {"linked": [], "separate": [], "missing": [], "changing": []}
    noted = _noted(brick)
    for path in itertools.chain(noted, _bounded(_by_name(brick)), _bounded(_by_handle(brick))):
        if (state := _state_of(brick, path)) and path not in found[state]:
            found[state].append(path)
        if found["separate"] or len(found["missing"]) >= ENOUGH:
            break
    broken = found["separate"] or found["missing"]
    if not (found["separate"] or len(broken) >= ENOUGH or noted or not found["linked"]):
        broken = []
    unsure = bool(found["changing"])
    if broken != noted and (broken or not unsure):
        _note(brick, broken)
    example = b"/" + os.fsencode(broken[0]) if broken else b""
    return Sample(example.decode(errors="backslashreplace")[:EXAMPLE_MAX], unsure and not broken)


def _state_of(brick: str, path: str) -> State | None:
    """Examine a file, unless it is gone, has no gfid, or is a link file of the distribute xlator."""
    with contextlib.suppress(OSError, ValueError):
        named = os.lstat(file := f"{brick}/{path}")
        if not stat.S_ISREG(named.st_mode) or stat.S_IMODE(named.st_mode) == stat.S_ISVTX:
            return None
        gfid = uuid.UUID(bytes=os.getxattr(file, "trusted.gfid", follow_symlinks=False))
        try:
            inode = os.lstat(f"{brick}/{handle_of(str(gfid))}").st_ino
        except FileNotFoundError:
            inode = 0
        if inode == named.st_ino:
            return "linked"
        again = os.lstat(file)
        if (again.st_ino, again.st_ctime_ns) != (named.st_ino, named.st_ctime_ns):
            return "changing"
        if inode:
            return "separate"
        return "missing" if abs(time.time() - again.st_ctime) > SETTLED_S else "changing"
    return None


def _bounded(paths: Iterator[str]) -> Iterator[str]:
    """Limit a search, which yields "" whenever it has read a directory."""
    deadline = time.monotonic() + SIDE_S
    timely = itertools.takewhile(lambda _: time.monotonic() < deadline, paths)
    return itertools.islice(filter(None, timely), FILES_MAX)


def _by_name(brick: str) -> Iterator[str]:
    """Yield a few files of many directories, and then their other files.

    It mostly descends, so that it soon reaches the files of a deep tree.
    """
    waiting, others = [""], list[str]()
    for number in range(DIRECTORIES_MAX):
        if not waiting:
            break
        directory = waiting.pop(random.randrange(len(waiting)) if number % 8 == 0 else -1)
        files = []
        for name, is_directory in _listing(f"{brick}/{directory}"):
            if is_directory and (directory or not is_internal(name)):
                waiting.append(f"{directory}{name}/")
            elif not is_directory:
                files.append(directory + name)
        del waiting[:-DIRECTORIES_MAX]
        others += files[FILES_PER_DIRECTORY : FILES_MAX - len(others) + FILES_PER_DIRECTORY]
        yield from ("", *files[:FILES_PER_DIRECTORY])
    yield from others


def _by_handle(brick: str) -> Iterator[str]:
    """Yield the recorded names of handles that have no other link.

    Gfids are random, so this finds a copied part of the brick wherever it is in the tree.
    """
    top, examined = f"{brick}/.glusterfs", 0
    for first in filter(_LEVEL.fullmatch, dict(_listing(top))):
        for second in filter(_LEVEL.fullmatch, dict(_listing(f"{top}/{first}"))):
            yield ""
            examined += 1
            for gfid, _ in _listing(directory := f"{top}/{first}/{second}"):
                yield _name_of_lone_handle(brick, f"{directory}/{gfid}")
                examined += 1
            if examined >= FILES_MAX + DIRECTORIES_MAX:
                return


def _name_of_lone_handle(brick: str, handle: str) -> str:
    with contextlib.suppress(OSError):
        status = os.lstat(handle)
        is_lone = stat.S_ISREG(status.st_mode) and status.st_nlink == 1
        for key in os.listxattr(handle) if is_lone else ():
            if key.startswith("trusted.gfid2path."):
                parent, _, name = os.fsdecode(os.getxattr(handle, key)).rstrip("\0").partition("/")
                directory = os.path.realpath(f"{brick}/{handle_of(parent)}")
                path = os.path.relpath(f"{directory}/{name}", os.path.realpath(brick))
                return "" if path.startswith("../") or is_internal(path.split("/")[0]) else path
    return ""


def _listing(directory: str) -> list[tuple[str, bool]]:
    """Return a directory's first names in random order, and whether each is a directory."""
    found = []
    with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
        descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_NOATIME)
        stack.callback(os.close, descriptor)
        entries = itertools.islice(stack.enter_context(os.scandir(descriptor)), NAMES_MAX)
        found = [(entry.name, entry.is_dir(follow_symlinks=False)) for entry in entries]
    random.shuffle(found)
    return found


def _noted(brick: str) -> list[str]:
    try:
        return [os.fsdecode(path) for path in Path(brick, NOTE).read_bytes().split(b"\0") if path]
    except OSError:
        return []


def _note(brick: str, paths: list[str]) -> None:
    with contextlib.suppress(OSError):  # A full disk only costs the memory of these files.
        if paths:
            Path(brick, NOTE).write_bytes(b"\0".join(map(os.fsencode, paths)))
        else:
            Path(brick, NOTE).unlink()
