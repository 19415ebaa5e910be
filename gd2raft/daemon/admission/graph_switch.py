"""Delays a command that gives clients a new graph until a restarting daemon is back.

A new graph reconnects to every brick and asks the brick's daemon for its port. Until the daemon
answers, the client cannot use the brick even though it is running. If the volume cannot spare that
brick, I/O fails or the copies diverge. If the daemon stays offline, the command runs anyway and
returns a warning.
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Callable
from typing import Any, NamedTuple

from gd2raft.commands import brick_change, shrink
from gd2raft.commands.remove_brick_commit import RemoveBrickCommit
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.commands.volume_reset import VolumeReset
from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.findings import ASKED_MAX
from gd2raft.core.plan import Refused, Request
from gd2raft.core.volumes.availability import can_spare, usable
from gd2raft.core.wording import listed
from gd2raft.daemon.admission.volume_options import has_option
from gd2raft.extension.admission import Admission
from gd2raft.gluster.brick_readiness import AGAIN_S
from gd2raft.gluster.mount_readiness import without_port
from gd2raft.membership import Membership
from gd2raft.peers.peer_client import PeerClient
from gd2raft.tasks import loop_time
from gd2volgen.graph import options_of_client_xlators

WAIT_S = 10.0
"""Long enough for an upgrade, or for systemd to restart the daemon after a crash."""
ELECTION_S = 2.0
"""The wait without a quorum. The command will be refused after that, so do not delay it further."""
ERRORS = "operations on their files may fail"
SPLIT_BRAIN = (
    "let self-heal finish before stopping another daemon or brick, or the copies will diverge"
)


class GraphChange(NamedTuple):
    """Describes how one type of request changes the graph of a volume's clients.

    `leaving` returns the ids of the bricks that the command removes, and may raise Refused.
    """

    request: type[Request]
    applies: Callable[[Any], bool] = lambda _: True
    leaving: Callable[[model.View, model.Volume, Any], set[str]] = lambda *_: set()


def _changes_client_option(request: VolumeSet | VolumeReset) -> bool:
    return any(has_option(request, option) for option in options_of_client_xlators())


def _replaced(view: model.View, volume: model.Volume, request: VolumeReplaceBrick) -> set[str]:
    return {brick_change.find(view, volume, request.src_peerid, request.src_brickpath).brick.id}


def _removed(view: model.View, volume: model.Volume, request: RemoveBrickCommit) -> set[str]:
    return {brick.id for brick in shrink.chosen(view, volume, request.bricks)}


CHANGES = (
    GraphChange(VolumeSet, applies=lambda r: bool(r.group) or _changes_client_option(r)),
    GraphChange(VolumeReset, applies=lambda r: r.all or _changes_client_option(r)),
    GraphChange(VolumeExpand),
    GraphChange(VolumeReplaceBrick, leaving=_replaced),
    GraphChange(RemoveBrickCommit, leaving=_removed),
)


def entries(peers: PeerClient) -> list[Admission]:
    return [
        Admission(requests=(change.request,), wait=functools.partial(await_daemons, change, peers))
        for change in CHANGES
    ]


async def await_daemons(
    change: GraphChange, peers: PeerClient, membership: Membership, request: Any, timeout_s: float
) -> list[str]:
    """Wait up to half of the timeout for needed daemons. Return a warning if they stay down."""
    view, began = membership.view(), loop_time()
    volume = view.volume(request.volume) if change.applies(request) else None
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return []
    try:
        leaving = change.leaving(view, volume, request)
    except Refused:
        return []  # The leader will report the error.
    lost = await _lost(membership, peers, volume, leaving)
    while not can_spare(volume, ids := {brick.id for brick in lost}, leaving):
        limit_s = WAIT_S if membership.store.status().quorum else ELECTION_S
        if loop_time() - began >= min(limit_s, timeout_s / 2):
            hosts = listed(sorted({view.host(brick.peer_id) for brick in lost}), 5)
            cost = SPLIT_BRAIN if usable(volume, ids) and not leaving else ERRORS
            return [
                f"clients of volume {volume.name} cannot reach the bricks of {hosts} until the "
                f"daemon there is back: {cost}"
            ]
        await asyncio.sleep(AGAIN_S)
        lost = await without_port(view, lost)
    return []


async def _lost(
    membership: Membership, peers: PeerClient, volume: model.Volume, leaving: set[str]
) -> list[model.Brick]:
    """Return the remaining bricks whose daemon is down.

    A daemon that has just stopped still appears online, so the peers that the volume cannot spare
    are contacted directly.
    """
    staying = [brick for brick in volume.bricks() if brick.id not in leaving]
    others = {brick.peer_id for brick in staying} - {membership.peer_id}
    down = others - membership.online()

    def is_needed(peer_id: str) -> bool:
        lost = {b.id for b in staying if b.peer_id == peer_id or b.peer_id in down}
        return not can_spare(volume, lost, leaving)

    needed = filter(is_needed, sorted(others - down)[:ASKED_MAX])
    asked = list(filter(None, map(membership.view().peer, needed)))
    alive = await asyncio.gather(*map(peers.is_alive, asked))
    down |= {peer.id for peer, it in zip(asked, alive, strict=True) if not it}
    return [brick for brick in staying if brick.peer_id in down]
