"""Health rates a volume again only after a change, and finds the same as a full rating."""

import random
from collections import Counter

import pytest
from msgspec.structs import replace

from bench.fleet.state import Fleet, zone_of
from gd2raft.core import model
from gd2raft.core.copies import rating
from gd2raft.core.kv import KeyValueState, Operation
from gd2raft.core.monitoring import conditions, health_checks
from gd2raft.core.monitoring.conditions import Condition, Conditions
from gd2raft.core.monitoring.observations import ObservedView, PoolObservation
from gd2raft.core.monitoring.per_volume import for_each
from gd2raft.core.plan import delete, make_commit, put
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.daemon.registry import registry

pytestmark = pytest.mark.fast

PEERS, VOLUMES, STEPS = 8, 10, 250
BRICK_CODES = (
    *("HEAL_PENDING", "HEAL_PENDING", "BRICK_OFFLINE", "DISK_FAILED", "BRICK_HANGS", "BRICK_FULL"),
    *("HEAL_STUCK", conditions.COPY_BEHIND, conditions.WRITES_INTERRUPTED),
)
OPTIONS = (
    {},
    {"cluster.quorum-type": "fixed", "cluster.quorum-count": "3"},
    {"cluster.self-heal-daemon": "off"},
    {"client.ssl": "on"},
)


def peer(number):
    name = f"node{number}"
    at = (f"{name}:24008",)
    return model.Peer(
        id=f"p{number}",
        name=name,
        hostname=name,
        addresses=at,
        client_addresses=at,
        zone=zone_of(number),
    )


class Pool:
    """A state and a peer's observations of it. `cache` lasts, as that of a daemon does."""

    def __init__(self):
        registry()  # This adds the checks of the features.
        self.random = random.Random(0)
        self.state = KeyValueState()
        self.cache = {}
        self.peers = [peer(number) for number in range(PEERS)]
        fleet = Fleet(self.peers, VOLUMES // 5)
        self.volumes = fleet.volumes
        self.store(model.CLUSTER, model.Cluster(id="c", feature_level=12))
        for key, record in (
            {model.peer_key(p.id): p for p in self.peers} | fleet.records()
        ).items():
            self.store(key, record)
        online = frozenset(each.id for each in self.peers)
        self.seen = PoolObservation(quorum=True, leader="p0", voters=3, online=online)

    def store(self, key, record):
        change = put(model.View(self.state), key, record) if record else delete(key)
        self.state.apply(Operation(commit=make_commit(self.state, (), (change,))))

    def findings(self, cache):
        return health_checks.findings(model.View(self.state, cache), self.seen)

    def _brick(self):
        volume = self.random.choice(self.volumes)
        return volume, self.random.choice(list(volume.bricks()))

    def change_volume(self):
        volume, brick = self._brick()
        changed = self.random.choice(
            [
                None,
                volume,
                replace(volume, options=self.random.choice(OPTIONS)),
                replace(volume, safe_defaults=True),
                replace(volume, state=model.VolumeState.STOPPED),
                volume.with_bricks(lambda each: replace(each, reset=each == brick)),
            ]
        )
        self.store(model.volume_key(volume.name), changed)

    def change_peer(self):
        old = self.random.choice(self.peers)
        host = self.random.choice([old.hostname, f"other-{old.hostname}"])
        zone = zone_of(self.random.randrange(4))
        self.store(model.peer_key(old.id), replace(old, hostname=host, zone=zone))

    def add_condition(self):
        volume, brick = self._brick()
        code = self.random.choice(BRICK_CODES)
        is_foreign = code == conditions.COPY_BEHIND
        owner = self.random.choice(volume.peer_ids()) if is_foreign else brick.peer_id
        added = Condition(
            code=code,
            name=brick.path,
            since=float(self.state.revision),
            volume=volume.name,
            brick=brick.id,
            percent=100,
        )
        found = conditions.stored(model.View(self.state), owner).found
        self.store(conditions.key_of(owner), Conditions(found=(*found, added)))

    def clear_conditions(self):
        self.store(conditions.key_of(self.random.choice(self.peers).id), None)

    def change_suspects(self):
        volume, brick = self._brick()
        suspects = restored_copies.RestoredCopies(
            bricks={brick.id: restored_copies.RestoredCopy(volume=volume.name)}
        )
        self.store(
            restored_copies.key_of(brick.peer_id), self.random.choice([suspects, None, None])
        )

    def change_online_peers(self):
        lost = self.random.sample(self.peers, self.random.randrange(3))
        online = frozenset(each.id for each in self.peers if each not in lost)
        self.seen = replace(self.seen, online=online)

    def record_offline_peers(self):
        lost = (each.id for each in self.peers if each.id not in self.seen.online)
        since = float(self.state.revision)
        found = tuple(Condition(code="PEER_OFFLINE", name=each, since=since) for each in lost)
        self.store(conditions.key_of(conditions.POOL), Conditions(found=found))

    def change_answers(self):
        volume, brick = self._brick()
        name, value = self.random.choice(
            [
                ("pending_heals", {each.id: self.random.randrange(3) for each in volume.bricks()}),
                ("new_sources", {brick.id}),
                ("interrupted", {brick.id}),
                ("bricks_down", {brick.id: "why"}),
                ("quorum", self.random.random() < 0.7),
                ("quorum_lost_at", self.random.random()),
            ]
        )
        self.seen = replace(self.seen, **{name: value})


CHANGES = (
    *(Pool.change_volume, Pool.change_peer, Pool.change_suspects, Pool.clear_conditions),
    *(Pool.add_condition, Pool.add_condition, Pool.add_condition, Pool.change_answers),
    *(Pool.change_answers, Pool.change_online_peers, Pool.record_offline_peers),
)


def test_after_random_changes_the_findings_are_those_of_a_full_rating():
    pool = Pool()
    codes = Counter()
    for step in range(STEPS):
        for change in pool.random.choices(CHANGES, k=pool.random.randint(1, 2)):
            change(pool)
        found = pool.findings(pool.cache)
        assert found == pool.findings({}), f"step {step}"
        codes.update(each.code.name for each in found)
    assert "HEALTH_CHECK_FAILED" not in codes
    assert {"VOLUME_DEGRADED", "VOLUME_OFFLINE", "VOLUME_UNKNOWN", "HEAL_PENDING"} <= codes.keys()


def test_only_the_volumes_that_a_change_concerns_are_rated_again(monkeypatch):
    pool = Pool()
    volume = pool.volumes[0]
    brick = next(volume.bricks())
    neighbours = {each.name for each in pool.volumes if brick.peer_id in each.peer_ids()}
    rate_volume = rating.rate_volume

    def rated():
        names = set()

        def spy(volume, evidence):
            names.add(volume.name)
            return rate_volume(volume, evidence)

        monkeypatch.setattr(rating, "rate_volume", spy)
        pool.findings(pool.cache)
        return names

    assert len(rated()) == VOLUMES > len(neighbours)
    assert rated() == set()
    pool.store(model.volume_key(volume.name), replace(volume, starts=2))
    assert rated() == {volume.name}
    pool.seen = replace(pool.seen, pending_heals={brick.id: 1})
    assert rated() == {volume.name}
    pool.seen = replace(pool.seen, online=pool.seen.online - {brick.peer_id})
    assert rated() == neighbours


def test_an_examination_that_raises_leaves_no_outdated_result():
    pool = Pool()
    first, last = pool.volumes[0], pool.volumes[-1]

    def examine(view, volume):
        if volume is first and view.cluster().voters == 1:
            raise ValueError
        yield view.cluster().voters

    def found():
        view = ObservedView(model.View(pool.state, pool.cache), pool.seen)
        return list(for_each(view, examine, [first, last]))

    assert found() == [0, 0]
    pool.store(model.CLUSTER, model.Cluster(id="c", voters=1))
    with pytest.raises(ValueError):
        found()
    pool.store(model.CLUSTER, model.Cluster(id="c", voters=3))
    assert found() == [3, 3]
