"""A cluster of real glusterds for tests of the takeover."""

from pathlib import Path

import pytest
from kit.machine import Namespaced, Running

from bench.rig import namespaces, theirs
from bench.rig.namespaces import Host
from bench.rig.pool import PROGRAMS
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
        done = Namespaced(self._rig, peer).run(self.command(peer, *words), READY_S)
        assert done.returncode == 0 or not check, done
        return done.stdout + done.stderr

    def start_gd2raft(self, peer: Host) -> None:
        command = [PROGRAMS / "gd2raft", "--config", config(peer)]
        self._daemons.append(
            Namespaced(self._rig, peer).start(command, peer.directory / "gd2raft.log")
        )
