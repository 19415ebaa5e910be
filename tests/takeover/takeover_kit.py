"""A cluster of real glusterds for tests of the takeover."""

from pathlib import Path

import pytest
from kit.machine import ForkingNamespaced

from bench.rig import namespaces, theirs
from bench.rig.daemon import PROGRAMS
from bench.rig.machine_kinds import Running
from bench.rig.namespaces import Host
from bench.takeover.cluster import READY_S, Cluster, config

pytestmark = [
    pytest.mark.real,
    pytest.mark.timeout(900),
    pytest.mark.skipif(
        bool(why := namespaces.why_not() or theirs.why_not()), reason=why or "everything is there"
    ),
]


class ForkedCluster(Cluster):
    """`gd2` and the daemons are forks (kit/forked.py); test_takeover_systemd.py executes them."""

    pace_s = 1.0

    def __init__(self, size: int, directory: Path) -> None:
        super().__init__(size, directory)
        self._daemons: list[Running] = []  # a fork lives as long as its object

    def gd2(self, peer: Host, *words: str, check: bool = True) -> str:
        done = ForkingNamespaced(peer).run(self.command(peer, *words), READY_S)
        assert done.returncode == 0 or not check, done
        return done.stdout + done.stderr

    def start_gd2raft(self, peer: Host) -> None:
        command = [PROGRAMS / "gd2raft", "--config", config(peer)]
        self._daemons.append(ForkingNamespaced(peer).start(command, peer.directory / "gd2raft.log"))
