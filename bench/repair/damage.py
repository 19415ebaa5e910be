"""The faults. Each function damages one place on one brick, and `faults.py` lists them."""

import dataclasses
import os
import random
import stat
import struct
import uuid
from pathlib import Path
from typing import NamedTuple

from bench.repair.history import write
from bench.repair.truth import Truth
from bench.rig.damage import bricks, edits
from bench.rig.damage.bricks import GFID, LINK_TO, SHARDED_SIZE, SHARDS, Brick, Node, read_node
from bench.rig.damage.content import CHUNK, Content

PAGE = 4096


class Hit(NamedTuple):
    truth: Truth
    brick: Brick
    place: str
    draw: random.Random
    """All bricks of one fault draw the same numbers, so they go wrong in the same way."""

    @property
    def file(self) -> Path:
        return self.brick / self.place

    @property
    def sound(self) -> Node:
        return self.truth.sound[self.brick].names[self.place]

    @property
    def earlier(self) -> Node:
        if (node := self.truth.earlier[self.brick].names.get(self.place)) is None:
            raise FileNotFoundError(self.place)
        return node

    @property
    def others(self) -> list[Brick]:
        own = next(each for each in self.truth.sets if self.brick in each)
        return [brick for brick in own if brick != self.brick]

    def some_offset(self) -> int:
        return self.draw.choice(sorted(self.sound.content.chunks))


# Data


def flip(hit: Hit) -> None:
    masks = (hit.draw.randrange(1, 256) for _ in range(4))
    edits.flip(hit.file, hit.some_offset(), masks)


def truncate(hit: Hit) -> None:
    os.truncate(hit.file, hit.draw.choice((0, hit.some_offset(), hit.some_offset() // PAGE * PAGE)))


def zero(hit: Hit) -> None:
    offset = hit.some_offset() // PAGE * PAGE
    write(hit.file, offset, bytes(max(0, min(PAGE, hit.file.stat().st_size - offset))))


def extend(hit: Hit) -> None:
    write(hit.file, hit.file.stat().st_size, hit.draw.randbytes(CHUNK))


def lose_write(hit: Hit) -> None:
    hit.file.stat()
    hit.earlier.content.write(hit.file)


def restore_version(hit: Hit) -> None:
    lose_write(hit)
    edits.set_attributes(hit.file, hit.earlier)


def save_with_editor(hit: Hit) -> None:
    """Replace the name with a new file, as an editor does when it is used on the brick."""
    hit.file.unlink()
    write(hit.file, 0, hit.draw.randbytes(2000))


# Attributes


def chmod(hit: Hit) -> None:
    hit.file.chmod(hit.draw.choice((0o700, 0o777, 0o750)))


def chown(hit: Hit) -> None:
    os.chown(hit.file, hit.draw.randrange(1, 99), hit.draw.randrange(99), follow_symlinks=False)


def change_xattr(hit: Hit) -> None:
    if "user.colour" in hit.sound.xattrs and hit.draw.random() < 0.5:
        edits.remove_xattrs(hit.file, "user.colour")
    else:
        edits.set_xattr(hit.file, "user.colour", hit.draw.choice((b"red", b"black")))


# Names and identities


def remove(hit: Hit) -> None:
    edits.remove(hit.brick, hit.place)


def remove_name(hit: Hit) -> None:
    edits.remove(hit.brick, hit.place, with_handles=False)


def remove_handle(hit: Hit) -> None:
    edits.unlink_handle(hit.brick, hit.place)


def separate_handle(hit: Hit) -> None:
    edits.separate(hit.brick.handle(hit.sound.gfid))


def stale_name(hit: Hit) -> None:
    """Leave the file as clients do who write to a brick that was copied without hard links."""
    separate_handle(hit)
    lose_write(hit)


def stale_handle(hit: Hit) -> None:
    separate_handle(hit)
    hit.earlier.content.write(hit.brick.handle(hit.sound.gfid))


def change_gfid(hit: Hit) -> None:
    edits.set_xattr(hit.file, GFID, hit.draw.randbytes(16))


def change_gfid_and_handle(hit: Hit) -> None:
    remove_handle(hit)
    change_gfid(hit)
    for place in edits.subtree(hit.brick, hit.place):
        if place == hit.place or edits.is_directory(hit.brick / place):
            edits.link_handle(hit.brick, place)


def lose_gfid(hit: Hit) -> None:
    edits.remove_xattrs(hit.file, GFID)


def lose_change(hit: Hit) -> None:
    """Undo a create, an unlink, a rename or a link of the history."""
    change = next(each for each in hit.truth.changes if hit.place in each.paths)
    brick, earlier = hit.brick, hit.truth.earlier[hit.brick].names
    if change.kind == "rename_directory":
        _move(hit._replace(place=change.paths[1]), change.paths[0], with_handle=True)
        return
    for path in change.paths:
        if os.path.lexists(brick / path):
            edits.remove(brick, path, with_handles=change.kind != "rename" or path not in earlier)
        if path in earlier:
            edits.put_back(brick, path, earlier[path])
    for path, node in earlier.items():  # Each file records its names.
        if change.kind in ("rename", "link") and path.endswith(f"/{change.kind}"):
            edits.remove_xattrs(brick / path, "trusted.gfid2path.")
            for name in (name for name in node.xattrs if name.startswith("trusted.gfid2path.")):
                edits.set_xattr(brick / path, name, node.xattrs[name])


def rename_directory(hit: Hit) -> None:
    _move(hit, f"{hit.place}.moved", with_handle=hit.draw.random() < 0.5)


def _move(hit: Hit, new: str, *, with_handle: bool) -> None:
    hit.file.rename(hit.brick / new)
    hit.truth.aliases[new] = hit.place
    if with_handle:
        edits.link_handle(hit.brick, new)


# Marks


def _accuse(hit: Hit, accused: list[Brick], counters: tuple[int, int, int]) -> None:
    for brick in accused:
        edits.accuse(hit.file, hit.truth.volume, brick, counters)


def forge_mark(hit: Hit) -> None:
    of_contents = edits.ENTRIES if hit.sound.is_directory else edits.DATA
    accused = hit.draw.sample(hit.others, hit.draw.randint(1, len(hit.others)))
    _accuse(hit, accused, hit.draw.choice((of_contents, of_contents, edits.METADATA)))


def forge_listed_mark(hit: Hit) -> None:
    forge_mark(hit)
    edits.list_for_heal(hit.brick, hit.sound.gfid)


def split_brain(hit: Hit) -> None:
    _accuse(hit, hit.others, edits.DATA)
    edits.list_for_heal(hit.brick, hit.sound.gfid)
    if not hit.brick.arbiter and hit.brick.number % 2 == hit.draw.randrange(2):
        flip(hit._replace(draw=random.Random(hit.draw.random() + hit.brick.number)))


def mark_dirty(hit: Hit) -> None:
    if hit.truth.layout.data_bricks:
        edits.mark_dirty_fragment(hit.file)
    else:
        edits.mark_dirty_replica(hit.file)


def change_version(hit: Hit) -> None:
    data, metadata = struct.unpack(">QQ", hit.sound.xattrs.get(bricks.EC_VERSION, bytes(16)))
    step = hit.draw.choice((-1, 1)) if data and metadata else 1
    edits.set_xattr(hit.file, bricks.EC_VERSION, struct.pack(">QQ", data + step, metadata + step))


def mark_bad(hit: Hit) -> None:
    edits.mark_bad(hit.file)


def rot(hit: Hit) -> None:
    flip(hit)
    mark_bad(hit)


# Shards


def lose_sharded_size(hit: Hit) -> None:
    edits.set_xattr(hit.file, SHARDED_SIZE, hit.earlier.xattrs[SHARDED_SIZE])


def lose_append(hit: Hit) -> None:
    """Return a sharded file's size and this brick's shards to their earlier state."""
    lose_sharded_size(hit)
    for place in hit.truth.places(hit.place)[1:]:
        if (hit.brick / place).exists():
            existed = place in hit.truth.earlier[hit.brick].names
            (lose_write if existed else remove)(hit._replace(place=place))


def orphan_shard(hit: Hit) -> None:
    place = f"{SHARDS}/{uuid.UUID(bytes=hit.draw.randbytes(16))}.1"
    kept = {name: value for name, value in hit.sound.xattrs.items() if ".ec." in name}
    xattrs = kept | {GFID: hit.draw.randbytes(16)}
    content = Content.of(hit.draw.randbytes(min(hit.sound.content.size, PAGE)))
    edits.put_back(hit.brick, place, Node(hit.sound.mode, content, xattrs))


# The distribute layer


def lose_layout(hit: Hit) -> None:
    edits.remove_xattrs(hit.file, "trusted.glusterfs.dht")


def overlap_layout(hit: Hit) -> None:
    start, end = sorted(hit.draw.getrandbits(32) for _ in range(2))
    edits.set_xattr(hit.file, "trusted.glusterfs.dht", struct.pack(">IIII", 1, 0, start, end))


def _link_file(hit: Hit, gfid: bytes) -> Node:
    """Return a link file that points to the other one of two sets."""
    layout = hit.truth.layout
    other = 1 - hit.brick.number // layout.width
    target = f"{hit.truth.volume}-{'replicate' if layout.redundant else 'client'}-{other}"
    return edits.link_file(gfid, target)


def stale_link_file(hit: Hit) -> None:
    edits.put_back(hit.brick, f"{hit.place}/stale", _link_file(hit, hit.draw.randbytes(16)))


def mismatched_link_file(hit: Hit) -> None:
    across = hit._replace(brick=_across(hit))
    if os.path.lexists(across.file):
        remove(across)
    edits.put_back(across.brick, hit.place, _link_file(across, hit.draw.randbytes(16)))


def remove_link_file(hit: Hit) -> None:
    across = hit._replace(brick=_across(hit))
    if read_node(across.file).is_pointer:
        remove(across)


def data_in_link_file(hit: Hit) -> None:
    """Leave the data in a link file, as a migration does that loses its last change of mode."""
    edits.set_xattr(hit.file, LINK_TO, _link_file(hit, b"").xattrs[LINK_TO])
    hit.file.chmod(stat.S_ISVTX)


def duplicate(hit: Hit) -> None:
    """Leave the file in both sets, as a migration does that loses the removal of its source."""
    across = hit._replace(brick=_across(hit))
    if os.path.lexists(across.file):
        remove(across)
    edits.put_back(across.brick, hit.place, hit.sound)


def _across(hit: Hit) -> Brick:
    everyone = list(hit.truth.sound)
    return everyone[(hit.brick.number + hit.truth.layout.width) % len(everyone)]


# Administrators' mistakes


def _adopt(hit: Hit, top: str) -> None:
    for path in edits.subtree(hit.brick, top):
        node = bricks.read_node(hit.brick / path)
        hit.truth.tree[path] = dataclasses.replace(node, inode=-len(hit.truth.tree))
        hit.truth.foreign.add(path)


def _new_name(hit: Hit, directory: str) -> str:
    return f"{directory.rstrip('/')}/foreign{hit.draw.randrange(10**6)}"


def write_file(hit: Hit) -> None:
    write(hit.brick / (path := _new_name(hit, hit.place)), 0, hit.draw.randbytes(3000))
    _adopt(hit, path)


def write_tree(hit: Hit) -> None:
    (top := hit.brick / (path := _new_name(hit, hit.place))).mkdir()
    (top / "inner").mkdir()
    for name in ("file", "inner/file"):
        write(top / name, 0, hit.draw.randbytes(3000))
    (top / "symlink").symlink_to("file")
    _adopt(hit, path)


def copy_file(hit: Hit) -> None:
    """Do what `cp -a` does, which also copies the gfid."""
    path = _new_name(hit, bricks.parent_of(hit.place))
    edits.create(hit.brick / path, node := bricks.read_node(hit.file))
    if not _is_first_block(node):
        _adopt(hit, path)


def _is_first_block(node: bricks.Node) -> bool:
    return max(node.sizes) > node.content.size


def copy_directory(hit: Hit) -> None:
    """The copies are new files. A fragment, a first block or an arbiter's copy is no true file."""
    new, is_whole = f"{hit.place}.copy", not (hit.truth.layout.data_bricks or hit.brick.arbiter)
    for place in edits.subtree(hit.brick, hit.place):
        copy = new + place.removeprefix(hit.place)
        edits.create(hit.brick / copy, node := bricks.read_node(hit.brick / place))
        if is_whole and not (node.is_link_file or _is_first_block(node)):
            _adopt(hit, copy)


def copy_without_hard_links(hit: Hit) -> None:
    """Leave the brick as `rsync -aAX` does."""
    for place, node in bricks.read_tree(hit.brick.root).items():
        if not node.is_directory:
            edits.separate(hit.brick / place)


def copy_without_xattrs(hit: Hit) -> None:
    """Leave a subtree as it is after it was restored with `rsync -a`."""
    for place in edits.subtree(hit.brick, hit.place):
        if not edits.is_directory(file := hit.brick / place):
            edits.separate(file)
        for prefix in ("trusted.", "user."):
            edits.remove_xattrs(file, prefix)
