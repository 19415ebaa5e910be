"""The tier and the fixtures of the tests of benchmarks."""

import pytest
from kit.forked import BY_DEFAULT, Command, Forked

from bench.rig import ours


def pytest_itemcollected(item: pytest.Item) -> None:
    """Keep the benchmarks out of the system tier, which is for the product."""
    if item.get_closest_marker("real") or item.get_closest_marker("system"):
        item.add_marker("long")


@pytest.fixture
def forked_daemons(monkeypatch: pytest.MonkeyPatch) -> None:
    """Start the daemons of bench/rig/ours.py from a fork server (see kit/forked.py)."""

    def launch(peer: ours.Peer, command: Command) -> None:
        with peer.log.open("ab") as log:
            peer.process = Forked(command, log, log, peer.host.pid)

    if BY_DEFAULT:
        monkeypatch.setattr(ours.Peer, "launch", launch)
