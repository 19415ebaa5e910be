"""Four machines that run glusterd or gd2raft, on which a scene is played."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator
from pathlib import Path

from bench.gluster.output import Output
from bench.rig import ours
from bench.rig.namespaces import Host, Process, Rig
from bench.rig.sides import as_installed, wait_for

GLUSTERD, GD2RAFT = "glusterd", "gd2raft"
MACHINES, MEMBERS = 4, 3
COMMAND_S = 150.0
HIDE = "mkdir /run/hide; mknod /run/hide/$2 c 0 0; mount -t overlay -o lowerdir=/run/hide:$1 o $1"
"""Hides file $2 of directory $1, on this machine only."""


class Machines:
    """Peers are numbered from 1."""

    def __init__(self, daemon: str, hosts: list[Host]) -> None:
        self.hosts = hosts
        self._daemon = daemon
        self._running: dict[int, Process] = {}

    def up(self, *peers: int) -> None:
        for peer in peers:
            host = self.hosts[peer - 1]
            self._running[peer] = host.popen(self._command(host))
        for peer in peers:
            self._until_it_sees(peer, 1)

    def down(self, peer: int) -> None:
        """Stop the daemon, and leave its bricks running."""
        process = self._running.pop(peer)
        process.terminate()
        process.wait(COMMAND_S)

    def form_pool(self) -> None:
        for host in self.hosts[1:MEMBERS]:
            self.gluster(1, f"peer probe {host.name}")
        for peer in range(1, MEMBERS + 1):
            self._until_it_sees(peer, MEMBERS)
        self.gluster(2, f"peer probe {self.hosts[0].name}")

    def gluster(self, peer: int, words: str) -> Output:
        return self.shell(peer, f"set -f; exec gluster --mode=script {words}")

    def shell(self, peer: int, line: str) -> Output:
        done = self.hosts[peer - 1].run(["sh", "-c", line], timeout_s=COMMAND_S, check=False)
        return Output(done.returncode, done.stdout, done.stderr)

    def _command(self, host: Host) -> list[str]:
        if self._daemon == GLUSTERD:
            return [GLUSTERD, "--no-daemon"]
        config = host.directory / "gd2raft.toml"
        config.write_text(ours.settings(host.directory / "gd2", host.address))
        return [str(ours.binary()), "--config", str(config)]

    def _until_it_sees(self, peer: int, count: int) -> None:
        sees = functools.partial(self._sees, peer, count)
        wait_for(f"{self._daemon} on peer{peer} sees {count} peers", sees, COMMAND_S, every=0.5)

    def _sees(self, peer: int, count: int) -> bool:
        return self.gluster(peer, "pool list").out.count("Connected") >= count


@contextlib.contextmanager
def machines(daemon: str, *, georep: bool = False) -> Iterator[Machines]:
    """Create the machines without starting a daemon.

    Geo-replication is hidden unless `georep` is set, because it makes each `gluster` start Python
    to get its version.
    """
    with Rig(MACHINES) as rig:
        for host in rig.hosts:
            as_installed(host, "groups")
            host.run(["mkdir", "/run/b", "/run/m"])
            for gsyncd in () if georep else Path("/usr/lib").glob("*/glusterfs/gsyncd"):
                host.run(["sh", "-ec", HIDE, "hide", gsyncd.parent, gsyncd.name])
        yield Machines(daemon, rig.hosts)
