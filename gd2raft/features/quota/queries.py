"""The quota queries. Those that look at directories mount the volume for a moment."""

import errno
from pathlib import Path

import msgspec

from gd2raft.core import model
from gd2raft.core.volumes.volume_paths import unescaped
from gd2raft.feature_context import FeatureContext
from gd2raft.features.quota.crawl import Crawls
from gd2raft.features.quota.usage import (
    CLIENT_PID,
    Used,
    by_gfid,
    gfid_of,
    path_of,
    used_of,
)
from gd2raft.gluster.diagnostics.client_mount import through_mount
from gd2raft.gluster.diagnostics.query import Query, VolumeAction

NOT_THERE = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ESTALE)


class Which(msgspec.Struct, frozen=True):
    """Selects the directory at `path`, or those with these gfids if `path` is empty."""

    path: str = ""
    gfids: tuple[str, ...] = ()


class Resolved(msgspec.Struct, frozen=True):
    gfid: str
    """Empty if the path is not a directory."""


class Directory(msgspec.Struct, frozen=True):
    """`error` explains why `used` is None. `path` is empty if the directory was not found."""

    gfid: str
    path: str = ""
    used: Used | None = None
    error: str = ""


class Usage(msgspec.Struct, frozen=True):
    directories: list[Directory]


class Counting(msgspec.Struct, frozen=True):
    left: tuple[str, ...] = ()
    """The paths of this peer's bricks whose crawl has not finished."""


async def resolve(context: FeatureContext, volume: model.Volume, which: Which) -> Resolved:
    return await through_mount(
        context, volume, CLIENT_PID, lambda root: Resolved(_resolve(root, which.path))
    )


async def create(context: FeatureContext, volume: model.Volume, which: Which) -> Resolved:
    def make(root: Path) -> Resolved:
        return Resolved(_resolve(root, which.path, create=True))

    return await through_mount(context, volume, CLIENT_PID, make)


async def used(context: FeatureContext, volume: model.Volume, which: Which) -> Usage:
    def look(root: Path) -> Usage:
        gfids = (_resolve(root, which.path),) if which.path else which.gfids
        return Usage([_look(root, gfid) for gfid in gfids if gfid])

    return await through_mount(context, volume, CLIENT_PID, look)


async def counting(context: FeatureContext, volume: model.Volume, arguments: object) -> Counting:
    crawls = context.instance(Crawls)
    return Counting(tuple(b.path for b in context.bricks(volume) if not crawls.counted(volume, b)))


def _resolve(root: Path, path: str, *, create: bool = False) -> str:
    """A directory whose name really contains an escape takes precedence over the escaped byte."""
    if unescaped(path) != path and (gfid := _gfid_or_nothing(root, path, create=False)):
        return gfid
    return _gfid_or_nothing(root, unescaped(path), create=create)


def _gfid_or_nothing(root: Path, path: str, *, create: bool) -> str:
    try:
        return gfid_of(root, path, create=create)
    except OSError as error:
        if error.errno in NOT_THERE:
            return ""
        raise


def _look(root: Path, gfid: str) -> Directory:
    directory = by_gfid(root, gfid)
    try:
        counted, path = used_of(directory), path_of(directory)
    except OSError as error:
        why = "the directory is gone" if error.errno in NOT_THERE else str(error.strerror)
        return Directory(gfid, error=why)
    return Directory(gfid, path, counted, "" if counted else "not counted yet")


RESOLVE = Query("quota-resolve", resolve, arguments=Which)
CREATE = VolumeAction("quota-create-directory", create, arguments=Which)
USED = Query("quota-used", used, arguments=Which)
COUNTING = Query("quota-counting", counting)
