"""Reads and restores kept copies through gd2, and sets files aside in the stored format.

`set_aside` covers what only some releases keep, such as whole trees.
"""

import json
import os
import stat
import time
import uuid
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from kit.damage import Brick, gfid_of
from kit.peer import Peer

KEPT = ".glusterfs/gd2-kept"
RUN = f"{int(time.time())}-0badc0de"


def items(peer: Peer, volume: str, *paths: str) -> dict[str, dict[str, Any]]:
    listing = peer.gd2_done("--json", "volume", "kept", volume, "list", *paths).json
    assert listing["incomplete"] == [] and listing["count"] == len(listing["items"])
    return {item["path"]: item for item in listing["items"]}


def restore(peer: Peer, volume: str, *words: str) -> dict[str, Any]:
    result: dict[str, Any] = peer.gd2_done(
        "--json", "volume", "kept", volume, "restore", *words
    ).json
    return result


def findings(peer: Peer) -> dict[str, dict[str, Any]]:
    return {finding["code"]: finding for finding in peer.gd2("--json", "health").json["findings"]}


def note(brick: Brick, **line: object) -> Path:
    """Append a line to the index, and return the repair's directory."""
    (run := brick / KEPT / RUN).mkdir(parents=True, exist_ok=True)
    with (run / "index").open("a") as index:
        index.write(json.dumps(line) + "\n")
    return run


def set_aside(bricks: Iterable[Brick], path: str, **more: object) -> None:
    """Move a file or a tree and its gfid links away, on those of the bricks that have it."""
    for brick in (brick for brick in bricks if os.path.lexists(brick / path)):
        file, place = brick / path, uuid.uuid4().hex[:12]
        shown = os.fsencode(path).decode(errors="backslashreplace")
        run = note(brick, path=shown, gfid=gfid_of(file), kept="file", directory=place, **more)
        (run / place).mkdir()
        for each in (file, *(file.rglob("*") if stat.S_ISDIR(file.lstat().st_mode) else ())):
            if os.path.lexists(handle := brick.handle(gfid_of(each))):
                handle.rename(run / place / handle.name)
        file.rename(run / place / file.name)


def described(root: Path) -> dict[str, Any]:
    """Return everything that a restore must keep of a file or a tree."""
    found = {}
    for file in (root, *(root.rglob("*") if stat.S_ISDIR(root.lstat().st_mode) else ())):
        status = file.lstat()
        names = [n for n in os.listxattr(file, follow_symlinks=False) if n.startswith("user.")]
        found[str(file.relative_to(root))] = (
            (status.st_mode, status.st_uid, status.st_gid, status.st_mtime_ns),
            {name: os.getxattr(file, name) for name in names},
            file.read_bytes() if stat.S_ISREG(status.st_mode) else None,
            os.readlink(file) if file.is_symlink() else None,
        )
    return found
