"""A join checks connectivity at once in a small pool, and leaves that to health in a large one."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest
from pool_kit import Pool

from gd2raft.core.pool.links import Link, Pair, State, Survey
from gd2raft.daemon.monitoring import network_checks
from gd2raft.peers.links.knowledge import Links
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
    member = SimpleNamespace(
        known_voters=lambda: [me],
        members=lambda: online,
        online=lambda: online,
        store=SimpleNamespace(status=lambda: SimpleNamespace(leader=me)),
        log_traffic=SimpleNamespace(knows_who_is_online=lambda: True, notices=list, flapping=list),
    )
    pool = SimpleNamespace(peer_id=me, view=lambda: view, online=lambda: online, member=member)
    peers = AsyncMock()
    peers.reach.return_value = ReachAnswer([])
    links = Links(pool, peers, Mock(), Mock())
    monkeypatch.setattr(links, "test", AsyncMock(return_value=Link(State.SILENT, "no route")))
    monkeypatch.setattr(links, "_sample", lambda *_: [])
    reach = Mock(problem=AsyncMock(return_value=""))
    checks = network_checks.NetworkChecks(pool, peers, reach, links, AsyncMock(), AsyncMock())

    async def join_and_survey() -> Survey:
        warnings = await checks.check_peers([new])
        assert bool(warnings) == peers.reach.called == (not large)
        return await links.survey()

    assert asyncio.run(join_and_survey()).broken()[Pair(me, new)].problem == "no route"
