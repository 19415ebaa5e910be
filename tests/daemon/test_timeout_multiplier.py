"""The setting `timeoutmultiplier` makes a daemon wait longer, whatever the other peers use."""

import pytest

from gd2raft import config
from gd2raft.core.pool.liveness import LEASE_S, Liveness

pytestmark = pytest.mark.fast


@pytest.mark.parametrize("value", [0, -1, 21, 1.5, True, "", "fast", "²", [2]])
def test_only_a_whole_number_in_the_range_is_accepted(value: object) -> None:
    with pytest.raises(config.ConfigError, match="a whole number from 1 to 20"):
        config.checked({"timeoutmultiplier": value}, "file")


def test_a_lease_lasts_longer_but_an_exit_is_noticed_at_once() -> None:
    liveness = Liveness("me", config.load(["--timeoutmultiplier=4"])[0].timeoutmultiplier)
    for peer in ("silent", "exited"):
        liveness.lease(peer, (), 0.0)
    liveness.exited("exited")
    assert liveness.below(0.0) == liveness.below(4 * LEASE_S - 0.1) == {"silent"}
    assert not liveness.below(4 * LEASE_S)
