"""A pool of each side: three peers, two client machines, and one volume of each redundant type."""

from __future__ import annotations

import abc
import contextlib
import re
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from bench.rig import ours, theirs
from bench.rig.namespaces import Host, Rig
from bench.rig.sides import wait_for

HOSTS = 5
DEADLINE_S, POLL_S = 240.0, 0.5
VOLUMES = {
    "replicated": ("replica", "3"),
    "arbitrated": ("replica", "3", "arbiter", "1"),
    "dispersed": ("disperse", "3", "redundancy", "1"),
}


class Pool(abc.ABC):
    label: str

    def __init__(self, rig: Rig, volumes: Mapping[str, Sequence[str]] = VOLUMES) -> None:
        self.rig, self.volumes = rig, volumes
        *self.peers, self.client, self.other_client = rig.hosts

    def form(self) -> None:
        """Start the daemons and create the volumes."""
        for host in self.peers:
            self.start_daemon(host)
        self._wait_for_peers(1)
        for host in self.peers[1:]:
            self.manage("peer", "probe", host.address)
        self._wait_for_peers(len(self.peers))
        for volume, counts in self.volumes.items():
            bricks = [self.brick(host, volume) for host in self.peers]
            self.manage("volume", "create", volume, *counts, *bricks, "force")

    def serve(self) -> None:
        """Start the volumes and mount them on both clients."""
        for volume in self.volumes:
            self.manage("volume", "start", volume)
            for host in (self.client, self.other_client):
                (target := self.mount(host, volume)).mkdir()
                source = f"{self.peers[0].address}:/{volume}"
                host.run(["mount", "-t", "glusterfs", source, target])
        self.wait_until_healed()

    def brick(self, host: Host, volume: str) -> str:
        return f"{host.address}:{host.directory}/bricks/{volume}"

    def mount(self, host: Host, volume: str) -> Path:
        return host.directory / volume

    def brick_pids(self, host: Host) -> list[str]:
        found = host.processes().items()
        return [str(pid) for pid, argv in found if Path(argv[0]).name == "glusterfsd"]

    def connections(self, volume: str) -> set[str]:
        """Return the socket inodes of both clients' established connections to the bricks."""
        found = set()
        for host in (self.client, self.other_client):
            target = str(self.mount(host, volume))
            pids = [pid for pid, argv in host.processes().items() if argv[-1] == target]
            query = ["ss", "-Htnpe", "state", "established", f"dport != :{ours.CLIENT_PORT}"]
            sockets = re.findall(r"pid=(\d+),.* ino:(\d+)", host.run(query).stdout)
            found |= {inode for pid, inode in sockets if int(pid) in pids}
        return found

    def wait_until_healed(self) -> None:
        """Wait until both clients are connected to all bricks, and no file needs heal."""
        waiting = list(self.volumes)

        def all_healed() -> bool:
            waiting[:] = [volume for volume in waiting if not self._is_healed(volume)]
            return not waiting

        wait_for(f"the volumes of {self.label} are healed", all_healed, DEADLINE_S, 4 * POLL_S)

    def _is_healed(self, volume: str) -> bool:
        if len(self.connections(volume)) < 2 * len(self.peers):
            return False
        info = self._gluster(self.peers[0], "volume", "heal", volume, "info")
        if re.findall(r"Number of entries: (\S+)", info) == ["0"] * len(self.peers):
            return True
        self._gluster(self.peers[0], "volume", "heal", volume)
        return False

    def _wait_for_peers(self, count: int) -> None:
        def sees_them(host: Host) -> bool:
            joined = self._gluster(host, "peer", "status").count("Peer in Cluster (Connected)")
            return joined == count - 1 and "Connected" in self._gluster(host, "pool", "list")

        wait_for("the daemons answer", lambda: all(map(sees_them, self.peers)), DEADLINE_S, POLL_S)

    def _gluster(self, host: Host, *arguments: str, check: bool = False) -> str:
        command = ["gluster", "--mode=script", *arguments]
        return host.run(command, timeout_s=DEADLINE_S, check=check).stdout

    @abc.abstractmethod
    def start_daemon(self, host: Host) -> None: ...

    @abc.abstractmethod
    def manage(self, *arguments: str) -> str:
        """Run the side's own management command on the first peer, and return its output."""


class Gd2raftPool(Pool):
    label = ours.PROGRAM

    def __init__(self, rig: Rig, volumes: Mapping[str, Sequence[str]] = VOLUMES) -> None:
        super().__init__(rig, volumes)
        self.daemons = {host: ours.Peer(host) for host in self.peers}

    def start_daemon(self, host: Host) -> None:
        self.daemons[host].start()

    def hanging_bricks(self) -> list[str]:
        with contextlib.closing(self.daemons[self.peers[0]]) as daemon:
            findings = daemon.call("GET", "/v1/health")["findings"]
        return [each["what"] for each in findings if each["code"] == "BRICK_HANGS"]

    def manage(self, *arguments: str) -> str:
        host = self.peers[0]
        command = [
            str(Path(sys.executable).parent / "gd2"),
            *("--endpoints", f"http://{host.address}:{ours.CLIENT_PORT}"),
            *("--secret-file", str(self.daemons[host].state / "auth")),
        ]
        return host.run([*command, *arguments], timeout_s=DEADLINE_S).stdout


class FastFailoverPool(Gd2raftPool):
    label = f"{ours.PROGRAM} with fast-failover"

    def form(self) -> None:
        super().form()
        for volume in self.volumes:
            self.manage("volume", "set", volume, "group", "fast-failover")


class GlusterdPool(Pool):
    def __init__(self, rig: Rig, volumes: Mapping[str, Sequence[str]] = VOLUMES) -> None:
        super().__init__(rig, volumes)
        self.label = f"glusterd {theirs.version()}"

    def start_daemon(self, host: Host) -> None:
        host.run(["glusterd", "-p", "/run/gluster/glusterd.pid"], timeout_s=DEADLINE_S)

    def manage(self, *arguments: str) -> str:
        return self._gluster(self.peers[0], *arguments, check=True)
