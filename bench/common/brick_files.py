"""Writes files directly to bricks as GlusterFS stores them, which is much faster than a mount."""

import os
import uuid
from collections.abc import Sequence
from pathlib import Path

from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID

FILES_PER_DIRECTORY = 1000


def fill(bricks: Sequence[Path], count: int, data: bytes = b"small") -> list[str]:
    """Create files, half of them in one directory, and return their relative paths."""
    sizes = [count // 2] + [FILES_PER_DIRECTORY] * (count // 2 // FILES_PER_DIRECTORY + 1)
    paths: list[str] = []
    for number, size in enumerate(sizes):
        directory, parent = f"directory{number}", uuid.uuid4()
        files = {f"file{n}": uuid.uuid4() for n in range(min(size, count - len(paths)))}
        paths += (f"{directory}/{name}" for name in files)
        for brick in bricks:
            os.mkdir(above := f"{brick}/{directory}")
            os.symlink(f"../../00/00/{ROOT_GFID}/{directory}", _identify(brick, above, parent))
            for name, gfid in files.items():
                with open(path := f"{above}/{name}", "wb", buffering=0) as file:
                    file.write(data)
                    entry = f"{parent}/{name}".encode()
                    os.setxattr(file.fileno(), "trusted.gfid2path.0123456789abcdef", entry)
                    os.setxattr(file.fileno(), "trusted.glusterfs.mdata", b"\1" + bytes(56))
                    os.link(path, _identify(brick, file.fileno(), gfid))
    return paths


def _identify(brick: Path, file: str | int, gfid: uuid.UUID) -> str:
    """Give a file its gfid, and return where its handle belongs."""
    os.setxattr(file, "trusted.gfid", gfid.bytes)
    handle = f"{brick}/{handle_of(str(gfid))}"
    if not os.path.isdir(above := os.path.dirname(handle)):
        os.makedirs(above)
    return handle
