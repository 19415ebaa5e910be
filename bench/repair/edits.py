"""Changes one brick behind GlusterFS's back."""

import contextlib
import os
import stat
import uuid
from pathlib import Path

from bench.repair.bricks import GFID, Brick, Node, parent_of, read_node


def gfid_of(file: Path) -> str:
    with contextlib.suppress(OSError):
        return str(uuid.UUID(bytes=os.getxattr(file, GFID, follow_symlinks=False)))
    return ""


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
    if not (gfid := gfid_of(brick / place)):
        return
    handle = brick.handle(gfid)
    handle.parent.mkdir(parents=True, exist_ok=True)
    handle.unlink(missing_ok=True)
    if is_directory(brick / place):
        parent = gfid_of(brick / parent_of(place))
        handle.symlink_to(f"../../{parent[:2]}/{parent[2:4]}/{parent}/{os.path.basename(place)}")
    else:
        os.link(brick / place, handle, follow_symlinks=False)


def unlink_handle(brick: Brick, place: str) -> None:
    if gfid := gfid_of(brick / place):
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
