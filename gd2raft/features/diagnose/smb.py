"""Attributes traffic to SMB users, whom the bricks see only as the mount of a serving peer."""

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.features.diagnose.samples import Flow
from gd2raft.features.diagnose.tcp import Connections
from gd2raft.features.share import records as share
from gd2raft.process import procfs
from gd2raft.queries.kind import QueryKind

SESSIONS = QueryKind(share.SESSIONS_QUERY, dict[str, str], dict[str, list[share.Session]])


def servers(view: model.View, volume: model.Volume) -> tuple[str, ...]:
    """Return the ids of the peers that serve a share of the volume."""
    setup = share.setup(view)
    return (
        tuple(filter(view.peer, setup.peers))
        if setup and volume.name in share.shared_volumes(view)
        else ()
    )


async def users(context: FeatureContext, volume: model.Volume) -> dict[int, str] | None:
    """Return this peer's users of the volume by the inodes of their sockets, or None if unknown."""
    view = context.view()
    if context.peer_id not in servers(view, volume):
        return {}
    replies = await SESSIONS.send(context, None, {}, peers=[context.peer_id])
    if replies.failures:
        return None
    names = {each.name.lower() for each in share.shares(view) if each.volume == volume.name}
    own = (each for each in replies.merged()["sessions"] if each.share.lower() in names)
    return {inode: each.user for each in own if each.user for inode in procfs.sockets_of(each.pid)}


def flows(users: dict[int, str], tcp: Connections) -> list[Flow]:
    own = (each for inode, each in tcp.latest.items() if inode in users)
    return [Flow(each.remote, users[each.inode], tcp.traffic(each)) for each in own]
