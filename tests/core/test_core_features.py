"""The feature level: what is held back until all peers understand it, and what that waits for."""

import pytest
from pool_kit import Pool

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.pool import feature_levels

pytestmark = pytest.mark.fast

CURRENT = feature_levels.OLDEST_LEVEL
NEXT = CURRENT + 1
OLD = ("brick.check", f"feature-level={CURRENT}", "version=1.4.0")
NEW = ("brick.check", f"feature-level={NEXT}", "version=9.0.0")


def peer(name: str, steps: tuple[str, ...]) -> model.Peer:
    return model.Peer(
        id=name, name=name, hostname=name, addresses=(), client_addresses=(), steps=steps
    )


def waits(cluster: model.Cluster, *steps: tuple[str, ...], online: int = 9) -> str:
    peers = [peer(f"n{number}", has) for number, has in enumerate(steps)]
    return "; ".join(feature_levels.waiting_for(cluster, peers, {p.id for p in peers[:online]}))


def test_a_pools_level_is_limited_by_its_oldest_daemon():
    assert feature_levels.possible_level([peer("a", NEW), peer("b", OLD)]) == CURRENT
    assert feature_levels.possible_level([peer("a", NEW), peer("b", NEW)]) == NEXT


def test_an_upgrade_reports_what_it_waits_for():
    begun = model.Cluster(id="c", feature_level=CURRENT)
    assert waits(begun, OLD, OLD) == ""
    assert waits(begun, NEW, OLD) == "peer n1 runs 1.4.0"
    assert waits(begun, NEW, NEW, online=1) == "peer n1 is offline"
    assert "finish" in waits(model.Cluster(id="c", feature_level=CURRENT, upgrade="hold"), NEW, NEW)
    assert "within 60 s" in waits(begun, NEW, NEW)
    assert waits(model.Cluster(id="c", feature_level=NEXT), NEW, NEW) == ""


def test_a_gated_feature_is_refused_until_the_pool_has_its_level(monkeypatch):
    monkeypatch.setitem(feature_levels.FEATURES, "new", NEXT)
    pool = Pool()
    pool.store(model.CLUSTER, model.Cluster(id="c", feature_level=CURRENT))
    assert not feature_levels.enabled(pool.view(), "new")
    with pytest.raises(Refused, match="not yet") as refused:
        feature_levels.require(pool.view(), "new", "not yet")
    assert refused.value.code == "old-peer" and "gd2 cluster upgrade" in refused.value.hint
    pool.store(model.CLUSTER, model.Cluster(id="c", feature_level=NEXT))
    assert feature_levels.enabled(pool.view(), "new")
    feature_levels.require(pool.view(), "new", "not yet")
