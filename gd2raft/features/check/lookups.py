"""Looks paths up as a new client of one xlator, which makes that xlator create what is missing.

The client's graph ends at that xlator. So it also reaches shards and link files, and has no caches.
"""

import contextlib
import errno
import os
import time
from collections.abc import AsyncIterator, Iterable, Sequence

from gd2raft.brick.marks import EC
from gd2raft.brick.tree import is_hidden
from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check.scan.requests import Impossible
from gd2raft.gluster import partial_graphs
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.mount import MountFailed

MOUNT_S = 20.0
NAME_HEAL_S = 5.0
PAUSE_S = 0.1
TRUSTED_CLIENT = -4
"""The client pid that GlusterFS exempts from root squashing, without any other privilege."""
OPTIONS = ("--attribute-timeout=0", "--entry-timeout=0")
SEARCHING = "--xlator-option=*-dht.lookup-optimize=off"


async def look_up(
    context: FeatureContext, volume: model.Volume, xlator: str, paths: Iterable[str]
) -> None:
    dispersed = volume.kind == "disperse" and not xlator.endswith("-dht")
    async with _mounted(context, volume, xlator, SEARCHING) as root:
        for path in paths:
            await DISKS.run(os.fsdecode(root), _touch, root + path.encode("latin-1"), dispersed)


async def unreachable(
    context: FeatureContext, volume: model.Volume, paths: Sequence[str]
) -> dict[str, str]:
    """Return the error for each path that a client with the volume's own options cannot find."""
    errors = {}
    if paths:
        async with _mounted(context, volume, f"{volume.name}-dht") as root:
            for path in paths:
                try:
                    await DISKS.run(os.fsdecode(root), os.lstat, root + path.encode("latin-1"))
                except OSError as error:
                    errors[path] = str(error.strerror)
    return errors


async def top_directories(context: FeatureContext, volume: model.Volume, xlator: str) -> set[str]:
    """Return the paths of the directories that one set has in its root. Raises OSError."""
    async with _mounted(context, volume, xlator) as root:
        return await DISKS.run(os.fsdecode(root), _paths_in, root, True)


async def top_paths(context: FeatureContext, volume: model.Volume, xlator: str) -> set[str]:
    """Return the paths of everything that one set has in its root. Raises OSError."""
    async with _mounted(context, volume, xlator) as root:
        return await DISKS.run(os.fsdecode(root), _paths_in, root, False)


def _paths_in(root: bytes, only_directories: bool) -> set[str]:
    with os.scandir(root) as entries:
        wanted = (e for e in entries if not only_directories or e.is_dir(follow_symlinks=False))
        names = (entry.name.decode("latin-1") for entry in wanted)
        return {f"/{name}" for name in names if not is_hidden(name)}


@contextlib.asynccontextmanager
async def _mounted(
    context: FeatureContext, volume: model.Volume, xlator: str, *options: str
) -> AsyncIterator[bytes]:
    mount = context.mounts.mounted(
        volume.name,
        client_pid=TRUSTED_CLIENT,
        timeout_s=MOUNT_S,
        volfile_id=partial_graphs.volfile_id(volume.name, xlator),
        options=(*OPTIONS, *options),
    )
    try:
        async with mount as root:
            yield os.fsencode(root)
    except MountFailed as error:
        raise Impossible(str(error)) from error


def _touch(file: bytes, dispersed: bool) -> None:
    """Look a file up. Errors are ignored, because the next examination shows the outcome."""
    deadline = time.monotonic() + NAME_HEAL_S
    with contextlib.suppress(OSError):
        os.lstat(file)
    while dispersed:  # The disperse xlator creates the name in the background.
        try:
            os.getxattr(file, f"{EC}heal", follow_symlinks=False)
            return
        except OSError as error:
            if error.errno != errno.ENOTCONN or time.monotonic() > deadline:
                return
        time.sleep(PAUSE_S)
