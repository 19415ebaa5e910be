"""Server quorum pings other peers sparingly."""

import asyncio

import pytest

from gd2raft.gluster import server_quorum
from gd2raft.gluster.server_quorum import PINGS_AT_ONCE, first_answers

pytestmark = pytest.mark.fast

PEERS = [str(number) for number in range(1000)]


def test_pings_stop_when_enough_peers_have_answered() -> None:
    pinged = []

    async def ping(peer_id: str) -> bool:
        pinged.append(peer_id)
        await asyncio.sleep(0)
        return int(peer_id) % 2 == 0

    answered = asyncio.run(first_answers(PEERS, 100, ping))
    assert len(answered) >= 100 and all(int(peer_id) % 2 == 0 for peer_id in answered)
    assert len(pinged) <= 200 + PINGS_AT_ONCE


def test_silent_peers_do_not_hide_those_that_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_quorum, "ROUND_S", 0.05)

    async def ping(peer_id: str) -> bool:
        return peer_id == "3" or await asyncio.Event().wait()

    assert asyncio.run(first_answers(PEERS[:5], 2, ping)) == {"3"}
