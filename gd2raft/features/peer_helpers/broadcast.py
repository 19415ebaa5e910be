"""Sends a query to every online peer on behalf of a `gluster` command."""

from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import PeerQuery, QueryFailed
from gd2raft.gluster_cli.call import GlusterCall, Refusal


async def on_online_peers[A, R](
    call: GlusterCall, query: PeerQuery[A, R], arguments: A, timeout_s: float
) -> list[R]:
    """Return the replies, this peer's first. Raises Refusal if a peer fails.

    Offline peers are skipped as in glusterd, because GlusterFS's tools report them themselves.
    """
    context = call.context
    view, online = context.view(), context.online()
    peers = sorted(view.peers(), key=lambda peer: peer.id != context.peer_id)
    if offline := [peer.name for peer in peers if peer.id not in online]:
        call.warnings.append(
            f"offline peers were skipped: {', '.join(offline)}; repeat the command when they return"
        )
    queried = [peer.id for peer in peers if peer.id in online]
    replies = await query.send(context, None, arguments, peers=queried, timeout_s=timeout_s)
    if errors := [f"Failed on {view.host(peer)}: {why}" for peer, why in replies.errors.items()]:
        raise Refusal("\n".join(errors))
    return list(replies.values.values())


def check_owns_workdir(context: FeatureContext) -> None:
    if not context.has_glusterd_socket:
        raise QueryFailed(
            "this daemon does not listen on glusterd's socket, so it leaves glusterd's directory "
            "alone; remove glusterdsocket from its configuration, and stop any glusterd there"
        )
