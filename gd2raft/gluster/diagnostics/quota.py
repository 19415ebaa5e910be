"""Quota queries: resolving a directory, reading its usage, and the progress of the crawl.

The first two mount the volume briefly.
"""

from __future__ import annotations

import errno
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.gluster.diagnostics.client_mount import through_mount
from gd2raft.gluster.diagnostics.query import Answer, QueryContext
from gd2raft.gluster.diagnostics.quota_usage import CLIENT_PID, by_gfid, gfid_of, path_of, used_of

NOT_THERE = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ESTALE)


async def resolve(here: QueryContext, volume: model.Volume, arguments: Mapping[str, Any]) -> Answer:
    """Return {"gfid": the gfid of the directory `path`, or "" if it does not exist}."""
    return await through_mount(
        here, volume, CLIENT_PID, lambda root: {"gfid": _resolve(root, str(arguments["path"]))}
    )


async def used(here: QueryContext, volume: model.Volume, arguments: Mapping[str, Any]) -> Answer:
    """Return {"directories": [...]} for the directory `path` if given, or else for `gfids`.

    Each entry has "gfid", "path", "used" and "error".
    """

    def look(root: Path) -> Answer:
        gfids = [str(gfid) for gfid in arguments["gfids"]]
        if path := str(arguments.get("path", "")):
            gfids = [found] if (found := _resolve(root, path)) else []
        return {"directories": [_look(root, gfid) for gfid in gfids]}

    return await through_mount(here, volume, CLIENT_PID, look)


async def counting(
    here: QueryContext, volume: model.Volume, arguments: Mapping[str, Any]
) -> Answer:
    """Return {"left": the paths of this peer's bricks that quota has not fully counted}."""
    return {
        "left": [brick.path for brick in here.bricks(volume) if not here.counted(volume, brick)]
    }


def _resolve(root: Path, path: str) -> str:
    try:
        return gfid_of(root, path)
    except OSError as error:
        if error.errno in NOT_THERE:
            return ""
        raise


def _look(root: Path, gfid: str) -> dict[str, Any]:
    folder = by_gfid(root, gfid)
    try:
        counted, path = used_of(folder), path_of(folder)
        why = "" if counted else "not counted yet"
    except OSError as error:
        counted, path = None, ""
        why = "the directory no longer exists" if error.errno in NOT_THERE else str(error.strerror)
    return {"gfid": gfid, "path": path, "used": msgspec.to_builtins(counted), "error": why}
