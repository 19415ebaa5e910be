"""Queries the peers for the state of bricks. A peer that does not answer leaves its bricks unknown.

Maintenance, snapshots, the evacuation of devices and the commands that remove a brick all gather
their facts here. Only health does not, because it must not query every peer.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Collection, Iterable, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.volumes import brick_survey, suspect_copies
from gd2raft.core.volumes.availability import Copy
from gd2raft.core.volumes.brick_survey import BrickReport, Survey
from gd2raft.core.volumes.heal_sources import Found, Marks
from gd2raft.core.volumes.rating import Fault
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.evidence.brick_reports import BRICK_COPIES, Subvolumes
from gd2raft.queries.built_in import HEAL_MARKS
from gd2raft.queries.kind import Sender
from gd2raft.rest.call import Call

QUERY_S = 12.0
SURVEY_S = 20.0
"""Volumes that have not been examined after this time count as unknown."""
VOLUMES_AT_ONCE, ATTEMPTS = 8, 3
IN_FLIGHT_S = 0.2
"""The time that a write gets to reach all bricks of a disperse set."""


class Surveyor(NamedTuple):
    """Surveys the pool on behalf of a REST request or of the daemon itself."""

    view: Callable[[], model.View]
    online: Callable[[], Collection[str]]
    sender: Sender
    voters: Sequence[str]

    @classmethod
    def of_call(cls, call: Call) -> Surveyor:
        return cls(call.view, call.api.online, call, call.api.cluster_status()["voters"])

    @classmethod
    def of_daemon(cls, context: FeatureContext) -> Surveyor:
        status = context.store.status()
        # A learner's log names the voters only once they have changed. In etcd, none is a peer.
        voters = [v for v in status.voters or (status.leader,) if context.view().peer(v)]
        return cls(context.view, context.online, context, voters)

    async def around_peers(self, peer_ids: AbstractSet[str]) -> Survey:
        """Examine every subvolume of a started volume that has a brick on one of the peers."""
        volumes = brick_survey.started_volumes(self.view(), peer_ids)
        bricks = {b.id for volume in volumes for b in volume.bricks() if b.peer_id in peer_ids}
        return await self.around_bricks(volumes, bricks)

    async def faults(self, volume: model.Volume, brick_ids: AbstractSet[str]) -> dict[str, Fault]:
        """Return the faults of a volume, after examining the subvolumes with these bricks."""
        for _ in range(ATTEMPTS):  # A survey is void if the volume changes meanwhile.
            volume = self.view().volume(volume.name) or volume
            revision = brick_survey.revision_of(self.view(), volume)
            survey = await self.around_bricks([volume], brick_ids)
            if revision == brick_survey.revision_of(self.view(), volume):
                break
        return survey.faults_of(self.view(), volume)

    async def around_bricks(
        self, volumes: Iterable[model.Volume], brick_ids: AbstractSet[str]
    ) -> Survey:
        """Examine the subvolumes that contain one of the bricks."""
        survey, slots = Survey(voters=tuple(self.voters)), asyncio.Semaphore(VOLUMES_AT_ONCE)

        async def examine(volume: model.Volume, revision: int) -> None:
            async with slots:
                survey.faults.update(await self._faults(volume, sets_with(volume, brick_ids)))
                survey.volumes[volume.name] = revision

        view = self.view()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(SURVEY_S):
                await asyncio.gather(
                    *(examine(v, brick_survey.revision_of(view, v)) for v in volumes)
                )
        return survey

    async def reports(
        self, volume: model.Volume, numbers: list[int], peers: Sequence[str]
    ) -> tuple[dict[str, BrickReport], dict[str, Fault]]:
        """Return the reports by brick id, and by peer id why the other bricks have none."""
        replies = await BRICK_COPIES.send(
            self.sender, volume, Subvolumes(numbers), peers=peers, timeout_s=QUERY_S
        )
        errors = replies.errors
        return replies.merged(), {peer: self._silence(peer, errors.get(peer, "")) for peer in peers}

    def _silence(self, peer_id: str, error: str) -> Fault:
        peer = self.view().peer(peer_id)
        name = peer.name if peer else peer_id
        if peer_id in self.online():
            why = f"cannot be examined, because peer {name} reports: {error or 'no such brick'}"
            return Fault(Copy.UNKNOWN, why, passing=True)
        expected_back = peer is not None and peer.maintenance is not None
        why = f"cannot be examined, because peer {name} is offline"
        return Fault(Copy.UNKNOWN, why, passing=expected_back)

    async def _faults(self, volume: model.Volume, numbers: list[int]) -> dict[str, Fault]:
        peers = sorted({b.peer_id for number in numbers for b in volume.subvols[number].bricks})
        reports, silent = await self.reports(volume, numbers, peers)

        async def of_set(number: int) -> dict[str, Fault]:
            subvol = volume.subvols[number]
            own = {b.id: reports[b.id] for b in subvol.bricks if b.id in reports}
            later = await self._marks_again(volume, number, brick_survey.marks_of(own))
            return brick_survey.subvolume_faults(volume, subvol, own, silent, later)

        parts = await asyncio.gather(*map(of_set, numbers))
        return {brick: fault for part in parts for brick, fault in part.items()}

    async def marks(self, volume: model.Volume, number: int, *, wait: bool) -> tuple[Found, Found]:
        """Read the heal marks of one set twice. The bricks need not be running.

        Without `wait`, writes in flight may count as missing data.
        """
        first = await self._read_marks(volume, number, [], volume.subvols[number].bricks)
        return first, await self._marks_again(volume, number, first, wait=wait)

    async def _marks_again(
        self, volume: model.Volume, number: int, first: Found, *, wait: bool = True
    ) -> Found:
        """Read from every brick of a disperse set the fragments that any of them has listed."""
        gfids = sorted({gfid for marks in first.values() for gfid in marks.versions})
        if not gfids:
            return first
        await asyncio.sleep(IN_FLIGHT_S if wait else 0)
        answered = [brick for brick in volume.subvols[number].bricks if brick.id in first]
        return await self._read_marks(volume, number, gfids, answered)

    async def _read_marks(
        self, volume: model.Volume, number: int, gfids: list[str], bricks: Sequence[model.Brick]
    ) -> Found:
        peers = sorted({brick.peer_id for brick in bricks})
        replies = await HEAL_MARKS.send(
            self.sender, volume, {"set": number, "gfids": gfids}, peers=peers, timeout_s=QUERY_S
        )
        found = replies.merged()
        stale = {brick.id for brick, _ in suspect_copies.of_volume(self.view(), volume)}
        return found | dict.fromkeys(stale & found.keys(), Marks(lost=True, stale=True))


def sets_with(volume: model.Volume, brick_ids: AbstractSet[str]) -> list[int]:
    """Return the numbers of the subvolumes that contain one of the bricks."""
    return [n for n, s in enumerate(volume.subvols) if any(b.id in brick_ids for b in s.bricks)]
