"""Copies a file that was put into a brick directly into the volume, through an ordinary mount.

That is needed where self-heal cannot copy it, which is on an arbiter and on a dispersed volume.
"""

import contextlib
import hashlib
import os
import posixpath
import stat
from collections.abc import AsyncIterator
from typing import NamedTuple

from gd2raft.brick.inside_volume import inside
from gd2raft.core import model
from gd2raft.core.copies.entries import RANGE_BYTES
from gd2raft.features.check.bricks import Bricks
from gd2raft.features.check.lookups import MOUNT_S, TRUSTED_CLIENT
from gd2raft.features.check.scan import requests
from gd2raft.features.check.scan.requests import Attributes, Busy, Impossible
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.mount import MountFailed


class Names(NamedTuple):
    """The paths in a mount that a copy has in turn. A repair that continues finds them again."""

    partial: str
    complete: str
    final: str


@contextlib.asynccontextmanager
async def staged(bricks: Bricks, brick: model.Brick, path: str) -> AsyncIterator[None]:
    """Copy the file under another name. The caller then clears `path`, and the copy gets it."""
    async with _mounted(bricks, path) as names:
        try:
            await _discard(names.partial)
            await _copy(bricks, brick, path, names.partial)
            await DISKS.run(names.final, os.rename, names.partial, names.complete)
            yield
        except BaseException:
            await _discard(names.partial)
            with contextlib.suppress(Busy, Impossible):  # Without the original, the copy must stay.
                await bricks.ask(brick, requests.Describe(gfid="", path=path), Attributes)
                await _discard(names.complete)
            raise
        await DISKS.run(names.final, os.rename, names.complete, names.final)


async def resume(bricks: Bricks, path: str) -> None:
    """Give a free name to the copy of an import that was interrupted after it had cleared it."""
    async with _mounted(bricks, path) as names:
        if not await DISKS.run(names.final, os.path.lexists, names.final):
            with contextlib.suppress(FileNotFoundError):
                await DISKS.run(names.final, os.rename, names.complete, names.final)


@contextlib.asynccontextmanager
async def _mounted(bricks: Bricks, path: str) -> AsyncIterator[Names]:
    mount = bricks.context.mounts.mounted(
        bricks.volume.name, client_pid=TRUSTED_CLIENT, timeout_s=MOUNT_S
    )
    above, name = posixpath.split(os.fsdecode(path.encode("latin-1")))
    try:
        async with mount as root:
            with contextlib.ExitStack() as stack:
                place = await DISKS.run(root, stack.enter_context, inside(str(root), above[1:]))
                spare = f"{place}/.gd2-import-{hashlib.sha256(os.fsencode(name)).hexdigest()[:16]}"
                yield Names(f"{spare}.part", spare, f"{place}/{name}")
    except MountFailed as error:
        raise Impossible(str(error)) from error
    except OSError as error:
        raise Impossible(f"it cannot be written through a mount ({error.strerror})") from error


async def _discard(file: str) -> None:
    with contextlib.suppress(OSError):
        await DISKS.run(file, os.unlink, file)


async def _copy(bricks: Bricks, brick: model.Brick, path: str, target: str) -> None:
    wanted = await bricks.ask(brick, requests.Describe(gfid="", path=path), Attributes)
    file = await DISKS.run(target, os.open, target, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    try:
        for offset in range(0, wanted.size, RANGE_BYTES):
            data = await bricks.ask(brick, requests.Read(path=path, offset=offset), bytes)
            if data.count(0) < len(data):
                await DISKS.run(target, _write, file, data, offset)
        await DISKS.run(target, _finish, file, wanted)
    finally:
        await DISKS.run(target, os.close, file)


def _write(file: int, data: bytes, offset: int) -> None:
    while data:
        written = os.pwrite(file, data, offset)
        data = data[written:]
        offset = offset + written


def _finish(file: int, wanted: Attributes) -> None:
    os.ftruncate(file, wanted.size)
    os.fsync(file)
    os.fchown(file, wanted.uid, wanted.gid)
    os.fchmod(file, stat.S_IMODE(wanted.mode))
    for key, value in wanted.extended.items():
        if key.startswith("user."):
            os.setxattr(file, key, value)
    os.utime(file, ns=wanted.times_ns)
