"""A pool of each side whose peers can be rebooted, with a replicated volume and a client machine.

A reboot is played in systemd's order: the units stop, the network goes down, and whatever is left
is killed. The run directory is emptied before the machine comes back.
"""

import abc
import re
import signal
import time
from pathlib import Path

from bench.rig import ours, theirs
from bench.rig.bare_pool import BarePool
from bench.rig.daemon import PROGRAMS
from bench.rig.mounts import mount
from bench.rig.namespaces import Host, Rig
from bench.rig.pool import GD2RAFT, GLUSTERD
from bench.rig.sides import as_installed
from bench.rig.waiting import wait_for

VOLUME = "v"
COMMAND_S, POLL_S = 120.0, 0.5
NETWORK_STOP_S = 0.2
"""The time between the exit of the last process and the loss of the network."""


class RebootablePool(BarePool, abc.ABC):
    """The last host of the rig is the client, and the others are peers."""

    command_s = COMMAND_S
    label: str

    def __init__(self, daemon: str, rig: Rig) -> None:
        super().__init__(daemon, rig, len(rig.hosts) - 1)
        for host in self.hosts:
            as_installed(host, "groups")

    def new_mount(self, name: str) -> Path:
        """Mount the volume on the client, and return the path at which this process sees it."""
        target = self.client.directory / name
        others = ":".join(host.address for host in self.peers[1:])
        source = f"{self.peers[0].address}:/{VOLUME}"
        return mount(self.client, source, target, f"backup-volfile-servers={others}")

    def brick_directory(self, host: Host) -> Path:
        return host.directory / "bricks" / VOLUME

    def reboot_cleanly(self, at: int, down_s: float) -> None:
        """Reboot one peer, and return when the next one can be rebooted."""
        host = self.hosts[at]
        self.shut_down(at)
        # An exiting process disappears from the process list before its sockets are closed. systemd
        # waits for the whole exit, so the clients always receive the end of their connections.
        wait_for(f"{host.name} has closed its sockets", lambda: not host.listening(), every=0.05)
        time.sleep(NETWORK_STOP_S)
        self.rig.unplug(host)
        # The host has its own process ids, so this reaches only the processes of this one machine.
        host.run(["sh", "-c", "kill -KILL -1"], check=False)
        host.run(
            ["find", "/run/gluster", host.directory / "gd2/run", "-mindepth", "1", "-delete"],
            check=False,
        )
        time.sleep(down_s)
        self.rig.plug(host)
        self.start_daemon(at)
        self.until_answers(at)
        self.wait_until_healed(at)

    @abc.abstractmethod
    def shut_down(self, at: int) -> None:
        """Do what the administrator and systemd do before the network goes down."""

    @abc.abstractmethod
    def wait_until_healed(self, at: int) -> None: ...


class Gd2raftPool(RebootablePool):
    """Uses maintenance mode. If `plain` is set, it only waits for `ok-to-stop` between reboots."""

    label = ours.PROGRAM

    def __init__(self, rig: Rig, *, plain: bool) -> None:
        super().__init__(GD2RAFT, rig)
        self._plain = plain

    def shut_down(self, at: int) -> None:
        if self._plain:
            self._wait_for_yes(at)
        else:
            self.gd2("peer", "maintenance", self.hosts[at].address, "enter", "--wait", at=at)
        self.daemons[at].kill(signal.SIGTERM)
        self.run(PROGRAMS / GD2RAFT, "stop-processes", at=at)

    def wait_until_healed(self, at: int) -> None:
        if self._plain:
            other = 1 if at == 0 else 0
            self._wait_for_yes(other)
        else:
            self.gd2("peer", "maintenance", self.hosts[at].address, "exit", "--wait", at=at)

    def _wait_for_yes(self, at: int) -> None:
        host = self.hosts[at]

        def is_ok() -> bool:
            self.gluster("volume", "heal", VOLUME, at=at, check=False)
            return self.gd2("peer", "ok-to-stop", host.address, at=at, check=False).returncode == 0

        wait_for(f"{host.name} is ok to stop", is_ok, COMMAND_S, every=POLL_S)


class GlusterdPool(RebootablePool):
    """Follows GlusterFS's guide: reboot, start self-heal, and wait until `heal info` is empty."""

    def __init__(self, rig: Rig) -> None:
        super().__init__(GLUSTERD, rig)
        self.label = f"glusterd {theirs.version()}"

    def shut_down(self, at: int) -> None:
        """Debian's glusterd.service sends SIGTERM to its whole control group, including bricks."""
        host = self.hosts[at]
        host.run(["kill", "-TERM", *map(str, _gluster_pids(host))], check=False)
        wait_for(
            f"GlusterFS on {host.name} has exited", lambda: not _gluster_pids(host), every=0.05
        )

    def wait_until_healed(self, at: int) -> None:
        def output(*arguments: str) -> str:
            return self.gluster("volume", *arguments, at=at, check=False).stdout

        def is_healed() -> bool:
            output("heal", VOLUME)
            connections = output("status", VOLUME, "clients").count(f"\n{self.client.address}:")
            pending = re.findall(r"Number of entries: (\S+)", output("heal", VOLUME, "info"))
            return connections >= len(self.peers) and pending == ["0"] * len(self.peers)

        wait_for(f"{self.hosts[at].name} is healed", is_healed, COMMAND_S, every=POLL_S)


def _gluster_pids(host: Host) -> list[int]:
    programs = host.processes().items()
    return [pid for pid, argv in programs if Path(argv[0]).name.startswith("gluster")]
