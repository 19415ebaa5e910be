"""Copies and deletes directory trees, for restoring a brick that shares its file system."""

from __future__ import annotations

from gd2raft.devices import command_lines
from gd2raft.devices.run_command import run

TREE_S = 6 * 3600.0


async def copy(source: str, target: str) -> None:
    """Copy a brick with its hard links and extended attributes, sharing blocks where possible."""
    # With -a alone, cp would ignore an extended attribute that it cannot copy.
    await run(("cp", "-aT", "--preserve=xattr", "--reflink=auto", "--", source, target), TREE_S)
    await run(command_lines.flush(target), TREE_S)


async def remove(directory: str) -> None:
    await run(("rm", "-rf", "--one-file-system", "--", directory), TREE_S)
