"""Clears the locks that clients hold on a path.

This frees a client that is blocked on a lock whose holder will never return.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.client_mount import through_mount
from gd2raft.gluster.diagnostics.query import Answer
from gd2raft.gluster.inside_volume import inside

CLIENT_PID = -4
"""The special client pid that GlusterFS exempts from server.root-squash."""


async def clear(
    context: FeatureContext, volume: model.Volume, arguments: Mapping[str, Any]
) -> Answer:
    """Clear locks and return {"lines": the bricks' reports} or {"missing": true}.

    `path` is the path in the volume. `key` is the extended attribute that encodes the command.
    """
    return await through_mount(
        context,
        volume,
        CLIENT_PID,
        lambda root: _clear(root, str(arguments["path"]), str(arguments["key"])),
        shared=False,
    )


def _clear(root: Path, path: str, key: str) -> Answer:
    try:
        with inside(root, path) as place:
            said = os.getxattr(place, key)
    except (FileNotFoundError, NotADirectoryError):
        return {"missing": True}
    return {
        "lines": [
            line.strip()
            for line in said.decode(errors="replace").rstrip("\0").splitlines()
            if line.strip()
        ]
    }
