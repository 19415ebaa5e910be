"""A late ping opens a new connection only if the shared one has fallen silent."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from gd2raft.peers import peer_client
from gd2raft.rpc import methods

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(("silent_s", "dials"), [(1.0, 0), (3.0, 1)])
def test_a_daemon_that_is_only_slow_is_spared_handshakes(monkeypatch, silent_s, dials) -> None:
    async def late(*_, **__):
        await is_judged.wait()
        return methods.Empty()

    def silence(_):
        is_judged.set()
        return silent_s

    is_judged = asyncio.Event()
    monkeypatch.setattr(peer_client, "PING_LATE_S", 0.01)
    client = peer_client.PeerClient(Mock(), Mock(call=late, silent_s=silence), None)
    client.answers = AsyncMock(return_value=False)
    assert asyncio.run(asyncio.wait_for(client.ping("peer"), 20))
    assert client.answers.await_count == dials
