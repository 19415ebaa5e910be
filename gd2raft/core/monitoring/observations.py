"""The input of the health checks: what a peer has observed, and the stored conditions."""

from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.monitoring.conditions import POOL, Condition, of_peers
from gd2raft.core.pool.links import Survey
from gd2raft.core.volumes import jobs, suspect_copies

StoredConditions = Mapping[tuple[str, str, str], Condition]
"""The stored conditions, by code, owner (a peer's id or POOL) and name."""


class Notice(NamedTuple):
    """A problem that a peer reports about its machine, or that the leader reports about a peer.

    A newer daemon may send a `code` that is not in the catalog.
    """

    code: str
    peer_id: str
    what: str


class FailingPart(NamedTuple):
    """A job whose process on one peer keeps exiting without a result and being restarted."""

    job: jobs.Job
    peer_id: str
    note: str


class PoolObservation(msgspec.Struct, frozen=True, kw_only=True):
    """What a peer has observed about the pool, in addition to the stored state.

    disks_full: The ids of the peers whose state disk is full.
    bricks_down: Maps the id of each brick that its peer reports as down to the reason. It covers
        started volumes only, and says nothing about the bricks of offline peers.
    asked: The peers that were queried for `notices`. For the others, stored conditions are used.
    voter_ids: The voters, or nothing if the store is etcd.
    pending_heals: The number of entries in each brick's heal index, for the bricks that were asked.
    new_sources: The bricks that have just begun to list heals, and may have no condition yet.
    interrupted: The bricks that were asked and have writes that a crash has cut off.
    now: The time of the observation in epoch seconds.
    quorum_lost_at: The time in epoch seconds, or 0 if unknown.
    peer_id: The observing peer.
    cut_off: That peer cannot reach `leader`, so `online` holds only what it has observed itself.
    links: The tests of the links between peers, or None if there were none, as for metrics.
    """

    quorum: bool
    leader: str
    voters: int
    online: AbstractSet[str]
    disks_full: AbstractSet[str] = frozenset()
    notices: Sequence[Notice] = ()
    bricks_down: Mapping[str, str] = {}
    failing: Sequence[FailingPart] = ()
    asked: AbstractSet[str] = frozenset()
    quorum_lost_at: float = 0.0
    voter_ids: Sequence[str] = ()
    pending_heals: Mapping[str, int] = {}
    new_sources: AbstractSet[str] = frozenset()
    interrupted: AbstractSet[str] = frozenset()
    now: float = 0.0
    peer_id: str = ""
    cut_off: bool = False
    links: Survey | None = None


@dataclass(frozen=True)
class Facts:
    """What every check receives. `down` maps the id of each offline brick to the reason."""

    seen: PoolObservation
    conditions: StoredConditions
    down: Mapping[str, str]
    started: Sequence[model.Volume]

    def absent(self, volume: model.Volume) -> set[str]:
        """Return the ids of the volume's bricks that are offline or on offline peers."""
        online = self.seen.online
        return {b.id for b in volume.bricks() if b.id in self.down or b.peer_id not in online}

    def with_code(self, code: str) -> Sequence[Condition]:
        return self._by_code.get(code, ())

    def of_brick(self, code: str, brick_id: str) -> Condition | None:
        return self._by_brick.get((code, brick_id))

    @cached_property
    def _by_code(self) -> Mapping[str, Sequence[Condition]]:
        found: dict[str, list[Condition]] = {}
        for condition in self.conditions.values():
            found.setdefault(condition.code, []).append(condition)
        return found

    @cached_property
    def _by_brick(self) -> Mapping[tuple[str, str], Condition]:
        return {(each.code, each.brick): each for each in self.conditions.values()}


def facts_of(view: model.View, seen: PoolObservation) -> Facts:
    stored = {
        (condition.code, whose, condition.name): condition
        for whose, conditions in of_peers(view).items()
        if whose == POOL or whose in seen.online  # An offline peer's conditions may be stale.
        for condition in conditions.found
    }
    down = {c.brick: "its disk has failed" for c in stored.values() if c.code == "DISK_FAILED"}
    down |= seen.bricks_down
    down |= {c.brick: c.why for c in stored.values() if c.code == "BRICK_OFFLINE"}
    down |= suspect_copies.held_bricks(view)
    started = [volume for volume in view.volumes() if volume.state is model.VolumeState.STARTED]
    return Facts(seen, stored, down, started)


def peer_name(view: model.View, peer_id: str) -> str:
    peer = view.peer(peer_id)
    return peer.name if peer is not None else peer_id
