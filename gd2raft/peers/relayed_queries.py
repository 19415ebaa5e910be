"""Sends a query down the feed's tree, over the connections that its followers already hold.

A TLS handshake costs each end several milliseconds, so dialling a thousand peers would take longer
than anyone waits for a status. Only queries that change nothing are relayed, because the peer that
asked repeats a query directly for every answer that is missing.
"""

import asyncio
import itertools
from collections.abc import Awaitable, Callable, Mapping
from collections.abc import Set as AbstractSet
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.queries.kind import Answered

RELAY = "relay"
PEERS_PER_MESSAGE = 64
HOPS_MAX, HOP_S = 6, 0.25
"""The tree of the largest pool has four levels below the leader. Each waits a little longer."""


class Question(msgspec.Struct, frozen=True, kw_only=True):
    """A query for `peers`. It is passed on at most `hops` times, even if the tree is changing."""

    volume: str
    ask: str
    arguments: dict[str, Any]
    peers: list[str]
    timeout_s: float
    hops: int = HOPS_MAX


class Relayed(msgspec.Struct, frozen=True):
    answers: dict[str, Answered] = {}


Branches = Mapping[str, AbstractSet[str]]
"""The peers below each neighbour that a question can be passed to."""
Send = Callable[[str, str, str, Mapping[str, Any], float], Awaitable[Answered | None]]
"""Takes a neighbour, a volume, a query, its arguments and a timeout. None means no reply."""


async def ask_through(branches: Branches, question: Question, send: Send) -> dict[str, Answered]:
    """Return the answers that the neighbours and the peers below them have given."""
    if question.hops <= 0:
        return {}
    calls = []
    unrouted = set(question.peers)
    for neighbour in sorted(unrouted & branches.keys()):
        unrouted.remove(neighbour)
        calls.append(_ask_neighbour(neighbour, question, send))
    for neighbour, below in branches.items():
        peers = sorted(unrouted & below)
        unrouted.difference_update(peers)
        for some in itertools.batched(peers, PEERS_PER_MESSAGE, strict=False):
            calls.append(_ask_below(neighbour, replace(question, peers=some), send))
    answers: dict[str, Answered] = {}
    for found in await asyncio.gather(*calls):
        answers |= found
    return answers


async def _ask_neighbour(neighbour: str, question: Question, send: Send) -> dict[str, Answered]:
    answer = await send(
        neighbour, question.volume, question.ask, question.arguments, question.timeout_s
    )
    return {} if answer is None else {neighbour: answer}


async def _ask_below(neighbour: str, question: Question, send: Send) -> dict[str, Answered]:
    passed_on = msgspec.to_builtins(replace(question, hops=question.hops - 1))
    timeout_s = question.timeout_s + question.hops * HOP_S
    reply = await send(neighbour, "", RELAY, passed_on, timeout_s)
    if reply is None or reply.error:  # For example, the neighbour is too old to relay.
        return {}
    answers = msgspec.convert(reply.value, Relayed).answers
    return {peer_id: answers[peer_id] for peer_id in question.peers if peer_id in answers}
