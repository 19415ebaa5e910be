"""Queries the peers for the state of bricks. A peer that does not answer leaves its bricks unknown.

Maintenance, snapshots, the evacuation of devices and the commands that remove a brick all gather
their facts here. Only health does not, because it must not query every peer.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes import brick_survey
from gd2raft.core.volumes.availability import Copy
from gd2raft.core.volumes.brick_survey import BrickReport, Survey
from gd2raft.core.volumes.rating import Fault, Unconfirmed
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.evidence.brick_reports import BRICK_COPIES, Subvolumes
from gd2raft.gluster.marks_search import MarksSearch, Page, is_cut_short
from gd2raft.queries.kind import Sender
from gd2raft.rest.call import Call
from gd2raft.tasks import loop_time

QUERY_S = 12.0
SURVEY_S = 20.0
"""Volumes that have not been examined after this time count as unknown."""
VOLUMES_AT_ONCE, ATTEMPTS = 8, 3
SEARCH_S = 12.0
"""No further page of a heal backlog is read once a survey has taken this long."""


class Surveyor(NamedTuple):
    """Surveys the pool on behalf of a REST request or of the daemon itself.

    `first_fault` ends the search of a heal backlog once a brick in question has a fault, and leaves
    the other bricks unknown. It suits a caller that keeps asking whether bricks are healed.
    """

    view: Callable[[], model.View]
    online: Callable[[], Collection[str]]
    sender: Sender
    voters: Sequence[str]
    first_fault: bool = False

    @classmethod
    def of_call(cls, call: Call, *, first_fault: bool = False) -> Surveyor:
        return cls(
            call.view, call.api.online, call, call.api.cluster_status()["voters"], first_fault
        )

    @classmethod
    def of_daemon(cls, context: FeatureContext, *, first_fault: bool = False) -> Surveyor:
        status = context.store.status()
        # A learner's log names the voters only once they have changed. In etcd, none is a peer.
        voters = [v for v in status.voters or (status.leader,) if context.view().peer(v)]
        return cls(context.view, context.online, context, voters, first_fault)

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
        deadline = loop_time() + SEARCH_S

        async def examine(volume: model.Volume, revision: int) -> None:
            async with slots:
                survey.faults.update(await self._faults(volume, brick_ids, deadline))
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

    async def _faults(
        self, volume: model.Volume, brick_ids: AbstractSet[str], deadline: float
    ) -> dict[str, Fault]:
        numbers = sets_with(volume, brick_ids)
        peers = sorted({b.peer_id for number in numbers for b in volume.subvols[number].bricks})
        reports, silent = await self.reports(volume, numbers, peers)

        async def of_set(number: int) -> dict[str, Fault]:
            subvol = volume.subvols[number]
            own = {b.id: reports[b.id] for b in subvol.bricks if b.id in reports}
            search = MarksSearch(self.view, self.sender, volume, number)
            rate = partial(_faults_in, volume, subvol, own, silent)
            sample, faults = brick_survey.marks_of(own), dict[str, Fault]()
            if not any(map(is_cut_short, sample.values())):
                return rate(await search.page_of(sample))
            unread = [brick.id for brick in subvol.bricks if brick.id not in sample]
            async for page in search.pages(deadline, silent=unread):
                if isinstance(page, Incomplete):
                    return _unknown(subvol, page.why) | faults
                faults = rate(page) | faults
                if self.first_fault and faults.keys() & brick_ids:
                    return _unknown(subvol, "its set has a heal backlog") | faults
            return faults

        parts = await asyncio.gather(*map(of_set, numbers))
        return {brick: fault for part in parts for brick, fault in part.items()}


def _faults_in(
    volume: model.Volume,
    subvol: model.Subvolume,
    reports: Mapping[str, BrickReport],
    silent: Mapping[str, Fault],
    page: Page,
) -> dict[str, Fault]:
    first, later = page
    reports = {brick: replace(report, marks=first.get(brick)) for brick, report in reports.items()}
    return brick_survey.subvolume_faults(volume, subvol, reports, silent, later)


def _unknown(subvol: model.Subvolume, why: str) -> dict[str, Fault]:
    fault = Unconfirmed(Copy.UNKNOWN, f"may be stale, as {why}", passing=True)
    return {brick.id: fault for brick in subvol.bricks}


def sets_with(volume: model.Volume, brick_ids: AbstractSet[str]) -> list[int]:
    """Return the numbers of the subvolumes that contain one of the bricks."""
    return [n for n, s in enumerate(volume.subvols) if any(b.id in brick_ids for b in s.bricks)]
