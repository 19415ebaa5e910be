"""The input of the health checks: what a peer has observed, and the stored conditions."""

from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from functools import cached_property
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.findings import Code, Finding
from gd2raft.core.monitoring.bricks.codes import BRICK_OFFLINE, DISK_FAILED
from gd2raft.core.monitoring.clients.client_reports import Reports
from gd2raft.core.monitoring.conditions import POOL, Condition, of_peers
from gd2raft.core.monitoring.network.reachability import Probes
from gd2raft.core.pool.links import Survey
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.volumes import jobs

StoredConditions = Mapping[tuple[str, str, str], Condition]
"""The stored conditions, by code, owner (a peer's id or POOL) and name."""


class Notice(NamedTuple):
    """A problem that a peer reports about its machine, or that the leader reports about a peer.

    `read_only` has the paths of the bricks that it reports as read-only.
    """

    code: Code
    peer_id: str
    what: str
    read_only: tuple[str, ...] = ()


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
    probes: The tests of the connections to bricks, and the peers' clocks.
    client_reports: What the peers know about client machines, or None if they were not asked.
    failures: The findings about the observations that have raised an error.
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
    probes: Probes = Probes()
    client_reports: Reports | None = None
    failures: Sequence[Finding] = ()


class BrickObservation(msgspec.Struct, frozen=True, gc=False):
    """What is known about one brick. `pending_heals` is None unless its peer was asked."""

    conditions: tuple[Condition, ...] = ()
    is_down: bool = False
    pending_heals: int | None = None
    is_new_source: bool = False
    is_interrupted: bool = False

    def has(self, code: str) -> bool:
        return any(condition.code == code for condition in self.conditions)


_NOTHING_OBSERVED = BrickObservation()


class ObservedView(model.View):
    """What every check receives: the state, and in `seen` what this peer has observed.

    What several checks derive from both is computed on first use, so that a fault in it fails only
    those checks.
    """

    def __init__(self, view: model.View, seen: PoolObservation) -> None:
        super().__init__(
            view.reader,
            view.cache,
            here=view.here,
            resolved=view.resolved,
            changed_keys=view.changed_keys,
        )
        self._view = view  # A frozen view remembers its records, which is faster.
        self.seen = seen

    def record[R: model.Record](self, key: str, type_: type[R]) -> R | None:
        return self._view.record(key, type_)

    def records[R: model.Record](self, prefix: str, type_: type[R]) -> list[R]:
        return self._view.records(prefix, type_)

    @cached_property
    def conditions(self) -> StoredConditions:
        """The stored conditions, except those of offline peers, which may be stale."""
        return {
            (condition.code, whose, condition.name): condition
            for whose, conditions in of_peers(self).items()
            if whose == POOL or whose in self.seen.online
            for condition in conditions.found
        }

    @cached_property
    def down(self) -> Mapping[str, str]:
        """The reason why each offline brick is offline, by its id."""
        down = {each.brick: "its disk has failed" for each in self.with_code(DISK_FAILED.name)}
        down |= self.seen.bricks_down
        down |= {each.brick: each.why for each in self.with_code(BRICK_OFFLINE.name)}
        down |= restored_copies.held_bricks(self)
        return down

    @cached_property
    def started(self) -> Sequence[model.Volume]:
        return [volume for volume in self.volumes() if volume.state is model.VolumeState.STARTED]

    def is_online(self, peer_id: str) -> bool:
        return peer_id in self.seen.online

    def observation(self, brick_id: str) -> BrickObservation:
        return self._observations.get(brick_id, _NOTHING_OBSERVED)

    def conditions_of(self, volume_name: str) -> Sequence[tuple[str, Condition]]:
        return self.by_volume.get(volume_name, ())

    @cached_property
    def by_volume(self) -> Mapping[str, Sequence[tuple[str, Condition]]]:
        """The conditions by their volume's name, each after the id of the peer that has stored it."""
        found: dict[str, list[tuple[str, Condition]]] = {}
        for (_, whose, _), condition in self.conditions.items():
            found.setdefault(condition.volume, []).append((whose, condition))
        return found

    @cached_property
    def _observations(self) -> Mapping[str, BrickObservation]:
        seen = self.seen
        stored: dict[str, list[Condition]] = {}
        for condition in self.conditions.values():
            stored.setdefault(condition.brick, []).append(condition)
        ids = {*stored, *self.down, *seen.pending_heals, *seen.new_sources, *seen.interrupted}
        return {
            brick_id: BrickObservation(
                conditions=tuple(stored.get(brick_id, ())),
                is_down=brick_id in self.down,
                pending_heals=seen.pending_heals.get(brick_id),
                is_new_source=brick_id in seen.new_sources,
                is_interrupted=brick_id in seen.interrupted,
            )
            for brick_id in ids
        }

    def absent(self, volume: model.Volume) -> set[str]:
        """Return the ids of the volume's bricks that are offline or on offline peers."""
        online = self.seen.online
        return {b.id for b in volume.bricks() if b.id in self.down or b.peer_id not in online}

    def with_code(self, code: str) -> Sequence[Condition]:
        return self._by_code.get(code, ())

    def with_owners(self, code: Code) -> list[tuple[str, Condition]]:
        """Return the conditions with this code, each after the id of the peer that has stored it."""
        if not self.with_code(code.name):
            return []
        return [(key[1], each) for key, each in self.conditions.items() if key[0] == code.name]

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


def peer_name(view: model.View, peer_id: str) -> str:
    peer = view.peer(peer_id)
    return peer.name if peer is not None else peer_id
