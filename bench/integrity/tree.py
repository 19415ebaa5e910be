"""Describes a directory tree. The model, a mount and a brick all use this form."""

import os
import stat
from collections.abc import Iterable
from typing import NamedTuple

ACL = "system.posix_acl_access"


class Entry(NamedTuple):
    inode: int
    """Names with the same number are hard links. Numbers of different trees are unrelated."""
    mode: int
    """The type and the permissions."""
    owner: tuple[int, int] = (0, 0)
    content: bytes = b""
    """The bytes of a file, or the target of a symbolic link."""
    attributes: tuple[tuple[str, bytes], ...] = ()
    """The access ACL and the `user.*` attributes, in sorted order."""
    mtime_s: int | None = None
    """The model knows a time only if the workload set it after the last write."""


Tree = dict[str, Entry]


def read_entry(path: str) -> Entry:
    status = os.lstat(path)
    owner = (status.st_uid, status.st_gid)
    if stat.S_ISLNK(status.st_mode):
        return Entry(status.st_ino, status.st_mode, owner, os.fsencode(os.readlink(path)))
    content = b""
    if stat.S_ISREG(status.st_mode):
        with open(path, "rb") as file:
            content = file.read()
    names = sorted(name for name in os.listxattr(path) if name.startswith("user.") or name == ACL)
    attributes = tuple((name, os.getxattr(path, name)) for name in names)
    return Entry(status.st_ino, status.st_mode, owner, content, attributes, int(status.st_mtime))


def list_names(root: str, skip: tuple[str, ...] = ()) -> set[str]:
    """Return the paths that listings show. A lookup of any other name could make it appear."""
    names = set[str]()
    for directory, subdirectories, files in os.walk(root):
        above = directory.removeprefix(root).lstrip("/")
        subdirectories[:] = [d for d in subdirectories if above or not d.startswith(skip)]
        paths = (os.path.join(above, name) for name in (*subdirectories, *files))
        names.update(path for path in paths if not path.startswith(skip))
    return names


def read_by_name(root: str, paths: Iterable[str]) -> dict[str, bytes | str]:
    """Return the content or the error of each path, without listing any directory."""
    found: dict[str, bytes | str] = {}
    for path in paths:
        try:
            found[path] = read_entry(f"{root}/{path}").content
        except OSError as error:
            found[path] = repr(error.strerror)
    return found


def read_tree(root: str, skip: tuple[str, ...] = ()) -> tuple[Tree, dict[str, str]]:
    """Return the entries below the root, and the error for each one that cannot be read."""
    tree: Tree = {}
    errors: dict[str, str] = {}
    pending = [""]
    while pending:
        path = pending.pop()
        try:
            if path:
                tree[path] = read_entry(f"{root}/{path}")
            if not path or stat.S_ISDIR(tree[path].mode):
                names = [os.path.join(path, name) for name in os.listdir(f"{root}/{path}")]
                errors |= {name: "it is listed twice" for name in names if names.count(name) > 1}
                pending += [name for name in set(names) if not name.startswith(skip)]
        except OSError as error:
            errors[path] = str(error.strerror)
    return tree, errors
