"""Sends a query to every online peer on behalf of a `gluster` command."""

from __future__ import annotations

import msgspec

from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import PeerQuery, QueryFailed
from gd2raft.gluster_cli.call import Call, Refusal
from gd2raft.rest.backend import Answered


async def on_online_peers(
    call: Call, query: PeerQuery, arguments: msgspec.Struct, timeout_s: float
) -> list[Answered]:
    """Return the answers, this peer's first. Raises Refusal if a peer fails.

    Offline peers are skipped as in glusterd, because GlusterFS's tools report them themselves.
    """
    context = call.context
    view, online = context.view(), context.online()
    peers = sorted(view.peers(), key=lambda peer: peer.id != context.peer_id)
    if offline := [peer.name for peer in peers if peer.id not in online]:
        call.warnings.append(
            f"offline peers were skipped: {', '.join(offline)}; repeat the command when they return"
        )
    answers = await context.query_peers(
        None,
        query.name,
        msgspec.to_builtins(arguments),
        peers=[peer.id for peer in peers if peer.id in online],
        timeout_s=timeout_s,
    )
    if errors := [f"Failed on {view.host(i)}: {a.error}" for i, a in answers.items() if a.error]:
        raise Refusal("\n".join(errors))
    return list(answers.values())


def check_owns_workdir(context: FeatureContext) -> None:
    if not context.has_glusterd_socket:
        raise QueryFailed(
            "this daemon does not listen on glusterd's socket, so it leaves glusterd's directory "
            "alone; remove glusterdsocket from its configuration, and stop any glusterd there"
        )
