"""A query to many peers travels down the tree, and whatever the tree misses is asked directly."""

import asyncio
from collections.abc import Mapping
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest

from gd2raft.core.pool.liveness import Liveness
from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.gluster.diagnostics.query import PeerQuery
from gd2raft.peers.relayed_queries import RELAY
from gd2raft.queries.kind import Answered
from gd2raft.tasks import loop_time

pytestmark = pytest.mark.fast

PEERS = [str(number) for number in range(200)]


def parent_of(peer: str) -> str:
    return str((int(peer) - 1) // 5) if peer != "0" else ""


def below(peer: str) -> list[str]:
    children = [each for each in PEERS if parent_of(each) == peer]
    return children + [lower for child in children for lower in below(child)]


class Tree:
    """Peer 0 leads. `dials` lists the calls that had no connection from a follower to use."""

    def __init__(self) -> None:
        self.dials: list[str] = []
        self.daemons = {peer: self._daemon(peer) for peer in PEERS}

    def _daemon(self, me: str) -> VolumeQueries:
        async def ask(
            peer: str, volume: str, name: str, arguments: Any, _: float, follows: bool = False
        ) -> Answered:
            if not (follows and parent_of(peer) == me):
                self.dials.append(peer)
            sent = msgspec.json.decode(msgspec.json.encode(arguments))
            return await self.daemons[peer].answer(volume, name, sent)

        async def own_id(context: object, arguments: Mapping[str, Any]) -> dict[str, str]:
            return {"id": me}

        pool = Mock(peer_id=me, online=lambda: frozenset(PEERS))
        pool.store.status().leader = "0"
        pool.member.liveness = Liveness(me)
        for child in (each for each in PEERS if parent_of(each) == me):
            pool.member.liveness.lease(child, below(child), loop_time() + 3600)
        queries = VolumeQueries(pool, Mock(ask=ask), Mock(), Mock())
        queries.add(PeerQuery("read", own_id, relayed=True), PeerQuery("change", own_id))
        return queries


def dials_for(asker: str, query: str, too_old: str = "") -> set[str]:
    """Ask all peers, check that each has answered for itself, and return those that were dialled."""

    async def main() -> set[str]:
        tree = Tree()
        if too_old:
            del tree.daemons[too_old]._queries[RELAY]
        answers = await tree.daemons[asker].ask(None, query, {}, peers=PEERS, timeout_s=60)
        assert [answer.value["id"] for answer in answers.values()] == PEERS
        return set(tree.dials)

    return asyncio.run(main())


def test_the_leader_dials_nobody_and_a_learner_only_the_leader() -> None:
    assert dials_for("0", "read") == set()
    assert dials_for("7", "read") == {"0"}


def test_the_peers_below_a_daemon_that_cannot_relay_are_asked_directly() -> None:
    assert dials_for("0", "read", too_old="7") == set(below("7"))


def test_a_query_that_may_change_something_is_never_relayed() -> None:
    assert dials_for("0", "change") == set(PEERS[1:])
