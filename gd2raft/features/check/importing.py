"""Copies a file that was put into a brick directly into the volume, through an ordinary mount.

That is needed where self-heal cannot copy it, which is on an arbiter and on a dispersed volume.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import posixpath
import stat
import uuid
from collections.abc import AsyncIterator

from gd2raft.brick.inside_volume import inside
from gd2raft.core import model
from gd2raft.core.copies.entries import RANGE_BYTES
from gd2raft.features.check.bricks import Bricks
from gd2raft.features.check.lookups import MOUNT_S, TRUSTED_CLIENT
from gd2raft.gluster.scan import requests
from gd2raft.gluster.scan.requests import Attributes, Impossible
from gd2raft.process.mount import MountFailed


@contextlib.asynccontextmanager
async def staged(bricks: Bricks, brick: model.Brick, path: str) -> AsyncIterator[None]:
    """Copy the file under another name. The caller then clears `path`, and the copy gets it."""
    mount = bricks.context.mounts.mounted(
        bricks.volume.name, client_pid=TRUSTED_CLIENT, timeout_s=MOUNT_S
    )
    above, name = posixpath.split(os.fsdecode(path.encode("latin-1")))
    try:
        async with mount as root:
            with contextlib.ExitStack() as stack:
                place = await asyncio.to_thread(stack.enter_context, inside(str(root), above[1:]))
                spare = f"{place}/.gd2-import-{uuid.uuid4().hex[:8]}"
                try:
                    await _copy(bricks, brick, path, spare)
                    yield
                except BaseException:
                    with contextlib.suppress(OSError):
                        await asyncio.to_thread(os.unlink, spare)
                    raise
                await asyncio.to_thread(os.rename, spare, f"{place}/{name}")
    except MountFailed as error:
        raise Impossible(str(error)) from error
    except OSError as error:
        raise Impossible(f"it cannot be written through a mount ({error.strerror})") from error


async def _copy(bricks: Bricks, brick: model.Brick, path: str, target: str) -> None:
    wanted = await bricks.ask(brick, requests.Describe(gfid="", path=path), Attributes)
    file = await asyncio.to_thread(os.open, target, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    try:
        for offset in range(0, wanted.size, RANGE_BYTES):
            data = await bricks.ask(brick, requests.Read(path=path, offset=offset), bytes)
            if data.count(0) < len(data):
                await asyncio.to_thread(_write, file, data, offset)
        await asyncio.to_thread(_finish, file, wanted)
    finally:
        await asyncio.to_thread(os.close, file)


def _write(file: int, data: bytes, offset: int) -> None:
    while data:
        written = os.pwrite(file, data, offset)
        data, offset = data[written:], offset + written


def _finish(file: int, wanted: Attributes) -> None:
    os.ftruncate(file, wanted.size)
    os.fsync(file)
    os.fchown(file, wanted.uid, wanted.gid)
    os.fchmod(file, stat.S_IMODE(wanted.mode))
    for key in (key for key in wanted.extended if key.startswith("user.")):
        os.setxattr(file, key, wanted.extended[key])
    os.utime(file, ns=wanted.times_ns)
