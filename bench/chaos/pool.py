"""The daemons of `bench chaos`, and the ways to break them.

Each runs in a host of a rig, with its state on its own small tmpfs. This file must not know why a
fault is injected, or what the clients see.
"""

import contextlib
import http.client
import os
import random
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Self

from bench.chaos.network import Network
from bench.rig import ours
from bench.rig.daemon import EXIT_S, start_all
from bench.rig.machine_kinds import Command
from bench.rig.namespaces import Host, Rig, RigError
from bench.rig.rest import RestFailed
from bench.rig.waiting import NotDone, wait_for
from gd2raft.store.raft.storage import WAL

STATE_MIB = 192
READY_S = 120.0
CALL_S = 3.0
SETTLE_S = 1.0
"""Commits from before a fault have reached all peers after this time."""
SHIM_SOURCE = Path(__file__).with_name("brokendisk.c")
BALLAST = "ballast"


def why_not() -> str | None:
    missing = [tool for tool in ("nft", "gcc") if shutil.which(tool) is None]
    return (
        f"not installed: {', '.join(missing)} (Debian: apt-get install nftables gcc libc6-dev)"
        if missing
        else ours.why_not()
    )


def build_shim(directory: Path) -> Path:
    """Build the library that makes a disk fail. Raises RigError."""
    path = directory / "brokendisk.so"
    done = subprocess.run(
        ["gcc", "-shared", "-fPIC", "-O2", "-o", path, SHIM_SOURCE, "-ldl", "-lpthread"],
        capture_output=True,
        text=True,
        timeout=60,
    )
    if done.returncode:
        raise RigError(f"gcc can't build {SHIM_SOURCE.name}: {done.stderr.strip()[-300:]}")
    return path


class Daemon(ours.Peer):
    """One gd2raft daemon.

    `first` gives it priority over everything else on this machine. `life` counts its starts.
    `ended` says why it is not running if nobody killed it.
    """

    call_s = CALL_S
    ready_s = READY_S

    def __init__(self, host: Host, shim: Path, *, on_disk: bool, first: bool) -> None:
        super().__init__(host)
        self._first = first
        if not on_disk:
            self.state.mkdir()
            options = f"size={STATE_MIB}m,mode=700"
            host.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", self.state])
        self._order = host.directory / "disk-order"
        self._failed = host.directory / "disk-order.failed"
        self._unwritten = host.directory / "disk-order.unwritten"
        self._env = {
            **{
                name: value
                for name, value in os.environ.items()
                if name != "PYTHONDONTWRITEBYTECODE"
            },
            "LD_PRELOAD": str(shim),
            "CHAOS_DISK": str(self._order),
            "CHAOS_STATE": str(self.state),
        }
        if sys.dont_write_bytecode:  # compiled once all the same, as an installed package is
            self._env["PYTHONPYCACHEPREFIX"] = str(host.directory.parent / "bytecode")
        self.life = 0
        self.wanted = False

    def start(self) -> Self:
        self.life += 1
        self.wanted = True
        return super().start()

    def launch(self, command: Command) -> None:
        if self._first:  # its session is a scheduling group of its own
            command = ["sh", "-c", 'echo -20 > /proc/self/autogroup; exec "$@"', "sh", *command]
        self.process = self.host.popen(command, log=ours.LOG, env=self._env)

    def cpu_s(self) -> float:
        """Return the daemon's CPU time since its start. Raises OSError if it has exited."""
        fields = Path(f"/proc/{self.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def kill(self, sig: signal.Signals = signal.SIGKILL, seconds: float = EXIT_S) -> None:
        """Kill the daemon. If it outlasts a gentler signal, SIGKILL follows without an error."""
        self.wanted = False
        if sig != signal.SIGKILL:
            with contextlib.suppress(NotDone):
                super().kill(sig, seconds)
        super().kill()

    def pause(self) -> None:
        self.send_signal(signal.SIGSTOP)

    def go_on(self) -> None:
        self.send_signal(signal.SIGCONT)

    def break_disk(self, how: str) -> None:
        """Break the disk. `how` is fsync, keep, write, slow, crawl or hang (see brokendisk.c)."""
        self._order.write_text(how)

    def repair_disk(self) -> None:
        self._order.unlink(missing_ok=True)
        self._failed.unlink(missing_ok=True)

    def disk_failed(self) -> bool:
        """Return whether the daemon has hit an error on its broken disk."""
        return self._failed.exists()

    @contextlib.contextmanager
    def losing_unwritten_pages(self) -> Iterator[None]:
        """After the block, zero the parts of the log whose flush had failed, as a reboot does.

        The files are opened first, so that a file that has replaced one of them stays intact.
        """
        lines = self._unwritten.read_text().splitlines() if self._unwritten.exists() else []
        self._unwritten.unlink(missing_ok=True)
        with contextlib.ExitStack() as stack:
            ranges = []
            for line in lines:
                start, end, path = line.split(" ", 2)
                if not path.endswith(WAL):
                    continue
                file = stack.enter_context(self.host.path(path).open("r+b", buffering=0))
                # The preallocated zeros are left out, because later records there reach the disk.
                records_end = len(file.readall().rstrip(b"\0"))
                ranges.append((file.fileno(), int(start), min(int(end), records_end)))
            yield
            for descriptor, first, last in ranges:
                os.pwrite(descriptor, bytes(max(0, last - first)), first)

    def fill_disk(self) -> None:
        """Leave no space at all on the file system of the state."""
        with (self.seen_state / BALLAST).open("wb", buffering=0) as file:
            for piece in (1 << 20, 4096):
                with contextlib.suppress(OSError):
                    while True:
                        file.write(bytes(piece))

    def free_disk(self) -> None:
        (self.seen_state / BALLAST).unlink(missing_ok=True)

    def back_up(self) -> Path:
        """Copy the state at one instant, as a snapshot of a virtual machine does."""
        backup = self.host.directory / "backup"
        shutil.rmtree(backup, ignore_errors=True)
        self.pause()
        try:
            return Path(shutil.copytree(self.seen_state, backup, symlinks=True))
        finally:
            self.go_on()

    def restore(self, backup: Path) -> None:
        """Replace the state of a daemon that is not running. The directory may be a mount point."""
        for entry in self.seen_state.iterdir():
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
        shutil.copytree(backup, self.seen_state, symlinks=True, dirs_exist_ok=True)

    def repair(self) -> None:
        """Undo every fault of this daemon."""
        self.repair_disk()
        self.free_disk()
        if self.alive:
            self.go_on()
        else:
            self.start()


def _members(daemon: Daemon) -> list[str]:
    status = daemon.status()
    return [] if status is None else [peer["id"] for peer in status["peers"]]


class Pool:
    """A pool of `size` daemons, which run inside the context."""

    def __init__(
        self,
        size: int,
        directory: Path,
        rng: random.Random,
        *,
        voters: int = 0,
        on_disk: bool = False,
        first: bool = False,
    ) -> None:
        self.size = size
        self._directory = directory
        self._rng = rng
        self._voters = voters
        self._on_disk = on_disk
        self._first = first
        self._stack = contextlib.ExitStack()
        self.daemons: list[Daemon] = []
        self.network: Network

    def __enter__(self) -> Pool:
        with contextlib.ExitStack() as stack:
            rig = stack.enter_context(Rig(self.size, directory=self._directory, keep=True))
            self.network = stack.enter_context(Network(rig.hosts, self._rng))
            shim = build_shim(rig.directory)
            self.daemons = [
                Daemon(host, shim, on_disk=self._on_disk, first=self._first) for host in rig.hosts
            ]
            for daemon in self.daemons:
                stack.callback(daemon.close)
            start_all(self.daemons)
            self.daemons[0].probe(*self.daemons[1:])
            if self._voters:
                self.daemons[0].call("POST", "/v1/cluster/voters", {"voters": self._voters})
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def ask_any(
        self, daemons: list[Daemon], method: str, path: str, body: dict[str, Any] | None = None
    ) -> bool:
        """Return whether any of the daemons carried out the request."""
        for daemon in daemons:
            with contextlib.suppress(RestFailed, OSError, http.client.HTTPException):
                daemon.ask(method, path, body)
                return True
        return False

    def comes_back(self, daemon: Daemon, others: list[Daemon]) -> bool:
        """Probe the peer, and return whether it is a member. It may have a new identity."""
        daemon.answers()
        # It restarts with an empty state, and may show old revisions until it has caught up.
        daemon.life += 1
        pools = {
            status["cluster-id"]
            for one in [daemon, *others]
            if (status := one.status()) is not None
        }
        if len(pools) == 1 and any(daemon.id in _members(one) for one in others):
            return True
        self.ask_any(others, "POST", "/v1/peers", {"addresses": [daemon.host.address]})
        return False

    def leader(self) -> int | None:
        """Return the number of the leader that most responding daemons report."""
        leaders = [
            status["leader"]
            for daemon in self.daemons
            if daemon.alive and (status := daemon.status()) is not None
        ]
        ids = [daemon.id for daemon in self.daemons]
        known = [leader for leader in leaders if leader in ids]
        return ids.index(max(known, key=known.count)) if known else None

    def require_change(self, daemons: list[Daemon], within_s: float, when: str) -> None:
        """Wait until one of these daemons commits something that it lacks now. Raises NotDone."""

        def revisions() -> list[int]:
            statuses = [daemon.status() for daemon in daemons]
            return [status["revision"] for status in statuses if status is not None]

        began = time.monotonic()
        time.sleep(SETTLE_S)
        while not (first := revisions()):
            if time.monotonic() - began > within_s:
                raise NotDone(f"no daemon answers {when}")
            time.sleep(0.25)
        wait_for(
            f"a change of the clients is committed {when}",
            lambda: max(revisions(), default=0) > max(first),
            began + within_s - time.monotonic(),
            every=0.25,
        )

    def wait_caught_up(self, daemons: list[Daemon]) -> None:
        """Wait until these daemons have a leader among them, and all have the newest revision."""
        ids = {daemon.id for daemon in daemons}

        def statuses() -> list[dict[str, Any]]:
            found = [daemon.status() for daemon in daemons]
            led = [s for s in found if s is not None and s["quorum"] and s["leader"] in ids]
            return led if len(led) == len(daemons) else []

        wait_for("they have a leader", lambda: bool(statuses()), READY_S, every=0.1)
        newest = max((s["log-index"] for s in statuses()), default=0)
        wait_for(
            f"they have applied entry {newest}",
            lambda: min((s["applied"] for s in statuses()), default=-1) >= newest,
            READY_S,
            every=0.1,
        )

    def ailments(self) -> str:
        return ours.ailments(self.daemons)

    def wait_healthy(self, seconds: float = READY_S) -> float:
        """Wait for a healthy pool, and return the seconds taken. Raises NotDone with the problem."""
        began = time.monotonic()
        while ailments := self.ailments():
            if time.monotonic() - began > seconds:
                raise NotDone(f"the pool did not recover within {seconds:g} s: {ailments}")
            time.sleep(0.25)
        return time.monotonic() - began

    def fallen(self) -> list[Daemon]:
        """List the daemons that exited without being killed."""
        return [daemon for daemon in self.daemons if daemon.wanted and not daemon.alive]

    @staticmethod
    def kill(daemons: list[Daemon]) -> None:
        """Send SIGKILL to all these daemons at the same moment."""
        for daemon in daemons:
            daemon.wanted = False
            with contextlib.suppress(RigError):
                daemon.send_signal(signal.SIGKILL)
        for daemon in daemons:
            daemon.kill()

    @contextlib.contextmanager
    def without(self, daemons: list[Daemon]) -> Iterator[None]:
        self.kill(daemons)
        yield
        for daemon in daemons:
            daemon.start()
