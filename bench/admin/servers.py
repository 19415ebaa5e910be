"""The machines of a run: five servers, the second site, and the client.

Each server has an XFS disk for directories and for a loop device, and a btrfs disk for bricks with
snapshots. The btrfs disk keeps everything in a power cut, because it has no equivalent of `wsync`.
"""

import contextlib
import http.client
import http.server
import os
import shutil
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from bench.admin.events import SECOND_SITE, SERVERS, server_name
from bench.admin.state import State
from bench.integrity import disks
from bench.integrity.disks import BRICKS, STATE, Disk
from bench.integrity.pool import Client, Pool
from bench.rig import machine, ours
from bench.rig.daemon import PROGRAMS
from bench.rig.namespaces import Host, Rig
from bench.rig.pool import GD2RAFT, Done
from bench.rig.rest import Inside, Json, RestFailed, decoded, request
from bench.rig.waiting import NotDone, wait_for
from gd2raft.core import model
from gd2raft.store.raft import snapshot

FIRST_PEERS = 4
BTRFS_BRICKS = "/var/btrfs"
DEVICE = f"{BRICKS}/device"
BRICK_DISK_SIZE = "64G"
CERTIFICATE_PLACES = ("/usr/lib/ssl", "/etc/ssl")
RECEIVER_PORT = 8080
ANSWER_S = 90.0
_REST_ERRORS = (OSError, http.client.HTTPException, RestFailed)


class Mount(NamedTuple):
    source: str
    point: str
    file_system: str


def has_snapshots(brick: model.Brick) -> bool:
    """Return whether the brick is on storage that can be copied, which all but plain XFS is."""
    return not brick.path.startswith(f"{BRICKS}/")


class AdminClient(Client):
    module = "bench.admin.caught_changes"

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        for place in CERTIFICATE_PLACES:
            host.run(["mount", "-t", "tmpfs", "tmpfs", place])

    def install_certificates(self, directory: Path) -> None:
        for place in CERTIFICATE_PLACES:
            self.host.run(["cp", *directory.glob("glusterfs.*"), place])


class Servers(Pool):
    """One site. `state` is the pool's state when it was last read."""

    clients: AdminClient

    def __init__(
        self, hosts: Sequence[Host], client: AdminClient, rig: Rig, python_path: str
    ) -> None:
        super().__init__(GD2RAFT, hosts, client, rig)
        self.admitted = (client.host.address,)
        self._environment = ["env", f"PYTHONPATH={python_path}"] if python_path else []
        self.state_disks = [Disk(host, STATE) for host in hosts]
        self.brick_disks = [Disk(host, BRICKS) for host in hosts]
        self.state = State({})
        self.without_daemon: set[int] = set()
        self.without_power: set[int] = set()

    def install(self, at: int) -> None:
        host = self.hosts[at]
        machine.furnish(host)
        shutil.rmtree(host.directory / "lib/hooks", ignore_errors=True)  # They only cost time.
        self.state_disks[at].create()
        self.brick_disks[at].create(BRICK_DISK_SIZE)
        host.run(["mkdir", DEVICE, BTRFS_BRICKS])
        Disk(host, BTRFS_BRICKS, disks.BTRFS).create()
        self.start_daemon(at)
        machine.start_sshd(host)
        self.until_answers(at)

    def start_daemon(self, at: int) -> None:
        host = self.hosts[at]
        host.popen([*self._environment, PROGRAMS / GD2RAFT], log=ours.LOG)

    def reachable(self) -> list[int]:
        """Return the servers that are in the pool and run their daemon."""
        names = [peer.name for peer in self.state.peers()] or [self.hosts[0].name]
        members = [at for at, host in enumerate(self.hosts) if host.name in names]
        return [at for at in members if at not in self.without_daemon]

    def gluster(self, *words: str, at: int = -1, check: bool = True) -> Done:
        return super().gluster(*words, at=self.reachable()[0] if at < 0 else at, check=check)

    def gd2(self, *words: str, at: int = -1, check: bool = True) -> Done:
        at = self.reachable()[0] if at < 0 else at
        return self.run(*self._environment, PROGRAMS / "gd2", "-y", *words, at=at, check=check)

    # Reading

    def request(self, path: str, at: int = -1) -> bytes:
        """Return the body of a peer's answer. Raises OSError, HTTPException or RestFailed."""
        host = self.hosts[self.reachable()[0] if at < 0 else at]
        secret = host.path(f"{STATE}/auth").read_text().strip()
        with contextlib.closing(Inside(host)) as connection:
            return request(connection, secret, "GET", path, None, host.name)

    def rest(self, method: str, path: str) -> Json:
        assert method == "GET"
        with contextlib.suppress(*_REST_ERRORS):
            return decoded(self.request(path))
        return None

    def export(self, at: int = -1, consistency: str = "linearizable") -> State | None:
        with contextlib.suppress(*_REST_ERRORS):
            data = self.request(f"/v1/cluster/export?consistency={consistency}", at)
            frozen = snapshot.decode("export", data)[1]
            return State(dict(frozen.items), frozen.revision)
        return None

    def read_state(self) -> State:
        """Read the current state, waiting for an election if necessary. Raises NotDone."""

        def is_read() -> bool:
            for at in self.reachable():
                state = self.export(at)
                # A peer that has just been detached answers for an empty pool of its own.
                if state and self._is_same_pool(state):
                    self.state = state
                    return True
            return False

        wait_for("the pool's state can be read", is_read, ANSWER_S, every=0.5)
        return self.state

    def _is_same_pool(self, state: State) -> bool:
        known = self.state.view.cluster()
        found = state.view.cluster()
        return known is None or (found is not None and found.id == known.id)

    def bricks_of(self, volume: str) -> list[str]:
        if (record := self.state.view.volume(volume)) is None:
            raise NotDone(f"volume {volume} does not exist")
        return self.state.bricks_of(record)

    def brick_directory(self, brick: str) -> Path:
        at, path = self.locate(brick)
        return self.hosts[at].path(path)

    def fresh_mount(self, volume: str, *options: str) -> str:
        return self.clients.mount([self.hosts[at] for at in self.reachable()], volume, *options)

    def mounts(self, at: int) -> list[Mount]:
        lines = Path(f"/proc/{self.hosts[at].pid}/mounts").read_text().splitlines()
        return [Mount(*line.split()[:3]) for line in lines]

    # Hardware

    def prepare_brick(self, brick: str) -> None:
        """Give a new brick on btrfs a subvolume of its own, as the manual advises."""
        at, path = self.locate(brick)
        parent = os.path.dirname(path)
        if not self.hosts[at].path(parent).exists():
            self.hosts[at].run(["btrfs", "-q", "subvolume", "create", parent])

    def power_off(self, at: int) -> None:
        """Also drop the file systems that the daemon has mounted, with their unwritten changes."""
        host = self.hosts[at]
        machine.kill_everything(host)
        for mount in reversed(self.mounts(at)):
            is_own = mount.point in (STATE, BRICKS, BTRFS_BRICKS)
            if is_own or not mount.source.startswith("/dev/loop"):
                continue
            if mount.file_system == disks.XFS:
                Disk(host, mount.point).cut_power()
            host.run(["umount", "--lazy", "--no-canonicalize", mount.point])
        super().power_off(at)

    def lose_daemon(self, at: int) -> None:
        self.without_daemon.add(at)
        self.kill_daemon(at)

    def lose_power(self, at: int) -> None:
        self.without_daemon.add(at)
        self.without_power.add(at)
        self.cut_power([at])
        self.reset_connections(at)

    def revive(self) -> None:
        for at in sorted(self.without_daemon):
            if at in self.without_power:
                self.power_up([at])
                machine.start_sshd(self.hosts[at])
            else:
                self.start_daemon(at)
                self.until_answers(at)
        self.without_daemon.clear()
        self.without_power.clear()


class Sites(NamedTuple):
    """`receiver` is the address of a web server on the client that accepts every request."""

    first: Servers
    second: Servers
    receiver: str

    def cpu_s(self) -> float:
        """Return the CPU time of the machines' processes and of the children that they have reaped."""
        ticks = 0
        for host in self.first.rig.hosts:
            for file in host.path("/proc").glob("[0-9]*/stat"):
                with contextlib.suppress(OSError):
                    ticks += sum(map(int, file.read_text().rpartition(")")[2].split()[11:15]))
        return ticks / os.sysconf("SC_CLK_TCK")


class _Receiver(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(200)
        self.end_headers()

    do_POST = do_GET

    def log_message(self, format: str, *args: object) -> None:
        pass


@contextlib.contextmanager
def _receiver(host: Host) -> Iterator[str]:
    with host.network():
        server = http.server.ThreadingHTTPServer((host.address, RECEIVER_PORT), _Receiver)
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"{host.name}:{RECEIVER_PORT}"
        finally:
            server.shutdown()


@contextlib.contextmanager
def sites(directory: Path, python_path: str = "") -> Iterator[Sites]:
    """Start both sites. The first has one spare server. The logs stay below `directory`."""
    with Rig(SERVERS + 2, directory=directory, keep=True) as rig:
        client = AdminClient(rig.hosts[-1])
        first = Servers(rig.hosts[:SERVERS], client, rig, python_path)
        second = Servers([rig.hosts[SECOND_SITE]], client, rig, python_path)
        with ThreadPoolExecutor(SERVERS) as threads:
            installing = threads.submit(second.install, 0)
            list(threads.map(first.install, range(SERVERS)))
            installing.result()
        first.admit()
        second.admit()
        first.gd2("peer", "probe", *map(server_name, range(1, FIRST_PEERS)))
        first.gd2("cluster", "set", "accept", "power-cut")  # Some bricks are on btrfs.
        first.read_state()
        second.read_state()
        with _receiver(client.host) as receiver:
            yield Sites(first, second, receiver)
