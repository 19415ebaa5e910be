"""The query through which a peer reports all its bricks that share a set with a zone.

A zone of a large pool has bricks of thousands of volumes, and one query for each volume and peer
would take minutes. This query goes to each peer once, and is relayed.
"""

import asyncio
import contextlib

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies.brick_survey import BrickReport, revision_of, started_volumes
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import PeerQuery
from gd2raft.gluster.evidence.brick_reports import Subvolumes, report

ANSWER_S = 10.0
"""Volumes that have not been examined after this time are left out of the reply."""
VOLUMES_AT_ONCE = 8


class Zone(msgspec.Struct, frozen=True):
    name: str


class VolumeReports(msgspec.Struct, frozen=True, omit_defaults=True):
    """The reports by brick id, for the volume as it was stored at `revision`.

    `needs_search` means that the marks were left out, because one reading cannot judge them.
    """

    revision: int
    bricks: dict[str, BrickReport]
    needs_search: bool = False


async def report_around_zone(context: FeatureContext, zone: Zone) -> dict[str, VolumeReports]:
    """Return the reports by volume name."""
    view = context.view()
    slots = asyncio.Semaphore(VOLUMES_AT_ONCE)
    found: dict[str, VolumeReports] = {}

    async def examine(volume: model.Volume, revision: int, numbers: list[int]) -> None:
        async with slots:
            bricks = await report(context, volume, Subvolumes(numbers))
        found[volume.name] = _without_backlog(revision, bricks)

    examinations = []
    for volume in started_volumes(view, [context.peer_id]):
        if numbers := _shared_sets(view, volume, context.peer_id, zone.name):
            examinations.append(examine(volume, revision_of(view, volume), numbers))
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(ANSWER_S):
            await asyncio.gather(*examinations)
    return found


def _shared_sets(view: model.View, volume: model.Volume, peer_id: str, zone: str) -> list[int]:
    """Return the numbers of the subvolumes that have a brick on the peer and one in the zone."""
    numbers = []
    for number, subvol in enumerate(volume.subvols):
        ids = {brick.peer_id for brick in subvol.bricks}
        peers = filter(None, map(view.peer, ids))
        if peer_id in ids and any(peer.named_zone == zone for peer in peers):
            numbers.append(number)
    return numbers


def _without_backlog(revision: int, bricks: dict[str, BrickReport]) -> VolumeReports:
    marks = [each.marks for each in bricks.values() if each.marks is not None]
    if not any(each.versions or each.more for each in marks):
        return VolumeReports(revision, bricks)
    unmarked = {brick: replace(each, marks=None) for brick, each in bricks.items()}
    return VolumeReports(revision, unmarked, needs_search=True)


ZONE_COPIES = PeerQuery("zone-copies", report_around_zone, Zone, relayed=True)
