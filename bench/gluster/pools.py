"""Four machines that run glusterd or gd2raft, on which a scene is played."""

import contextlib
import shlex
from collections.abc import Iterator
from pathlib import Path

from bench.gluster.output import Output
from bench.rig import ours
from bench.rig.namespaces import Process, Rig
from bench.rig.pool import GLUSTERD, Done, Pool
from bench.rig.sides import as_installed

MACHINES, MEMBERS = 4, 3
HIDE = "mkdir /run/hide; mknod /run/hide/$2 c 0 0; mount -t overlay -o lowerdir=/run/hide:$1 o $1"
"""Hides file $2 of directory $1, on this machine only."""


class Machines(Pool):
    """A scene numbers the peers from 1, and starts and stops their daemons itself."""

    command_s = 150.0

    def __init__(self, daemon: str, rig: Rig) -> None:
        super().__init__(daemon, rig.hosts, rig.hosts[0], rig)
        self._running: dict[int, Process] = {}
        self._has_consent = False

    def up(self, *peers: int) -> None:
        for peer in peers:
            self.start_daemon(peer - 1)
        for peer in peers:
            self.until_answers(peer - 1)
        if self.daemon != GLUSTERD and not self._has_consent:
            # The scenes create volumes without force, and their bricks are in memory.
            self.gluster("volume", "set", "all", "accept", "power-cut", at=peers[0] - 1)
            self._has_consent = True

    def down(self, peer: int) -> None:
        """Stop the daemon, and leave its bricks running."""
        process = self._running.pop(peer - 1)
        process.terminate()
        process.wait(self.command_s)

    def command(self, peer: int, arguments: str) -> Output:
        """Run `gluster` with arguments that are quoted as for a shell."""
        return _output(self.gluster(*shlex.split(arguments), at=peer - 1, check=False))

    def gd2(self, *words: str, at: int = 0, check: bool = True) -> Done:
        host = self.hosts[at]
        endpoint = f"http://{host.address}:{ours.CLIENT_PORT}"
        access = ("--endpoints", endpoint, "--secret-file", str(host.directory / "gd2/state/auth"))
        return super().gd2(*access, *words, at=at, check=check)

    def shell(self, peer: int, line: str) -> Output:
        return _output(self.run("sh", "-c", line, at=peer - 1, check=False))

    def start_daemon(self, at: int) -> None:
        host = self.hosts[at]
        if self.daemon == GLUSTERD:
            command = [GLUSTERD, "--no-daemon"]
        else:
            config = host.directory / "gd2raft.toml"
            settings = ours.settings(host.directory / "gd2", host.address)
            config.write_text(settings + ours.join_setting(host))
            command = [str(ours.binary()), "--config", str(config)]
        self._running[at] = host.popen(command)


def _output(done: Done) -> Output:
    return Output(done.returncode, done.stdout, done.stderr)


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
            if georep:
                continue
            for gsyncd in Path("/usr/lib").glob("*/glusterfs/gsyncd"):
                host.run(["sh", "-ec", HIDE, "hide", gsyncd.parent, gsyncd.name])
        yield Machines(daemon, rig)
