"""The GlusterFS version of a process that asks for a volfile, and what it can be given.

It need not be the installed one: clients are on other machines, and bricks outlive an upgrade.
"""

from __future__ import annotations

from gd2raft.core import model
from gd2raft.core.volumes import gluster_versions
from gd2raft.process import procfs
from gd2raft.sunrpc.backend import GetspecRequest
from gd2volgen.tables import option_table


def op_version(request: GetspecRequest) -> int:
    """The highest that the caller supports; 0 when it doesn't say."""
    said = request.xdata.get("max-op-version", "")
    return int(said) if said.isascii() and said.isdigit() and len(said) < 10 else 0


def unknown_options(request: GetspecRequest, volume: model.Volume) -> dict[str, int]:
    """Options of the volume that the client is too old for, with the op-version that each needs."""
    has = op_version(request)
    needed = gluster_versions.needed_of_clients(option_table(), volume.options)
    return {name: version for name, version in needed.items() if 0 < has < version}


def of_brick(request: GetspecRequest, pid: int) -> int:
    """The op-version to make the volfile of this brick process for.

    A running brick can't add an xlator to its graph. One of GlusterFS 11 that an earlier gd2raft
    started with the graph of 10 therefore keeps that graph until it is restarted.
    """
    has = op_version(request)
    if has > model.FIRST_OP_VERSION:
        loaded = procfs.xlators_of(pid)
        if "protocol/server" in loaded and "features/simple-quota" not in loaded:
            return model.FIRST_OP_VERSION
    return has
