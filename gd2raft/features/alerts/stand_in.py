"""Chooses one peer to send alerts among those that can reach each other but have no leader."""

import asyncio
from collections.abc import Mapping

import msgspec

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.features.alerts import records
from gd2raft.features.alerts.ledgers import OwnLedgers
from gd2raft.gluster.diagnostics.query import PeerQuery

FIRST_PEERS, QUERY_S = 7, 5.0
"""The voters and this many other peers are candidates, so a large pool sends few messages."""


class Standing(msgspec.Struct, frozen=True, kw_only=True):
    """`reporting` means that the peer has already reported something as a stand-in."""

    has_leader: bool = False
    has_receivers: bool = True
    reporting: bool = False


def has_leader(context: FeatureContext) -> bool:
    status = context.store.status()
    return status.quorum and bool(status.leader)


def chosen(standings: Mapping[str, Standing]) -> str | None:
    """Return the peer that stands in, or None if a leader is there to send the alerts."""
    if any(each.has_leader for each in standings.values()):
        return None
    able = (peer for peer, each in standings.items() if each.has_receivers)
    return min(able, key=lambda peer: (not standings[peer].reporting, peer), default=None)


async def stands_in(context: FeatureContext) -> bool:
    if has_leader(context):
        return False
    first = context.store.list(model.PEERS, limit=FIRST_PEERS)
    voters = filter(context.view().peer, context.store.status().voters)
    peers = list({*voters, *(key.removeprefix(model.PEERS) for key, _ in first)})
    if context.peer_id not in peers:
        return False
    answers = await asyncio.gather(*(context.query_peer(p, QUERY.name, {}, QUERY_S) for p in peers))
    return chosen(QUERY.decode(dict(zip(peers, answers, strict=True))).values) == context.peer_id


async def _answer(context: FeatureContext, _: object) -> Standing:
    return Standing(
        has_leader=has_leader(context),
        has_receivers=bool(records.receivers(context.view())),
        reporting=context.instance(OwnLedgers).is_reporting(),
    )


QUERY = PeerQuery("alert-standing", _answer)
