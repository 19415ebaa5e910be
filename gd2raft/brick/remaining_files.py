"""Searches a brick for the files that a migration has left, ignoring link files. This blocks.

A pass first visits all names. A client can rename a directory so that the pass misses it. Each file
also has a handle in .glusterfs that no rename moves, so the pass then visits the handles, and
another pass follows if one belongs to an unseen file.

A file that appears later changes the directory of its handle. A search that has ended is therefore
brought up to date by reading only the changed ones among these directories.
"""

import errno
import functools
import os
import stat
import time
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Literal

import msgspec
from msgspec.structs import replace

from gd2raft.brick import walker
from gd2raft.brick.marks import LINK_TO
from gd2raft.brick.tree import handle_directories

PASSES_MAX = 5
"""After this many passes, it stays unknown whether a file without a visible name is in use."""
DEBRIS_MAX = 10_000
"""The position must fit into one value of the store."""
PIECE_S = 0.5
CLOCK_TOLERANCE_S = 60.0
HANDLES = frozenset(f"{number:02x}" for number in range(256))


class Position(msgspec.Struct, frozen=True):
    """Where a search continues.

    inodes: Those of the brick's root and of its .glusterfs, which identify the directory.
    debris: The inodes of the files whose migration was interrupted, as far as the pass has seen.
    since: The handles that appeared before this time have been visited.
    trash: A checksum of the files in the trash. One that leaves the trash keeps its handle.
    """

    stage: Literal["names", "handles", "changes"] = "names"
    after: str = ""
    passes: int = 1
    inodes: tuple[int, ...] = ()
    debris: frozenset[int] = frozenset()
    since: float = 0.0
    trash: int = 0


@dataclass
class Piece:
    """A part of a search. The caller must judge the `debris` before it relies on `at`.

    The last piece has `found` an ordinary file, says why the result is `unknown`, or has `ended`.
    """

    at: Position
    entries: int = 0
    debris: list[str] = field(default_factory=list)
    found: str | None = None
    unknown: str = ""
    ended: bool = False


def search(brick: str, start: Position) -> Iterator[Piece]:
    """Yield the pieces of the search. Raises OSError."""
    inodes = start.inodes or _inodes(brick)
    work = _Search(brick, Piece(replace(start, inodes=inodes)))
    due = time.monotonic() + PIECE_S
    for _ in work.run():
        piece = work.piece
        is_last = piece.found or piece.unknown or piece.ended
        if is_last or time.monotonic() >= due:
            if _inodes(brick) != inodes:  # A missing disk must not pass for an empty one.
                raise OSError(errno.ESTALE, "the directory was exchanged during the search", brick)
            yield piece
            if is_last:
                return
            work.piece, due = Piece(piece.at), time.monotonic() + PIECE_S


def _inodes(brick: str) -> tuple[int, ...]:
    return os.stat(brick).st_ino, os.stat(f"{brick}/.glusterfs").st_ino


@dataclass
class _Search:
    """Each stage fills `piece`, and yields wherever the search can be interrupted."""

    brick: str
    piece: Piece

    def run(self) -> Iterator[None]:
        while True:
            yield from self._names() if self.piece.at.stage == "names" else self._handles()
            yield

    def _move(self, **fields: object) -> None:
        self.piece.at = replace(self.piece.at, **fields)

    def _names(self) -> Iterator[None]:
        root, after = os.fsencode(self.brick), self.piece.at.after
        for path, is_directory in walker.paths(root, after, skip=walker.skip_metadata_and_trash):
            piece, name = self.piece, path.encode("latin-1")
            for _, info, may_be_debris in _data([] if is_directory else [root + name]):
                if may_be_debris and len(piece.at.debris) < DEBRIS_MAX:
                    piece.debris.append(os.fsdecode(name[1:]))
                    self._move(debris=piece.at.debris | {info.st_ino})
                else:
                    piece.found = os.fsdecode(name[1:])
            piece.entries += 1
            self._move(after=path)
            yield
        self._begin_handles()

    def _begin_handles(self) -> None:
        self._move(stage="handles", after="", since=time.time(), trash=_trash_checksum(self.brick))

    def _handles(self) -> Iterator[None]:
        """Visit all handles, or without an interruption those in directories that have changed."""
        at, began = self.piece.at, time.time()
        only_changes, since = at.stage == "changes", at.since - CLOCK_TOLERANCE_S
        discarded = functools.cache(lambda: _discarded(self.brick))
        for name in handle_directories(self.brick, at.after):
            directory = f"{self.brick}/.glusterfs/{name}"
            if only_changes and os.stat(directory).st_ctime < since:
                continue
            handles = list(_files(directory))
            self.piece.entries += 0 if only_changes else len(handles)
            for handle, info, may_be_debris in _data(handles):
                is_seen = may_be_debris and info.st_ino in at.debris
                # A directory's handle has one link.
                if info.st_nlink > 1 and not is_seen and info.st_ino not in discarded():
                    self._repeat(f"found the name of the file {os.fsdecode(handle)}")
                    return
            if not only_changes:
                self._move(after=name)
                yield
        if not only_changes:
            self._move(stage="changes", after="")
        elif began < since or _trash_checksum(self.brick) != at.trash:
            self._repeat("ended without a change of the trash or the clock")
        else:
            self._move(since=began)
            self.piece.ended = True

    def _repeat(self, goal: str) -> None:
        at = self.piece.at
        self.piece.at = Position(passes=at.passes + 1, inodes=at.inodes)
        if at.passes >= PASSES_MAX:
            self.piece.unknown = f"{PASSES_MAX} searches have not {goal}"


def _discarded(brick: str) -> set[int]:
    """Return the inodes of the files that are in the trash or are being deleted."""
    internal = set(os.listdir(f"{brick}/.glusterfs")) - HANDLES
    places = [f"{brick}/.trashcan", *(f"{brick}/.glusterfs/{name}" for name in internal)]
    return {info.st_ino for place in places for _, info, _ in _data(_files(place))}


def _trash_checksum(brick: str) -> int:
    inodes = sorted(info.st_ino for _, info, _ in _data(_files(f"{brick}/.trashcan")))
    return zlib.crc32(repr(inodes).encode())


def _files(directory: str) -> Iterator[bytes]:
    root = os.fsencode(directory)
    found = walker.paths(root)
    return (root + path.encode("latin-1") for path, is_directory in found if not is_directory)


def _data(files: Iterable[bytes]) -> Iterator[tuple[bytes, os.stat_result, bool]]:
    """Yield each file that is not a link file, its status, and whether it may be debris.

    DHT sets LINK_TO on link files and on both copies of a file that is being migrated.
    """
    for file in files:
        try:
            info = os.lstat(file)
            linked = LINK_TO in os.listxattr(file, follow_symlinks=False)
        except FileNotFoundError, NotADirectoryError:
            continue
        if not (info.st_mode == stat.S_IFREG | stat.S_ISVTX and (linked or not info.st_size)):
            yield file, info, linked or is_stub(info)


def is_stub(info: os.stat_result) -> bool:
    """A user's file can look the same, so only a mount can show that this one is not in use."""
    return info.st_mode == stat.S_IFREG and not info.st_size
