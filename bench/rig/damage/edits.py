"""Changes one brick behind GlusterFS's back. `bench repair` and the tests plant damage with these."""

import contextlib
import os
import stat
import struct
import uuid
from collections.abc import Iterable
from pathlib import Path

from bench.rig.damage.bricks import BAD_FILE, GFID, LINK_TO, Brick, Node, parent_of, read_node

AFR_DIRTY, EC_DIRTY = "trusted.afr.dirty", "trusted.ec.dirty"
DATA, METADATA, ENTRIES = (1, 0, 0), (0, 1, 0), (0, 0, 1)
"""The counters with which a replica records one change of that kind."""


def gfid_of(file: Path) -> str:
    return str(uuid.UUID(bytes=os.getxattr(file, GFID, follow_symlinks=False)))


def _gfid_if_any(file: Path) -> str:
    """Return "" if earlier damage has removed the file or its gfid."""
    with contextlib.suppress(OSError):
        return gfid_of(file)
    return ""


def flip(file: Path, offset: int, masks: Iterable[int] = (0x5A,) * 4) -> None:
    """Change up to four bytes without changing the size."""
    with file.open("r+b") as opened:
        opened.seek(offset)
        changed = bytes(byte ^ mask for byte, mask in zip(opened.read(4), masks, strict=False))
        opened.seek(offset)
        opened.write(changed)


def accuse(file: Path, volume: str, brick: Brick, counters: tuple[int, int, int] = DATA) -> None:
    """Mark a replica as if it had taken a change that `brick` has missed."""
    set_xattr(file, f"trusted.afr.{volume}-client-{brick.number}", struct.pack(">III", *counters))


def mark_dirty_replica(file: Path) -> None:
    set_xattr(file, AFR_DIRTY, struct.pack(">III", *DATA))


def mark_dirty_fragment(file: Path, count: int = 1) -> None:
    set_xattr(file, EC_DIRTY, struct.pack(">QQ", count, count))


def mark_bad(file: Path) -> None:
    """Mark a copy as the scrubber does."""
    set_xattr(file, BAD_FILE, b"1\0")


def list_for_heal(brick: Brick, gfid: str) -> None:
    (brick / f".glusterfs/indices/xattrop/{gfid}").touch()


def link_file(gfid: bytes, target: str) -> Node:
    """Return a link file of the distribute layer that points to the xlator `target`."""
    return Node(stat.S_IFREG | stat.S_ISVTX, xattrs={GFID: gfid, LINK_TO: f"{target}\0".encode()})


def set_xattr(file: Path, name: str, value: bytes) -> None:
    os.setxattr(file, name, value, follow_symlinks=False)


def remove_xattrs(file: Path, prefix: str) -> None:
    for name in os.listxattr(file, follow_symlinks=False):
        if name == prefix or (prefix.endswith(".") and name.startswith(prefix)):
            os.removexattr(file, name, follow_symlinks=False)


def is_directory(file: Path) -> bool:
    return stat.S_ISDIR(file.lstat().st_mode)


def subtree(brick: Brick, place: str) -> list[str]:
    """Return a place and everything below it, with parents first."""
    names = sorted(os.listdir(brick / place)) if is_directory(brick / place) else []
    return [place, *(below for name in names for below in subtree(brick, f"{place}/{name}"))]


def link_handle(brick: Brick, place: str) -> None:
    if not (gfid := _gfid_if_any(brick / place)):
        return
    handle = brick.handle(gfid)
    handle.parent.mkdir(parents=True, exist_ok=True)
    handle.unlink(missing_ok=True)
    if is_directory(brick / place):
        parent = _gfid_if_any(brick / parent_of(place))
        handle.symlink_to(f"../../{parent[:2]}/{parent[2:4]}/{parent}/{os.path.basename(place)}")
    else:
        os.link(brick / place, handle, follow_symlinks=False)


def unlink_handle(brick: Brick, place: str) -> None:
    if gfid := _gfid_if_any(brick / place):
        brick.handle(gfid).unlink(missing_ok=True)


def remove(brick: Brick, place: str, *, with_handles: bool = True) -> None:
    """Remove a subtree. A file that has another name keeps its link in `.glusterfs`."""
    for each in reversed(subtree(brick, place)):
        file = brick / each
        if with_handles and (is_directory(file) or file.lstat().st_nlink <= 2):
            unlink_handle(brick, each)
        file.rmdir() if is_directory(file) else file.unlink()


def set_attributes(file: Path, node: Node) -> None:
    for prefix in ("user.", "trusted."):
        remove_xattrs(file, prefix)
    for name, value in node.xattrs.items():
        set_xattr(file, name, value)
    os.chown(file, *node.owner, follow_symlinks=False)
    if not stat.S_ISLNK(node.mode):
        file.chmod(stat.S_IMODE(node.mode))


def create(file: Path, node: Node) -> None:
    if node.is_directory:
        file.mkdir()
    elif node.is_file:
        node.content.write(file)
    else:
        file.symlink_to(os.fsdecode(node.content.chunks[0]))
    set_attributes(file, node)


def separate(file: Path) -> None:
    """Replace one hard link with a copy that has the same attributes and times."""
    node, status = read_node(file), file.lstat()
    file.unlink()
    create(file, node)
    os.utime(file, ns=(status.st_atime_ns, status.st_mtime_ns), follow_symlinks=False)


def put_back(brick: Brick, place: str, node: Node) -> None:
    """Give an earlier file its name again, as a hard link if the brick still has that file."""
    if not node.is_directory and os.path.lexists(handle := brick.handle(node.gfid)):
        os.link(handle, brick / place, follow_symlinks=False)
    else:
        create(brick / place, node)
        link_handle(brick, place)
