"""A cluster of real glusterds that gd2raft takes over, with clients that write, read back and compare
all the time.

    with Cluster(3) as cluster:
        ...

The machines are namespaces (bench/rig/namespaces.py); glusterd's configuration is each one's own.
"""

import contextlib
import hashlib
import json
import os
import random
import shutil
import threading
import time
import xml.etree.ElementTree as ET
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.rig import mounts
from bench.rig.daemon import PROGRAMS, join_secret
from bench.rig.namespaces import Host, Rig, RigError
from bench.rig.pool import GLUSTERD, Pool
from bench.rig.waiting import wait_for

ETC = Path("/etc/glusterfs")
INSTALLED = Path("/var/lib/glusterd")
BRICKS = "/run/b"
"""Short: glusterd 10.3 fails to create a thin arbiter when bricks have long names."""
READY_S = 120.0
FILE_BYTES = 32 * 1024
KEPT_FILES = 50
BASE_PORT, MAX_PORT = 50000, 50999


class Client:
    """Creates, appends to, reads, renames and removes files until it is stopped.

    `errors` lists everything that failed, and `pause_s` is its longest operation.
    """

    def __init__(self, name: str, directory: Path, pace_s: float) -> None:
        self.name = name
        self.errors: list[str] = []
        self.pause_s = 0.0
        self.rounds = 0
        self._directory = directory
        self._written: dict[Path, str] = {}
        self._chance = random.Random(name)
        self._pace_s = pace_s
        self._due = threading.Event()
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._work, name=f"client of {name}", daemon=True)
        self._thread.start()

    def _work(self) -> None:
        log = self._directory / "log"
        lines: list[str] = []
        try:
            with open(log, "w+") as stays_open:
                while self._next_round():
                    began = time.monotonic()
                    self._round(self.rounds)
                    lines.append(f"{self.rounds}\n")
                    stays_open.write(lines[-1])
                    stays_open.flush()
                    os.fsync(stays_open.fileno())
                    self.pause_s = max(self.pause_s, time.monotonic() - began)
                    self.rounds += 1
            self._compare(log, "".join(lines).encode())
            for path, digest in self._written.items():
                self._compare(path, None, digest)
        except Exception as error:
            self.errors.append(f"{self.name}, round {self.rounds}: {error!r}")

    def _next_round(self) -> bool:
        self._due.wait(self._pace_s)
        self._due.clear()
        return not self._end.is_set()

    def _round(self, number: int) -> None:
        data = self._chance.randbytes(self._chance.randrange(1, FILE_BYTES))
        draft, path = self._directory / "draft", self._directory / f"f{number}"
        draft.write_bytes(data)
        draft.rename(path)
        self._written[path] = hashlib.sha256(data).hexdigest()
        old = self._chance.choice(list(self._written))
        self._compare(old, None, self._written[old])
        if len(self._written) > KEPT_FILES:
            old.unlink()
            del self._written[old]

    def _compare(self, path: Path, data: bytes | None, digest: str = "") -> None:
        wanted = hashlib.sha256(data).hexdigest() if data is not None else digest
        if hashlib.sha256(path.read_bytes()).hexdigest() != wanted:
            self.errors.append(f"{self.name}: {path.name} has other content than was written")

    def goes_on(self, rounds: int = 3) -> bool:
        """Wait for more operations. Return False if the client has exited or hangs."""
        wanted, deadline = self.rounds + rounds, time.monotonic() + READY_S
        while self.rounds < wanted and not self.errors and time.monotonic() < deadline:
            self._due.set()
            time.sleep(0.01)
        return self.rounds >= wanted and not self.errors

    def end(self) -> list[str]:
        self._end.set()
        self._thread.join(READY_S)
        if self._thread.is_alive():
            self.errors.append(f"{self.name} hangs in round {self.rounds}")
        return self.errors


class Cluster:
    """`size` peers of glusterd in one pool, and one machine more for clients."""

    pace_s = 0.2
    """Between two rounds of a client."""

    def __init__(
        self, size: int, directory: Path | None = None, *, keep: bool = False, ipv6: bool = False
    ) -> None:
        self.ipv6 = ipv6
        self._size = size
        self._stack = contextlib.ExitStack()
        self._rig = Rig(size + 1, directory=directory, keep=keep)
        self.clients: list[Client] = []

    def __enter__(self) -> Cluster:
        with contextlib.ExitStack() as stack:
            hosts = stack.enter_context(self._rig).hosts
            self.outside = hosts[-1]
            self._pool = Pool(GLUSTERD, hosts, self.outside, self._rig)
            self._pool.command_s = READY_S
            self.peers = self._pool.peers
            for host in hosts:
                _furnish(host, hosts, self.ipv6)
            for host in hosts[: self._size]:
                host.run([GLUSTERD])
            self._pool.assemble(self._size)
            self.until_connected()
            stack.callback(self._end_clients)
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def _end_clients(self) -> None:
        for client in self.clients:
            client.end()

    # glusterd

    def gluster(self, *words: str, at: int = 0, check: bool = True) -> str:
        """Run the stock command, and return its output.

        Every 3 s, a glusterd dials a peer that was taken over, and counts it as connected until the
        reply arrives. A command at that moment changes nothing, and is repeated.
        """
        for _ in range(3):
            done = self._pool.gluster(*words, at=at, check=False)
            if "Locking failed on" not in done.stderr + done.stdout:
                break
        if check and done.returncode:
            command = " ".join(done.args)
            raise RigError(f"{self.peers[at].name}: {command}: {done.stderr or done.stdout}")
        return done.stdout

    def until_answers(self, peer: Host) -> None:
        self._pool.until_answers(self._pool.hosts.index(peer))

    def until_connected(self) -> None:
        self._pool.until_connected()

    def volume(self, name: str, shape: Sequence[str], bricks: int, *, start: bool = True) -> None:
        """Create a volume with `bricks` on the peers in turn. `shape` has the create arguments."""
        places = []
        for number in range(bricks):
            peer = self.peers[number % self._size]
            places.append(f"{peer.name}:{BRICKS}/{name}{number}")
        self.gluster("volume", "create", name, *shape, *places, "force")
        if start:
            self.gluster("volume", "start", name)

    def thin_arbiter(self) -> str:
        """Start it on the clients' machine as setup-thin-arbiter.sh does, and return HOST:PATH."""
        host, path = self.outside, "/run/ta"
        (host.directory / "ta/.glusterfs/indices").mkdir(parents=True)
        host.run(["mount", "--mkdir", "--bind", host.directory / "ta", path])
        text = (
            (host.directory / "etc/thin-arbiter.vol").read_text().replace("/mnt/thin-arbiter", path)
        )
        volfile = host.directory / "ta.vol"
        volfile.write_text(text.replace("family inet", "family inet6") if self.ipv6 else text)
        port = "--xlator-option=ta-server.transport.socket.listen-port=24007"
        host.run(["glusterfsd", "--volfile-id=ta", "-f", volfile, "--brick-port=24007", port])
        return f"{host.name}:{path}"

    # clients

    def mount(self, volume: str, server: int = 0) -> Client:
        where = self.outside.directory / "mnt" / volume
        server_name = self.peers[server].name
        options = "direct-io-mode=enable"
        if self.ipv6:
            options += ",xlator-option=*.address-family=inet6"
        if others := ":".join(p.name for p in self.peers if p.name != server_name):
            options += f",backup-volfile-servers={others}"
        path = mounts.mount(self.outside, f"{server_name}:/{volume}", where, options)
        self.clients.append(Client(volume, path, self.pace_s))
        return self.clients[-1]

    # gd2raft

    def gd2(self, peer: Host, *words: str, check: bool = True) -> str:
        """Run `gd2`, and return its output including stderr."""
        done = peer.run(self.command(peer, *words), check=check, timeout_s=READY_S)
        return done.stdout + done.stderr

    def command(self, peer: Host, *words: str) -> list[str]:
        secret = peer.directory / "state" / "auth"
        options = [f"--secret-file={secret}"] if secret.exists() else []
        return [str(PROGRAMS / "gd2"), "-y", *options, *words]

    def takeover(self, peer: Host, work: str, *words: str, check: bool = True) -> str:
        return self.gd2(peer, "takeover", work, *words, "config", str(config(peer)), check=check)

    def take_over(self, peer: Host, *code: str) -> str:
        """Run `gd2 takeover run`, start the daemon, and return the code for the other peers."""
        reported = json.loads(
            self.gd2(peer, "--json", "takeover", "run", *code, "config", str(config(peer)))
        )
        if not reported["started"]:
            self.start_gd2raft(peer)
        return str(reported["code"])

    def go_back(self, peer: Host, *words: str) -> None:
        self.takeover(peer, "undo", *words)
        self.until_answers(peer)

    def start_gd2raft(self, peer: Host) -> None:
        """Start the daemon as the machine's service manager would."""
        peer.popen([PROGRAMS / "gd2raft", "--config", config(peer)])

    def until_adopted(self, peer: Host, *volumes: str) -> None:
        """Wait until the peer's daemon reports all known processes of these volumes as online."""

        def all_online() -> bool:
            text = self.gluster("--xml", "volume", "status", at=peer.number - 1, check=False)
            found = ET.fromstring(text).iter("volume") if text.startswith("<?xml") else ()
            states = {
                v.findtext("volName"): {n.findtext("status") for n in v.iter("node")} for v in found
            }
            return all(states.get(volume, {"0"}) <= {"1"} for volume in volumes)

        wait_for(f"all bricks are online for {peer.name}", all_online, READY_S, every=0.5)

    def processes(self, *programs: str) -> dict[tuple[str, str], int]:
        """{(machine, what it serves): pid} of bricks, or of what else is named."""
        return dict(_served(self.peers, programs or ("glusterfsd",)))


def _served(
    peers: Sequence[Host], programs: Sequence[str]
) -> Iterator[tuple[tuple[str, str], int]]:
    for peer in peers:
        for pid, words in peer.processes().items():
            if Path(words[0]).name in programs and "--volfile-id" in words:
                yield (peer.name, words[words.index("--volfile-id") + 1]), pid


def _furnish(peer: Host, hosts: Sequence[Host], ipv6: bool) -> None:
    """Install the packages' files, a port range, and private directories for gd2raft."""
    for name in ("groups", "hooks"):
        if (INSTALLED / name).is_dir():
            shutil.copytree(INSTALLED / name, peer.directory / "lib" / name, symlinks=True)
    shutil.copytree(ETC, peer.directory / "etc", symlinks=True)
    peer.run(["mount", "--bind", peer.directory / "etc", ETC])
    peer.run(["mount", "--mkdir", "--bind", peer.directory / "bricks", BRICKS])
    # Its own, for the filter that `undo` may write. Without geo-replication: to configure it, each
    # start of glusterd runs Python many times.
    for lower in Path("/usr/lib").glob("*/glusterfs"):
        layers = f"lowerdir={lower},upperdir=/run/upper,workdir=/run/work"
        own = f"mkdir /run/upper /run/work; mount -t overlay -o {layers} overlay {lower}"
        peer.run(["sh", "-ec", f"{own}; rm -f {lower}/gsyncd"], check=False)
    options = {"base-port": str(BASE_PORT), "max-port": str(MAX_PORT)}
    if ipv6:
        options["transport.address-family"] = "inet6"
        peer.address = f"fd00::{peer.number}"
        peer.run(["ip", "address", "add", f"{peer.address}/64", "dev", "eth0", "nodad"])
        peer.run(["ip", "-4", "address", "flush", "dev", "eth0"])
    names = [f"{f'fd00::{h.number}' if ipv6 else h.address} {h.name} {alias(h)}" for h in hosts]
    (peer.directory / "hosts").write_text(
        "\n".join(["127.0.0.1 localhost", *["::1 localhost"] * ipv6, *names, ""])
    )
    volfile = peer.directory / "etc/glusterd.vol"
    *lines, end = [
        line for line in volfile.read_text().strip().splitlines() if "max-port" not in line
    ]
    volfile.write_text(
        "\n".join([*lines, *(f"option {k} {v}" for k, v in options.items()), end, ""])
    )
    config(peer).write_text(
        f'localstatedir = "{peer.directory}/state"\nrundir = "/run/gd2raft"\nlogdir = "{peer.directory}/log"\n'
        f'joinsecretfile = "{join_secret(peer.directory)}"\n'
    )


def alias(peer: Host) -> str:
    """Return another name of the peer."""
    return f"Store-{peer.number}.Example.test"


def config(peer: Host) -> Path:
    return peer.directory / "gd2raft.toml"
