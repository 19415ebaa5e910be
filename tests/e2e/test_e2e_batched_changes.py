"""Commands do not wait for the batches in which a busy pool sends changes to its learners."""

import pytest

pytestmark = pytest.mark.real

SLOW_BATCHES = """
from gd2raft.log_shipping import feed
feed.Feed._few = lambda self, rate: self._member.store.get("volumes/v") is None
feed.PAUSE_EACH_S = feed.PAUSE_MAX_S = 60.0
"""
"""Once the volume exists, every change waits for a batch that is sent too late to be of use."""


def test_a_learner_with_a_brick_confirms_an_option_before_its_batch_arrives(make_pool) -> None:
    pool = make_pool(4)
    for peer in pool.peers:
        peer.altered(SLOW_BATCHES, after_imports=True)
    pool.start().form()
    (learner,) = (n for n, peer in enumerate(pool.peers) if peer.status["role"] == "learner")
    pool.made("v", peers=[learner])
    assert pool[0].gd2_done("volume", "set", "v", "features.read-only", "on").err == ""
