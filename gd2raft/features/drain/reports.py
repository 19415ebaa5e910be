"""The bodies of a drain's preview and status. Their lists are cut short, but their counts are not."""

from collections import Counter
from collections.abc import Iterator, Sequence
from collections.abc import Set as AbstractSet
from datetime import UTC, datetime

from gd2raft.core import model
from gd2raft.core.copies import heal_blockers, refills
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.storage import drains, evacuation
from gd2raft.core.storage.drains import Reason
from gd2raft.features.drain import advice
from gd2raft.features.drain.forecast import Forecast, Move
from gd2raft.features.drain.progress import State, Work, progress
from gd2raft.features.drain.stays import Stay
from gd2raft.rest.schemas import Shape

LISTED_MAX = 100


class DrainedPeer(Shape, frozen=True, kw_only=True):
    """`since` is the start of its drain. `offline-since` is null until the pool has recorded it.

    `to` names the peer that gets its bricks in directories, or is empty.
    """

    id: str
    name: str
    zone: str
    online: bool
    offline_since: datetime | None
    since: datetime | None
    accept: list[str]
    to: str


class StayInfo(Shape, frozen=True, kw_only=True):
    """A brick or a snapshot's copy that does not move automatically. `do` has the commands."""

    reason: Reason
    volume: str
    brick: str
    what: str
    do: str


class MoveInfo(Shape, frozen=True, kw_only=True):
    """A brick of `size` bytes, and its successor or the device on which that would be created now.

    The size of a brick in a directory is 0.
    """

    volume: str
    brick: str
    size: int
    target: str
    dead: bool
    note: str


class DrainPreview(Shape, frozen=True, kw_only=True):
    """What a drain would do. `moves` and `stays` list at most 100 items each.

    `moving` and `moving-size` count the bricks that move and their allocated bytes. `staying`
    counts the rest by reason. `fits` is false if a brick finds no device. `unexamined` is the
    number of volumes whose moves were not checked. The drain checks each move when its turn comes.
    """

    peers: list[DrainedPeer]
    moving: int
    moving_size: int
    fits: bool
    staying: dict[str, int]
    unexamined: int
    paused: bool
    moves: list[MoveInfo]
    stays: list[StayInfo]


class WorkInfo(Shape, frozen=True, kw_only=True):
    """A brick that has yet to move or to be filled. `fraction` is how full it is, if measured."""

    volume: str
    brick: str
    size: int
    obstacle: str
    fraction: float | None = None


class DrainStatus(Shape, frozen=True, kw_only=True):
    """The progress of a drain. `queued`, `refills` and `stays` list at most 100 items each.

    `state` is `moving` while work advances, and `waiting` if all work is held up by something that
    can pass, such as an offline brick. It is `blocked` if only `stays` are left, `done` once the
    peers are empty and the new bricks are full, and `none` if no peer has a drain.

    Of the `bricks` that the peers had, `left` are still there, with `left-size` allocated bytes.
    `filling` have moved and are not full yet. `staying` counts by reason what needs a command.
    `not-drained` names the requested peers that have no drain, and that the rest leaves out.
    """

    state: State
    peers: list[DrainedPeer]
    not_drained: list[str]
    bricks: int
    left: int
    left_size: int
    filling: int
    staying: dict[str, int]
    queued: list[WorkInfo]
    refills: list[WorkInfo]
    stays: list[StayInfo]


class Reporter:
    """Reports on the drain of `peers`. `named` holds the arguments of `gd2` that name them."""

    def __init__(
        self,
        view: model.View,
        peers: Sequence[model.Peer],
        online: AbstractSet[str],
        named: Sequence[str],
    ) -> None:
        self._view = view
        self._peers = peers
        self._online = online
        self._named = named

    def preview(self, predicted: Forecast, unexamined: int) -> DrainPreview:
        moves, staying = predicted
        noted_first = sorted(moves, key=lambda move: not (move.warnings or move.endangered))
        return DrainPreview(
            peers=[self._peer(peer) for peer in self._peers],
            moving=len(moves),
            moving_size=sum(move.brick.size for move in moves),
            fits=all(stay.reason is not Reason.NO_SPACE for stay in staying),
            staying=dict(Counter(stay.reason.value for stay in staying)),
            unexamined=unexamined,
            paused=not evacuation.refills_per_peer(self._view),
            moves=[self._move(move) for move in noted_first[:LISTED_MAX]],
            stays=self._stays(staying),
        )

    def status(self) -> DrainStatus:
        found = progress(self._view, self._peers, self._online)
        at_first = sum(peer.drain.bricks for peer in found.peers if peer.drain)
        sizes = [work.brick.size for work in found.queued]
        sizes += [stay.brick.size for stay in found.stays if stay.reason is not Reason.SNAPSHOT]
        return DrainStatus(
            state=found.state,
            peers=[self._peer(peer) for peer in found.peers],
            not_drained=[peer.name for peer in self._peers if peer.drain is None],
            bricks=max(at_first, found.bricks_left + len(found.filling)),
            left=found.bricks_left,
            left_size=sum(sizes),
            filling=len(found.filling),
            staying=dict(Counter(stay.reason.value for stay in found.stays)),
            queued=self._work(found.queued),
            refills=self._work(found.filling),
            stays=self._stays(found.stays),
        )

    def _peer(self, peer: model.Peer) -> DrainedPeer:
        is_online = peer.id in self._online
        recorded = conditions.stored(self._view, conditions.POOL).about(peer.id)
        return DrainedPeer(
            id=peer.id,
            name=peer.name,
            zone=peer.named_zone,
            online=is_online,
            offline_since=_time(recorded[0].since) if recorded and not is_online else None,
            since=_time(peer.drain.since) if peer.drain else None,
            accept=list(peer.drain.accept) if peer.drain else [],
            to=self._view.host(peer.drain.to) if peer.drain and peer.drain.to else "",
        )

    def _move(self, move: Move) -> MoveInfo:
        return MoveInfo(
            volume=move.volume.name,
            brick=brick_name(self._view, move.brick),
            size=move.brick.size,
            target=move.target,
            dead=move.dead,
            note=". Also, ".join(self._notes(move)),
        )

    def _notes(self, move: Move) -> Iterator[str]:
        if move.endangered:
            yield drains.zone_warning(move.endangered)
        if others := evacuation.awaited(self._view, move.volume, move.brick, self._online):
            yield f"it waits, because {others}"
        elif not move.dead and heal_blockers.disabling_option(move.volume):
            yield "it waits, because self-heal is disabled"
        yield from move.warnings
        subvol = move.volume.subvol_of(move.brick)
        with_data = [brick for brick in subvol.bricks if brick.type is model.BrickType.BRICK]
        if move.brick in with_data and len(with_data) - 1 <= subvol.data_count:
            yield "its set has no redundancy until the new brick is full"

    def _work(self, work: list[Work]) -> list[WorkInfo]:
        listed = sorted(work, key=lambda each: not each.obstacle)[:LISTED_MAX]
        return [work_info(self._view, each) for each in listed]

    def _stays(self, staying: list[Stay]) -> list[StayInfo]:
        """Describe the first stays. The reasons take turns, so that a rare one is not cut off."""
        seen = Counter[Reason]()
        turns = []
        for stay in staying:
            seen[stay.reason] += 1
            turns.append((seen[stay.reason], stay))
        turns.sort(key=lambda turn: turn[0])
        leaving = {peer.id for peer in self._peers}
        adviser = advice.Adviser(self._view, leaving, self._online, self._named)
        return [
            StayInfo(
                reason=stay.reason,
                volume=stay.volume.name,
                brick=brick_name(self._view, stay.brick),
                what=advice.describe(self._view, stay),
                do=adviser.advise(stay),
            )
            for _, stay in turns[:LISTED_MAX]
        ]


def work_info(view: model.View, work: Work) -> WorkInfo:
    refill = refills.stored(view, work.volume.name).of(work.brick)
    return WorkInfo(
        volume=work.volume.name,
        brick=brick_name(view, work.brick),
        size=work.brick.size,
        obstacle=work.obstacle,
        fraction=refill.fraction if refill else None,
    )


def _time(epoch_s: float) -> datetime:
    return datetime.fromtimestamp(epoch_s, UTC)
