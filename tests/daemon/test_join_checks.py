"""A join checks connectivity at once in a small pool, and leaves that to health in a large one."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from pool_kit import Pool

from gd2raft.daemon.monitoring import network_checks
from gd2raft.rpc.methods import ReachAnswer

pytestmark = pytest.mark.fast


@pytest.mark.parametrize("large", [False, True])
def test_an_unreachable_new_peer_is_reported_by_health_and_in_a_small_pool_by_the_join(
    large: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(network_checks, "ASKED_MAX", 2 if large else 3)
    view = Pool(3).view()
    online = frozenset(peer.id for peer in view.peers())
    me, _, new = sorted(online)
    pool = SimpleNamespace(
        peer_id=me,
        view=lambda: view,
        online=lambda: online,
        member=SimpleNamespace(known_voters=lambda: [me], members=lambda: online),
        store=SimpleNamespace(status=lambda: SimpleNamespace(leader=me)),
    )
    peers, reach = AsyncMock(), AsyncMock()
    peers.reach.return_value = ReachAnswer([])
    reach.problem.return_value = "no route"
    checks = network_checks.NetworkChecks(pool, peers, reach, AsyncMock(), AsyncMock())
    monkeypatch.setattr(checks, "_sample", AsyncMock(return_value=([], {})))
    warnings = asyncio.run(checks.check_peers([new]))
    assert bool(warnings) == peers.reach.called == (not large)
    assert any("no route" in finding.what for finding in asyncio.run(checks.findings()))
