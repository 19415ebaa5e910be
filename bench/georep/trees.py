"""Writes sample trees, and compares two trees by contents, owners, modes, links and attributes."""

import hashlib
import os
import random
import shutil
import stat
import time
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

from bench.rig.waiting import NotDone

SHOWN_MAX = 20
SELF_HEAL_DIRECTORY = ".glusterfs-anonymous-inode-"
"""A replicated volume hides this directory of its own, but glusterd's gsyncd copies it."""
KEPT_DIRECTORY = ".gd2-georep-kept"
ATTRIBUTES = ("user.", "system.posix_acl_", "security.NTACL")


class Entry(NamedTuple):
    mode: str  # The type and the permissions, as `ls -l` prints them.
    owner: tuple[int, int]
    content: str  # The size and digest of a file, or the target of a symbolic link.
    links: tuple[str, ...] = ()  # All names of a file that has hard links.
    attributes: tuple[tuple[str, bytes], ...] = ()


def describe(root: Path, ignored: tuple[str, ...] = ()) -> dict[str, Entry]:
    """Return every entry below the root by its relative path, except names that begin with `ignored`."""
    entries = {".": _entry(root, root.stat())}
    names_by_inode: dict[int, list[str]] = defaultdict(list)
    pending = [root]
    while pending:
        for path in pending.pop().iterdir():
            if path.name.startswith((SELF_HEAL_DIRECTORY, KEPT_DIRECTORY, *ignored)):
                continue
            name, status = str(path.relative_to(root)), path.lstat()
            entries[name] = _entry(path, status)
            names_by_inode[status.st_ino].append(name)
            if stat.S_ISDIR(status.st_mode):
                pending.append(path)
    for names in names_by_inode.values():
        for name in names if len(names) > 1 else ():
            entries[name] = entries[name]._replace(links=tuple(sorted(names)))
    return entries


def differences(primary: Path, secondary: Path, *ignored: str) -> list[str]:
    """Return one line for each path that differs. A lost rename or delete leaves an extra path."""
    wanted, found = describe(primary, ignored), describe(secondary, ignored)
    lines = [f"{name!r} is missing" for name in wanted.keys() - found.keys()]
    lines += [f"{name!r} exists only on the secondary" for name in found.keys() - wanted.keys()]
    for name in wanted.keys() & found.keys():
        fields = zip(Entry._fields, wanted[name], found[name], strict=True)
        if wrong := [
            f"{field} {got!r} instead of {want!r}" for field, want, got in fields if want != got
        ]:
            lines.append(f"{name!r} has {', '.join(wrong)}")
    return sorted(lines)


def remaining_differences(primary: Path, secondary: Path, timeout_s: float) -> list[str]:
    """Wait until the trees are equal or the time is up, and return the differences that remain."""
    deadline = time.monotonic() + timeout_s
    while True:
        try:
            lines = differences(primary, secondary)
        except OSError as error:  # An entry may be renamed or deleted while it is read.
            lines = [str(error)]
        if not lines or time.monotonic() > deadline:
            return lines
        time.sleep(0.5)


def until_equal(primary: Path, secondary: Path, timeout_s: float = 120.0) -> None:
    """Wait until the trees are equal. Raises NotDone with the differences."""
    if lines := remaining_differences(primary, secondary, timeout_s):
        shown = "\n".join(lines[:SHOWN_MAX])
        raise NotDone(f"{len(lines)} paths still differ after {timeout_s:g} s:\n{shown}")


def populate(top: Path) -> None:
    """Create the directory `top` with every kind of entry that replication must preserve."""
    chance = random.Random(top.name)
    for directory in ("docs/deep", "doomed", "private"):
        (top / directory).mkdir(parents=True)
    sizes = {"empty": 0, "large": 1 << 20, "docs/ä b": 10, "docs/deep/c": 5000, "doomed/d": 70}
    for name, size in (sizes | {"private/e": 300, "old-name": 900, "deleted": 20}).items():
        (top / name).write_bytes(chance.randbytes(size))
    (top / "symlink").symlink_to("docs/deep/c")
    os.link(top / "private/e", top / "hardlink")
    for name, mode in (("private", 0o750), ("private/e", 0o640)):
        os.chown(top / name, 1234, 5678)
        os.chmod(top / name, mode)


def change(top: Path) -> None:
    """Rename, delete, overwrite and relink entries of a directory that `populate` created."""
    (top / "old-name").rename(top / "docs/new-name")
    (top / "docs/deep").rename(top / "moved")
    (top / "deleted").unlink()
    shutil.rmtree(top / "doomed")
    with (top / "large").open("r+b") as file:
        file.write(b"overwritten")
        file.truncate(1 << 19)
    (top / "empty").write_text("no longer empty")
    (top / "symlink").unlink()
    (top / "symlink").symlink_to("moved/c")
    os.link(top / "large", top / "moved/large")
    os.chown(top / "docs/ä b", 4321, 8765)
    os.chmod(top / "docs/ä b", 0o600)


def _entry(path: Path, status: os.stat_result) -> Entry:
    names = [] if stat.S_ISLNK(status.st_mode) else sorted(os.listxattr(path))
    attributes = tuple((n, os.getxattr(path, n)) for n in names if n.startswith(ATTRIBUTES))
    owner = (status.st_uid, status.st_gid)
    return Entry(stat.filemode(status.st_mode), owner, _content(path, status), (), attributes)


def _content(path: Path, status: os.stat_result) -> str:
    if stat.S_ISLNK(status.st_mode):
        return os.readlink(path)
    if not stat.S_ISREG(status.st_mode):
        return f"device {status.st_rdev}" if status.st_rdev else ""
    with path.open("rb") as file:
        # A mount's cache can outlive a change that keeps the file's size and time.
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        data = file.read()
    return f"{len(data)} bytes, SHA-256 {hashlib.sha256(data).hexdigest()[:16]}"
