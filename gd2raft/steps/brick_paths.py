"""Checks on a path before it becomes a brick. They follow glusterd's, with more specific errors.

The functions block, so call them in a thread.
"""

import asyncio
import contextlib
import errno
import os
import shlex
import stat
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.core.paths import overlap, within
from gd2raft.core.volumes import shared_storage
from gd2raft.core.volumes.peer_bricks import BrickIndex
from gd2raft.mount_table import mount_points, mounts
from gd2raft.process import container_storage
from gd2raft.process.disk_calls import DISKS
from gd2raft.steps.step import DiskAway, StepFailed, StepRefused

VOLUME_ID = "trusted.glusterfs.volume-id"
GFID = "trusted.gfid"
BLOCK_BYTES_MAX = 1 << 20
PROBE = "trusted.glusterfs.test"
OTHER_DISK_S = 3.0
CROWDED = 64
"""Above this many bricks in one directory, a new brick is compared with them by name."""
STATE_DIRECTORIES = ((("peer.json", "auth"), "gd2raft"), (("glusterd.info", "peers"), "glusterd"))
"""The files that identify a daemon's state directory from its first start, and that daemon's
name.
"""
UNSUITABLE_PATH = (
    errno.EROFS,
    errno.ENOSPC,
    errno.EDQUOT,
    errno.EACCES,
    errno.EPERM,
    errno.ENAMETOOLONG,
    errno.ENOTDIR,
    errno.ELOOP,
)
"""The errors which mean that the path cannot hold a brick, and not that its disk has failed."""


def explain(path: str, error: OSError) -> StepFailed:
    """Convert an OSError on a brick path into a message for an administrator."""
    what = {
        errno.EROFS: "is on a read-only file system; remount it read-write, or use another path",
        errno.ENOSPC: "is on a full file system; free some space, or use another path",
        errno.EDQUOT: "is over its quota",
        errno.EACCES: (
            "cannot be accessed by the daemon; check its permissions, and that the daemon runs as "
            "root"
        ),
        errno.EPERM: "cannot be changed by the daemon; check its permissions, and that the daemon runs as root",
        errno.ENAMETOOLONG: "is too long for this file system; use a shorter path",
        errno.ENOTDIR: "has a parent that is not a directory; correct the path",
        errno.EIO: "has an input/output error; check the disk",
        errno.ESTALE: "is on a stale mount; mount that file system again",
    }.get(error.errno or 0, f"cannot be used: {error.strerror}")
    failed = StepRefused if error.errno in UNSUITABLE_PATH else StepFailed
    return failed(f"brick path {path} {what}")


@contextlib.contextmanager
def explained(path: str) -> Iterator[None]:
    """Convert any OSError within the block to StepFailed, using `explain`."""
    try:
        yield
    except OSError as error:
        raise explain(path, error) from error


def check_place(path: str, forbidden: Iterable[Path], claimed: Iterable[str]) -> None:
    """Reject a path that overlaps the daemon's directories or another brick under any name.

    This check applies even with force.
    """
    real = os.path.realpath(path)
    for directory in forbidden:
        own = os.path.realpath(directory)
        if overlap(real, own):
            raise StepRefused(
                f"brick path {path} is inside or contains the daemon's own directory {directory}",
                hint="use a directory elsewhere",
            )
    if (other := overlapped(path, (c for c in claimed if c != path))) is not None:
        raise StepRefused(
            f"brick path {path} is inside or contains the existing brick {other}",
            hint="use a directory outside that brick",
        )


def check_no_device(path: str, devices: Iterable[str]) -> None:
    """Reject a path that overlaps the directory of a device, even with force.

    A device's recorded free space is reserved for bricks that are placed by size.
    """
    if (device := overlapped(path, devices)) is not None:
        raise StepRefused(
            f"brick path {path} is inside or contains device {device} of this peer",
            hint="use a directory outside that device, or have the brick placed on the device: "
            "volume create NAME size SIZE",
        )


def suspects(path: str, index: BrickIndex) -> Iterator[str]:
    """Yield the bricks that must be examined to find out whether `path` overlaps any.

    An untouched directory cannot overlap a marked brick under any name. That leaves bricks that
    are missing or not prepared yet, and in a crowded directory those are looked up by name.
    """
    parts = sorted({*path.split("/"), *os.path.realpath(path).split("/")})
    bricks = index.bricks
    for parent, paths in index.by_parent.items():
        if len(paths) > CROWDED and untouched(path):
            yield from paths[:2]  # Any brick but `path` reveals whether `path` contains the parent.
            yield from (near for name in parts if (near := f"{parent}/{name}") in bricks.claims)
        else:
            yield from paths


def overlapped(path: str, others: Iterable[str]) -> str | None:
    """Return the first of `others` that is the same directory as `path`, or above or below it.

    Symbolic links and bind mounts are taken into account, except on another disk that hangs. Call
    this in a thread.
    """
    if not (others := list(others)):
        return None
    real, devices = os.path.realpath(path), {each.point: each.device for each in mounts()}
    by_mount: dict[Mounted, list[str]] = {}
    for other in others:
        by_mount.setdefault(mounted_at(other, devices), []).append(other)
    return search_disks(
        by_mount,
        mounted_at(real, devices),
        lambda paths: _overlapped(path, paths),
        lambda paths: next((other for other in paths if overlap(real, other)), None),
    )


class Mounted(NamedTuple):
    point: str
    device: str | None


def mounted_at(path: str, devices: Mapping[str, str]) -> Mounted:
    """Return the mount that holds a path, by name. `devices` maps mount points to MAJOR:MINOR."""
    while path and path not in devices:
        path = path.rpartition("/")[0]
    return Mounted(path or "/", devices.get(path or "/"))


def search_disks[T](
    by_mount: Mapping[Mounted, list[T]],
    own: Mounted,
    search: Callable[[list[T]], T | None],
    search_by_name: Callable[[list[T]], T | None],
) -> T | None:
    """Return the first thing that `search` finds on any mount. Call this in a thread.

    A new brick often replaces one whose disk hangs, so only the disk `own` is awaited without a
    deadline. On another disk that does not respond, `search_by_name` decides.
    """
    if all(mount.device == own.device for mount in by_mount):
        return search([each for some in by_mount.values() for each in some])

    async def on_mount(mount: Mounted, some: list[T]) -> T | None:
        timeout_s = None if mount.device == own.device else OTHER_DISK_S
        try:
            return await DISKS.run(mount.point, search, some, timeout_s=timeout_s)
        except TimeoutError:
            return search_by_name(some)

    async def on_all() -> list[T | None]:
        return await asyncio.gather(*(on_mount(*each) for each in by_mount.items()))

    return next(filter(None, asyncio.run(on_all())), None)


def _overlapped(path: str, others: Iterable[str]) -> str | None:
    """A peer may have thousands of bricks in one directory, so each parent is examined only once."""
    real = os.path.realpath(path)
    mine = names(path)
    known = mine[0] | mine[1]
    directories: dict[str, _ParentDirectory] = {}
    for other in others:
        above, _, name = other.rpartition("/")
        if (directory := directories.get(above)) is None:
            directory = directories[above] = _ParentDirectory.of(above or "/", mine[0])
        if directory.is_in_it or _is_near(other, name, directory, real, mine, known):
            return other
    return None


class _ParentDirectory(NamedTuple):
    """A parent directory of bricks.

    `real` is its path with symbolic links resolved. `is_in_it` means that it is the directory being
    checked, or lies below it.
    """

    real: str
    identity: tuple[int, int] | None
    is_in_it: bool

    @classmethod
    def of(cls, path: str, ours: set[Name]) -> _ParentDirectory:
        own, above = names(path)
        identity = None
        with contextlib.suppress(OSError):
            found = os.stat(path)
            identity = found.st_dev, found.st_ino
        return cls(os.path.realpath(path).rstrip("/"), identity, bool(ours & (own | above)))


def _is_near(
    other: str,
    name: str,
    directory: _ParentDirectory,
    real: str,
    mine: tuple[set[Name], set[Name]],
    known: set[Name],
) -> bool:
    """Return whether the brick `other` overlaps the directory being checked.

    `mine` is the result of names() for that directory. `known` is the union of its two sets,
    computed once for thousands of calls.
    """
    found = None
    with contextlib.suppress(OSError):
        found = os.lstat(other)
    if found is not None and stat.S_ISLNK(found.st_mode):
        return overlap(real, os.path.realpath(other)) or meet(mine, names(other))
    return (
        overlap(real, f"{directory.real}/{name}")
        or (directory.identity is not None and (*directory.identity, name) in known)
        or (found is not None and (found.st_dev, found.st_ino) in known)
    )


def check_no_state(path: str) -> None:
    """Reject a path inside the state directory of any daemon on this machine, even with force."""
    if path == f"{WORKDIR}/{shared_storage.BRICK_DIRECTORY}":
        return
    for directory in _upwards(path):
        for files, daemon in STATE_DIRECTORIES:
            if all(os.path.exists(directory / name) for name in files):
                raise StepRefused(
                    f"brick path {path} is inside {directory}, where a {daemon} daemon keeps its "
                    "state",
                    hint="use a directory elsewhere",
                )


Name = tuple[int, int] | tuple[int, int, str]
"""An identity of a directory that is independent of its path, which bind mounts can vary.

It is either (device, inode) of an existing directory, or (device, parent's inode, name).
"""


def names(path: str) -> tuple[set[Name], set[Name]]:
    """Return the identities of a directory, and those of all its ancestors."""
    own, above = _identities(path), set[Name]()
    for directory in Path(path).parents:
        if directory != Path("/"):
            above |= _identities(str(directory))
    return own, above


def _identities(path: str) -> set[Name]:
    found: set[Name] = set()
    with contextlib.suppress(OSError):
        parent = os.stat(os.path.dirname(path))
        found.add((parent.st_dev, parent.st_ino, os.path.basename(path)))
        here = os.stat(path)
        found.add((here.st_dev, here.st_ino))
    return found


def meet(one: tuple[set[Name], set[Name]], other: tuple[set[Name], set[Name]]) -> bool:
    """Return whether two directories are the same, or one contains the other."""
    return bool(one[0] & other[0] or one[0] & other[1] or one[1] & other[0])


def check_directory(path: str, *, create: bool, allow_root: bool, allow_mount: bool) -> bool:
    """Check the brick directory and its parent, and return whether it has to be created."""
    check_persistent(path)
    parent = os.path.dirname(path)
    try:
        above = os.stat(parent)
    except FileNotFoundError:
        raise StepRefused(
            f"brick path {path}: its parent directory {parent} does not exist",
            hint=f"mount the brick's disk first; if it is mounted, run: mkdir -p {shlex.quote(parent)}",
            kind="no-parent",
            path=path,
        ) from None
    except OSError as error:
        raise explain(path, error) from error
    try:
        found = os.lstat(path)
    except FileNotFoundError:
        if not create:
            raise StepRefused(
                f"brick path {path} does not exist",
                hint="create the directory, or add force (over REST: the flag create-brick-dir "
                "also works)",
            ) from None
        if not allow_root:
            _check_root(path, above.st_dev)
        return True
    except OSError as error:
        raise explain(path, error) from error
    if stat.S_ISLNK(found.st_mode):
        raise StepRefused(
            f"brick path {path} is a symbolic link (to {os.path.realpath(path)})",
            hint="specify the directory that the link points to",
        )
    if not stat.S_ISDIR(found.st_mode):
        raise StepRefused(
            f"brick path {path} is not a directory",
            hint="specify a directory",
            kind="not-a-directory",
            path=path,
        )
    if not allow_root:
        _check_root(path, found.st_dev)
    if not allow_mount and found.st_dev != above.st_dev:
        raise StepRefused(
            f"brick path {path} is a mount point. Please create a sub-directory under it",
            hint="use a subdirectory, or add force to use the mount point anyway",
            kind="mount-point",
            path=path,
        )
    return False


def check_persistent(path: str) -> None:
    if container_storage.would_disappear(path):
        raise StepRefused(
            f"brick path {path} is not on a persistent volume, so its files would be lost with "
            "this peer's container",
            hint="start the container with a volume for the bricks, as in --volume=/bricks:/bricks",
        )


def _check_root(path: str, device: int) -> None:
    if device == os.stat("/").st_dev:
        raise StepRefused(
            f"brick path {path} is on the root partition, so a full brick would stop the machine",
            hint="use a separate file system, or add force; create and add-brick also accept "
            "--allow-root-dir (over REST: the flag allow-root-dir)",
            kind="root-partition",
            path=path,
        )


def check_free(path: str) -> None:
    """Raise StepFailed if the path or one of its ancestors is already a brick."""
    for directory in _upwards(path):
        if (mark := mark_of(str(directory))) is not None:
            itself = str(directory) == path
            where = f"brick path {path}" if itself else f"parent directory {directory}"
            raise StepRefused(
                f"{where} is already part of a volume ({mark})",
                hint="use a new directory, or to reuse this one add force, or --reuse-bricks "
                "with create and add-brick (over REST: the flag reuse-bricks). For reset-brick, "
                "empty the directory and commit without force.",
                kind="in-use" if itself else "parent-in-use",
                path=str(directory),
            )


def untouched(path: str) -> bool:
    """Return whether the directory is empty or missing, and it and its ancestors are unmarked.

    No brick can then be running there, because a brick is never served without a mark.
    """
    try:
        if os.listdir(path):
            return False
    except FileNotFoundError:
        pass
    except OSError:
        return False
    return all(mark_of(str(directory)) is None for directory in _upwards(path))


def _upwards(path: str) -> Iterable[Path]:
    """Return the directory and its ancestors, both as written and with symbolic links resolved."""
    return dict.fromkeys((Path(path), *Path(path).parents, *Path(os.path.realpath(path)).parents))


def mark_of(path: str) -> str | None:
    """Return the name of the brick mark (volume-id or gfid) on a directory, or None."""
    for name in (VOLUME_ID, GFID):
        try:
            os.getxattr(path, name)
        except OSError:
            continue
        return name
    return None


def check_xattrs(path: str) -> None:
    """Raise StepFailed unless the file system supports trusted extended attributes."""
    try:
        os.setxattr(path, PROBE, b"1")
        os.removexattr(path, PROBE)
    except OSError as error:
        if error.errno in (errno.EOPNOTSUPP, errno.EPERM):
            raise StepRefused(
                f"brick path {path}: its file system does not support trusted extended attributes "
                f"({error.strerror})",
                hint="use XFS or ext4, and run the daemon as root (in a container, with SYS_ADMIN)",
            ) from error
        raise explain(path, error) from error


def check_block_size(path: str) -> None:
    """Raise StepRefused if the file system's block size would crash the volume's clients."""
    if (size := os.statvfs(path).f_bsize) > BLOCK_BYTES_MAX:
        raise StepRefused(
            f"brick path {path}: its file system has blocks of {size} bytes, and GlusterFS's "
            "clients crash if a brick has blocks above 1 MiB",
            hint="choose another file system; on ZFS, run `zfs set recordsize=1M DATASET`",
        )


def mount_of(path: str) -> str:
    """Return the mount point of the path's file system, according to the kernel's mount table."""
    real = os.path.realpath(path)
    return max(
        (m for m in mount_points() if m == "/" or real == m or within(m, real)),
        key=len,
        default="/",
    )


def check_there(path: str, mount: str) -> None:
    """Raise DiskAway unless the path is still on the file system at `mount` and can be examined.

    If the check passes, a missing path is known to be really gone.
    """
    if (now := mount_of(path)) != mount:
        raise DiskAway(
            f"brick path {path} was on the file system mounted at {mount}, which is no longer "
            f"mounted; the path is now on {now}",
            hint="mount that file system again",
        )
    try:
        os.stat(path)
    except FileNotFoundError, NotADirectoryError:
        pass
    except OSError as error:
        raise DiskAway(str(explain(path, error))) from error


def volume_id_of(path: str) -> bytes | None:
    with contextlib.suppress(OSError):
        return os.getxattr(path, VOLUME_ID)
    return None
