"""Reads kept files from any brick of a volume, through the daemon. This module blocks."""

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, Protocol

from gd2raft.core import model
from gd2raft.features.kept import fragments, items
from gd2raft.features.kept.items import Node, Piece
from gd2raft.features.kept.queries import Chunk, Nodes, Reading, Walking

Reader = Callable[[int, int], bytes | int]
"""Takes an offset and a size. Returns at most that much data, or the length of a hole."""


class NotRestorable(Exception):
    """The text says why a file cannot be restored."""


class Interrupted(Exception):
    """The restore cannot continue. The text says why."""


class Copy(NamedTuple):
    brick: str
    node: Node


class Chosen(NamedTuple):
    """The copy to restore. `rivals` are the ids of the bricks whose copies look different."""

    copy: Copy
    read: Reader
    rivals: list[str]


class Daemon(Protocol):
    """The connection to the daemon. Both methods raise Interrupted if the restore must stop."""

    def ask[R](self, query: Walking | Reading, reply: type[R]) -> R: ...

    def check_wanted(self) -> None: ...


class Sources:
    """`preferred` is the id of the brick that the user chose, or ""."""

    def __init__(
        self, daemon: Daemon, volume: model.Volume, names: dict[str, str], preferred: str
    ) -> None:
        self.volume = volume
        self.names = names
        self.preferred = preferred
        self.check_wanted = daemon.check_wanted
        self._ask = daemon.ask
        self._places = {
            brick.id: (number, position)
            for number, subvol in enumerate(volume.subvols)
            for position, brick in enumerate(subvol.bricks)
        }

    def walk(self, piece: Piece) -> Iterator[Copy]:
        """Yield a whole piece, and everything below it if it is a directory."""
        top = f"{piece.run}/{piece.place}"
        after = ""
        more = True
        while more:
            page = self._ask(Walking(piece.brick, top, after), Nodes)
            yield from (Copy(piece.brick, node) for node in page.nodes)
            after = page.nodes[-1].path if page.nodes else ""
            more = page.more

    def reader(self, brick: str, path: str) -> Reader:
        def read(offset: int, size: int) -> bytes | int:
            chunk = self._ask(Reading(brick, path, offset, size), Chunk)
            return chunk.hole or chunk.data

        return read

    def choose(self, copies: Sequence[Copy]) -> Chosen:
        """Choose among the copies of one file: the preferred brick's, or the newest with data."""
        ranked = sorted(copies, key=self._rank, reverse=True)
        whole = [copy for copy in ranked if copy.node.kind in items.WHOLE]
        if not whole:
            return self._decoded([copy for copy in ranked if copy.node.kind == "fragment"])
        best = whole[0]
        rivals = [copy.brick for copy in whole if _looks(copy.node) != _looks(best.node)]
        return Chosen(best, self.reader(best.brick, best.node.path), rivals)

    def _rank(self, copy: Copy) -> tuple[bool, bool, int, int]:
        modified_ns = copy.node.times_ns[1] if copy.node.times_ns else 0
        return copy.brick == self.preferred, copy.node.length > 0, modified_ns, copy.node.length

    def _decoded(self, copies: Sequence[Copy]) -> Chosen:
        if not copies:
            raise NotRestorable("only an arbiter's copy or a link file was kept")
        # Fragments of different versions would decode to bytes that the file never had.
        versions: dict[tuple[int, str, int], dict[int, Copy]] = {}
        for copy in copies:
            number, position = self._places[copy.brick]
            version = number, copy.node.version, copy.node.length
            versions.setdefault(version, {}).setdefault(position, copy)
        best = max(versions.values(), key=len)
        needed = self.volume.subvols[0].data_count
        if len(best) < needed:
            raise NotRestorable(items.too_few_fragments(len(best), needed))
        used = list(best.items())[:needed]
        readers = {position: self.reader(copy.brick, copy.node.path) for position, copy in used}
        return Chosen(used[0][1], lambda offset, size: _decode(readers, offset, size), [])


def _looks(node: Node) -> tuple[object, ...]:
    if node.kind == "directory":
        return (node.kind,)
    return node.kind, node.length, node.target, node.times_ns and node.times_ns[1]


def _decode(readers: dict[int, Reader], offset: int, size: int) -> bytes | int:
    stripe = fragments.CHUNK_BYTES * len(readers)
    first, skipped = divmod(offset, stripe)
    stripes = (skipped + size + stripe - 1) // stripe
    length = stripes * fragments.CHUNK_BYTES
    parts = {
        position: read(first * fragments.CHUNK_BYTES, length) for position, read in readers.items()
    }
    holes = [part for part in parts.values() if isinstance(part, int)]
    if len(holes) == len(parts):
        return min(holes) // fragments.CHUNK_BYTES * stripe - skipped
    padded = {}
    for position, part in parts.items():
        data = b"" if isinstance(part, int) else part
        padded[position] = data.ljust(length, b"\0")
    decoded = fragments.decode(padded)
    return decoded[skipped : skipped + size]
