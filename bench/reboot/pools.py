"""A pool of each side whose peers can be rebooted, with a replicated volume and a client machine.

A reboot is played in systemd's order: the units stop, the network goes down, and whatever is left
is killed. The run directory is emptied before the machine comes back.
"""

from __future__ import annotations

import abc
import re
import sys
import time
from pathlib import Path

from bench.rig import ours, theirs
from bench.rig.namespaces import Host, Rig
from bench.rig.sides import as_installed, wait_for

VOLUME = "v"
BIN = Path(sys.executable).parent
COMMAND_S, POLL_S = 120.0, 0.5
NETWORK_STOP_S = 0.2
"""The time between the exit of the last process and the loss of the network."""


class RebootablePool(abc.ABC):
    """The last host of the rig is the client, and the others are peers."""

    label: str

    def __init__(self, rig: Rig) -> None:
        self.rig = rig
        *self.peers, self.client = rig.hosts

    def form(self) -> None:
        for host in self.peers:
            as_installed(host, "groups")
            self.start_daemon(host)
        for host in self.peers:
            self._wait_for_daemon(host)
        first = self.peers[0]
        for host in self.peers[1:]:
            self.gluster(first, "peer", "probe", host.address)
        self._wait_for_pool()
        bricks = [f"{host.address}:{self.brick(host)}" for host in self.peers]
        self.gluster(
            first, "volume", "create", VOLUME, "replica", str(len(bricks)), *bricks, "force"
        )
        self.gluster(first, "volume", "start", VOLUME)

    def mount(self, name: str) -> Path:
        """Mount the volume on the client, and return the path at which this process sees it."""
        target = self.client.directory / name
        target.mkdir()
        others = ":".join(host.address for host in self.peers[1:])
        source = f"{self.peers[0].address}:/{VOLUME}"
        options = f"backup-volfile-servers={others}"
        self.client.run(["mount", "-t", "glusterfs", "-o", options, source, target])
        return self.client.path(str(target))

    def brick(self, host: Host) -> Path:
        return host.directory / "bricks" / VOLUME

    def reboot(self, host: Host, down_s: float) -> None:
        """Reboot one peer, and return when the next one can be rebooted."""
        self.shut_down(host)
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
        self.start_daemon(host)
        self._wait_for_daemon(host)
        self.wait_until_healed(host)

    def gluster(self, host: Host, *arguments: str, check: bool = True) -> str:
        command = ["gluster", "--mode=script", *arguments]
        return host.run(command, timeout_s=COMMAND_S, check=check).stdout

    def _wait_for_daemon(self, host: Host) -> None:
        wait_for(
            f"the daemon on {host.name} answers",
            lambda: "Connected" in self.gluster(host, "pool", "list", check=False),
            every=POLL_S,
        )

    def _wait_for_pool(self) -> None:
        def sees_all(host: Host) -> bool:
            status = self.gluster(host, "peer", "status", check=False)
            return status.count("Peer in Cluster (Connected)") == len(self.peers) - 1

        wait_for("all peers see each other", lambda: all(map(sees_all, self.peers)), every=POLL_S)

    @abc.abstractmethod
    def start_daemon(self, host: Host) -> None: ...

    @abc.abstractmethod
    def shut_down(self, host: Host) -> None:
        """Do what the administrator and systemd do before the network goes down."""

    @abc.abstractmethod
    def wait_until_healed(self, host: Host) -> None: ...


class Gd2raftPool(RebootablePool):
    """Uses maintenance mode. If `plain` is set, it only waits for `ok-to-stop` between reboots."""

    label = ours.PROGRAM

    def __init__(self, rig: Rig, *, plain: bool) -> None:
        super().__init__(rig)
        self._plain = plain
        self._daemons = {host: ours.Peer(host) for host in self.peers}

    def start_daemon(self, host: Host) -> None:
        self._daemons[host].start()

    def shut_down(self, host: Host) -> None:
        if self._plain:
            self._wait_for_yes(host)
        else:
            self._gd2(host, "peer", "maintenance", host.address, "enter", "--wait")
        daemon = self._daemons[host].process
        daemon.terminate()
        daemon.wait(ours.EXIT_S)
        host.run([BIN / ours.PROGRAM, "stop-processes"], timeout_s=COMMAND_S)

    def wait_until_healed(self, host: Host) -> None:
        if self._plain:
            self._wait_for_yes(next(other for other in self.peers if other is not host))
        else:
            self._gd2(host, "peer", "maintenance", host.address, "exit", "--wait")

    def _wait_for_yes(self, host: Host) -> None:
        def is_ok() -> bool:
            self.gluster(host, "volume", "heal", VOLUME, check=False)
            return self._gd2(host, "peer", "ok-to-stop", host.address, check=False) == 0

        wait_for(f"{host.name} is ok to stop", is_ok, COMMAND_S, every=POLL_S)

    def _gd2(self, host: Host, *arguments: str, check: bool = True) -> int:
        endpoint = f"http://{host.address}:{ours.CLIENT_PORT}"
        options = [
            "--endpoints",
            endpoint,
            "--secret-file",
            str(self._daemons[host].state / "auth"),
        ]
        command = [str(BIN / "gd2"), *options, *arguments]
        return host.run(command, timeout_s=COMMAND_S, check=check).returncode


class GlusterdPool(RebootablePool):
    """Follows GlusterFS's guide: reboot, start self-heal, and wait until `heal info` is empty."""

    def __init__(self, rig: Rig) -> None:
        super().__init__(rig)
        self.label = f"glusterd {theirs.version()}"

    def start_daemon(self, host: Host) -> None:
        host.run(["glusterd", "-p", "/run/gluster/glusterd.pid"], timeout_s=COMMAND_S)

    def shut_down(self, host: Host) -> None:
        """Debian's glusterd.service sends SIGTERM to its whole control group, including bricks."""
        host.run(["kill", "-TERM", *map(str, _gluster_pids(host))], check=False)
        wait_for(
            f"GlusterFS on {host.name} has exited", lambda: not _gluster_pids(host), every=0.05
        )

    def wait_until_healed(self, host: Host) -> None:
        def is_healed() -> bool:
            self.gluster(host, "volume", "heal", VOLUME, check=False)
            clients = self.gluster(host, "volume", "status", VOLUME, "clients", check=False)
            info = self.gluster(host, "volume", "heal", VOLUME, "info", check=False)
            return clients.count(f"\n{self.client.address}:") >= len(self.peers) and re.findall(
                r"Number of entries: (\S+)", info
            ) == ["0"] * len(self.peers)

        wait_for(f"{host.name} is healed", is_healed, COMMAND_S, every=POLL_S)


def _gluster_pids(host: Host) -> list[int]:
    programs = host.processes().items()
    return [pid for pid, argv in programs if Path(argv[0]).name.startswith("gluster")]
