"""Decides whether the true contents of a file could be assembled from the bricks.

The files hold random bytes, so a chunk is recognised by its offset and its value, under any name.
"""

from collections import defaultdict
from collections.abc import Iterator

from bench.integrity.fragments import encode
from bench.repair.layouts import SHARD_BYTES
from bench.repair.truth import Truth
from bench.rig.damage.bricks import State
from bench.rig.damage.content import CHUNK, Content

Piece = tuple[int, bytes]


class Stock:
    """All chunks on the bricks. Kept copies are included only on request."""

    def __init__(self, truth: Truth, state: State, *, with_kept: bool = False) -> None:
        self._layout = truth.layout
        self._positions: dict[Piece, set[int]] = defaultdict(set)
        self._sharded_sizes: set[int] = set()
        for brick, image in state.items():
            kept = image.kept if with_kept else ()
            nodes = (*image.names.values(), *image.nameless().values(), *kept)
            for node in nodes:
                for piece in node.content.chunks.items():
                    self._positions[piece].add(brick.number % truth.layout.width)
                if not brick.arbiter:
                    self._sharded_sizes.add(node.sizes[1])

    def has_chunks(self, content: Content) -> bool:
        return all(count >= (self._layout.data_bricks or 1) for count in self._counts(content))

    def has(self, content: Content) -> bool:
        """Clients see no more of a sharded file than its recorded size, so that is needed too."""
        needs_size = self._layout.sharded and content.size > SHARD_BYTES
        return self.has_chunks(content) and (not needs_size or content.size in self._sharded_sizes)

    def has_all_fragments(self, content: Content) -> bool:
        return all(count == self._layout.width for count in self._intact_fragments(content))

    def _counts(self, content: Content) -> Iterator[int]:
        """Yield the number of intact copies of each chunk, or of fragments of each stripe."""
        found = [
            (self._in_shard(at), data) in self._positions for at, data in content.chunks.items()
        ]
        if all(found):  # A file that was written into a dispersed volume's brick is not encoded.
            yield self._layout.width
        elif self._layout.data_bricks:
            yield from self._intact_fragments(content)
        else:
            yield 0

    def _intact_fragments(self, content: Content) -> Iterator[int]:
        needed = self._layout.data_bricks
        stripe = needed * CHUNK
        starts = sorted({offset - offset % stripe for offset in content.chunks})
        offsets = (start + at for start in starts for at in range(0, stripe, CHUNK))
        packed = b"".join(content.chunks.get(at, b"").ljust(CHUNK, b"\0") for at in offsets)
        fragments = encode(packed, needed, self._layout.width)
        for index, start in enumerate(starts):
            chunks = (each[index * CHUNK : (index + 1) * CHUNK].rstrip(b"\0") for each in fragments)
            offset = self._in_shard(start) // needed
            yield sum(
                not chunk or position in self._positions.get((offset, chunk), ())
                for position, chunk in enumerate(chunks)
            )

    def _in_shard(self, offset: int) -> int:
        return offset % SHARD_BYTES if self._layout.sharded else offset
