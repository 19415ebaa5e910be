"""Finds what repairs have kept on a brick. This module blocks, and changes nothing.

The files decide what exists, and the index only describes them. A file that the index does not
explain is listed as a last copy with an unknown path.
"""

import contextlib
import os
import posixpath
import re
import stat
from collections.abc import Iterable, Iterator
from typing import Annotated, NamedTuple

import msgspec
from msgspec.structs import replace

from gd2raft.core.copies.entries import readable, shard_of
from gd2raft.features.kept import brick_files
from gd2raft.features.kept.brick_files import Shelf
from gd2raft.features.kept.items import Kind, Node, Piece, item_id

INDEX = "index"
RANGES = ".ranges"
RANGE_BYTES = 1 << 20
"""0.9.0 kept ranges of this size and no length. A shorter range is therefore the copy's end."""
_GFID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
Bytes = Annotated[int, msgspec.Meta(ge=0, le=1 << 62)]


class Line(msgspec.Struct, frozen=True):
    """A line of the index. `owner` is a shard's file, or UID:GID on a line of attributes."""

    path: str
    kept: str
    gfid: str = ""
    last: bool | None = None
    owner: str = ""
    directory: str = ""
    file: str = ""
    offset: Bytes = 0
    size: Bytes = 0
    length: Bytes | None = None
    mode: str = ""
    xattrs: dict[str, str] = {}


class Found(NamedTuple):
    """A piece with its names in the repair's directory, and the positions of its index lines."""

    piece: Piece
    names: tuple[str, ...] = ()
    lines: tuple[tuple[int, int], ...] = ()


Lines = dict[tuple[int, int], Line]
"""Lines by their offset and length in the index."""
_DECODER = msgspec.json.Decoder(Line)


def names_in(directory: bytes) -> list[str]:
    try:
        return sorted(name.decode("latin-1") for name in os.listdir(directory))
    except FileNotFoundError, NotADirectoryError:
        return []


def runs_of(shelf: Shelf) -> list[str]:
    return [run for run in names_in(shelf.at()) if _is_directory(shelf.at(run))]


def fingerprint(shelf: Shelf, runs: Iterable[str]) -> tuple[object, ...]:
    """Return a value that changes when one of these repairs gains or loses a piece."""
    found: list[object] = []
    for path in (shelf.at(run, name) for run in runs for name in ("", INDEX)):
        with contextlib.suppress(FileNotFoundError):
            found.append((path, (status := os.lstat(path)).st_ctime_ns, status.st_size))
    return tuple(found)


def scan(shelf: Shelf, runs: Iterable[str]) -> list[Found]:
    return [found for run in runs for found in _Run(shelf, run).pieces()]


def _is_directory(path: bytes) -> bool:
    return os.path.isdir(path) and not os.path.islink(path)


class _Run:
    def __init__(self, shelf: Shelf, name: str) -> None:
        self._shelf = shelf
        self._name = name
        self._damaged = False
        started = re.match(r"[0-9]{1,10}(?=-)", name)
        self._started = float(started[0]) if started else 0.0

    def pieces(self) -> Iterator[Found]:
        groups: dict[tuple[str, str], Lines] = {}
        for position, line in self._lines():
            subject = line.directory or line.file or line.gfid or line.path
            subject = f"{line.gfid}{RANGES}" if line.kept == "range" and not line.file else subject
            groups.setdefault((line.kept, subject), {})[position] = line
        for name in names_in(self._shelf.at(self._name)):
            with contextlib.suppress(FileNotFoundError):  # A repair or a purge is moving it.
                if name.endswith(RANGES) and not _is_directory(self._at(name)):
                    yield self._ranges(name, groups.pop(("range", name), {}))
                elif name != INDEX:
                    yield from self._files(name, groups.get(("file", name), {}))
        for (kept, _), lines in groups.items():
            if kept == "range" and not any(line.size for line in lines.values()):
                yield self._ranges("", lines)
            elif kept in ("attributes", "flags"):
                yield self._noted("flags" if kept == "flags" else "attributes", lines)

    def _at(self, *names: str) -> bytes:
        return self._shelf.at(self._name, *names)

    def _lines(self) -> Iterator[tuple[tuple[int, int], Line]]:
        offset = 0
        try:
            with open(self._at(INDEX), "rb") as index:
                for text in index:
                    # After a write that was cut short, the next line continues the broken one.
                    start = max(0, text.rfind(b'{"path"'))
                    self._damaged |= bool(text[:start].strip())
                    try:
                        if rest := text[start:].rstrip():
                            yield (offset + start, len(rest)), _DECODER.decode(rest)
                    except ValueError, RecursionError, msgspec.MsgspecError:
                        self._damaged = True
                    offset += len(text)
        except OSError:
            self._damaged = True

    def _piece(self, kind: Kind, line: Line, gfid: str, *, via_link: bool = False) -> Piece:
        path = line.path
        block = 0
        if shard := shard_of(path):
            gfid, block = shard
            path = line.owner if line.owner.startswith("/") else f"<gfid:{gfid}>"
        return Piece(
            item=item_id(self._name, gfid or path, via_link=via_link),
            brick=self._shelf.id,
            run=self._name,
            kind=kind,
            path=path,
            at=self._started or os.lstat(self._at()).st_mtime,
            gfid=gfid,
            block=block,
            last=bool(line.last),
            via_link=via_link,
        )

    def _noted(self, kind: Kind, lines: Lines) -> Found:
        line = next(iter(lines.values()))
        piece = self._piece(kind, line, line.gfid)
        attributes = _attributes(line) if kind == "attributes" else None
        return Found(replace(piece, attributes=attributes), (), tuple(lines))

    def _ranges(self, name: str, lines: Lines) -> Found:
        known = list(lines.values())
        gfid = name.removesuffix(RANGES)
        line = known[0] if known else Line(f"<gfid:{readable(gfid)}>", "range", gfid, last=True)
        piece = self._piece("range", line, line.gfid)
        spans = [(each.offset, each.offset + each.size) for each in known if each.size]
        if name:
            status = os.lstat(self._at(name))
            piece = replace(piece, place=name, at=status.st_mtime, size=status.st_blocks * 512)
            if (self._damaged or not known) and stat.S_ISREG(status.st_mode):
                spans += brick_files.extents(self._shelf, f"{self._name}/{name}")
        ends = [each.length for each in known if each.length is not None]
        ends += (each.offset + each.size for each in known if 0 < each.size < RANGE_BYTES)
        last = piece.last or any(each.last for each in known)
        piece = replace(piece, ranges=_merged(spans), length=next(iter(ends), None), last=last)
        return Found(piece, (name,) if name else (), tuple(lines))

    def _files(self, place: str, lines: Lines) -> Iterator[Found]:
        """Yield the file in a directory, and its gfid link if that is a different file."""
        line = next(iter(lines.values()), None)
        kept = os.lstat(self._at(place))
        names = [f"{place}/{name}" for name in names_in(self._at(place))]
        if not stat.S_ISDIR(kept.st_mode):
            names = [place]
        statuses = {name: os.lstat(self._at(name)) for name in names}
        wanted = posixpath.basename(line.path) if line else ""
        names.sort(key=lambda name: _rank(name, statuses[name], wanted))
        while names:
            first = statuses[names[0]]
            is_tree = stat.S_ISDIR(first.st_mode)
            own = [name for name in names if is_tree or statuses[name].st_ino == first.st_ino]
            names = [] if is_tree else [name for name in names if name not in own]
            size = sum(_size(self._at(name), statuses[name]) for name in own)
            piece = replace(self._whole(own[0], line), at=kept.st_mtime, size=size)
            yield Found(piece, tuple(own))

    def _whole(self, place: str, line: Line | None) -> Piece:
        node = brick_files.node_of(self._at(place), self._shelf)
        name = _base(place)
        if line is None:
            shard = f"/.shard/{name}"
            unknown = f"<gfid:{name}>" if _GFID.fullmatch(name) else f"<unknown>/{readable(name)}"
            line = Line(shard if shard_of(shard) else unknown, "file")
        is_link = bool(_GFID.fullmatch(name)) and line.path[:1] == "/" and _base(line.path) != name
        return replace(
            self._piece(node.kind, line, node.gfid, via_link=is_link),
            place=place,
            length=node.file_size if node.block_size else node.length,
            modified=node.times_ns[1] / 1e9 if node.times_ns else 0.0,
            last=line.last is not False,
        )


def _base(path: str) -> str:
    return path.rpartition("/")[2]


def _rank(place: str, status: os.stat_result, wanted: str) -> tuple[bool, ...]:
    """Sort a user's name before the gfid links that were moved with it."""
    name = _base(place)
    return not stat.S_ISDIR(status.st_mode), readable(name) != wanted, bool(_GFID.fullmatch(name))


def _size(path: bytes, status: os.stat_result) -> int:
    """Return the bytes that a tree takes. The names of a file share its bytes equally."""
    total = 0
    waiting = [(path, status)]
    while waiting:
        path, status = waiting.pop()
        if not stat.S_ISDIR(status.st_mode):
            total += status.st_blocks * 512 // max(1, status.st_nlink)
            continue
        total += status.st_blocks * 512
        with contextlib.suppress(OSError), os.scandir(path) as entries:
            waiting += ((entry.path, entry.stat(follow_symlinks=False)) for entry in entries)
    return total


def _merged(spans: Iterable[tuple[int, int]]) -> tuple[tuple[int, int], ...]:
    """
    >>> _merged([(4, 6), (0, 2), (2, 3), (0, 2)])
    ((0, 3), (4, 6))
    """
    found: list[tuple[int, int]] = []
    for start, end in sorted(spans):
        if found and start <= found[-1][1]:
            start = found[-1][0]
            end = max(end, found.pop()[1])
        found.append((start, end))
    return tuple(found)


def _attributes(line: Line) -> Node | None:
    try:
        uid, gid = map(int, line.owner.split(":"))
        xattrs = {
            name.encode(errors="surrogateescape").decode("latin-1"): bytes.fromhex(value)
            for name, value in line.xattrs.items()
            if brick_files.is_visible(name)
        }
        return Node(mode=stat.S_IFREG | int(line.mode, 8), uid=uid, gid=gid, xattrs=xattrs)
    except ValueError:
        return None
