"""The pool that the cells of one row share: its machines, disks, health and client."""

import contextlib
import http.client
import itertools
import shutil
import sys
import threading
import time
import tomllib
import xml.etree.ElementTree as ET
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple, cast

from bench.common.report import ROOT
from bench.integrity import bricks, disks
from bench.integrity.disks import Disk
from bench.integrity.volume_types import VolumeType
from bench.integrity.workload import AUTHKEY, Workload, Workloads
from bench.rig import machine
from bench.rig.daemon import PROGRAMS
from bench.rig.namespaces import Host, Rig
from bench.rig.pool import COMMAND_S, GD2RAFT, GLUSTERD, Done
from bench.rig.pool import Pool as RigPool
from bench.rig.rest import Json, RestFailed, decoded, request_once
from bench.rig.waiting import NotDone, wait_for

PEERS = 3
POLL_S = 0.6
NOT_SENT, PATIENCE_S = "no peer answered", 120.0
"""On an overloaded machine, `gd2` can give up before it has sent its request."""
NOT_ABOUT_DATA = ("LOG_LOST", "PROCESS_CRASHED")
"""These warnings stay after a peer was restored, and after a process was killed several times."""
ONLY_REPLICAS = ("cluster.data-self-heal-algorithm", "cluster.shd-max-threads")
BRICK_DIRECTORY = "brick"
"""A brick is this directory in a directory, or btrfs subvolume, of its own."""
_NEW_BOOT_ID = """
cat /proc/sys/kernel/random/uuid > /run/boot_id
mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
"""


class Finding(NamedTuple):
    code: str
    subject: str
    what: str
    command: str = ""


def _succeeded(done: Done) -> Done:
    if done.returncode:
        command = " ".join(map(str, done.args[2:]))
        output = (done.stderr or done.stdout).strip()[-600:]
        raise NotDone(f"{command}: exit {done.returncode}: {output}")
    return done


def _virt(kind: VolumeType) -> list[str]:
    """Return the arguments that set the group `virt`, or those of its options that suit the type.

    Both daemons refuse the group for a volume without replicas. With its client quorum, two replicas
    would refuse all calls while the first one is being replaced.
    """
    if kind.width == 3 and not kind.data_bricks:
        return ["group", "virt"]
    options = tomllib.loads((ROOT / "volgen/gd2volgen/groups.toml").read_text())["virt"]
    if not kind.data_bricks:
        options = {
            name: value for name, value in options.items() if not name.startswith("cluster.")
        }
    return [word for pair in options.items() if pair[0] not in ONLY_REPLICAS for word in pair]


class Mounter:
    """A machine that mounts volumes."""

    _numbers = itertools.count()  # Shared, so that two mounters of one machine do not collide.

    def __init__(self, host: Host) -> None:
        self.host = host

    def mount(self, servers: Sequence[Host], volume: str, *more: str) -> str:
        """Mount a volume or snapshot with a new client, and return its path on the machine."""
        target = self.host.directory / f"{Path(volume).name}-{next(self._numbers)}"
        target.mkdir()
        options = [f"--volfile-server={server.name}" for server in servers]
        options += [f"--volfile-id={volume}", f"--log-file={target}.log", "--acl"]
        self.host.run(["glusterfs", *options, *more, target])
        return str(target)

    def until_connected(self, path: str, but: int = 0) -> None:
        """Wait until a mount has reached all its bricks, except for `but` of them.

        When two handshakes end at once, a client of a snapshot can reject one with "volume-id
        changed", although the ids are equal. It then mounts without that brick, and tries again.
        """
        script = 'grep -h "^connected" "$0"/.meta/graphs/active/*-client-*/private'

        def is_connected() -> bool:
            done = self.host.run(
                ["sh", "-c", script, path], check=False
            )  # It fails without bricks.
            lacking = sum(not line.endswith("1") for line in done.stdout.splitlines())
            return not done.returncode and lacking <= but

        wait_for(f"{path} has reached all its bricks", is_connected, every=POLL_S)

    def servers_of(self, path: str) -> dict[str, str]:
        """Return the server of each protocol/client in a mount's graph, by the xlator's name."""
        script = 'cd "$0"/.meta/graphs/active && grep -H . *-client-*/options/remote-host'
        lines = self.host.run(["sh", "-c", script, path]).stdout.splitlines()
        return dict(line.split("/options/remote-host:") for line in lines)

    def unmount(self, path: str) -> None:
        self.host.run(["umount", "--lazy", "--no-canonicalize", path], check=False)


class Client(Mounter):
    """The machine that mounts the volumes and runs the workloads."""

    module = "bench.integrity.workload"
    """Its function `serve` runs in the client's process."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self._socket = "/run/workloads.socket"
        serve = f"from {self.module} import serve; serve()"
        host.popen([sys.executable, "-c", serve, self._socket], log="workloads.log", cwd=ROOT)

    def workload(
        self, root: str, seed: str, kind: VolumeType, applications: Sequence[str]
    ) -> Workload:
        socket = self.host.path(self._socket)
        wait_for("the client's process listens", socket.exists, every=0.05)
        manager = Workloads(str(socket), AUTHKEY)
        manager.connect()
        journal = str(self.host.directory / f"{kind.name}.journal")
        create = manager.Workload  # type: ignore[attr-defined]
        return cast(Workload, create(root, seed, journal, kind, applications))


class Pool(RigPool):
    """The last peer receives the commands. The operations disturb the others."""

    def __init__(self, daemon: str, hosts: Sequence[Host], client: Client, rig: Rig) -> None:
        super().__init__(daemon, hosts, client.host, rig)
        self.clients = client
        self.state_disks: list[Disk] = []
        self.brick_disks: list[Disk] = []
        self.fast_failover = False
        self.one_at_a_time = threading.Lock()
        # More commands at once can starve the daemon on a small machine until `gd2` gives up.
        self._commands = threading.Semaphore(2)
        self._asking = threading.Lock()
        self._health: tuple[float, Json] = (0.0, None)

    def form(self, file_system: str) -> None:
        self.state_disks = [Disk(host, disks.STATE) for host in self.hosts]
        self.brick_disks = [Disk(host, disks.BRICKS, file_system) for host in self.hosts]
        for at, host in enumerate(self.hosts):
            machine.furnish(host)
            shutil.rmtree(host.directory / "lib/hooks", ignore_errors=True)  # They only cost time.
            if self.daemon == GLUSTERD:  # Each start of glusterd would run gsyncd many times.
                host.run(["rm", machine.libexec() / "gsyncd"])
            self.state_disks[at].create()
            self.brick_disks[at].create()
            self.start_daemon(at)
        for at in range(len(self.hosts)):
            self.until_answers(at)
        self.admit()
        for at in range(1, len(self.hosts)):
            self.probe(at)

    def run(self, *command: str | Path, at: int = 0, check: bool = True) -> Done:
        """Run a command on a peer, and record it with its output in `commands.log`."""
        began = time.strftime("%T", time.gmtime())
        # A command that is stopped in this way still yields its output.
        done = super().run("timeout", f"{COMMAND_S - 10}", *command, at=at, check=False)
        line = f"{self.hosts[at].name}: {' '.join(map(str, command))}: exit {done.returncode}"
        with (self.rig.directory / "commands.log").open("a") as log:
            output = "" if "--xml" in command else done.stdout + done.stderr
            log.write(f"{began} to {time.strftime('%T', time.gmtime())} {line}\n{output}")
        return _succeeded(done) if check else done

    def gluster(self, *words: str, at: int = -1, check: bool = True) -> Done:
        # The variable saves the start of Python with which `gluster` looks for gsyncd.
        command = ("env", "PYTHON=/bin/true", "gluster", "--mode=script", *words)
        return self.run(*command, at=at if words[0] != "peer" else max(at, 0), check=check)

    def gd2(self, *words: str, at: int = -1, check: bool = True) -> Done:
        """Run `gd2`, or `gluster` with the same arguments if the pool is there for comparison."""
        if self.daemon == GLUSTERD and words[0] != "takeover":
            return self.gluster(*words, at=at, check=check)
        waits = "--wait" in words or words[0] == "georep"
        with contextlib.nullcontext() if waits else self._commands:
            deadline = time.monotonic() + PATIENCE_S
            while True:
                done = self.run(PROGRAMS / "gd2", "-y", *words, at=at, check=False)
                if NOT_SENT not in done.stderr or time.monotonic() > deadline:
                    break
        return _succeeded(done) if check else done

    # Volumes

    def new_bricks(self, volume: str, positions: range, label: str = "") -> list[str]:
        """Prepare directories for bricks. Consecutive positions go to consecutive peers."""
        names = []
        for position in positions:
            at = position % len(self.hosts)
            parent = f"{disks.BRICKS}/{volume}-{position}{label}"
            if self.brick_disks[at].file_system == disks.BTRFS:
                self.run("btrfs", "-q", "subvolume", "create", parent, at=at)
            else:
                self.hosts[at].path(parent).mkdir()
            names.append(f"{self.hosts[at].name}:{parent}/{BRICK_DIRECTORY}")
        return names

    def create(self, kind: VolumeType, sets: int, places: Sequence[str] = ()) -> None:
        places = places or self.new_bricks(kind.name, range(kind.width * sets))
        self.gluster("volume", "create", kind.name, *kind.arguments.split(), *places, "force")
        if kind.sharded:
            self.gluster("volume", "set", kind.name, *_virt(kind))
            self.gluster("volume", "set", kind.name, "features.shard-block-size", "4MB")
        if self.fast_failover and kind.width > 2:  # glusterd and older releases lack the group.
            self.gd2("volume", "set", kind.name, "group", "fast-failover", check=False)
        self.gluster("volume", "start", kind.name)

    def stop_spinning(self, volume: str) -> None:
        """Turn off the queue of the least priority, which heals, moves and geo-replication use.

        A brick's idle threads spin while it has requests. That starves a machine that peers share.
        """
        self.gluster("volume", "set", volume, "performance.enable-least-priority", "off")

    def bricks_of(self, volume: str) -> list[str]:
        info = ET.fromstring(self.gluster("--xml", "volume", "info", volume).stdout)
        return [brick.findtext("name", "") for brick in info.iter("brick")]

    def locate(self, brick: str) -> tuple[int, str]:
        """Return the index of a brick's peer, and the brick's path."""
        name, _, path = brick.partition(":")
        return next(at for at, h in enumerate(self.hosts) if name in (h.name, h.address)), path

    def read_bricks(self, volume: str) -> list[bricks.Brick]:
        places = {name: self.locate(name) for name in self.bricks_of(volume)}
        return [
            bricks.read_brick(name.replace(disks.BRICKS, ""), str(self.hosts[at].path(path)))
            for name, (at, path) in places.items()
        ]

    def dump(self, volume: str) -> str:
        """Return the findings, the pending heals and the bricks' attributes, to explain a failure."""
        parts = [str(finding) for finding in self.problems(volume)]
        parts.append(self.gluster("volume", "heal", volume, "info", check=False).stdout)
        for brick in self.bricks_of(volume):
            at, path = self.locate(brick)
            listing = 'ls -lR "$0" "$0"/.glusterfs/indices; getfattr -Rhdm. -ehex "$0"/*'
            listing += '; getfattr -dm. -ehex "$0"; ls -l "$0"/.shard'
            listing += '; getfattr -Rhdm. -ehex "$0"/.shard'
            parts.append(self.hosts[at].run(["sh", "-c", listing, path], check=False).stdout)
        return "\n".join(parts)

    def fresh_mount(self, volume: str, *options: str) -> str:
        return self.clients.mount(self.hosts[::-1], volume, *options)

    # Health

    def problems(self, volume: str) -> list[Finding]:
        """Return the findings that keep the volume from being healthy now."""
        if self.daemon == GLUSTERD:
            return self._problems_under_glusterd(volume)
        if (health := self._ask_for_health()) is None:
            return [Finding("NO_ANSWER", "", "the daemon does not answer")]
        return [
            Finding(finding["code"], finding["about"]["name"], finding["what"], finding["command"])
            for finding in health["findings"] + health["muted"]
            if finding["severity"] in ("warning", "error")
            and finding["code"] not in NOT_ABOUT_DATA
            and finding["about"]["volume"] in ("", volume)
        ]

    def _ask_for_health(self) -> Json:
        """Return the answer to the next request, which all cells that are waiting share."""
        asked = time.monotonic()
        with self._asking:
            if self._health[0] < asked:
                time.sleep(max(0.0, self._health[0] + POLL_S - time.monotonic()))
                self._health = (time.monotonic(), self.rest("GET", "/v1/health"))
            return self._health[1]

    def rest(self, method: str, path: str) -> Json:
        """Return the answer of the last peer, or None if the request fails."""
        host = self.hosts[-1]
        try:
            return decoded(request_once(host, disks.STATE, method, path))
        except OSError, http.client.HTTPException, RestFailed:
            return None

    def _problems_under_glusterd(self, volume: str) -> list[Finding]:
        status = self.gluster("volume", "status", volume, check=False)
        heals = self.gluster("volume", "heal", volume, "info", check=False).stdout
        lines = [line for line in status.stdout.splitlines() if " N " in line]
        lines += [line for line in heals.splitlines() if "entries: " in line and line[-2:] != " 0"]
        lines += [status.stderr] if status.returncode else []
        return [Finding("GLUSTERD", volume, line) for line in lines]

    # Power

    def write_back(self, peers: Sequence[int], mount_point: str) -> None:
        for at in peers:
            self.run("sync", "--file-system", mount_point, at=at)

    def shut_down(self, peers: Sequence[int]) -> None:
        """Kill every process of the peers. Their disks keep all that was written."""
        with ThreadPoolExecutor(len(peers)) as threads:
            list(threads.map(self.power_off, peers))

    def cut_power(self, peers: Sequence[int]) -> None:
        """Silence the peers, kill their processes, and discard what their disks had not stored."""
        for at in peers:
            self.rig.unplug(self.hosts[at])
        self.shut_down(peers)
        for at in peers:
            # The kernel would otherwise send the sockets' last bytes after the boot.
            self.hosts[at].run(["ss", "--kill", "--tcp", "state", "connected"], check=False)
            self.state_disks[at].cut_power()
            self.brick_disks[at].cut_power()

    def reset_connections(self, to: int) -> None:
        """Spare the other machines the wait for their connections to a dead peer to time out."""
        for host in (*self.hosts, self.client):
            host.run(["ss", "--kill", "--tcp", "dst", self.hosts[to].address], check=False)

    def boot(self, peers: Sequence[int], restored: Sequence[Disk] = ()) -> None:
        """Start the peers after a power cut. The `restored` disks are replaced by their backups."""
        self.power_up(peers, restored)
        self.until_connected()

    def power_up(self, peers: Sequence[int], restored: Sequence[Disk] = ()) -> None:
        for at in peers:
            for disk in (self.state_disks[at], self.brick_disks[at]):
                disk.remount(from_backup=disk in restored)
            self.hosts[at].run(["sh", "-ec", _NEW_BOOT_ID])
            self.rig.plug(self.hosts[at])
            self.start_daemon(at)
        for at in peers:
            self.until_answers(at)


@contextlib.contextmanager
def pools(
    rig_directory: Path, sizes: Sequence[int], file_system: str, daemon: str = GD2RAFT
) -> Iterator[list[Pool]]:
    """Form one pool of each size on one network. Their logs stay in `rig_directory`."""
    with Rig(sum(sizes) + 1, directory=rig_directory, keep=True) as rig:
        client, free = Client(rig.hosts[-1]), iter(rig.hosts)
        made = [Pool(daemon, [next(free) for _ in range(size)], client, rig) for size in sizes]
        for pool in made:
            pool.form(file_system)
        yield made
