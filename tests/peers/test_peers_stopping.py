"""A daemon that is shutting down still answers, but runs no step."""

import asyncio
from types import SimpleNamespace

import pytest

from gd2raft.peers.peer_client import PeerClient, explain
from gd2raft.rpc.errors import RemoteError
from gd2raft.store.interface import StoreError
from gd2raft.transaction.messages import StepCall

pytestmark = pytest.mark.fast


def test_an_undo_that_a_stopping_peer_cannot_run_becomes_a_leftover_and_is_not_stuck():
    async def call(*_, **__):
        refusal = explain(StoreError("the store is closed"))
        raise RemoteError(refusal.code, refusal.message)

    pool = SimpleNamespace(address_of=lambda peer: "node2:24008")
    client = PeerClient(pool, SimpleNamespace(call=call), None)
    undo = StepCall("t", 7, "brick.prepare", b"{}", True, "r", 1.0)
    problem = asyncio.run(client.run_step("p", undo, [])).problem
    assert problem.unreachable and "closed" in problem.error
