"""Recognizes a local client that mounts a subdirectory. Its request for a volfile does not say so."""

import asyncio
import itertools
from collections.abc import Sequence

import structlog

from gd2raft import connections
from gd2raft.core import model
from gd2raft.core.security import whole_mounts
from gd2raft.process import procfs
from gd2raft.sunrpc.backend import ConnectionInfo

OPTION = "--subdir-mount"

log = structlog.get_logger("gluster")


async def is_forbidden(volume: model.Volume | None, connection: ConnectionInfo) -> bool:
    """Return whether a local client mounts a subdirectory of a volume that must be mounted whole."""
    if volume is None or not whole_mounts.are_required(volume):
        return False
    arguments = connection.arguments
    if not connection.is_unix:
        arguments = await asyncio.to_thread(_arguments_if_subdirectory, connection)
    if directory := _subdirectory(arguments):
        log.warning(
            "refusing to mount a subdirectory of a sharded volume, because large files would read "
            "as zeros; mount the whole volume, and use a bind mount",
            volume=volume.name,
            directory=directory,
        )
    return bool(directory)


def _arguments_if_subdirectory(connection: ConnectionInfo) -> tuple[str, ...]:
    for pid, _ in procfs.running():
        arguments = procfs.arguments_of(pid)
        if _subdirectory(arguments):
            ends = (connection.peer_host, connection.peer_port)
            own_ends = (connection.local_address, connection.local_port)
            if connections.inode_of(*ends, *own_ends) in procfs.sockets_of(pid):
                return tuple(arguments)
    return ()


def _subdirectory(arguments: Sequence[str]) -> str:
    """
    >>> [_subdirectory(a) for a in (["--subdir-mount=/a"], [OPTION, "b"], [OPTION, "/"])]
    ['a', 'b', '']
    """
    for argument, following in itertools.pairwise((*arguments, "")):
        name, equals, value = argument.partition("=")
        if name == OPTION:
            return (value if equals else following).strip("/")
    return ""
