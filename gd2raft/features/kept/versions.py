"""Works out the version of a file that a repair replaced. This module blocks.

The version consists of the kept blocks and ranges. The current file supplies everything else.
"""

import contextlib
import errno
import itertools
import os
import stat
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core.storage.sizes import bytes_of
from gd2raft.core.wording import listed
from gd2raft.features.kept import brick_files, items
from gd2raft.features.kept.items import Node, Piece
from gd2raft.features.kept.sources import Chosen, Copy, NotRestorable, Reader, Sources

SHARD_BYTES = "64MB"
_ABSENT = (errno.ENOENT, errno.ESTALE, errno.ELOOP)


class Segment(NamedTuple):
    """The bytes from `start` to `end` of a block, which begins at `origin` in its file."""

    origin: int
    start: int
    end: int
    read: Reader


class Version(NamedTuple):
    node: Node
    segments: Iterator[Segment]


class Versions:
    """`current` is a mount that shows the blocks of a sharded file as separate files.

    `shards` has the kept shards of all repairs by their file's gfid. `notes` collects the ways in
    which a result may differ from what was replaced.
    """

    def __init__(self, sources: Sources, current: Path, shards: dict[str, list[Piece]]) -> None:
        self._sources = sources
        self._current = current
        self._shards = shards
        self.notes: dict[str, None] = {}

    def note(self, text: str) -> None:
        self.notes[text] = None

    def current_path(self, gfid: str) -> str:
        """Return the exchanged path that a file has now, or "" if that is unknown."""
        with contextlib.suppress(OSError):
            found = os.getxattr(self._current / ".gfid" / gfid, "glusterfs.gfidtopath")
            return found.rstrip(b"\0").decode("latin-1").partition(":/")[0]
        return ""

    def assemble_copies(self, copies: Sequence[Copy], kept_at: float) -> Version:
        """Return the version of a file that was kept as a whole within a directory."""
        first = self._choose(copies)
        return self._assemble(first.copy.node.gfid, first, [], kept_at)

    def assemble_pieces(self, pieces: Sequence[Piece]) -> Version:
        first = self._whole([piece for piece in pieces if not piece.block])
        return self._assemble(pieces[0].gfid, first, pieces, max(piece.at for piece in pieces))

    def _choose(self, copies: Sequence[Copy]) -> Chosen:
        chosen = self._sources.choose(copies)
        self._note_rivals(chosen.copy.brick, chosen.rivals)
        if chosen.copy.node.kind == "fragment":
            self.note("the data was decoded from kept fragments, and could not be verified")
        return chosen

    def _note_rivals(self, used: str, rivals: Sequence[str]) -> None:
        names = self._sources.names
        preferred = self._sources.preferred
        others = sorted({names[brick] for brick in rivals if brick != used})
        if preferred and used != preferred:
            self.note("what the chosen brick has not kept was taken from other bricks")
        elif others and not preferred:
            self.note(
                f"the copy from {names[used]} was used; what {listed(others, 3)} kept may differ, "
                "and --source restores that instead"
            )

    def _whole(self, pieces: Sequence[Piece]) -> Chosen | None:
        """Choose among the whole copies of a block, unless the user prefers a brick's ranges."""
        own = {piece.kind for piece in pieces if piece.brick == self._sources.preferred}
        whole = [piece for piece in pieces if piece.kind not in ("range", "attributes", "flags")]
        if all(piece.kind == "stub" for piece in whole) or own == {"range"}:
            return None
        # If a repair has kept a block twice on a brick, the first copy is the original.
        earliest_first = sorted(whole, key=lambda piece: piece.at)
        by_brick = {piece.brick: piece for piece in reversed(earliest_first)}
        chosen = self._choose([next(self._sources.walk(piece)) for piece in by_brick.values()])
        self._note_rivals(chosen.copy.brick, [p.brick for p in pieces if p.kind == "range"])
        return chosen

    def _ranges(self, pieces: Sequence[Piece]) -> Piece | None:
        found = [piece for piece in pieces if piece.kind == "range"]
        if not found or self._sources.volume.kind == "disperse":
            return None
        best = max(found, key=lambda p: (p.brick == self._sources.preferred, p.size, p.brick))
        self._note_rivals(best.brick, [piece.brick for piece in found])
        return best

    def _assemble(
        self, gfid: str, first: Chosen | None, pieces: Sequence[Piece], kept_at: float
    ) -> Version:
        """Combine the kept pieces with the current file. `first` is a whole copy of block 0."""
        has_kept_shards = any(piece.block for piece in pieces)
        if first is not None and not first.copy.node.block_size and not has_kept_shards:
            everything = Segment(0, 0, first.copy.node.length, first.read)
            return Version(first.copy.node, iter([everything]))
        with self._open(gfid, 0) as descriptor:
            now = None if descriptor is None else brick_files.node_of(descriptor)
        blocks: dict[int, list[Piece]] = {}
        for piece in pieces:
            blocks.setdefault(piece.block, []).append(piece)
        own = set(blocks)
        # The shards of a file that was removed are orphans, which a later repair may have kept.
        if now is None:
            for piece in self._shards.get(gfid, ()):
                if piece.block not in own:
                    blocks.setdefault(piece.block, []).append(piece)
        node = first.copy.node if first else self._attributes(now, blocks)
        if not node.block_size and max(blocks, default=0):
            node = self._guess_shards(node, blocks, has_first=bool(first or now))
        if node.block_size:
            node = replace(node, length=node.file_size)
        elif kept := self._ranges(blocks.get(0, ())):
            ends = (node.length, *(end for _, end in kept.ranges))
            node = replace(node, length=max(ends) if kept.length is None else kept.length)
        return Version(node, self._segments(gfid, node, first, blocks, kept_at))

    def _attributes(self, now: Node | None, blocks: dict[int, list[Piece]]) -> Node:
        """Return the attributes of a file whose first block was not kept as a whole."""
        pieces = sorted(blocks.get(0, ()), key=lambda p: p.brick != self._sources.preferred)
        ranges = self._ranges(pieces)
        pieces = [piece for piece in pieces if ranges is None or piece.brick == ranges.brick]
        kept = next((piece.attributes for piece in pieces if piece.attributes), None)
        has_kept_data = any(piece.place for piece in itertools.chain(*blocks.values()))
        if now is None and not has_kept_data:
            had = f"; it had {items.summary(kept)}" if kept else ""
            raise NotRestorable(f"no data was kept, and there is no regular file to copy{had}")
        if now is None and kept is None:
            self.note("the file's owner and mode are unknown, so only root can read the copy")
        node = now or Node()
        if kept is None:
            return node
        return replace(node, mode=kept.mode, uid=kept.uid, gid=kept.gid, xattrs=kept.xattrs)

    def _guess_shards(self, node: Node, blocks: dict[int, list[Piece]], *, has_first: bool) -> Node:
        option = self._sources.volume.options.get("features.shard-block-size", SHARD_BYTES)
        longest = max(piece.length or 0 for piece in itertools.chain(*blocks.values()))
        block_size = max(bytes_of(option), longest)
        ends = []
        for piece in blocks[max(blocks)]:
            ends.append(piece.length or max((end for _, end in piece.ranges), default=0))
        self.note(
            "the file's size and shard size were not kept, so the copy ends with the last kept "
            f"shard and assumes shards of {block_size >> 20} MiB"
        )
        if not has_first and 0 not in blocks:
            self.note("the file's first block no longer exists, and reads as zeros")
        return replace(node, block_size=block_size, file_size=max(blocks) * block_size + max(ends))

    def _segments(
        self,
        gfid: str,
        node: Node,
        first: Chosen | None,
        blocks: dict[int, list[Piece]],
        kept_at: float,
    ) -> Iterator[Segment]:
        step = node.block_size or node.length or 1
        for block, origin in enumerate(range(0, node.length, step)):
            self._sources.check_wanted()
            pieces = blocks.get(block, [])
            block_length = min(step, node.length - origin)
            try:
                whole = self._whole(pieces) if block else first
            except NotRestorable as error:
                self.note(f"some kept shards were not used: {error}")
                whole = None
            if whole is not None:
                yield Segment(origin, 0, min(block_length, whole.copy.node.length), whole.read)
                continue
            kept = self._ranges(pieces)
            position = 0
            if kept is not None and kept.length is not None:
                block_length = min(block_length, kept.length)
            ranges = kept.ranges if kept else ()
            # The empty range at the end yields the gap after the last kept one.
            for start, end in (*ranges, (block_length, block_length)):
                if position < min(start, block_length):
                    gap = Segment(
                        origin, position, min(start, block_length), lambda offset, size: size
                    )
                    yield from self._read_current(
                        gfid, block, gap, kept_at, partly=kept is not None
                    )
                if kept and start < min(end, block_length):
                    read = self._sources.reader(kept.brick, f"{kept.run}/{kept.place}")
                    yield Segment(origin, start, min(end, block_length), read)
                position = end

    def _read_current(
        self, gfid: str, block: int, gap: Segment, kept_at: float, *, partly: bool
    ) -> Iterator[Segment]:
        with self._open(gfid, block) as descriptor:
            if descriptor is None:
                if partly:
                    self.note("the file no longer exists, so whatever was not kept reads as zeros")
                elif block:
                    self.note("some shards were not found, and read as zeros, as holes do")
                yield gap
                return
            status = os.fstat(descriptor)
            if max(status.st_mtime, status.st_ctime) > kept_at:
                self.note(
                    "the file has changed since the repair, so the copy mixes the kept data with "
                    "newer data"
                )
            yield gap._replace(read=lambda offset, size: os.pread(descriptor, size, offset))

    @contextlib.contextmanager
    def _open(self, gfid: str, block: int) -> Iterator[int | None]:
        """Open a block of the current file, and yield None if there is no such regular file."""
        file = self._current / (f".shard/{gfid}.{block}" if block else f".gfid/{gfid}")
        descriptor = None
        try:
            if len(gfid) == 36 and "/" not in gfid and stat.S_ISREG(os.lstat(file).st_mode):
                descriptor = os.open(file, os.O_RDONLY | os.O_NOFOLLOW)
        except OSError as error:
            if error.errno not in _ABSENT:
                raise
        try:
            yield descriptor
        finally:
            if descriptor is not None:
                os.close(descriptor)
