"""The response for features that gd2raft lacks."""

from gd2raft.gluster_cli.call import NOT_SUPPORTED, GlusterCall, Refusal
from gd2raft.gluster_cli.wire import Values


async def refused(what: str, call: GlusterCall) -> Values:
    raise Refusal(f"{what} not supported by gd2raft", NOT_SUPPORTED)
