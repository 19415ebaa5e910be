"""`bench peers --wide`: one replica 3 volume with a real brick on every peer.

It measures what a median peer costs with its brick and its services, and what a command costs the
whole pool for each brick. Neither should depend on the width of the volume.
"""

from __future__ import annotations

import argparse
import contextlib
import hashlib
import os
import signal
import statistics
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path

from bench.common import kernel
from bench.crowd.crowd import FIRST, Crowd, Json
from bench.peers.experiments import AFTER_FORMING_S, JOINED_AT_ONCE, Experiments
from bench.rig.sides import NotDone

VOLUME = "/v1/volumes/wide"
REPLICAS = 3
FILES_PER_SET, FILE_BYTES = 10, 4096
AFTER_S = 3.0
"""Work that follows a command for this long, such as reconnecting, counts as part of it."""
COMMAND_S = 600
GLUSTER_MIB, GLUSTER_THREADS = 35.0, 45
"""What a brick and a self-heal daemon need together."""
STAGES = ("start", "form", "create", "use", "rest", "inspect", "reboot", "set_and_stop")


def why_not(size: int) -> str | None:
    return kernel.why_no_room(f"{size} bricks", size * GLUSTER_MIB, size * GLUSTER_THREADS)


def wide(stack: contextlib.ExitStack, options: argparse.Namespace, directory: Path) -> Wide:
    return Wide(stack.enter_context(Crowd(options.peers, directory / "p")), options, stack)


class Wide(Experiments):
    """`stack` unmounts what this mounts, before the daemons' directories are removed."""

    def __init__(
        self, crowd: Crowd, options: argparse.Namespace, stack: contextlib.ExitStack
    ) -> None:
        super().__init__(crowd, options)
        self._stack = stack
        self._root = crowd.directory / "mount"
        self._written: list[str] = []

    def run(self) -> None:
        for name in self.one_by_one(STAGES):
            getattr(self, name)()
            if name != "start":
                self.count_elections(name)

    def form(self) -> None:
        self.joined = self.size
        for first in range(1, self.size, JOINED_AT_ONCE):
            batch = range(first, min(first + JOINED_AT_ONCE, self.size))
            newcomers = [{"addresses": [self.crowd.address(number)]} for number in batch]
            self._ask("POST", "/v1/cluster/peers", {"peers": newcomers})
        self.crowd.until("everybody is online and enough vote", self.is_whole, 240, 0.5)
        self.crowd.schedule(self.voters(), os.SCHED_RR | os.SCHED_RESET_ON_FORK, FIRST)

    def create(self) -> None:
        for number in range(self.size):  # A daemon watches its whole file system for writes.
            disk = self._brick(number).parent
            self._mount(disk, "mount", "-t", "tmpfs", "tmpfs", str(disk))
        bricks = [f"{self.crowd.address(n)}:{self._brick(n)}" for n in range(self.size)]
        request = {"name": "wide", "replica": REPLICAS, "bricks": bricks, "force": True}
        self._cost("create", lambda: self._ask("POST", "/v1/volumes", request))
        self._cost("start", lambda: self._ask("POST", f"{VOLUME}/start"))

    def use(self) -> None:
        began = time.monotonic()
        server, log = self.crowd.address(0), self.crowd.directory / "mount.log"
        words = (f"--volfile-server={server}", "--volfile-id=/wide", f"--log-file={log}")
        self._mount(self._root, "glusterfs", *words, str(self._root))
        self._write("before")
        self._verify(self._root, self._written)
        self.note(mount_and_write_s=time.monotonic() - began)

    def rest(self) -> None:
        """Measure each peer while the volume is mounted and nobody uses it."""
        time.sleep(AFTER_FORMING_S)
        peers, daemons = self._processes(), {n: [pid] for n, pid in self.crowd.pids.items()}
        sent, counted_at = self.crowd.traffic(peers), time.monotonic()
        peers_s, daemons_s = _each(kernel.whole_cpu_s, peers), _each(kernel.whole_cpu_s, daemons)
        woken, began = _each(kernel.wakeups, daemons), time.monotonic()
        time.sleep(self.options.rest_seconds)
        took = time.monotonic() - began
        cpu_s = _median(_each(kernel.whole_cpu_s, peers), peers_s)
        daemon_s = _median(_each(kernel.whole_cpu_s, daemons), daemons_s)
        wakeups = _median(_each(kernel.wakeups, daemons), woken)
        now, counted_s = self.crowd.traffic(peers), time.monotonic() - counted_at
        messages = {n: self.total({n: now[n]}) - self.total({n: sent[n]}) for n in peers}
        established = kernel.established_inodes()
        self.note(
            connections=_median(_each(lambda p: len(kernel.sockets(p) & established), peers)),
            threads=_median(_each(kernel.threads, peers)),
            memory_mib=_median(_each(kernel.anonymous_mib, peers)),
            idle_peer_cpu_percent=100 * cpu_s / took,
            idle_cpu_percent=100 * daemon_s / took,
            idle_wakeups_per_s=wakeups / took,
            idle_messages_per_s=_median({n: m.total() for n, m in messages.items()}) / counted_s,
            idle_messages_of_pool=dict(sum(messages.values(), Counter[str]())),
        )

    def inspect(self) -> None:
        self._cost("health", lambda: self.note(false_findings=self._findings()))
        if self.found["false_findings"]:
            raise NotDone(f"health finds fault with a sound pool: {self.found['false_findings']}")

    def reboot(self) -> None:
        """Kill all processes of one peer, write without it, and wait until it is healed."""
        victim = max({*self.alive()} - self.voters() or {*self.alive()} - {0, self.leader()})
        sibling = self._brick(victim - 1 if victim % REPLICAS else victim + 1)
        revision, (_, *gluster) = self.revision(), self._processes()[victim]
        self.crowd.kill([victim])
        for pid in gluster:
            os.kill(pid, signal.SIGKILL)
        self._write("meanwhile")
        while not any(sibling.glob("meanwhile*")):
            self._write(f"meanwhile{len(self._written)}")
        began = time.monotonic()
        self.crowd.start([victim])
        self.crowd.until("the peer is online", self.is_whole, 120, 0.5)
        self.crowd.until("its brick is healed", lambda: not self._pending(sibling), 300, 0.5)
        self.note(heal_s=time.monotonic() - began)
        self._verify(self._brick(victim), (file.name for file in sibling.glob("[!.]*")))
        self._verify(self._root, self._written)
        self.crowd.until("health is good again", lambda: not self._findings(), 120, 2.0)
        self.note(reboot_commits=self.revision() - revision)

    def set_and_stop(self) -> None:
        request = {"options": {"performance.cache-size": "48MB"}}
        self._cost("set", lambda: self._ask("POST", f"{VOLUME}/options", request))
        self._verify(self._root, self._written)
        _unmount(self._root)
        self._cost("stop", lambda: self._ask("POST", f"{VOLUME}/stop"))

    def _cost(self, name: str, command: Callable[[], object]) -> None:
        """Note a command's time, its commits, and the CPU time of all peers for each brick."""
        revision, began = self.revision(), time.monotonic()
        before = {p: kernel.whole_cpu_s(p) for pids in self._processes().values() for p in pids}
        command()
        took = time.monotonic() - began
        self.everybody_current(120, every=0.2)
        time.sleep(AFTER_S)
        after = {p: kernel.whole_cpu_s(p) for pids in self._processes().values() for p in pids}
        used_s = sum(max(0.0, now - before.get(pid, 0.0)) for pid, now in after.items())
        self.note(
            **{
                f"{name}_s": took,
                f"{name}_cpu_ms_per_brick": 1000 * used_s / self.size,
                f"{name}_commits": self.revision() - revision,
            }
        )

    def _ask(self, method: str, path: str, body: Json = None) -> Json:
        return self.crowd.ask(0, method, f"{path}?timeout={COMMAND_S}", body, COMMAND_S + 5.0)

    def _findings(self) -> list[str]:
        found = self.crowd.ask(0, "GET", "/v1/health")["findings"]
        return [f"{each['code']}: {each['what']}" for each in found if each["severity"] != "info"]

    def _brick(self, number: int) -> Path:
        return self.crowd.place(number) / "disk" / "wide"

    def _pending(self, brick: Path) -> bool:
        index = brick / ".glusterfs/indices/xattrop"
        return any(not entry.name.startswith("xattrop") for entry in index.iterdir())

    def _processes(self) -> dict[int, list[int]]:
        """Return each peer's daemon, followed by its brick and its services."""
        found = {number: [pid] for number, pid in self.crowd.pids.items()}
        prefix = f"{self.crowd.directory}/".encode()
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError, ValueError, KeyError):
                line = Path(f"/proc/{pid}/cmdline").read_bytes()
                if b"glusterfs" in line.partition(b"\0")[0]:
                    found[int(line.partition(prefix)[2].partition(b"/")[0])].append(int(pid))
        return found

    def _mount(self, point: Path, *command: str) -> None:
        point.mkdir()
        self._stack.callback(_unmount, point)
        done = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_S)
        if done.returncode or not point.is_mount():
            raise NotDone(f"cannot mount {point}: {done.stderr.strip()}")

    def _write(self, prefix: str) -> None:
        for number in range(FILES_PER_SET * self.size // REPLICAS):
            name = f"{prefix}-{number}"
            (self._root / name).write_bytes(_content(name))
            self._written.append(name)

    def _verify(self, directory: Path, names: Iterable[str]) -> None:
        if wrong := [name for name in names if (directory / name).read_bytes() != _content(name)]:
            raise NotDone(f"{len(wrong)} files in {directory} are wrong, such as {wrong[0]}")


def _content(name: str) -> bytes:
    return hashlib.shake_128(name.encode()).digest(FILE_BYTES)


def _unmount(point: Path) -> None:
    subprocess.run(["umount", "-l", str(point)], capture_output=True, check=False)


def _each(measure: Callable[[int], float], peers: dict[int, list[int]]) -> dict[int, float]:
    return {number: sum(map(measure, pids)) for number, pids in peers.items()}


def _median(now: dict[int, float], before: dict[int, float] | None = None) -> float:
    return statistics.median(value - (before or {}).get(n, 0.0) for n, value in now.items())
