"""What health says about a peer that may never return, and about the heals that wait for it."""

from __future__ import annotations

from typing import Any

import pytest
from pool_kit import Pool, peer_id
from snapshot_kit import started, volume

from bench.advice.follower import commands_in
from gd2raft.core.monitoring import health_checks, recovery_advice
from gd2raft.core.monitoring.conditions import COPY_BEHIND, POOL, Condition, Conditions, key_of
from gd2raft.core.volumes import heal_blockers

pytestmark = pytest.mark.fast
LOST, LOST_AT = peer_id(1), 100.0
DISPERSED = {"disperse": 3, "disperse_redundancy": 1}


@pytest.mark.parametrize(
    ("shape", "online", "command"),
    [
        ({"replica": 3}, (2, 3), "remove-brick v replica 2 node1:/b force"),
        ({"replica": 3}, (2, 3, 4), "replace-brick v node1:/b node4:/NEW/PATH commit"),
        (DISPERSED, (2, 3), "replace-brick v node1:/b node2:/NEW/PATH commit force"),
        ({}, (2, 3), "remove-brick v node1:/b force"),
    ],
)
def test_replacing_comes_before_giving_up(
    shape: dict[str, Any], online: tuple[int, ...], command: str
) -> None:
    text = recovery_advice.advise_on_lost_peer(
        started(**shape).view(), LOST, set(map(peer_id, online))
    )
    wanted = ["peer replace node1 NEWHOST", f"volume {command}", "peer detach node1 force"]
    assert commands_in(text) == wanted
    assert ("gives up the only copy" in text) == (not shape)


def stopped(pool: Pool, sources: dict[int, float], accused: int = 0) -> str:
    """Lose node1 while these peers list heals since these times, and return HEAL_STOPPED's text."""
    ids = {number: brick.id for number, brick in enumerate(volume(pool).bricks(), 1)}
    offline = Condition(code="PEER_OFFLINE", name=LOST, since=LOST_AT)
    pool.store(key_of(POOL), Conditions(found=(offline,)))
    for number, since in sources.items():
        own = {"HEAL_PENDING": ids[number]} | ({COPY_BEHIND: ids[accused]} if accused else {})
        found = (
            Condition(code=c, name=b, volume="v", brick=b, since=since) for c, b in own.items()
        )
        pool.store(key_of(peer_id(number)), Conditions(found=tuple(found)))
    seen = health_checks.Seen(quorum=True, leader="l", voters=3, online=pool.online - {LOST})
    texts = [
        f.what for f in health_checks.findings(pool.view().glance, seen) if f.code == "HEAL_STOPPED"
    ]
    causes = [each.cause for each in heal_blockers.of_absent_bricks(pool.view(), volume(pool))]
    assert causes == ["stopped"] * len(texts) + ["brick-absent"]
    return "".join(texts)


@pytest.mark.parametrize("shape", [{"replica": 3}, DISPERSED])
@pytest.mark.parametrize("sources", [{}, {2: 101.0}, {2: 99.0}, {2: 99.0, 3: 99.0}])
def test_writes_during_a_reboot_are_no_error(
    shape: dict[str, Any], sources: dict[int, float]
) -> None:
    assert not stopped(started(**shape), sources)


def test_an_incomplete_brick_beside_a_lost_peer_is_an_error() -> None:
    assert "on node2:/b is incomplete" in stopped(started(replica=3), {3: 150.0}, accused=2)
    assert "on node2:/b is incomplete" in stopped(started(**DISPERSED), {1: 50.0, 3: 50.0})
    assert "no complete copy" in stopped(started(2, replica=2), {1: 50.0, 2: 150.0})
