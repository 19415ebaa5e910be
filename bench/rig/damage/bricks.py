"""Reads bricks and trees into memory, so that every verdict is a pure function."""

import contextlib
import os
import stat
import uuid
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from bench.rig.damage.content import Content

GFID = "trusted.gfid"
LINK_TO = "trusted.glusterfs.dht.linkto"
SHARDED_SIZE = "trusted.glusterfs.shard.file-size"
SIGNATURE, BAD_FILE = "trusted.bit-rot.signature", "trusted.bit-rot.bad-file"
EC_SIZE, EC_VERSION = "trusted.ec.size", "trusted.ec.version"
SHARDS, KEPT = "/.shard", ".glusterfs/gd2-kept"
INTERNAL = ("/.glusterfs", "/.trashcan", "/.shard/.remove_me")
"""The first prefix also covers self-heal's directory of anonymous inodes."""


class Brick(NamedTuple):
    name: str
    root: Path
    number: int
    """The position in the volume, from 0."""
    arbiter: bool = False

    def __truediv__(self, place: str) -> Path:
        return self.root / place.lstrip("/")

    def handle(self, gfid: str) -> Path:
        return self.root / ".glusterfs" / gfid[:2] / gfid[2:4] / gfid

    def __str__(self) -> str:
        return f"brick {self.number}"


@dataclass(frozen=True)
class Node:
    """A file, a directory or a symbolic link, whose target is its content."""

    mode: int
    content: Content = field(default_factory=Content)
    xattrs: dict[str, bytes] = field(default_factory=dict)
    owner: tuple[int, int] = (0, 0)
    inode: int = 0

    @property
    def gfid(self) -> str:
        return str(uuid.UUID(bytes=self.xattrs[GFID])) if GFID in self.xattrs else ""

    @property
    def is_directory(self) -> bool:
        return stat.S_ISDIR(self.mode)

    @property
    def is_file(self) -> bool:
        return stat.S_ISREG(self.mode)

    @property
    def is_link_file(self) -> bool:
        return self.mode == stat.S_IFREG | stat.S_ISVTX and LINK_TO in self.xattrs

    @property
    def is_pointer(self) -> bool:
        """Whether this is a link file without data, which is internal to the distribute layer."""
        return self.is_link_file and not self.content.chunks

    @property
    def attributes(self) -> tuple[object, ...]:
        """What users see of the node apart from its data."""
        users = sorted(item for item in self.xattrs.items() if item[0].startswith("user."))
        return oct(self.mode), self.owner, tuple(users)

    @property
    def sizes(self) -> tuple[int, int, int]:
        """The size on the brick, and the sizes that the shard and disperse layers record."""
        sharded, dispersed = (self.xattrs.get(name, b"")[:8] for name in (SHARDED_SIZE, EC_SIZE))
        return self.content.size, int.from_bytes(sharded), int.from_bytes(dispersed)

    @property
    def data(self) -> tuple[object, ...]:
        return self.sizes, self.content.chunks

    def differences(self, other: Node) -> list[str]:
        aspects = ("gfid", "attributes", "data")
        return [name for name in aspects if getattr(self, name) != getattr(other, name)]


Tree = dict[str, Node]


class Image(NamedTuple):
    """One brick at one moment."""

    names: Tree
    handles: Tree
    """The links in `.glusterfs` by gfid, without those of directories."""
    kept: tuple[Node, ...] = ()

    def entry(self, place: str) -> Node | None:
        node = self.names.get(place)
        return None if node is None or node.is_pointer else node

    def nameless(self) -> Tree:
        inodes = {node.inode for node in self.names.values()}
        return {gfid: node for gfid, node in self.handles.items() if node.inode not in inodes}


State = dict[Brick, Image]


def is_within(path: str, top: str) -> bool:
    return path == top or path.startswith(top.rstrip("/") + "/")


def parent_of(path: str) -> str:
    return os.path.dirname(path)


def read_node(file: str | Path, *, skip_holes: bool = True) -> Node:
    status, content = os.lstat(file), Content()
    if stat.S_ISREG(status.st_mode):
        content = Content.read(file, skip_holes=skip_holes)
    elif stat.S_ISLNK(status.st_mode):
        content = Content.of(os.fsencode(os.readlink(file)))
    xattrs = {}
    for name in os.listxattr(file, follow_symlinks=False):
        with contextlib.suppress(OSError):  # Quota and bitrot change theirs in the background.
            xattrs[name] = os.getxattr(file, name, follow_symlinks=False)
    return Node(status.st_mode, content, xattrs, (status.st_uid, status.st_gid), status.st_ino)


def read_tree(root: Path, top: str = "") -> Tree:
    tree: Tree = {}
    for name in sorted(os.listdir(f"{root}{top}")):
        if not (path := f"{top}/{name}").startswith(INTERNAL):
            with contextlib.suppress(FileNotFoundError):
                tree[path] = read_node(f"{root}{path}")
                if tree[path].is_directory:
                    tree |= read_tree(root, path)
    return tree


def handle_directories(brick: Brick) -> Iterator[str]:
    top = f"{brick.root}/.glusterfs"
    for first in os.listdir(top):
        if len(first) == 2:
            yield from (f"{top}/{first}/{second}" for second in os.listdir(f"{top}/{first}"))


def read_brick(brick: Brick) -> Image:
    names = {"/": read_node(brick.root)} | read_tree(brick.root)
    named = {node.inode: node for node in names.values()}
    handles = {}
    for directory in handle_directories(brick):
        for entry in list(os.scandir(directory)):
            with contextlib.suppress(FileNotFoundError):
                node = named.get(entry.inode()) or read_node(entry.path)
                if node.gfid or node.is_file or node.inode in named:
                    handles[entry.name] = node
    kept = read_tree(brick / KEPT) if (brick / KEPT).is_dir() else {}
    return Image(names, handles, tuple(kept.values()))


def read_state(bricks: Iterable[Brick]) -> State:
    return {brick: read_brick(brick) for brick in bricks}


def listed_for_heal(bricks: Iterable[Brick]) -> list[str]:
    indices = (b / f".glusterfs/indices/{name}" for b in bricks for name in ("xattrop", "dirty"))
    names = (name for index in indices if index.is_dir() for name in os.listdir(index))
    return [name for name in names if not name.startswith(("xattrop-", "dirty-"))]
