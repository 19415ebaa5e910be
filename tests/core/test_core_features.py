"""The feature level: what is held back until all peers understand it, and what that waits for."""

import pytest

from gd2raft.core import model
from gd2raft.core.pool import feature_levels

pytestmark = pytest.mark.fast

OLD, NEW = ("brick.check",), ("brick.check", *feature_levels.marks("0.2.0"))


def peer(name: str, steps: tuple[str, ...]) -> model.Peer:
    return model.Peer(
        id=name, name=name, hostname=name, addresses=(), client_addresses=(), steps=steps
    )


def waits(cluster: model.Cluster, *steps: tuple[str, ...], online: int = 9) -> str:
    peers = [peer(f"n{number}", has) for number, has in enumerate(steps)]
    return "; ".join(feature_levels.waiting_for(cluster, peers, {p.id for p in peers[:online]}))


def test_a_pools_level_is_limited_by_its_oldest_daemon():
    assert feature_levels.possible_level([peer("a", NEW), peer("b", OLD)]) == 1
    assert (
        feature_levels.possible_level([peer("a", NEW), peer("b", NEW)])
        == feature_levels.FEATURE_LEVEL
    )


def test_an_upgrade_reports_what_it_waits_for():
    begun = model.Cluster(id="c")
    assert waits(begun, OLD, OLD) == ""
    assert waits(begun, NEW, OLD) == "peer n1 runs 0.1.0"
    assert waits(begun, NEW, NEW, online=1) == "peer n1 is offline"
    assert "finish" in waits(model.Cluster(id="c", upgrade="hold"), NEW, NEW)
    assert "within 60 s" in waits(begun, NEW, NEW)
    assert waits(model.Cluster(id="c", feature_level=feature_levels.FEATURE_LEVEL), NEW, NEW) == ""
