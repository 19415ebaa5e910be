"""Queries the peers for the state of bricks. A peer that does not answer leaves its bricks unknown.

Maintenance, snapshots, the evacuation of devices and the commands that remove a brick all gather
their facts here. Only health does not, because it must not query every peer.
"""

import asyncio
import contextlib
from collections.abc import Callable, Collection, Container, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from functools import partial
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from gd2raft.beside_loop import beside_loop
from gd2raft.core import model
from gd2raft.core.copies import brick_survey
from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.brick_survey import BrickReport, Survey
from gd2raft.core.copies.rating import Fault, Unconfirmed
from gd2raft.core.unknown import Incomplete
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.evidence.brick_reports import BRICK_COPIES, Subvolumes
from gd2raft.gluster.evidence.zone_reports import ZONE_COPIES, VolumeReports, Zone
from gd2raft.gluster.marks_search import MarksSearch, Page
from gd2raft.queries.kind import Answered, Sender
from gd2raft.tasks import loop_time

QUERY_S = 12.0
SURVEY_S = 20.0
"""Volumes that have not been examined after this time count as unknown."""
VOLUMES_AT_ONCE, ATTEMPTS = 8, 3
ZONE_VOLUMES_AT_ONCE = 64
"""The volumes of a zone are spread over many peers, so more of them can be examined together."""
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

    async def around_zone(
        self, frozen: model.View, zone: str, peer_ids: AbstractSet[str]
    ) -> Survey:
        """Do what `around_peers` does for the peers of a zone, with one query for each peer.

        Only the volumes that these replies do not settle are examined one by one.
        """
        volumes, asked = await beside_loop(_volumes_and_their_peers, frozen, peer_ids)
        answers = await self.ask_around_zone(zone, asked)
        online = self.online()
        offline = {peer: self._silence(peer, "", online) for peer in asked if peer not in online}
        survey = await beside_loop(_settled, frozen, volumes, peer_ids, answers, offline)
        left = [volume for volume in volumes if volume.name not in survey.volumes]
        bricks = {b.id for volume in left for b in volume.bricks() if b.peer_id in peer_ids}
        rest = await self.around_bricks(left, bricks, ZONE_VOLUMES_AT_ONCE)
        return replace(
            rest, volumes=survey.volumes | rest.volumes, faults=survey.faults | rest.faults
        )

    async def ask_around_zone(self, zone: str, peers: Sequence[str]) -> Mapping[str, Answered]:
        """Send ZONE_COPIES. The replies can be large, so decode them beside the loop."""
        arguments = msgspec.to_builtins(Zone(zone))
        return await self.sender.query_peers(
            None, ZONE_COPIES.name, arguments, peers=peers, timeout_s=QUERY_S
        )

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
        self,
        volumes: Iterable[model.Volume],
        brick_ids: AbstractSet[str],
        at_once: int = VOLUMES_AT_ONCE,
    ) -> Survey:
        """Examine the subvolumes that contain one of the bricks."""
        survey, slots = Survey(voters=tuple(self.voters)), asyncio.Semaphore(at_once)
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
        online = self.online()
        silent = {peer: self._silence(peer, errors.get(peer, ""), online) for peer in peers}
        return replies.merged(), silent

    def _silence(self, peer_id: str, error: str, online: Container[str]) -> Fault:
        peer = self.view().peer(peer_id)
        name = peer.name if peer else peer_id
        if peer_id in online:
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
            if not any(marks.more for marks in sample.values()):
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


def _volumes_and_their_peers(
    view: model.View, peer_ids: AbstractSet[str]
) -> tuple[list[model.Volume], list[str]]:
    volumes = brick_survey.started_volumes(view, peer_ids)
    subvols = (subvol for volume in volumes for subvol in _sets_on(volume, peer_ids))
    return volumes, sorted({brick.peer_id for subvol in subvols for brick in subvol.bricks})


def _sets_on(volume: model.Volume, peer_ids: AbstractSet[str]) -> list[model.Subvolume]:
    return [s for s in volume.subvols if any(brick.peer_id in peer_ids for brick in s.bricks)]


def _settled(
    view: model.View,
    volumes: Sequence[model.Volume],
    peer_ids: AbstractSet[str],
    answers: Mapping[str, Answered],
    offline: Mapping[str, Fault],
) -> Survey:
    """Rate the volumes of which the replies to ZONE_COPIES say all that is needed."""
    replies = ZONE_COPIES.decode(answers).values
    survey = Survey()
    for volume in volumes:
        revision = brick_survey.revision_of(view, volume)
        faults: dict[str, Fault] = {}
        for subvol in _sets_on(volume, peer_ids):
            asked = [brick for brick in subvol.bricks if brick.peer_id not in offline]
            reports = _reports_of(asked, volume.name, revision, replies)
            if reports is None:
                break
            marks = brick_survey.marks_of(reports)
            faults |= brick_survey.subvolume_faults(volume, subvol, reports, offline, marks)
        else:
            survey.faults.update(faults)
            survey.volumes[volume.name] = revision
    return survey


def _reports_of(
    bricks: Iterable[model.Brick],
    volume: str,
    revision: int,
    replies: Mapping[str, Mapping[str, VolumeReports]],
) -> dict[str, BrickReport] | None:
    """Return the bricks' reports, or None if one is missing, partial or of another revision."""
    reports = {}
    for brick in bricks:
        found = replies.get(brick.peer_id, {}).get(volume)
        if found is None or found.needs_search or found.revision != revision:
            return None
        if brick.id not in found.bricks:
            return None
        reports[brick.id] = found.bricks[brick.id]
    return reports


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
