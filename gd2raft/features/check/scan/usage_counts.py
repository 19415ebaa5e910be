"""Compares the counts that quota keeps on a brick with the brick's files, and corrects them.

The brick's marker xlator stores a total on each directory. On each child it stores a contribution,
which is the part of the parent's total that stands for that child. It changes both by differences,
under a lock on the parent, so an error stays for ever. It also caches every contribution, and
subtracts the cached value when the child is deleted.

Each function covers one directory, and trusts the totals of its subdirectories.
"""

import contextlib
import errno
import os
import stat
import struct
import time
from collections.abc import Iterator
from typing import NamedTuple

import msgspec

from gd2raft.brick.tree import GONE, Tree, attribute, gfid_of, opened
from gd2raft.features.check.scan.requests import Busy
from gd2raft.sunrpc.brick_access import Lock
lazy from gd2raft.core import model
lazy from gd2raft.features.check.scan.connection import Connection
lazy from gd2raft.process.file_watch import Removals

PREFIX = "trusted.glusterfs.quota."
BLOCK_BYTES = 512
DRIFTING = "/.shard/.remove_me"
"""GlusterFS often subtracts one of this directory's short-lived empty files twice."""
QUIET_S = 0.05
"""The time that the brick gets to subtract a name that it has removed from the disk."""
HOLD_S = 10.0
"""The longest that clients wait for a lock."""
PATIENCE_S = 5.0
"""No new attempt begins after this time."""


class Counts(msgspec.Struct, frozen=True):
    """Usage on one brick. `size` is in bytes, and `directories` includes the directory itself."""

    size: int = 0
    files: int = 0
    directories: int = 0

    def __add__(self, other: Counts) -> Counts:
        directories = self.directories + other.directories
        return Counts(self.size + other.size, self.files + other.files, directories)

    def __sub__(self, other: Counts) -> Counts:
        return self + Counts(-other.size, -other.files, -other.directories)


NOTHING = Counts()
EMPTY_DIRECTORY = Counts(directories=1)


class Miscount(msgspec.Struct, frozen=True):
    """`recorded` includes the children that the brick will add when it first looks them up."""

    recorded: Counts
    right: Counts


def version_of(volume: model.Volume) -> int:
    """Return the version in the names of the volume's quota attributes, or 0 if quota is off."""
    return volume.quota_version if volume.options.get("features.quota") == "on" else 0


def miscount(tree: Tree, path: str, quota_version: int) -> Miscount | None:
    """Compare a directory's total with its children. The answer is reliable only if it repeats."""
    with _entered(tree, path, quota_version) as directory:
        if directory is None or path == DRIFTING:
            return None
        recorded = directory.total()
        right = EMPTY_DIRECTORY
        each_is_right = True
        for child in directory.children():
            if child.contribution is None:
                recorded = recorded + child.usage
                right = right + child.usage
            else:
                each_is_right &= child.is_plausible
                right += child.contribution if child.is_plausible else child.usage
        return None if each_is_right and recorded == right else Miscount(recorded, right)


def recount(tree: Tree, connection: Connection, path: str, quota_version: int) -> None:
    """Correct a directory's counts, and pass the difference on to its ancestors.

    Subdirectories that are new to the brick, or that have a new gfid, are counted as well. The
    caller should hold no lock. Raises Busy if clients do not leave the directory alone for long
    enough. After an OSError, close the connection, which releases its locks.
    """
    Recount(tree, connection, quota_version).run(path)


class Child(NamedTuple):
    """`usage` is what the child should contribute. `contribution` is None until it is counted."""

    name: bytes
    status: os.stat_result
    usage: Counts
    contribution: Counts | None

    @property
    def is_plausible(self) -> bool:
        """Return whether a healthy brick can have recorded this contribution."""
        if self.contribution in (None, self.usage):
            return True
        if not stat.S_ISREG(self.status.st_mode) or self.contribution.files != 1:
            return False
        if self.status.st_nlink > 2:
            return True  # A write updates only one of the directories that have a hard link.
        # File systems allocate and release blocks after a write, when the brick no longer looks.
        most = _rounded_up(self.status.st_size)
        least = 0 if self.usage.size < most else most - most // 64
        return least <= self.contribution.size <= most


class Directory:
    """The quota attributes of an open directory and of its children."""

    def __init__(self, descriptor: int, version: int) -> None:
        self.descriptor = descriptor
        self.gfid = gfid_of(descriptor)
        self._place = f"/proc/self/fd/{descriptor}/".encode()
        self._total_key = f"{PREFIX}size.{version}"
        self._suffix = f".contri.{version}"
        self._key = f"{PREFIX}{self.gfid}{self._suffix}"

    def total(self) -> Counts:
        return _read(self.descriptor, self._total_key) or EMPTY_DIRECTORY

    def set_total(self, total: Counts) -> None:
        if total != _read(self.descriptor, self._total_key):
            os.setxattr(self.descriptor, self._total_key, _packed(total))

    def children(self) -> Iterator[Child]:
        """Yield the children. Several names of one file have one contribution, and count once."""
        linked = set[int]()
        with os.scandir(self.descriptor) as entries:
            for entry in entries:
                child = self.child(os.fsencode(entry.name))
                if child and child.status.st_ino not in linked:
                    if child.status.st_nlink > 2:
                        linked.add(child.status.st_ino)
                    yield child

    def child(self, name: bytes) -> Child | None:
        """Return a child, unless it is gone or is no part of the volume."""
        with _unless_gone():
            status = os.lstat(file := self._place + name)
            contribution = _read(file, self._key)
            if contribution is None and not gfid_of(file):
                return None
            if stat.S_ISDIR(status.st_mode):
                usage = _read(file, self._total_key) or EMPTY_DIRECTORY
            elif _is_counted(status.st_mode):
                size = min(status.st_blocks * BLOCK_BYTES, _rounded_up(status.st_size))
                usage = Counts(size, files=1)
            else:  # A link file keeps the contribution that it had when a rebalance emptied it.
                usage = contribution or NOTHING
            return Child(name, status, usage, contribution)
        return None

    def count(self, child: Child) -> Counts:
        """Set a child's contribution to its usage, and return the difference for the total."""
        with _unless_gone():
            file = self._place + child.name
            is_directory = stat.S_ISDIR(child.status.st_mode)
            if os.lstat(file).st_ino != child.status.st_ino:
                return NOTHING
            if child.contribution is None:
                self._forget_former_parents(file)
            value = _packed(child.usage)[: 24 if is_directory else 16]
            os.setxattr(file, self._key, value, follow_symlinks=False)
            return child.usage - (child.contribution or NOTHING)
        return NOTHING

    def _forget_former_parents(self, file: bytes) -> None:
        """Remove other contributions, or a rename back to such a parent would not be counted."""
        keys = os.listxattr(file, follow_symlinks=False)
        status = os.lstat(file)
        if stat.S_ISDIR(status.st_mode) or status.st_nlink <= 2:
            for key in keys:
                if key.startswith(PREFIX) and key.endswith(self._suffix):
                    os.removexattr(file, key, follow_symlinks=False)


class Recount:
    def __init__(self, tree: Tree, connection: Connection, version: int) -> None:
        self._tree = tree
        self._connection = connection
        self._version = version
        self._brick = connection.brick
        self._descend_until = time.monotonic() + PATIENCE_S

    def run(self, path: str) -> None:
        steps = list(_way_to(path))
        for parent, name in steps:  # The brick can pass changes on only along names that it knows.
            if gfid := self._tree.gfid_at(parent):
                self._look_up(gfid, name)
        self._correct_tree(path)
        for parent, name in reversed(steps):
            self._pass_on(parent, name)

    def _correct_tree(self, path: str) -> None:
        for name in self._uncounted_subdirectories(path):
            if time.monotonic() < self._descend_until:  # Lookups count the rest.
                self._correct_tree(_joined(path, name))
        with _entered(self._tree, path, self._version) as directory:
            if directory is not None:
                self._correct(directory)

    def _uncounted_subdirectories(self, path: str) -> list[bytes]:
        """Find the subdirectories that this directory, or their own first child, does not know."""
        found = []
        with _entered(self._tree, path, self._version) as directory:
            children = directory.children() if directory else ()
            for child in children:
                if directory and stat.S_ISDIR(child.status.st_mode):
                    with opened(directory.descriptor, child.name) as inner:
                        below = Directory(inner, self._version).children() if inner else ()
                        first = next((each for each in below if each.usage != NOTHING), child)
                    if None in (child.contribution, first.contribution):
                        self._look_up(directory.gfid, child.name)
                        found.append(child.name)
        return found

    def _pass_on(self, path: str, name: bytes) -> None:
        """Add to a directory's total what its subdirectory `name` has gained or lost."""
        with _entered(self._tree, path, self._version) as directory:
            if directory is None:
                return
            with self._holding(Lock(self._brick.login.marker, directory.gfid)):
                if child := directory.child(name):
                    self._count(directory, child)
            if child and child.contribution is None:
                self._correct(directory)  # The total may include what had this name before.

    def _correct(self, directory: Directory) -> None:
        """Make a directory's total the sum of its children, and confirm that with another pass.

        The brick removes a name first, and only then takes the lock to subtract it. A total that is
        too high is therefore an error only if no name has been removed for a moment.
        """
        give_up_at = time.monotonic() + PATIENCE_S
        with contextlib.closing(Removals(directory.descriptor)) as removals:
            for attempt in range(1_000):
                with self._holding(
                    self._brick.login.names_lock(directory.gfid) if attempt else None
                ):
                    removals.seen()
                    time.sleep(QUIET_S if attempt else 0.0)
                    with self._holding(Lock(self._brick.login.marker, directory.gfid)):
                        error, changed = self._count_children(directory)
                        is_quiet = not removals.seen()
                        if attempt and is_quiet:
                            directory.set_total(directory.total() - error)
                if error == NOTHING and (is_quiet or not changed):
                    return
                if attempt > 2 and time.monotonic() > give_up_at:
                    break
        raise Busy("clients keep deleting or renaming files in the directory")

    def _count_children(self, directory: Directory) -> tuple[Counts, bool]:
        """Count each child. Return the error that remains in the total, and if anything changed."""
        deadline = time.monotonic() + HOLD_S
        right = EMPTY_DIRECTORY
        changed = False
        for child in directory.children():
            changed |= self._count(directory, child)
            right += child.usage
            if time.monotonic() > deadline:
                raise Busy("the directory is too large to be counted while clients wait")
        return directory.total() - right, changed

    def _count(self, directory: Directory, child: Child) -> bool:
        """Bring a child's contribution up to date on the disk and in the brick's cache."""
        if child.usage == (child.contribution or NOTHING):
            return False
        if child.contribution is None:
            # A lookup that overlaps the file's creation updates an inode that the brick discards.
            self._look_up(directory.gfid, child.name)
        directory.set_total(directory.total() + directory.count(child))
        self._look_up(directory.gfid, child.name)
        return True

    def _look_up(self, parent_gfid: str, name: bytes) -> None:
        with _unless_gone():
            self._connection.wait(self._brick.look_up(parent_gfid, name))

    @contextlib.contextmanager
    def _holding(self, lock: Lock | None) -> Iterator[None]:
        if lock is None:
            yield
            return
        self._connection.wait(self._brick.lock(lock))
        try:
            yield
        finally:
            self._connection.wait(self._brick.unlock(lock))


@contextlib.contextmanager
def _entered(tree: Tree, path: str, version: int) -> Iterator[Directory | None]:
    """Open a directory of the volume. Yield None if there is none, or if quota is off."""
    with tree.parent_of(path) as (parent, name), contextlib.ExitStack() as stack:
        descriptor = None if parent is None else stack.enter_context(opened(parent, name))
        directory = Directory(descriptor, version) if descriptor is not None and version else None
        yield directory if directory and directory.gfid else None


@contextlib.contextmanager
def _unless_gone() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno not in (*GONE, errno.ESTALE, errno.ENODATA):
            raise


def _way_to(path: str) -> Iterator[tuple[str, bytes]]:
    """Yield each directory on the way from the root to a path, with the next name."""
    parent = "/"
    for name in filter(None, path.encode("latin-1").split(b"/")):
        yield parent, name
        parent = _joined(parent, name)


def _joined(path: str, name: bytes) -> str:
    return f"{path.rstrip('/')}/{name.decode('latin-1')}"


def _is_counted(mode: int) -> bool:
    """Return whether this is a symbolic link, or a regular file that is not a link file."""
    return stat.S_ISLNK(mode) or (stat.S_ISREG(mode) and stat.S_IMODE(mode) != stat.S_ISVTX)


def _rounded_up(size: int) -> int:
    """Return the most that a file of this size counts. Blocks beyond its end are free."""
    return -(-size // BLOCK_BYTES) * BLOCK_BYTES


def _read(file: bytes | int, key: str) -> Counts | None:
    value = attribute(file, key)
    return Counts(*struct.unpack_from(">qqq", value.ljust(24, b"\0"))) if value else None


def _packed(counts: Counts) -> bytes:
    return struct.pack(">qqq", counts.size, counts.files, counts.directories)
