"""Pieces, which are what one brick has kept, and the items that they form. It performs no I/O.

An item is everything that one repair kept of one file: its copies on all bricks, and its shards.
Names on disk are exchanged as latin-1 text, and paths for users in their readable form.
"""

import hashlib
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Literal

import msgspec

from gd2raft.core import model
from gd2raft.core.volumes.brick_layout import KEPT_DAYS
from gd2raft.core.wording import counted

Kind = Literal[
    "directory", "file", "symlink", "special", "fragment", "range", "attributes", "stub", "flags"
]
"""A stub is a file that never has contents: an arbiter's copy, or a link file of distribute."""
WHOLE: tuple[Kind, ...] = ("directory", "file", "symlink", "special")
_LABELS: dict[Kind, str] = {
    "directory": "directory",
    "file": "file",
    "symlink": "symbolic link",
    "special": "special file",
    "fragment": "fragment",
    "range": "ranges",
    "attributes": "attributes",
    "stub": "file without data",
    "flags": "flags",
}


class Node(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A file with the attributes that clients saw.

    path: Its location below .glusterfs/gd2-kept.
    length: Its size. For a fragment, this is the size of the encoded file.
    version: The data version of a fragment.
    block_size, file_size: Set on the first block of a sharded file.
    """

    path: str = ""
    kind: Kind = "file"
    mode: int = 0o100600
    uid: int = 0
    gid: int = 0
    times_ns: tuple[int, int] | None = None
    xattrs: dict[str, bytes] = {}
    length: int = 0
    gfid: str = ""
    target: str = ""
    device: int = 0
    version: str = ""
    block_size: int = 0
    file_size: int = 0


class Piece(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What one repair has kept of one file or shard on one brick.

    item: The id of its item, which every brick derives in the same way.
    run, place: The repair's directory, and the location of the data within that directory.
    path, gfid, block: The user's file, and the number of the shard, or 0.
    size: The bytes that it takes on the disk.
    length: The size that the copy had, or None if that was not recorded.
    modified: The modification time of a whole copy.
    ranges: The start and the end of each kept range.
    via_link: It was the gfid link, and a different file from the one under the name.
    """

    item: str
    brick: str
    run: str
    kind: Kind
    path: str
    at: float
    place: str = ""
    gfid: str = ""
    block: int = 0
    size: int = 0
    length: int | None = None
    modified: float = 0.0
    last: bool = False
    via_link: bool = False
    ranges: tuple[tuple[int, int], ...] = ()
    attributes: Node | None = None

    @property
    def key(self) -> str:
        """Return a text that orders the pieces of a peer."""
        return f"{self.brick} {self.item} {self.block} {self.kind} {self.place}"


def item_id(run: str, identity: str, *, via_link: bool = False) -> str:
    """Return the id for what a repair has kept of a file. `identity` is its gfid or its path."""
    return hashlib.sha256(f"{run}\0{identity}\0{via_link}".encode()).hexdigest()[:12]


class Item(msgspec.Struct, frozen=True):
    id: str
    pieces: list[Piece]

    @property
    def path(self) -> str:
        return min((piece.path for piece in self.pieces), key=lambda p: (p[:1] != "/", p))

    @property
    def last(self) -> bool:
        return any(piece.last for piece in self.pieces)

    @property
    def size(self) -> int:
        return sum(piece.size for piece in self.pieces)

    @property
    def at(self) -> float:
        return min(piece.at for piece in self.pieces)

    @property
    def expires(self) -> float:
        """Return when the item expires, or 0 for a last copy."""
        return 0.0 if self.last else max(piece.at for piece in self.pieces) + KEPT_DAYS * 86400

    @property
    def what(self) -> str:
        """Describe what was kept in a few words."""
        kinds = {piece.kind for piece in self.pieces if not piece.block}
        words = [label for kind, label in _LABELS.items() if kind in kinds][:1]
        if shards := {piece.block for piece in self.pieces} - {0}:
            partly = all(piece.kind == "range" for piece in self.pieces if piece.block)
            count = counted(len(shards), "shard")
            words.append(f"ranges of {count}" if partly else count)
        text = " and ".join(words)
        if all(piece.via_link for piece in self.pieces):
            text += " (gfid link)"
        return text

    @property
    def detail(self) -> str:
        found = next((piece.attributes for piece in self.pieces if piece.attributes), None)
        return summary(found) if found else ""


def summary(node: Node) -> str:
    return f"mode {node.mode & 0o7777:04o} and owner {node.uid}:{node.gid}"


def grouped(pieces: Iterable[Piece]) -> list[Item]:
    by_id: dict[str, list[Piece]] = {}
    for piece in pieces:
        by_id.setdefault(piece.item, []).append(piece)
    return [Item(item, members) for item, members in by_id.items()]


def obstacle(volume: model.Volume, pieces: Sequence[Piece]) -> str:
    """Return why nothing can be restored from these pieces, or "" if something can."""
    kinds = {piece.kind for piece in pieces}
    if kinds.intersection(WHOLE):
        return ""
    if "fragment" in kinds:
        fragments = {(piece.block, piece.brick) for piece in pieces if piece.kind == "fragment"}
        counts = Counter(block for block, _ in fragments)
        kept = max(counts.values())
        needed = volume.subvols[0].data_count
        return "" if kept >= needed else too_few_fragments(kept, needed)
    if "range" in kinds and volume.kind == "disperse":
        return "only ranges of a wrong fragment were kept, and they are not the file's data"
    if kinds.intersection(("range", "attributes")):
        return ""
    if "stub" in kinds:
        return "only an arbiter's copy or a link file was kept, and neither holds any data"
    return "only the file's immutable or append-only flag was kept; set it again with chattr"


def too_few_fragments(kept: int, needed: int) -> str:
    return (
        f"a fragment of a dispersed file is not the file; decoding needs {needed} fragments of "
        f"the same version, and the repair kept {kept}"
    )
