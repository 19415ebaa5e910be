"""Resolves a path inside a volume, on a mount or on a brick, without following symbolic links.

Anyone who can mount a volume can create a link that points out of it, and the daemon runs as root.
Every path that a user names within a volume must therefore be opened here. This module blocks.
"""

import contextlib
import errno
import os
from collections.abc import Iterator
from pathlib import Path


@contextlib.contextmanager
def inside(root: Path | str, path: str, *, create: bool = False) -> Iterator[Path]:
    """Yield a name for the entry at `path` below `root`, which is valid within the block.

    The name keeps referring to that entry even if the path changes, so pass it to calls that follow
    links. If the entry is itself a link, they act on the link. `create` makes missing directories.
    Raises OSError, with ENOTDIR if the path leads through a link.
    """
    names = [name for name in path.split("/") if name]
    if ".." in names or "\0" in path:
        raise OSError(errno.ENOENT, os.strerror(errno.ENOENT), path)
    descriptor = os.open(root, os.O_PATH | os.O_DIRECTORY)
    try:
        for name in names:
            if create:
                with contextlib.suppress(FileExistsError):
                    os.mkdir(name, 0o755, dir_fd=descriptor)
            parent, descriptor = (
                descriptor,
                os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=descriptor),
            )
            os.close(parent)
        yield Path(f"/proc/self/fd/{descriptor}")
    finally:
        os.close(descriptor)
