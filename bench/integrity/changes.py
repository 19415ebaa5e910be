"""The changes that the workload makes, each with its effect on the model.

A generator yields steps. It sees the model as it is after its previous step, and it is abandoned
if a step fails. Every step ends with the fsync calls that make it durable.
"""

import contextlib
import ctypes
import enum
import itertools
import os
import random
import stat
import struct
from collections.abc import Callable, Iterator
from typing import NamedTuple

from bench.integrity.model import wrong_bytes
from bench.integrity.tree import ACL, Entry, Tree
from bench.integrity.volume_types import VolumeType

SHARD = 4 << 20
HOT_BYTES = 128 << 10
FILES_MAX = 30
PUNCH_HOLE = 0x03  # FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE
DIRECTORIES = ("a", "a/deep", "b c", "ü")
NAMES = ("f", "with space ", "-dash", "new\nline", "ä€😀", "q'\"\\*?", ".dot", "%s,;", "n" * 200)
FILE, DIRECTORY, SYMLINK = stat.S_IFREG | 0o644, stat.S_IFDIR | 0o755, stat.S_IFLNK | 0o777
LINK_OWNER = (1006, 2006)

_libc = ctypes.CDLL(None, use_errno=True)


class WrongData(Exception):
    """A read returned something other than what the same client had written and synced."""


class Effect(enum.Enum):
    WRITE = "creates a file, or writes to it"
    APPEND = "writes to a file with O_APPEND"
    NAMES = "changes only directories"
    OTHER = "changes a file's size, holes or attributes"


class Step(NamedTuple):
    what: str
    after: Tree
    perform: Callable[[], object]
    effect: Effect = Effect.OTHER

    def as_write(self) -> Step:
        return self._replace(effect=Effect.WRITE)


Steps = Iterator[Step]


class Changes:
    """Chooses changes below the directory `top` of the mount at `root`."""

    def __init__(self, root: str, top: str, seed: str, kind: VolumeType) -> None:
        self.root, self.top = root, top
        self._kind = kind
        self.tree: Tree = {}
        self.frozen: set[str] = set()
        """Paths that are not changed again, because they are fixtures or a change of them failed."""
        self.linked: set[int] = set()
        """The inodes that have ever had several names."""
        self.has_large_files = True
        self.uses_fallocate = True
        self.hot_writes = 4
        """The number of writes between two fsync calls."""
        self.numbers = itertools.count(1)
        """They make new names and inodes unique."""
        self._random = random.Random(seed)
        self._deck: list[Callable[[str], Steps]] = []
        self._hot: int | None = None

    # The mixed workload

    def populate(self) -> Steps:
        top = self.top
        for path in (top, *(f"{top}/{name}" for name in (*DIRECTORIES, "moving"))):
            yield self._mkdir(path)
        yield self._create(f"{top}/moving/inside", 700)
        yield self._create(f"{top}/setuid", 100)
        yield self._chmod(f"{top}/setuid", 0o4755)
        yield self._link(f"{top}/setuid", f"{top}/a/setuid")
        yield self._symlink(f"{top}/symlink", "a/deep")
        if not self._kind.sharded:  # The shard xlator refuses a hard link to a symbolic link.
            yield self._link(f"{top}/symlink", f"{top}/a/symlink")
        yield self._create(f"{top}/untouched", 20_000)
        self.frozen |= {f"{top}/setuid", f"{top}/a/setuid", f"{top}/untouched"}
        if self.has_large_files:
            yield self._create(f"{top}/large", SHARD + 150_001)
            yield self._create(f"{top}/sparse", 1000)
            yield self._truncate(f"{top}/sparse", 2 * SHARD + 70_001)
        else:
            self.frozen |= {f"{top}/large", f"{top}/sparse"}
        for _ in range(12):
            yield from self.create("")

    def mixed(self) -> Steps:
        """Make the next change from a shuffled deck, so that a short run has every kind."""
        if not self._deck:
            self._deck = [
                *(self.create, self.overwrite, self.overwrite_and_grow, self.replace_contents),
                *(self.shrink, self.append, self.punch_hole, self.preallocate, self.read_back),
                *(self.rename, self.rename_over, self.rename_directory, self.link, self.symlink),
                *(self.delete, self.set_mode, self.set_owner, self.set_time, self.set_acl),
                *(self.set_attribute, self.remove_attribute, self.change_large, self.change_large),
                self.create_in_new_directory,
            ]
            self._random.shuffle(self._deck)
        files = self._small_files()
        yield from self._deck.pop()(self._random.choice(files)) if files else self.create("")

    def create(self, _: str, size: int = 0) -> Steps:
        yield self._create(self._new_name(), size or self._random.choice((0, 1, 511, 5000, 40_000)))

    def create_in_new_directory(self, _: str) -> Steps:
        directory = self._new_name()
        yield self._mkdir(directory)
        yield self._create(f"{directory}/f", 3000)

    def overwrite(self, path: str) -> Steps:
        offset = self._random.randint(0, self._size(path))
        yield self._write(path, (offset, self._random.randint(0, self._size(path) - offset)))

    def overwrite_and_grow(self, path: str) -> Steps:
        yield self._write(path, (self._size(path) // 2, self._size(path) // 2 + 777))

    def replace_contents(self, path: str) -> Steps:
        """Overwrite a file and then set its time, as `cp -p` does. The size stays the same."""
        yield self._write(path, (0, self._size(path)))
        yield from self.set_time(path)

    def shrink(self, path: str) -> Steps:
        yield self._truncate(path, self._random.randint(0, self._size(path)))

    def append(self, path: str) -> Steps:
        record = self._random.randbytes(self._random.randrange(1, 3000, 2))
        after = self._with(path, content=self.tree[path].content + record, mtime_s=None)
        step = self._on_file("append to", path, after, lambda fd: _write(fd, record), os.O_APPEND)
        yield step._replace(effect=Effect.APPEND)

    def punch_hole(self, path: str, offset: int | None = None) -> Steps:
        old = self.tree[path].content
        start = self._random.randint(0, len(old)) if offset is None else offset
        length = self._random.randint(1, 20_000)
        if self._kind.sharded or self._kind.data_bricks:
            # GlusterFS mishandles a hole that reaches past the end. The shard xlator extends the
            # file, and the disperse xlator extends the fragments, which then cannot be healed.
            length = min(length, len(old) - start)
        if not (length and self.uses_fallocate):
            return
        new = (old[:start] + bytes(length) + old[start + length :])[: len(old)]
        after = self._with(path, content=new, mtime_s=None)
        what = f"punch {length} bytes at {start} in"
        yield self._on_file(what, path, after, lambda fd: _allocate(fd, PUNCH_HOLE, start, length))

    def preallocate(self, path: str) -> Steps:
        if not self.uses_fallocate:
            return
        size = self._size(path) + self._random.randint(1, 20_000)
        after = self._with(path, content=self.tree[path].content.ljust(size, b"\0"), mtime_s=None)
        yield self._on_file(f"allocate {size} for", path, after, lambda f: _allocate(f, 0, 0, size))

    def change_large(self, _: str) -> Steps:
        """Change a file that is larger than a shard, at the boundary between two shards."""
        path = f"{self.top}/{self._random.choice(('large', 'sparse'))}"
        offset = SHARD - self._random.randint(1, 9000)
        if path not in self.frozen:
            yield self._write(path, (offset, 20_001))
            if self._random.random() < 0.3:
                yield from self.punch_hole(path, offset + 100)
            elif self._random.random() < 0.3:
                yield self._truncate(path, self._size(path) - self._random.randint(1, 5000))

    def read_back(self, path: str) -> Steps:
        wanted = self.tree[path].content

        def compare(fd: int) -> None:
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            if (got := os.pread(fd, len(wanted) + 1, 0)) != wanted:
                fault = wrong_bytes(got, wanted) or f"{len(got)} bytes instead of {len(wanted)}"
                raise WrongData(f"the workload read {fault} in {path!r}")

        yield self._on_file("read", path, self.tree, compare)

    def rename(self, path: str) -> Steps:
        yield self._rename(path, self._new_name())

    def rename_over(self, path: str) -> Steps:
        draft = self._new_name()
        yield self._create(draft, self._random.randint(1, 9000))
        yield self._rename(draft, path)

    def rename_directory(self, _: str) -> Steps:
        (inside,) = (path for path in self.tree if path.endswith("/inside"))
        if inside not in self.frozen:
            yield self._rename(os.path.dirname(inside), self._new_name())

    def link(self, path: str) -> Steps:
        yield self._link(path, self._new_name())

    def symlink(self, path: str) -> Steps:
        """Create a link and set its owner, as `cp -a` does."""
        yield self._symlink(name := self._new_name(), f"../{os.path.basename(path)}")
        after = self._with(name, owner=LINK_OWNER)
        yield Step(f"chown {name!r}", after, lambda: os.lchown(f"{self.root}/{name}", *LINK_OWNER))

    def delete(self, path: str) -> Steps:
        surplus = self._small_files()[FILES_MAX:]
        for name in dict.fromkeys([path, *surplus]):
            after = {other: entry for other, entry in self.tree.items() if other != name}
            yield self._on_names("delete", after, os.unlink, name)

    def prune(self) -> Steps:
        """Remove the symbolic links and empty directories, which `mixed` only ever adds."""
        for path, entry in list(self.tree.items()):
            in_use = any(f"{other}/".startswith(f"{path}/") for other in self.frozen)
            in_use |= any(other.startswith(f"{path}/") for other in self.tree)
            if path[-1].isdigit() and not stat.S_ISREG(entry.mode) and not in_use:
                after = {other: kept for other, kept in self.tree.items() if other != path}
                remove = os.rmdir if stat.S_ISDIR(entry.mode) else os.unlink
                yield self._on_names("prune", after, remove, path)

    def separate_symlinks(self) -> Steps:
        """Give each name of a hard-linked symbolic link a link of its own, as the manual says."""
        for path, entry in list(self.tree.items()):
            if stat.S_ISLNK(entry.mode) and entry.inode in self.linked:
                after = {other: each for other, each in self.tree.items() if other != path}
                yield self._on_names("delete", after, os.unlink, path)
                yield self._symlink(path, entry.content.decode())

    def set_mode(self, path: str) -> Steps:
        if ACL not in dict(self.tree[path].attributes):
            yield self._chmod(path, self._random.choice((0o600, 0o640, 0o755, 0o444)))

    def set_owner(self, path: str) -> Steps:
        owner = (self._random.randint(1000, 1005), self._random.randint(2000, 2005))
        after = self._with(path, owner=owner)
        yield self._on_file("chown", path, after, lambda fd: os.fchown(fd, *owner))

    def set_time(self, path: str) -> Steps:
        time_s = self._random.randint(10**9, 16 * 10**8)
        after = self._with(path, mtime_s=time_s)
        yield self._on_file("set the time of", path, after, lambda f: os.utime(f, (time_s, time_s)))

    def set_acl(self, path: str) -> Steps:
        """Set user::rw-, user:UID:rw-, group::---, mask::rw- and other::---."""
        nobody, user = 0xFFFFFFFF, self._random.randint(3000, 3005)
        rows = ((1, 6, nobody), (2, 6, user), (4, 0, nobody), (16, 6, nobody), (32, 0, nobody))
        value = struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *row) for row in rows)
        yield self._set_attribute(path, ACL, value, stat.S_IFREG | 0o660)

    def set_attribute(self, path: str) -> Steps:
        name, value = f"user.{self._random.choice('abc')}", self._random.randbytes(9)
        yield self._set_attribute(path, name, value, self.tree[path].mode)

    def remove_attribute(self, _: str) -> Steps:
        for path in self._small_files():
            if (attributes := self.tree[path].attributes) and (name := attributes[-1][0]) != ACL:
                break
        else:
            return
        after = self._with(path, attributes=attributes[:-1])
        yield self._on_file(f"remove {name} of", path, after, lambda fd: os.removexattr(fd, name))

    # The file that stays open and is written all the time

    def populate_hot(self) -> Steps:
        yield self._mkdir(self.top)
        yield self._create(f"{self.top}/image", HOT_BYTES)

    def hot(self) -> Steps:
        """Overwrite unaligned ranges. After an error, continue in a new file."""
        if not (files := self._small_files()):
            self.close()
            yield self._create(f"{self.top}/image{next(self.numbers)}", HOT_BYTES)
            return
        path, part = files[0], HOT_BYTES // self.hot_writes
        ranges = [
            (start + self._random.randrange(part - 700), self._random.randint(1, 700))
            for start in range(0, HOT_BYTES, part)
        ]
        after, write = self._writes(path, ranges)

        def perform() -> None:
            if self._hot is None:
                self._hot = os.open(f"{self.root}/{path}", os.O_RDWR)
            write(self._hot)
            os.fsync(self._hot)

        yield Step(f"write {len(ranges)} ranges to {path!r}", after, perform, Effect.WRITE)

    def close(self) -> None:
        if self._hot is not None:
            with contextlib.suppress(OSError):
                os.close(self._hot)
            self._hot = None

    # Steps

    def _mkdir(self, path: str) -> Step:
        after = self.tree | {path: Entry(next(self.numbers), DIRECTORY)}
        return self._on_names("mkdir", after, lambda name: os.mkdir(name, 0o755), path)

    def _create(self, path: str, size: int) -> Step:
        content = self._random.randbytes(size)
        after = self.tree | {path: Entry(next(self.numbers), FILE, content=content)}

        def create(name: str) -> None:
            _synced(name, os.O_RDWR | os.O_CREAT | os.O_EXCL, lambda fd: _write(fd, content))

        return self._on_names(f"create {size} bytes as", after, create, path).as_write()

    def _symlink(self, path: str, target: str) -> Step:
        after = self.tree | {path: Entry(next(self.numbers), SYMLINK, content=target.encode())}
        return self._on_names("symlink", after, lambda name: os.symlink(target, name), path)

    def _link(self, path: str, new: str) -> Step:
        def link(source: str, target: str) -> None:
            os.link(source, target, follow_symlinks=False)

        self.linked.add(self.tree[path].inode)
        return self._on_names("link", self.tree | {new: self.tree[path]}, link, path, new)

    def _rename(self, old: str, new: str) -> Step:
        moved = {path for path in self.tree if f"{path}/".startswith(f"{old}/")}
        after = {path: entry for path, entry in self.tree.items() if path not in moved}
        after |= {new + path.removeprefix(old): self.tree[path] for path in sorted(moved)}
        return self._on_names("rename", after, os.rename, old, new)

    def _write(self, path: str, span: tuple[int, int]) -> Step:
        return self._on_file(f"write {span} to", path, *self._writes(path, [span])).as_write()

    def _writes(
        self, path: str, ranges: list[tuple[int, int]]
    ) -> tuple[Tree, Callable[[int], object]]:
        pieces = [(offset, self._random.randbytes(length)) for offset, length in ranges]
        content = bytearray(self.tree[path].content)
        for offset, data in pieces:
            content[offset : offset + len(data)] = data
        after = self._with(path, content=bytes(content), mtime_s=None)

        def write(fd: int) -> None:
            for offset, data in pieces:
                _write(fd, data, offset)

        return after, write

    def _truncate(self, path: str, size: int) -> Step:
        content = self.tree[path].content[:size].ljust(size, b"\0")
        after = self._with(path, content=content, mtime_s=None)
        return self._on_file(f"truncate to {size}", path, after, lambda fd: os.ftruncate(fd, size))

    def _chmod(self, path: str, mode: int) -> Step:
        after = self._with(path, mode=stat.S_IFREG | mode)
        return self._on_file(f"chmod {mode:o}", path, after, lambda fd: os.fchmod(fd, mode))

    def _set_attribute(self, path: str, name: str, value: bytes, mode: int) -> Step:
        attributes = tuple(sorted((dict(self.tree[path].attributes) | {name: value}).items()))
        after = self._with(path, attributes=attributes, mode=mode)
        return self._on_file(f"set {name} of", path, after, lambda fd: os.setxattr(fd, name, value))

    def _on_file(
        self, what: str, path: str, after: Tree, action: Callable[[int], object], flags: int = 0
    ) -> Step:
        name = f"{self.root}/{path}"
        return Step(f"{what} {path!r}", after, lambda: _synced(name, os.O_RDWR | flags, action))

    def _on_names(self, what: str, after: Tree, action: Callable[..., object], *paths: str) -> Step:
        def perform() -> None:
            action(*(f"{self.root}/{path}" for path in paths))
            for parent in {os.path.dirname(path) for path in paths}:
                _synced(f"{self.root}/{parent}", os.O_RDONLY, lambda _: None)

        return Step(f"{what} {' to '.join(map(repr, paths))}", after, perform, Effect.NAMES)

    def _with(self, path: str, **fields: object) -> Tree:
        """Return the model with a change to one file, under all of its names."""
        changed = self.tree[path]._replace(**fields)  # type: ignore[arg-type]
        return {p: changed if e.inode == changed.inode else e for p, e in self.tree.items()}

    def _small_files(self) -> list[str]:
        frozen = {self.tree[path].inode for path in self.frozen if path in self.tree}
        return [
            path
            for path, entry in self.tree.items()
            if stat.S_ISREG(entry.mode)
            and len(entry.content) < SHARD // 2
            and entry.inode not in frozen
            and not path.endswith("/inside")
        ]

    def _size(self, path: str) -> int:
        return len(self.tree[path].content)

    def _new_name(self) -> str:
        directory, name = self._random.choice(DIRECTORIES), self._random.choice(NAMES)
        return f"{self.top}/{directory}/{name}{next(self.numbers)}"


def _synced(path: str, flags: int, action: Callable[[int], object]) -> None:
    fd = os.open(path, flags, 0o644)
    try:
        action(fd)
        os.fsync(fd)
    finally:
        os.close(fd)


def _write(fd: int, data: bytes, offset: int | None = None) -> None:
    written = os.write(fd, data) if offset is None else os.pwrite(fd, data, offset)
    if written < len(data):
        raise OSError(0, f"only {written} of {len(data)} bytes were written")


def _allocate(fd: int, mode: int, offset: int, length: int) -> None:
    if _libc.fallocate(fd, mode, ctypes.c_int64(offset), ctypes.c_int64(length)):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
