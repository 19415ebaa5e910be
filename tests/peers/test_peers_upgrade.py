"""When the leader raises the pool's feature level."""

import asyncio

import pytest

from gd2raft.commands.old_daemons import OP_VERSION_LOCK
from gd2raft.core import model
from gd2raft.core.kv import Commit, KeyValueState, Operation, Put, Result
from gd2raft.core.pool import feature_levels
from gd2raft.peers.membership.member_list import PEERS_GUARD
from gd2raft.peers.upgrade import PoolUpgrade

pytestmark = pytest.mark.fast

CURRENT = feature_levels.OLDEST_LEVEL
NEXT = CURRENT + 1
OLD, NEW = (f"feature-level={CURRENT}",), (f"feature-level={NEXT}",)


@pytest.fixture(autouse=True)
def next_release(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(feature_levels, "FEATURE_LEVEL", NEXT)


class Pool:
    """The leader's view of the pool. `now` is its clock."""

    def __init__(self, *steps: tuple[str, ...]) -> None:
        self.state = KeyValueState()
        self.now = 0.0
        self.away: set[str] = set()
        self.put(model.CLUSTER, model.Cluster(id="c", feature_level=CURRENT))
        for number, has in enumerate(steps):
            self.peer(f"n{number}", has)
        self.upgrade = PoolUpgrade(self, lambda: self.now)  # type: ignore[arg-type]

    @property
    def store(self) -> Pool:
        return self

    def get(self, key: str) -> object:
        return self.state.get(key)

    async def commit(self, commit: Commit, *, timeout_s: float) -> Result:
        return self.state.apply(Operation(commit=commit))[0]

    def put(self, key: str, record: model.Record) -> None:
        put = (Put(key, model.dump(record)), Put(PEERS_GUARD, b"1"))
        self.state.apply(Operation(commit=Commit(put=put)))

    def peer(self, name: str, steps: tuple[str, ...]) -> None:
        made = model.Peer(
            id=name, name=name, hostname=name, addresses=(), client_addresses=(), steps=steps
        )
        self.put(model.peer_key(name), made)

    def leads(self) -> bool:
        return True

    def view(self) -> model.View:
        return model.View(self.state)

    def online(self) -> frozenset[str]:
        return frozenset(p.id for p in self.view().peers()) - self.away

    def level_at(self, now: float) -> int:
        """Return the pool's feature level after the leader's check at this time."""
        self.now = now
        asyncio.run(self.upgrade.look())
        cluster = self.view().cluster()
        assert cluster is not None
        return cluster.feature_level


def test_the_level_rises_a_minute_after_the_last_peer_was_upgraded() -> None:
    pool = Pool(NEW, OLD)
    assert pool.level_at(0) == pool.level_at(1000) == CURRENT
    pool.peer("n1", NEW)
    assert pool.level_at(1001) == pool.level_at(1060) == CURRENT
    assert pool.level_at(1061) == NEXT


def test_an_offline_peer_may_return_with_its_old_daemon() -> None:
    pool = Pool(NEW, NEW)
    assert pool.level_at(0) == CURRENT
    pool.away = {"n1"}
    assert pool.level_at(100) == CURRENT
    pool.away = set()
    assert pool.level_at(101) == CURRENT
    assert pool.level_at(161) == NEXT


def test_the_operator_can_hold_the_level_or_raise_it_at_once() -> None:
    pool = Pool(NEW, NEW)
    pool.put(model.CLUSTER, model.Cluster(id="c", feature_level=CURRENT, upgrade="hold"))
    assert pool.level_at(0) == pool.level_at(10_000) == CURRENT
    pool.put(model.CLUSTER, model.Cluster(id="c", feature_level=CURRENT, upgrade="finish"))
    assert pool.level_at(10_001) == NEXT


def test_the_level_does_not_rise_while_an_old_daemon_joins() -> None:
    pool = Pool(NEW)
    pool.put(model.CLUSTER, model.Cluster(id="c", feature_level=CURRENT, upgrade="finish"))
    lock = model.Lock(transaction="t", owner="o", command="peer-add", since=0.0)
    pool.put(model.lock_key(OP_VERSION_LOCK), lock)
    assert pool.level_at(0) == CURRENT
