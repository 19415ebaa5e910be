"""`bench peers --wide`: one replica 3 volume with a real brick on every peer.

It measures what a median peer costs with its brick and its services, and what a command costs the
whole pool for each brick. Neither should depend on the width of the volume. With `--unstarted`, the
volume is only created, inspected, changed and deleted, which a machine can do with a thousand peers.
"""

import argparse
import contextlib
import math
import os
import shutil
import signal
import statistics
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.common import kernel
from bench.crowd.crowd import FIRST, RELAYING, Crowd, Json
from bench.crowd.own_machine import DISK
from bench.peers.experiments import AFTER_FORMING_S, JOINED_AT_ONCE, Experiments
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import NotDone

VOLUME = "/v1/volumes/wide"
REPLICAS = 3
FILES, FILE_BYTES = 60, 4096
"""The number does not grow with the volume, because a client asks every brick about a new name."""
AFTER_S = 3.0
BUSY_CORES, IDLE_CORES = 0.5, 0.001
"""Work that follows a command, such as hook scripts, counts as part of it. It has ended when the pool
uses less than BUSY_CORES, and IDLE_CORES for each peer, for AFTER_S."""
COMMAND_S = 600
GLUSTER_MIB, GLUSTER_THREADS = 35.0, 45
"""What a brick and a self-heal daemon need together."""
STAGES = (
    "start",
    "form",
    "create",
    "start_volume",
    "use",
    "rest",
    "inspect",
    "reboot",
    "set_and_stop",
)
UNSTARTED_STAGES = ("start", "form", "create", "change_and_delete")
VOLUME_PAGE = ("", "/bricks", "/status", "/heal-count", "/status/clients")
"""What the dashboard requests at once for the page of a volume."""
IN_MEMORY = Path("/dev/shm")
"""On one disk, hundreds of real-time daemons starve the kernel threads that flush a voter's log."""
OPTION, VALUE = "performance.cache-size", "48MB"


def why_not(size: int) -> str | None:
    return kernel.why_no_room(f"{size} bricks", size * GLUSTER_MIB, size * GLUSTER_THREADS)


def wide(stack: contextlib.ExitStack, options: argparse.Namespace, directory: Path) -> Wide:
    crowd = Crowd(
        options.peers,
        directory / "p",
        own_machines=not options.unstarted,
        timeout_multiplier=options.timeout_multiplier,
    )
    return Wide(stack.enter_context(crowd), options, stack)


class Wide(Experiments):
    """`stack` unmounts what this mounts, before the daemons' directories are removed."""

    labels = None

    def __init__(
        self, crowd: Crowd, options: argparse.Namespace, stack: contextlib.ExitStack
    ) -> None:
        super().__init__(crowd, options)
        self._stack = stack
        self._root = crowd.directory / "mount"
        self._written: dict[str, bytes] = {}
        self._holders = range(self.size - self.size % REPLICAS)
        self.found |= {"bricks": len(self._holders), "false_findings": []}
        self.found["timeout_multiplier"] = crowd.timeout_multiplier

    def run(self) -> None:
        seen: dict[str, Json] = {}
        for name in self.one_by_one(UNSTARTED_STAGES if self.options.unstarted else STAGES):
            getattr(self, name)()
            if name != "start":
                self.count_elections(name)
                self._schedule()
                seen |= {event["id"]: event for event in self._ask("GET", "/v1/events")}
        events = Counter(event["name"] for event in seen.values() for _ in range(event["count"]))
        lost = events["PEER_DISCONNECT"] - (not self.options.unstarted)
        self.note(events=dict(events), unplanned_peer_losses=lost)
        if self.found["false_findings"]:
            raise NotDone(f"health finds fault with a sound pool: {self.found['false_findings']}")

    def start(self) -> None:
        if self.options.unstarted:  # A thousand copies of Debian's hook scripts would not fit.
            for number in range(self.size):
                shutil.rmtree(self.crowd.place(number) / "hooks", ignore_errors=True)
                (self.crowd.place(number) / DISK).mkdir()
        super().start()

    def _schedule(self) -> None:
        """Run the daemons before the programs that they start, and the feeding daemons first."""
        voters, feeders = self.voters(), self.feeders()
        for numbers, priority in (self.alive(), 1), (feeders, RELAYING), (voters | {0}, FIRST):
            self.crowd.schedule(numbers, os.SCHED_RR, priority)

    def form(self) -> None:
        self.joined = self.size
        for first in range(1, self.size, JOINED_AT_ONCE):
            batch = range(first, min(first + JOINED_AT_ONCE, self.size))
            newcomers = [{"addresses": [self.crowd.address(number)]} for number in batch]
            self._ask("POST", "/v1/cluster/peers", {"peers": newcomers})
            self.feeders_first()
        self.crowd.until("everybody is online and enough vote", self.is_whole, 240, 0.5)
        self.everybody_current(240, every=0.2)
        time.sleep(AFTER_S)
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))  # The mount would inherit it.

    def create(self) -> None:
        bricks = [f"{self.crowd.address(n)}:{self._brick(n)}" for n in self._holders]
        request = {"name": "wide", "replica": REPLICAS, "bricks": bricks, "force": True}
        self._cost("create", lambda: self._ask("POST", "/v1/volumes", request))

    def change_and_delete(self) -> None:
        self._set()
        self._time_gd2("volume_info", "volume", "info", "wide", shows=f"{OPTION}: {VALUE}")
        bricks = [brick for each in self._ask("GET", VOLUME)["subvols"] for brick in each["bricks"]]
        if [brick["path"] for brick in bricks] != [str(self._brick(n)) for n in self._holders]:
            raise NotDone("the volume does not have the bricks that it was created with")
        self._cost("health", self._note_findings)
        self._cost("delete", lambda: self._ask("DELETE", VOLUME))
        if self._ask("GET", "/v1/volumes"):
            raise NotDone("the deleted volume is still listed")

    def start_volume(self) -> None:
        self._cost("start", lambda: self._ask("POST", f"{VOLUME}/start"))

    def use(self) -> None:
        began = time.monotonic()
        server, log = self.crowd.address(0), self.crowd.directory / "mount.log"
        words = (f"--volfile-server={server}", "--volfile-id=/wide", f"--log-file={log}")
        self._root.mkdir()
        self._stack.callback(_unmount, self._root)
        command = ["glusterfs", *words, str(self._root)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_S)
        if done.returncode or not self._root.is_mount():
            raise NotDone(f"cannot mount the volume: {done.stderr.strip()}")
        self._write(f"file-{number}" for number in range(FILES))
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
            pool_memory_mib=sum(kernel.pss_mib(pid for pids in peers.values() for pid in pids)),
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
        self._cost("health", self._note_findings)
        bricks, peer = len(self._holders), self.crowd.address(self._victim())
        self._time_gd2("status", "status", shows=f" {bricks}/{bricks} ")
        self._time_gd2("volume_status", "volume", "status", "wide", shows=" Y ", times=2 * bricks)
        self._time_gd2("ok_to_stop", "peer", "ok-to-stop", peer, shows=": yes")
        began = time.monotonic()
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda part: self._ask("GET", VOLUME + part), VOLUME_PAGE))
        self.note(volume_page_s=time.monotonic() - began)

    def reboot(self) -> None:
        """Kill all processes of one peer, write without it, and wait until it is healed."""
        victim = self._victim()
        sibling = self._files(victim - 1 if victim % REPLICAS else victim + 1)
        names = self._names_on(victim)
        revision, (_, *gluster) = self.revision(), self._processes()[victim]
        self.crowd.kill([victim])
        for pid in gluster:
            os.kill(pid, signal.SIGKILL)
        self.crowd.until("the peer is offline", lambda: not self.is_whole(), 120, 0.5)
        self._write(names)
        began = time.monotonic()
        self.crowd.start([victim])
        self.crowd.until("the peer is online", self.is_whole, 120, 0.5)
        self.crowd.until("its brick is healed", lambda: not self._pending(sibling), 300, 0.5)
        self.note(heal_s=time.monotonic() - began)
        self._verify(self._files(victim), names)
        self._verify(self._root, self._written)
        self.crowd.until("health is good again", lambda: not self._findings(), 120, 1.0)
        self.note(reboot_commits=self.revision() - revision)

    def set_and_stop(self) -> None:
        self._set()
        self._verify(self._root, self._written)
        _unmount(self._root)
        self._cost("stop", lambda: self._ask("POST", f"{VOLUME}/stop"))

    def _set(self) -> None:
        request = {"options": {OPTION: VALUE}}
        self._cost("set", lambda: self._ask("POST", f"{VOLUME}/options", request))

    def _victim(self) -> int:
        """Return a peer that has files, and if possible does not vote."""
        holders = set(filter(self._names_on, self._holders))
        return max(holders - self.voters() or holders - {0, self.leader()})

    def _time_gd2(self, name: str, *words: str, shows: str, times: int = 1) -> None:
        """Note the time of a `gd2` command. Output without the expected text is a false finding."""
        command = [
            sys.executable,
            "-c",
            "import gd2cli.main as m; raise SystemExit(m.main())",
            *words,
        ]
        command += ["--endpoints", f"http://{self.crowd.address(0)}:{CLIENT_PORT}"]
        command += ["--secret-file", str(self.crowd.place(0) / "state" / "auth")]
        began = time.monotonic()
        done = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_S)
        self.note(**{f"{name}_s": time.monotonic() - began})
        if done.returncode or (count := done.stdout.count(shows)) < times:
            why = (done.stderr or done.stdout)[:500] if done.returncode else f"{count} of {times}"
            self.found["false_findings"].append(f"gd2 {' '.join(words)}: {why}")

    def _note_findings(self) -> None:
        self.found["false_findings"] += self._findings()

    def _cost(self, name: str, command: Callable[[], object]) -> None:
        """Note a command's time, its commits, and the CPU time of all peers for each brick."""
        revision, began = self.revision(), time.monotonic()
        before = self._cpu_s()
        command()
        took = time.monotonic() - began
        self.everybody_current(120, every=0.2)
        earlier_s, used_s = -math.inf, _used_s(self._cpu_s(), before)
        while used_s - earlier_s > (BUSY_CORES + IDLE_CORES * self.size) * AFTER_S:
            time.sleep(AFTER_S)
            earlier_s, used_s = used_s, _used_s(self._cpu_s(), before)
            if time.monotonic() - began > COMMAND_S:
                raise NotDone(f"the pool does not come to rest after {name}")
        self.note(
            **{
                f"{name}_s": took,
                f"{name}_cpu_ms_per_brick": 1000 * used_s / len(self._holders),
                f"{name}_commits": self.revision() - revision,
            }
        )

    def _cpu_s(self) -> dict[int, float]:
        return {p: kernel.whole_cpu_s(p) for pids in self._processes().values() for p in pids}

    def _ask(self, method: str, path: str, body: Json = None) -> Json:
        query = "" if method == "GET" else f"?timeout={COMMAND_S}"
        return self.crowd.ask(0, method, path + query, body, COMMAND_S + 5.0)

    def _findings(self) -> list[str]:
        found = self.crowd.ask(0, "GET", "/v1/health")["findings"]
        return [f"{each['code']}: {each['what']}" for each in found if each["severity"] != "info"]

    def _brick(self, number: int) -> Path:
        return self.crowd.place(number) / DISK / "wide"

    def _files(self, number: int) -> Path:
        """Return the path at which the benchmark sees a peer's brick."""
        return Path(f"/proc/{self.crowd.pids[number]}/root{self._brick(number)}")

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

    def _write(self, names: Iterable[str]) -> None:
        for name in names:
            self._written[name] = os.urandom(FILE_BYTES)
            (self._root / name).write_bytes(self._written[name])

    def _verify(self, directory: Path, names: Iterable[str]) -> None:
        if wrong := [n for n in names if (directory / n).read_bytes() != self._written[n]]:
            raise NotDone(f"{len(wrong)} files in {directory} are wrong, such as {wrong[0]}")

    def _names_on(self, number: int) -> list[str]:
        return [file.name for file in self._files(number).glob("file-*")]


def _unmount(point: Path) -> None:
    subprocess.run(["umount", "-l", str(point)], capture_output=True, check=False)


def _used_s(now: dict[int, float], before: dict[int, float]) -> float:
    return sum(max(0.0, cpu_s - before.get(pid, 0.0)) for pid, cpu_s in now.items())


def _each(measure: Callable[[int], float], peers: dict[int, list[int]]) -> dict[int, float]:
    return {number: sum(map(measure, pids)) for number, pids in peers.items()}


def _median(now: dict[int, float], before: dict[int, float] | None = None) -> float:
    return statistics.median(value - (before or {}).get(n, 0.0) for n, value in now.items())
