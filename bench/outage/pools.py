"""A pool of each side: three peers, two client machines, and one volume of each redundant type."""

import contextlib
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from bench.rig import ours, theirs
from bench.rig.bare_pool import BarePool
from bench.rig.mounts import mount
from bench.rig.namespaces import Host, Rig
from bench.rig.pool import GD2RAFT, GLUSTERD
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import wait_for

PEERS = 3
HOSTS = PEERS + 2
DEADLINE_S, POLL_S = 240.0, 0.5
VOLUMES = {
    "replicated": ("replica", "3"),
    "arbitrated": ("replica", "3", "arbiter", "1"),
    "dispersed": ("disperse", "3", "redundancy", "1"),
}


class OutagePool(BarePool):
    command_s = DEADLINE_S
    label: str

    def __init__(self, daemon: str, rig: Rig, volumes: Mapping[str, Sequence[str]]) -> None:
        super().__init__(daemon, rig, PEERS)
        self.volumes = volumes
        self.other_client = rig.hosts[-1]

    def form(self) -> None:
        """Form the pool and create the volumes."""
        super().form()
        for volume, counts in self.volumes.items():
            bricks = [self.brick(volume, at) for at in range(PEERS)]
            self.gluster("volume", "create", volume, *counts, *bricks, "force")

    def manage(self, *arguments: str) -> str:
        """Run the side's own management command on the first peer, and return its output."""
        program = self.gd2 if self.daemon == GD2RAFT else self.gluster
        return program(*arguments).stdout

    def serve(self) -> None:
        """Start the volumes and mount them on both clients."""
        for volume in self.volumes:
            self.manage("volume", "start", volume)
            for host in (self.client, self.other_client):
                mount(host, f"{self.peers[0].address}:/{volume}", self.mount_point(host, volume))
        self.wait_until_healed()

    def mount_point(self, host: Host, volume: str) -> Path:
        return host.directory / volume

    def brick_pids(self, host: Host) -> list[str]:
        found = host.processes().items()
        return [str(pid) for pid, argv in found if Path(argv[0]).name == "glusterfsd"]

    def connections(self, volume: str) -> set[str]:
        """Return the socket inodes of both clients' established connections to the bricks."""
        found = set()
        for host in (self.client, self.other_client):
            target = str(self.mount_point(host, volume))
            pids = [pid for pid, argv in host.processes().items() if argv[-1] == target]
            query = ["ss", "-Htnpe", "state", "established", f"dport != :{CLIENT_PORT}"]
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
        info = self.gluster("volume", "heal", volume, "info", check=False).stdout
        if re.findall(r"Number of entries: (\S+)", info) == ["0"] * len(self.peers):
            return True
        self.gluster("volume", "heal", volume, check=False)
        return False


class Gd2raftPool(OutagePool):
    label = ours.PROGRAM

    def __init__(self, rig: Rig, volumes: Mapping[str, Sequence[str]] = VOLUMES) -> None:
        super().__init__(GD2RAFT, rig, volumes)

    def hanging_bricks(self) -> list[str]:
        with contextlib.closing(self.daemons[0]) as daemon:
            findings = daemon.call("GET", "/v1/health")["findings"]
        return [each["what"] for each in findings if each["code"] == "BRICK_HANGS"]


class FastFailoverPool(Gd2raftPool):
    label = f"{ours.PROGRAM} with fast-failover"

    def form(self) -> None:
        super().form()
        for volume in self.volumes:
            self.manage("volume", "set", volume, "group", "fast-failover")


class GlusterdPool(OutagePool):
    def __init__(self, rig: Rig, volumes: Mapping[str, Sequence[str]] = VOLUMES) -> None:
        super().__init__(GLUSTERD, rig, volumes)
        self.label = f"glusterd {theirs.version()}"
