"""Determines the GlusterFS version of a process that requests a volfile, and what it supports.

That version may differ from the installed one, because clients run on other machines and bricks
keep running through an upgrade.
"""

from gd2raft.core import model
from gd2raft.core.volumes import gluster_versions
from gd2raft.process import procfs
from gd2raft.sunrpc.backend import GetspecRequest
from gd2volgen.tables import option_table


def op_version(request: GetspecRequest) -> int:
    """Return the caller's highest supported op-version, or 0 if it does not report one."""
    announced = request.xdata.get("max-op-version", "")
    return (
        int(announced) if announced.isascii() and announced.isdigit() and len(announced) < 10 else 0
    )


def unknown_options(request: GetspecRequest, volume: model.Volume) -> dict[str, int]:
    """Return the volume options that the client is too old for, with the op-version of each."""
    has = op_version(request)
    needed = gluster_versions.needed_of_clients(option_table(), volume.options)
    return {name: version for name, version in needed.items() if 0 < has < version}


def backup_server(request: GetspecRequest, host: str, port: int) -> str:
    """Spell a backup volfile server so that the caller understands it.

    No release accepts brackets around an IPv6 address. GlusterFS 11 cuts the text at its last colon
    twice, so it needs a second colon, or else it dials a truncated address and never comes back.
    """
    cuts_twice = ":" in host and op_version(request) >= gluster_versions.GLUSTERFS_11
    return f"{host}::{port}" if cuts_twice else f"{host}:{port}"


def of_brick(request: GetspecRequest, pid: int) -> int:
    """Return the op-version for which this brick process's volfile must be generated.

    A running brick cannot add an xlator to its graph. A GlusterFS 11 brick that an earlier gd2raft
    started with the version 10 graph therefore keeps that graph until it is restarted.
    """
    has = op_version(request)
    if has > model.FIRST_OP_VERSION:
        loaded = procfs.xlators_of(pid)
        if "protocol/server" in loaded and "features/simple-quota" not in loaded:
            return model.FIRST_OP_VERSION
    return has
