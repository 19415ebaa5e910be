"""Responses for features that gd2raft lacks, in the form that `gluster` and its callers expect."""

from __future__ import annotations

import errno

from gd2raft.commands import lookup
from gd2raft.gluster_cli.call import NOT_SUPPORTED, Call, Refusal
from gd2raft.gluster_cli.wire import Values

GEOREP_STATUS = 4


async def geo_replication(call: Call) -> Values:
    if call.number("type") != GEOREP_STATUS:
        raise Refusal("geo-replication is not supported by gd2raft", NOT_SUPPORTED)
    if name := call.values.get("volname", ""):
        lookup.volume(call.view(), name)
    return {}  # `gluster` then prints that there are no sessions.


async def mount(call: Call) -> Values:
    """Refuse a mount with ENOENT, as glusterd does for an unknown label.

    No labels exist here, and `gluster` prints only the error number.
    """
    raise Refusal("mounts by glusterd are not supported by gd2raft", errno.ENOENT)


async def refused(what: str, call: Call) -> Values:
    raise Refusal(f"{what} not supported by gd2raft", NOT_SUPPORTED)
