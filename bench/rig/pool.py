"""Real pools on one network, each managed by gd2raft or by the real glusterd.

    with pools(GD2RAFT, GLUSTERD) as (primary, secondary):
        primary.volume("v")
        secondary.volume("w")
        ...
        trees.until_equal(primary.mount("v"), secondary.mount("w"))

Both daemons use their default paths, so `gd2` and `gluster` need no options. Every server runs
sshd, but no server can log in to another until `machine.allow_login` is called.

A benchmark that prepares its servers in another way derives its pool from `Pool` or `BarePool`.
"""

import contextlib
import json
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.rig import machine, mounts
from bench.rig.daemon import PROGRAMS
from bench.rig.namespaces import Host, Rig
from bench.rig.waiting import wait_for

GLUSTERD, GD2RAFT = "glusterd", "gd2raft"
COMMAND_S = 180.0
LOG_TAIL_CHARS = 3000

Done = subprocess.CompletedProcess[str]


class Pool:
    """One pool. In every method, `at` is the index of a server in `hosts`."""

    command_s = COMMAND_S
    by_address = False
    """Whether the peers are probed by their addresses instead of their names."""
    program: Sequence[str | Path] = (PROGRAMS / GD2RAFT,)
    """The command that starts gd2raft."""
    admitted: Sequence[str] = ("*",)
    """The list of clients of a gd2raft pool. By default it admits what glusterd admits."""

    def __init__(self, daemon: str, hosts: Sequence[Host], client: Host, rig: Rig) -> None:
        self.daemon = daemon
        self.hosts = list(hosts)
        """The servers, including spare ones that have not joined the pool."""
        self.peers = self.hosts[:1]
        self.client = client
        """The machine that mounts volumes. All pools of a rig share it."""
        self.rig = rig

    def gluster(self, *words: str, at: int = 0, check: bool = True) -> Done:
        return self.run("gluster", "--mode=script", *words, at=at, check=check)

    def gd2(self, *words: str, at: int = 0, check: bool = True) -> Done:
        return self.run(PROGRAMS / "gd2", "-y", *words, at=at, check=check)

    def run(self, *command: str | Path, at: int = 0, check: bool = True) -> Done:
        return self.hosts[at].run(command, timeout_s=self.command_s, check=check)

    def assemble(self, size: int) -> None:
        """Wait for the started daemons of the first `size` servers, and join them in one pool."""
        for at in range(size):
            self.until_answers(at)
        self.admit()
        if size > 1:
            self.probe(*range(1, size))

    def admit(self) -> None:
        """Give the first server's pool its list of clients. Earlier releases lack the command."""
        if self.daemon == GD2RAFT and self.admitted:
            self.gd2("client", "allow", *self.admitted, at=0, check=False)

    def probe(self, *servers: int) -> None:
        """Add servers to the pool, and wait until all peers see each other."""
        was_alone = len(self.peers) == 1
        for at in servers:
            host = self.hosts[at]
            self.gluster("peer", "probe", host.address if self.by_address else host.name)
            self.peers.append(host)
        self.until_connected()
        if was_alone and not self.by_address:
            # The others know the first peer only by its address until now.
            self.gluster("peer", "probe", self.hosts[0].name, at=servers[0])

    def brick(self, name: str, at: int = 0) -> str:
        return f"{self.hosts[at].name}:{machine.BRICKS}/{name}"

    def volume(self, name: str, *, replicated: bool = True) -> None:
        """Create and start a volume with one brick on each peer."""
        bricks = [self.brick(name, self.hosts.index(peer)) for peer in self.peers]
        shape = ["replica", str(len(bricks))] if replicated and len(bricks) > 1 else []
        self.gluster("volume", "create", name, *shape, *bricks, "force")
        self.gluster("volume", "start", name)

    def mount(self, volume: str) -> Path:
        """Mount the volume on the client once, and return the path at which we see it."""
        target = self.client.directory / f"{self.hosts[0].name}-{volume}"
        if not target.exists():
            source = f"{','.join(peer.name for peer in self.peers)}:/{volume}"
            options = "attribute-timeout=0,entry-timeout=0,acl"
            mounts.mount(self.client, source, target, options)
        return self.client.path(str(target))

    def start_daemon(self, at: int) -> None:
        """Start the daemon without waiting for it."""
        command = self.program if self.daemon == GD2RAFT else [GLUSTERD, "--no-daemon"]
        self.hosts[at].popen(command)

    def kill_daemon(self, at: int) -> None:
        """Kill only the daemon. Its bricks and monitors keep running."""
        host = self.hosts[at]
        machine.kill(host, self.daemon_pids(host))
        wait_for(f"the daemon on {host.name} is gone", lambda: not self.daemon_pids(host))

    def power_off(self, at: int) -> None:
        machine.power_off(self.hosts[at])

    def power_on(self, at: int) -> None:
        machine.start_sshd(self.hosts[at])
        self.start_daemon(at)
        self.until_answers(at)

    def reboot(self, at: int) -> None:
        self.power_off(at)
        self.power_on(at)

    def take_over(self) -> None:
        """Replace glusterd with gd2raft on every peer."""
        code: list[str] = []
        self.daemon = GD2RAFT
        for at in map(self.hosts.index, self.peers):
            answer = json.loads(self.gd2("--json", "takeover", "run", *code, at=at).stdout)
            code = code or [answer["code"]]
            if not answer["started"]:
                self.start_daemon(at)
            self.until_answers(at)
        self.until_connected()

    def go_back(self) -> None:
        """Undo the takeover on every peer."""
        self.daemon = GLUSTERD
        for at in map(self.hosts.index, reversed(self.peers)):
            self.gd2("takeover", "undo", at=at)
            self.until_answers(at)
        self.until_connected()

    def until_answers(self, at: int) -> None:
        what = f"{self.daemon} on {self.hosts[at].name} answers"
        wait_for(what, lambda: self._connected(at) > 0, self.command_s, every=0.3)
        if self.daemon == GLUSTERD:  # A new glusterd stores its id only when a command needs it.
            self.run("env", "PYTHON=/bin/true", "gluster", "pool", "list", at=at, check=False)

    def until_connected(self) -> None:
        waiting = [self.hosts.index(peer) for peer in self.peers]

        def all_connected() -> bool:
            waiting[:] = [at for at in waiting if self._connected(at) < len(self.peers)]
            return not waiting

        wait_for("every peer sees the others", all_connected, self.command_s, every=0.3)

    def logs(self) -> str:
        """Return the ends of the logs of the daemons, sshd and gsyncd."""
        patterns = ("*.log", "log/glusterd.log", "log/gd2raft/gd2raft.log", "log/**/gsyncd*.log")
        files = [file for host in self.hosts for p in patterns for file in host.directory.glob(p)]
        texts = {
            file: file.read_text(errors="replace")[-LOG_TAIL_CHARS:]
            for file in files
            if file.exists()
        }
        return "\n".join(f"--- {file}\n{text}" for file, text in texts.items() if text)

    def _connected(self, at: int) -> int:
        """Return how many peers the server sees, counting itself, or 0 if it does not answer."""
        if not self.hosts[at].path("/run/glusterd.socket").exists():
            return 0
        # The variable saves the start of Python with which `gluster` looks for gsyncd.
        done = self.run("env", "PYTHON=/bin/true", "gluster", "peer", "status", at=at, check=False)
        return 0 if done.returncode else 1 + done.stdout.count("Peer in Cluster (Connected)")

    def daemon_pids(self, host: Host) -> list[int]:
        found = host.processes().items()
        return [pid for pid, argv in found if self.daemon in (Path(w).name for w in argv[:2])]


@contextlib.contextmanager
def pools(
    *daemons: str,
    peers: Sequence[int] = (),
    spare: Sequence[int] = (),
    release: int | None = None,
    keep: bool = False,
    program: Sequence[str | Path] = Pool.program,
) -> Iterator[list[Pool]]:
    """Start one pool for each daemon. If the block raises, the logs are added to the exception.

    `peers` and `spare` give, for each pool, the servers in the pool (default 1) and the servers
    that run a daemon but have not joined (default 0). `release` selects a Debian release.
    `keep` leaves the rig's directory in place. `program` is the command that starts gd2raft.
    """
    sizes = list(peers or [1] * len(daemons))
    counts = [size + more for size, more in zip(sizes, spare or [0] * len(sizes), strict=True)]
    with Rig(sum(counts) + 1, keep=keep) as rig:
        *servers, client = rig.hosts
        free = iter(servers)
        made = [
            Pool(daemon, [next(free) for _ in range(count)], client, rig)
            for daemon, count in zip(daemons, counts, strict=True)
        ]
        for pool in made:
            pool.program = program
        try:
            _start(made, sizes, release)
            yield made
        except Exception as error:
            error.add_note("\n".join(pool.logs() for pool in made))
            raise


def _start(made: Sequence[Pool], sizes: Sequence[int], release: int | None) -> None:
    for pool in made:
        for at, host in enumerate(pool.hosts):
            machine.furnish(host, release)
            pool.start_daemon(at)
            machine.start_sshd(host)
    for pool, size in zip(made, sizes, strict=True):
        pool.assemble(size)
        for spare in range(size, len(pool.hosts)):
            pool.until_answers(spare)
