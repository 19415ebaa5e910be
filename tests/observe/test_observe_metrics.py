"""What makes a scrape cheap never makes it stale."""

from __future__ import annotations

import msgspec
import pytest

from gd2raft.daemon.usage_metrics import Usage
from gd2raft.peers.online_peers import OnlinePeers
from gd2raft.rpc.methods import PoolState
from gd2raft.rpc.traffic import Traffic

pytestmark = pytest.mark.fast


def test_every_message_is_counted_at_once_whether_its_method_was_busy_or_quiet() -> None:
    traffic = Traffic()
    kept = Usage(traffic)
    for size, method in enumerate("aaaAbabBcccaCbb"):
        (traffic.sent if method.isupper() else traffic.received)(method.lower(), size)
        told, fresh = (u.text().partition(b"gd2raft_process")[0] for u in (kept, Usage(traffic)))
        assert told == fresh


@pytest.mark.parametrize(
    "news",
    [{}, {"leader": "b"}, {"term": 2}, {"quorum": False}, {"came": ("c",)}, {"went": ("a",)}],
)
def test_only_a_heartbeat_without_news_leaves_the_gauges_valid(news: dict[str, object]) -> None:
    peers = OnlinePeers("me")
    state = PoolState(leader="a", term=1, quorum=True, voters=("a",), online=None)
    peers.hear(state, 0.0)
    before = peers.validity.changes
    peers.hear(msgspec.structs.replace(state, **news), 2.0)
    assert (peers.validity.changes != before) == bool(news)
