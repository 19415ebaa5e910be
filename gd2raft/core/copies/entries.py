"""What one brick holds under a name, and the shape of the set that the brick belongs to.

File names can be any bytes, so paths are exchanged as Latin-1 text. They begin with a slash.
"""

import re
import stat
from typing import Literal

import msgspec

from gd2raft.core import model

RANGE_BYTES = 1 << 20
"""Contents are compared in ranges of this size."""
BEING_HEALED = 1 << 62
"""The bit that is set in a fragment's data version while it is being rebuilt."""
CHUNK_BYTES = 512
"""The unit in which fragments are encoded, and in which zeros are counted."""
UNREADABLE = "!"
"""The digest of a range that the disk cannot read."""
DATA, METADATA, NAMES = range(3)
"""The positions of the three counters in a pending mark."""
DIRTY = "dirty"
"""The mark of a change that is in progress or that missed an unnamed brick."""
MOVING = stat.S_ISGID | stat.S_ISVTX
"""A migration sets these bits on its source, so that clients also write to the target."""
_SHARD = re.compile(r"/\.shard/([0-9a-f-]{36})\.([0-9]+)")

Fault = Literal["", "no-handle", "other-handle", "bad-file"]
Twin = Literal["", "empty", "filled"]
Marks = dict[str, tuple[int, int, int]]


class Entry(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One brick's copy of a file or directory, without anything that may differ between copies.

    gfid: Empty for a file that GlusterFS did not create.
    size: 0 for a directory.
    attributes: A digest of the owner and of the extended attributes that clients can see.
    version: The versions and the size that a dispersed volume records on a fragment.
    digest: In a deep check, the digest of a file of at most one range, or of a link's target.
    placement: The subvolume that a link file points to, or a directory's hash range in hex.
    accuses: Whether the copy has marked another one for self-heal.
    miscounted: In a listing, whether quota's counts of a directory look wrong.
    needs_link: In a listing, whether clients find the file only through a link file in another set.
    directory_version: In a listing, the versions that a dispersed volume records on a directory.
    encoding: How a fragment is encoded, or None for a replica and from a daemon before 1.0.0.
    """

    path: str
    mode: int
    gfid: str = ""
    size: int = 0
    attributes: str = ""
    version: str = ""
    digest: str = ""
    placement: str = ""
    fault: Fault = ""
    accuses: bool = False
    encoding: str | None = None
    miscounted: bool = False
    needs_link: bool = False
    directory_version: str = ""

    @property
    def identity(self) -> tuple[int, str]:
        return stat.S_IFMT(self.mode), self.gfid

    @property
    def is_directory(self) -> bool:
        return stat.S_ISDIR(self.mode)

    @property
    def is_regular(self) -> bool:
        return stat.S_ISREG(self.mode)

    @property
    def is_link_file(self) -> bool:
        """Whether this is a pointer of the distribute layer to a file in another subvolume."""
        return self.mode == stat.S_IFREG | stat.S_ISVTX and bool(self.placement)

    @property
    def has_lost_mode(self) -> bool:
        """Whether a file with data has the mode of a link file, as after it was moved twice."""
        return self.mode == stat.S_IFREG | stat.S_ISVTX and self.size > 0 and not self.placement


class Look(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Everything that one brick knows about a path.

    If a name and its link in .glusterfs are separate files, this describes the link, because clients
    read and write that one.

    parent: The gfid of the directory, or "" if the brick lacks it.
    marks, parent_marks: The pending marks that are not zero, by client name or DIRTY.
    indexed, parent_indexed: Whether self-heal has the file or its directory on its list.
    served: Whether the file shows traces of GlusterFS, even if it has no gfid.
    signed: Whether the copy has a bitrot signature, which may be outdated.
    immutable: Whether the file, or its directory if it is missing, has the immutable or the
        append-only flag.
    shards, length: How many further pieces a sharded file can have, and its size for clients.
    by_gfid: Whether the file was found through its link in .glusterfs instead of its name.
    names: How many names the file has on this brick.
    unrecorded: Whether the file has more names than GlusterFS has recorded on it. For a file that
        was found by its name, that name is one of them.
    former_gfid: The gfid under which a file with a wrong gfid is still linked.
    visible: A digest of the attributes of a directory or a moving file, without its placement.
    bypassed: Whether this is a link file in a set in which clients do not look for its name.
    sought: Whether clients look for the name in this set. It is None if they search all sets for a
        name that they do not find, or if that is unknown.
    hashed: Whether the name is missing, although its directory's layout assigns it to this set.
    other_processor: Whether only clients that hash the name in the other way look for it in this
        set (see brick/name_hash.py).
    twin: Whether the brick has the same directory under another name too, and if this one has files.
    name_is_newer: Whether a name that is separate from its link was written after the link.
    name_is_restored: Whether such a name has no gfid, and is not known to hold the link's data.
    directory_version: The versions that a dispersed volume records on a directory.
    allocated, free: The bytes that the file occupies, and those left on the brick.
    """

    entry: Entry | None = None
    parent: str = ""
    parent_version: str = ""
    marks: Marks = {}
    parent_marks: Marks = {}
    indexed: bool = False
    parent_indexed: bool = True
    served: bool = False
    signed: bool = False
    immutable: bool = False
    owner: str = ""
    inode: int = 0
    modified: float = 0.0
    changed_ns: int = 0
    shards: int = 0
    length: int = 0
    by_gfid: bool = False
    names: int = 1
    unrecorded: bool = False
    former_gfid: str = ""
    visible: str = ""
    bypassed: bool = False
    sought: bool | None = None
    hashed: bool = False
    other_processor: bool = False
    twin: Twin = ""
    name_is_newer: bool = False
    name_is_restored: bool = False
    directory_version: str = ""
    allocated: int = 0
    free: int | None = None


class Summed(msgspec.Struct, frozen=True):
    """The SHA-256 of a copy, which is empty until the copy has been read to its end.

    `matches` is None without a current bitrot signature.
    """

    digest: str = ""
    matches: bool | None = None
    bytes_read: int = 0


class SetShape(msgspec.Struct, frozen=True, kw_only=True):
    """A subvolume. Its bricks are identified by their position.

    `clients` has each brick's name in pending marks. `fragments` is the number of bricks that are
    needed to read a dispersed file.
    """

    kind: model.VolumeType
    clients: tuple[str, ...]
    arbiter: int | None = None
    fragments: int = 1

    @property
    def data_bricks(self) -> list[int]:
        return [number for number in range(len(self.clients)) if number != self.arbiter]

    @property
    def is_dispersed(self) -> bool:
        return self.kind == "disperse"

    def quorum(self, *, data: bool = False) -> int:
        """Return how many bricks must agree for a proof. An arbiter has no vote on data."""
        if self.kind == "disperse":
            return self.fragments
        return len(self.data_bricks if data else self.clients) // 2 + 1


def shape_of(volume: model.Volume, bricks: tuple[model.Brick, ...]) -> SetShape:
    arbiters = (n for n, brick in enumerate(bricks) if brick.type is model.BrickType.ARBITER)
    return SetShape(
        kind=volume.kind,
        clients=tuple(map(volume.pending_name, bricks)),
        arbiter=next(arbiters, None),
        fragments=volume.subvols[0].data_count,
    )


def position(path: str) -> str:
    """Return the sort key of a path, which puts a directory right before its contents."""
    return path.replace("/", "\0")


def is_within(path: str, top: str) -> bool:
    """
    >>> is_within("/a/b", "/a"), is_within("/ab", "/a"), is_within("/a", "/")
    (True, False, True)
    """
    return path == top or path.startswith(top.rstrip("/") + "/")


def shard_of(path: str) -> tuple[str, int] | None:
    """Return the gfid of the file that a shard belongs to and its number, if the path is a shard."""
    return (match[1], int(match[2])) if (match := _SHARD.fullmatch(path)) else None


def readable(path: str) -> str:
    r"""Convert a path to the text that users see.

    >>> readable(exchanged("/é")), readable("/\xff")
    ('/é', '/\\xff')
    """
    return path.encode("latin-1").decode(errors="backslashreplace")


def unescaped(path: str) -> str:
    r"""Restore the bytes that `readable` shows as escapes.

    >>> unescaped(exchanged(readable("/\xff\\x41"))) == "/\xff\\x41"
    True
    """
    return re.sub(r"\\x([89a-f][0-9a-f])", lambda match: chr(int(match[1], 16)), path)


def exchanged(text: str) -> str:
    """Convert a path that a user typed to the form in which paths are exchanged."""
    return text.encode(errors="replace").decode("latin-1")
