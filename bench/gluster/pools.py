"""Four machines that run glusterd or gd2raft, on which a scene is played."""

import contextlib
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

from bench.gluster.output import Output
from bench.rig import ours
from bench.rig.machine_kinds import Running
from bench.rig.namespaces import Rig
from bench.rig.pool import GLUSTERD, Done, Pool
from bench.rig.sides import as_installed

MACHINES, MEMBERS = 4, 3
HIDE = "mkdir /run/hide; mknod /run/hide/$2 c 0 0; mount -t overlay -o lowerdir=/run/hide:$1 o $1"
"""Hides file $2 of directory $1, on this machine only."""
_CONSENT_LINE = re.compile(r"^accept: power-cut\n", re.MULTILINE)
_CONSENT_ELEMENT = re.compile(
    r"<optCount>(\d+)(</optCount>(?:(?!</options>).)*?)"
    r"\s*<option>\s*<name>accept</name>\s*<value>power-cut</value>\s*</option>",
    re.DOTALL,
)


class Machines(Pool):
    """A scene numbers the peers from 1, and starts and stops their daemons itself."""

    command_s = 150.0

    def __init__(self, daemon: str, rig: Rig) -> None:
        super().__init__(daemon, rig.hosts, rig.hosts[0], rig)
        self._ours = [] if daemon == GLUSTERD else [ours.Peer(host) for host in rig.hosts]
        self._running: dict[int, Running] = {}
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
        return super().gd2(*self._ours[at].gd2_options, *words, at=at, check=check)

    def shell(self, peer: int, line: str) -> Output:
        return _output(self.run("sh", "-c", line, at=peer - 1, check=False))

    def start_daemon(self, at: int) -> None:
        if self.daemon == GLUSTERD:
            self._running[at] = self.hosts[at].popen([GLUSTERD, "--no-daemon"])
            return
        process = self._ours[at].start().process
        assert process is not None
        self._running[at] = process


def _output(done: Done) -> Output:
    return Output(done.returncode, without_own_consent(done.stdout), done.stderr)


def without_own_consent(text: str) -> str:
    r"""Remove from `volume info` the option that `Machines.up` sets only on gd2raft's side.

    >>> without_own_consent("a: on\naccept: power-cut\naccept: mounts\n")
    'a: on\naccept: mounts\n'
    >>> option = "<option><name>accept</name><value>power-cut</value></option>"
    >>> without_own_consent(f"<optCount>1</optCount><options>{option}</options>")
    '<optCount>0</optCount><options></options>'
    """
    text = _CONSENT_LINE.sub("", text)
    return _CONSENT_ELEMENT.sub(lambda found: f"<optCount>{int(found[1]) - 1}{found[2]}", text)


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
