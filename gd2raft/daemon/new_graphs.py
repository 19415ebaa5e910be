"""A command that gives clients a new graph waits for a daemon that is being restarted.

The new graph connects anew, and asks the daemon of each brick for its port. Until that answers the
client lacks the brick, though it runs; where the volume can't do without it, I/O fails. A daemon
that stays away doesn't stop the command: its user is warned.
"""

from __future__ import annotations

import asyncio

from gd2raft.commands.remove_brick_commit import RemoveBrickCommit
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.availability import usable
from gd2raft.core.findings import ASKED_MAX
from gd2raft.core.plan import Request
from gd2raft.core.wording import listed
from gd2raft.daemon.command_warnings import has_option
from gd2raft.gluster.brick_readiness import AGAIN_S
from gd2raft.gluster.mount_readiness import without_port
from gd2raft.membership import Membership
from gd2raft.peers.peer_client import PeerClient
from gd2raft.tasks import loop_time
from gd2volgen.graph import options_of_client_xlators

WAIT_S = 10.0
"""Enough for an upgrade, and for systemd's restart after a crash."""


async def await_daemons(
    membership: Membership, peers: PeerClient, request: Request, timeout_s: float
) -> list[str]:
    """Before the command, within half of its time. The warning, if they have not come."""
    view, deadline = membership.view(), loop_time() + min(WAIT_S, timeout_s / 2)
    volume = view.volume(_with_new_graph(request))
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return []
    away = await _away(membership, peers, volume)
    lost = [brick for brick in volume.bricks() if brick.peer_id in away]
    while lost and not usable(volume, {brick.id for brick in lost}):
        if loop_time() >= deadline:
            hosts = listed(sorted({view.host(brick.peer_id) for brick in lost}), 5)
            return [
                f"clients of volume {volume.name} can't reach the bricks of {hosts} until the daemon there is back: calls on their files fail"
            ]
        await asyncio.sleep(AGAIN_S)
        lost = await without_port(view, lost)
    return []


def _with_new_graph(request: Request) -> str:
    """The name of the volume whose clients may get one; "" for none."""
    if isinstance(request, VolumeSet | VolumeReset):
        many = request.group if isinstance(request, VolumeSet) else request.all
        named = any(has_option(request, option) for option in options_of_client_xlators())
        return request.volume if many or named else ""
    if isinstance(request, RemoveBrickCommit):
        return "" if request.force else request.volume
    return request.volume if isinstance(request, VolumeExpand) else ""


async def _away(membership: Membership, peers: PeerClient, volume: model.Volume) -> set[str]:
    """Of the peers with bricks. One that has just stopped is still seen online: they are asked."""
    others, online = set(volume.peer_ids()) - {membership.peer_id}, membership.online()
    asked = list(filter(None, map(membership.view().peer, others & online)))[:ASKED_MAX]
    alive = await asyncio.gather(*map(peers.is_alive, asked))
    return others - online | {peer.id for peer, it in zip(asked, alive, strict=True) if not it}
