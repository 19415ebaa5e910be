"""Warns when a new volume has bricks whose mount options let a power cut undo renames."""

import asyncio

import msgspec

from gd2raft import mount_table
from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.core.wording import listed
from gd2raft.devices import durable_names
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import DiskQuery

QUERY_S = 2.0
NAMED_MAX = 3


class Bricks(msgspec.Struct, frozen=True):
    paths: list[str]


class Troubles(msgspec.Struct, frozen=True):
    texts: list[str]


async def _answer(bricks: Bricks) -> Troubles:
    table = await asyncio.to_thread(mount_table.mounts)
    return Troubles(list(durable_names.troubles(table, bricks.paths)))


QUERY = DiskQuery("undurable-bricks", _answer, Bricks)


async def _warnings(context: FeatureContext, request: VolumeCreate) -> list[str]:
    """The query names the paths, because the new volume may not have reached the peers yet."""
    view = context.view()
    if request.size or (volume := view.volume(request.name)) is None:
        return []  # gd2raft mounts the bricks of its own devices with the right options.

    async def ask_peer(peer_id: str) -> list[str]:
        bricks = Bricks([brick.path for brick in volume.bricks() if brick.peer_id == peer_id])
        replies = await QUERY.send(context, None, bricks, peers=[peer_id], timeout_s=QUERY_S)
        texts = (text for reply in replies.values.values() for text in reply.texts)
        return [f"on peer {view.host(peer_id)}, {text}" for text in texts]

    answers = await asyncio.gather(*map(ask_peer, volume.peer_ids()))
    if not (found := [text for texts in answers for text in texts]):
        return []
    return [
        "a power cut can undo the last renames and deletions on some bricks: "
        f"{listed(found, NAMED_MAX, '; ')}. Keep databases on XFS with wsync or ext4 with "
        "dirsync. A mount gets such an option only if you unmount it first"
    ]


ENTRY = Admission(requests=(VolumeCreate,), warnings=_warnings)
