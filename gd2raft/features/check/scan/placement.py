"""Tells from a directory's hash range whether clients look for a name on this brick."""

from typing import NamedTuple

from gd2raft.brick import name_hash
from gd2raft.brick.shared_attributes import LAYOUT
from gd2raft.brick.tree import Tree, attribute
from gd2raft.features.check.scan.requests import Setup

COMMIT_HASH = "trusted.glusterfs.dht.commithash"


class Placement(NamedTuple):
    """`layout` is empty if it is unknown. If it `is_trusted`, clients search no other set."""

    layout: bytes = b""
    is_trusted: bool = False

    def bypasses(self, name: bytes) -> bool:
        return name_hash.is_elsewhere(name, self.layout)

    def holds(self, name: bytes) -> bool:
        return bool(self.layout) and not self.bypasses(name)

    def seeks(self, name: bytes) -> bool | None:
        return not self.bypasses(name) if self.is_trusted else None

    def suits_other_processor(self, name: bytes) -> bool:
        """Return whether the name belongs here only by the hash of another kind of processor."""
        if name.isascii() or not self.bypasses(name):
            return False
        return not name_hash.is_elsewhere(name, self.layout, other_char=True)


def read_placement(tree: Tree, setup: Setup, directory: int) -> Placement:
    """Read a directory's layout. Clients trust one that carries the volume's commit hash."""
    if not setup.usual_hashes or len(layout := attribute(directory, LAYOUT)) != 16:
        return Placement()
    current = attribute(tree.root, COMMIT_HASH).rstrip(b"\0") or b"0"
    return Placement(layout, setup.trusts_layouts and current == b"%d" % int.from_bytes(layout[:4]))
