"""A pool of three servers and two peers without bricks, which mount every volume."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.outage.pools import DEADLINE_S, PEERS, POLL_S, VOLUMES, OutagePool
from bench.rig import ours
from bench.rig.namespaces import Host, Rig
from bench.rig.pool import GD2RAFT, GLUSTERD
from bench.rig.sides import NotDone, wait_for
from gd2raft.features.dead_peers.rules import OPTION
from gd2raft.process import procfs

WITH_OPTION = f"{GD2RAFT} with the option"
GUESTS = 2
HOSTS = PEERS + GUESTS + 1
HEAL_S, HEAL_AGAIN_S = 120.0, 6.0
_ESTABLISHED = "01"
_DAEMON_PORTS = {f"{port:04X}" for port in (ours.CLIENT_PORT, ours.CLIENT_PORT + 1)}


class Mount(NamedTuple):
    host: Host
    volume: str
    pid: int


class Site(OutagePool):
    """`side` is GLUSTERD, GD2RAFT or WITH_OPTION. The client machine only judges the results."""

    def __init__(self, side: str, rig: Rig) -> None:
        super().__init__(GLUSTERD if side == GLUSTERD else GD2RAFT, rig, VOLUMES, PEERS + GUESTS)
        self.label = side
        self.servers = self.hosts[:PEERS]
        self.guests = self.hosts[PEERS:]

    def start(self) -> None:
        self.form()
        for volume in self.volumes:
            if self.label == WITH_OPTION:
                self.manage("volume", "set", volume, OPTION, "on")
            self.manage("volume", "start", volume)

    def is_leader(self, host: Host) -> bool:
        if self.daemon == GLUSTERD:
            return False
        with contextlib.closing(self.daemons[self.hosts.index(host)]) as daemon:
            status = daemon.call("GET", "/v1/cluster/status")
        return bool(status["leader"] == status["peer-id"])

    @contextlib.contextmanager
    def mounted(self, hosts: Sequence[Host]) -> Iterator[list[Mount]]:
        """Mount all volumes with new client processes, and wait until they reach all bricks."""
        with contextlib.ExitStack() as stack:
            mounts = [stack.enter_context(self._mount(h, v)) for h in hosts for v in self.volumes]
            self.wait_until_connected(mounts)
            for mount in mounts:
                path = self.seen_by(mount.host, mount.volume)
                wait_for("the mount answers", path.is_mount, DEADLINE_S, POLL_S / 5)
            yield mounts

    @contextlib.contextmanager
    def _mount(self, host: Host, volume: str) -> Iterator[Mount]:
        target = self.mount_point(host, volume)
        target.mkdir(exist_ok=True)
        server = host if host in self.hosts else self.hosts[0]
        source = [f"--volfile-server={server.address}", f"--volfile-id=/{volume}"]
        log = f"--log-file={target}.log"
        process = host.popen(["glusterfs", "-N", "--process-name=fuse", log, *source, target])
        try:
            yield Mount(host, volume, process.inner_pid)
        finally:
            process.kill()
            process.wait(DEADLINE_S)
            host.run(["umount", "--lazy", target], check=False)

    def seen_by(self, host: Host, volume: str) -> Path:
        """Return the path at which this process sees a host's mount."""
        return host.path(str(self.mount_point(host, volume)))

    def brick_directory(self, host: Host, volume: str) -> Path:
        return host.directory / "bricks" / volume

    def connections_of(self, mount: Mount) -> set[int]:
        """Return the socket inodes of a mount's connections to bricks."""
        return set(_brick_connections(mount.host).values()) & procfs.sockets_of(mount.pid)

    def wait_until_connected(self, mounts: Sequence[Mount]) -> None:
        """Wait until the mounts reach all bricks, and no brick holds a connection of the past.

        Such a connection would keep a lock that its client has lost.
        """

        def is_connected() -> bool:
            ends = {pair for host in self.rig.hosts for pair in _brick_connections(host)}
            is_symmetric = all((remote, local) in ends for local, remote in ends)
            return is_symmetric and all(len(self.connections_of(m)) == PEERS for m in mounts)

        wait_for(f"the mounts of {self.label} are connected", is_connected, DEADLINE_S, 2 * POLL_S)

    def dump_states(self) -> None:
        """Make all bricks and clients write statedumps, which `--keep` leaves in the logs."""
        for host in self.hosts:
            found = host.processes().items()
            pids = [str(pid) for pid, argv in found if Path(argv[0]).name.startswith("glusterfs")]
            script = (
                f"kill -USR1 {' '.join(pids)}; sleep 3; cp /run/gluster/*.dump.* {host.directory}"
            )
            host.run(["sh", "-c", script], check=False)

    def unhealed(self, volume: str) -> set[str]:
        """Return the gfids in the heal indices of the volume's bricks."""
        found: set[str] = set()
        for host in self.servers:
            for index in ("xattrop", "dirty"):
                directory = self.brick_directory(host, volume) / ".glusterfs/indices" / index
                with contextlib.suppress(FileNotFoundError):
                    found.update(n for n in os.listdir(directory) if not n.startswith(index))
        return found

    def heal(self, known: dict[str, set[str]]) -> dict[str, set[str]]:
        """Run self-heal, and return by volume what it leaves besides the `known` entries."""
        due_at = time.monotonic() + HEAL_AGAIN_S / 2

        def left() -> dict[str, set[str]]:
            return {volume: self.unhealed(volume) - known[volume] for volume in self.volumes}

        def is_healed() -> bool:
            nonlocal due_at
            waiting = [volume for volume, entries in left().items() if entries]
            if time.monotonic() > due_at:
                for volume in waiting:
                    self.gluster("volume", "heal", volume, check=False)
                due_at = time.monotonic() + HEAL_AGAIN_S
            return not waiting

        with contextlib.suppress(NotDone):
            wait_for("the volumes are healed", is_healed, HEAL_S, POLL_S)
            return {volume: set() for volume in self.volumes}
        return left()


def _brick_connections(host: Host) -> dict[tuple[str, str], int]:
    """Return the inodes of a host's established connections by their two ends, without daemons'."""
    found = {}
    for line in Path(f"/proc/{host.pid}/net/tcp").read_text().splitlines()[1:]:
        _, local, remote, state, *rest = line.split()
        if state == _ESTABLISHED and _DAEMON_PORTS.isdisjoint((local[-4:], remote[-4:])):
            found[local, remote] = int(rest[5])
    return found
