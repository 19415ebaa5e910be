"""Brick ports in a range that is just large enough."""

import pytest

from gd2raft.process.ports import PortRange
from gd2raft.process.specs import Refusal

pytestmark = pytest.mark.fast
ADDRESS = "127.19.0.1"


def test_bricks_that_start_together_get_different_ports_of_the_range() -> None:
    ports = PortRange(21000, 21019)
    chosen = {ports.choose(ADDRESS, 0, ()) for _ in range(20)}
    assert chosen == set(range(21000, 21020))
    with pytest.raises(Refusal) as caught:
        ports.choose(ADDRESS, 21000, chosen)
    assert "maxport 21019" in caught.value.cause
