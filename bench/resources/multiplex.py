"""`bench multiplex`: the memory and the cold boot of one peer with many volumes, against glusterd.

Each side has one peer with the same started replica 3 volumes, and all bricks are on that peer. A
cold boot kills every process, empties the run directories and starts the daemon. Only one side runs
while it is measured. Both are measured with a process for each brick and with
cluster.brick-multiplex on.
"""

import argparse
import asyncio
import contextlib
import json
import resource
import shutil
import statistics
import sys
import time
import xml.etree.ElementTree as ElementTree
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from bench.common import arguments, kernel, report
from bench.common.ending import ended_by_signals
from bench.rig import ours, theirs
from bench.rig.namespaces import Host, Rig
from bench.rig.sides import BRICK, CLIENT, count, serving_ports
from bench.rig.waiting import NotDone, wait_for
from gd2raft.core.options.ineffective_options import BRICKS_PER_PROCESS, MULTIPLEX
from gd2raft.gluster import multiplexing
from gd2raft.process.shared_process import FILES_PER_BRICK
from gd2raft.sunrpc.portmap import port_of_brick

TITLE = "Many started volumes, against glusterd"
SIZES = (24, 200)
REPLICA = 3
STEP_S = 120.0
"""The time allowed for one command, or for the next brick to come online."""
RUN_DIRECTORY = "/run/gd2raft"
"""The package's default. Like glusterd's run directory, it is in a tmpfs."""
SETTLE_S = 2.0
MIB_PER_BRICK, THREADS_PER_BRICK = 12, 20
MODES = {"separate": "off", "multiplexed": "on"}
GOALS = {
    ("memory", "separate"): 1.15,
    ("memory", "multiplexed"): 1.3,
    ("boot", "separate"): 0.5,
    ("boot", "multiplexed"): 0.5,
}


class Boot(NamedTuple):
    boot: float
    """Seconds from the start of the daemon until all bricks are online."""
    memory: float
    """The PSS of all processes in MiB."""
    brick_processes: int


Results = dict[tuple[int, str, str], list[Boot]]
"""The boots by number of volumes, mode and side."""


class Side:
    """One peer. `gluster` is the only client, so that both daemons get the same commands."""

    def __init__(self, label: str, host: Host) -> None:
        self.label = label
        self.host = host
        self._ours = ours.Peer(host) if label == "gd2raft" else None
        self._bricks: list[str] = []
        self._mode = "separate"
        self._last = ""  # The name of the last volume.

    def fill(self, volumes: int) -> None:
        """Create the volumes and run each brick once, because its first start formats it."""
        self._start_daemon()
        wait_for(
            f"{self.label} answers", lambda: self._gluster("pool", "list", check=False), every=0.2
        )
        self._gluster("volume", "set", "all", MULTIPLEX, "on")
        self._gluster("volume", "set", "all", BRICKS_PER_PROCESS, str(bricks_per_process()))
        # With multiplexing, glusterd sleeps for 2 s whenever it starts a volume's bricks.
        self._gluster("volume", "set", "all", MULTIPLEX, MODES[self._mode])
        # Both daemons start volumes in the order of their names, and boot() waits in that order.
        for name in (f"v{number:04}" for number in range(volumes)):
            paths = [f"{self.host.directory}/bricks/{name}-{n}" for n in range(REPLICA)]
            bricks = [f"{self.host.address}:{path}" for path in paths]
            self._gluster("volume", "create", name, "replica", "3", *bricks, "force")
            if self._ours is not None:
                self._gluster("volume", "start", name)
            self._bricks += paths
            self._last = name
        if self._ours is None:
            self._start_all_of_glusterd()

    def _start_all_of_glusterd(self) -> None:
        """Mark the volumes as started in glusterd's files, which is faster than `volume start`."""
        self._kill_everything()
        for info in self.host.directory.glob("lib/vols/*/info"):
            info.write_text(info.read_text().replace("\nstatus=0\n", "\nstatus=1\n"))
        self.boot()

    def power_off(self, *, next_mode: str) -> None:
        if next_mode != self._mode:
            self._gluster("volume", "set", "all", MULTIPLEX, MODES[next_mode])
            self._mode = next_mode
        self._kill_everything()

    def _kill_everything(self) -> None:
        def is_empty() -> bool:
            if pids := [str(pid) for pid in self.host.processes() if pid != 1]:
                self.host.run(["kill", "-9", *pids], check=False)
            return not pids and not self.host.listening()

        wait_for(f"no process of {self.label} runs", is_empty, every=0.1)
        for directory in "/run/gluster", RUN_DIRECTORY:
            shutil.rmtree(self.host.path(directory), ignore_errors=True)
        self.host.path("/run/gluster").mkdir(exist_ok=True)

    def boot(self) -> Boot:
        """Raises NotDone unless all bricks run and one self-heal daemon connects to all of them."""
        began = time.monotonic()
        self._start_daemon()
        for brick in self._bricks:
            wait_for(f"{brick} has a port", lambda b=brick: self._port_of(b), STEP_S, every=0.05)  # type: ignore[misc]
        online_at = self._wait_until_online()
        wait_for(f"{self.label} can heal every brick", self._is_healing, STEP_S, every=0.5)
        time.sleep(SETTLE_S)
        return Boot(online_at - began, self._mib(), count([self.host], BRICK))

    def _wait_until_online(self) -> float:
        """Return when the first query began that found all bricks online.

        The status of all volumes takes long, so it is requested only once the last one is online.
        """
        deadline = time.monotonic() + STEP_S
        while (asked := time.monotonic()) < deadline:
            if self._online(self._last) == REPLICA and self._online("all") == len(self._bricks):
                return asked
            time.sleep(0.05)
        raise NotDone(f"the bricks of {self.label} have ports but are not all online")

    def _start_daemon(self) -> None:
        if self._ours is not None:
            self._ours.launch(
                [*self._ours.program, "--config", self._ours.config, "--rundir", RUN_DIRECTORY]
            )
        else:
            self._glusterd = self.host.popen(["glusterd", "--no-daemon"])

    def _port_of(self, brick: str) -> int:
        with self.host.network():
            return asyncio.run(port_of_brick(self.host.address, brick, timeout_s=STEP_S))

    def _online(self, volume: str) -> int:
        text = self._gluster("volume", "status", volume, "--xml", check=False)
        nodes = ElementTree.fromstring(text).iter("node") if text else ()
        return sum(
            n.findtext("status") == "1" and n.findtext("path") in self._bricks for n in nodes
        )

    def _is_healing(self) -> bool:
        ports = serving_ports(self.host)
        connections = kernel.tcp_sockets(kernel.ESTABLISHED, self.host.pid)
        connected = sum(port in ports for _, port in connections)
        return connected >= len(self._bricks) and count([self.host], CLIENT) >= 1

    def _mib(self) -> float:
        total = 0
        for pid in self.host.processes().keys() - {1}:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                lines = self.host.path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
                total += sum(int(line.split()[1]) for line in lines if line.startswith("Pss:"))
        return total / 1024

    def _gluster(self, *words: str, check: bool = True) -> str:
        command = ["gluster", "--mode=script", *words]
        done = self.host.run(command, check=check, timeout_s=STEP_S)
        return "" if done.returncode else done.stdout


def bricks_per_process() -> int:
    """Return glusterd's default, or less if a process could not open the files of that many."""
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    return min(multiplexing.DEFAULT_LIMIT, files // FILES_PER_BRICK)


def measure(volumes: int, rounds: int, directory: Path | str | None) -> Iterator[Results]:
    """Yield the results so far whenever both sides have booted in one mode."""
    results: Results = defaultdict(list)
    modes = [mode for _ in range(rounds) for mode in MODES]
    began = time.monotonic()

    def tell(what: str) -> None:
        print(f"  {volumes} volumes, {time.monotonic() - began:.0f} s: {what}", file=sys.stderr)

    def prepare(side: Side) -> None:
        side.fill(volumes)
        side.power_off(next_mode=modes[0])
        tell(f"{side.label} is prepared")

    # The rig closes first, which stops a preparation that is still running.
    with ThreadPoolExecutor() as threads, Rig(2, directory=directory) as rig:
        sides = [Side("glusterd", rig.hosts[0]), Side("gd2raft", rig.hosts[1])]
        list(threads.map(prepare, sides))
        for mode, following in zip(modes, [*modes[1:], modes[-1]], strict=True):
            for side in sides:
                boot = side.boot()
                tell(f"{mode}, {side.label}: {boot}")
                side.power_off(next_mode=following)
                if (boot.brick_processes == REPLICA * volumes) != (mode == "separate"):
                    raise NotDone(f"{side.label} ran {boot.brick_processes} processes when {mode}")
                results[volumes, mode, side.label].append(boot)
            yield results
        tell("removing the bricks")


def ratios(results: Results) -> dict[str, float]:
    """Return our median over glusterd's, with keys such as "memory_multiplexed_24"."""
    return {
        f"{what}_{mode}_{volumes}": statistics.median(getattr(b, what) for b in boots)
        / statistics.median(getattr(b, what) for b in results[volumes, mode, "glusterd"])
        for (volumes, mode, label), boots in results.items()
        if label == "gd2raft"
        for what in ("memory", "boot")
    }


def table(results: Results) -> list[list[str]]:
    rows = [["volumes", "bricks", "", "glusterd", "gd2raft", "ratio", "goal"]]
    found = ratios(results)
    for volumes, mode in dict.fromkeys(key[:2] for key in results):
        for what, title in ("memory", "memory, MiB"), ("boot", "cold boot, s"):
            cells = [
                _spread([getattr(boot, what) for boot in results[volumes, mode, label]])
                for label in ("glusterd", "gd2raft")
            ]
            ratio, goal = found[f"{what}_{mode}_{volumes}"], GOALS[what, mode]
            verdict = f"{goal:g}, {'met' if ratio <= goal else 'missed'}"
            rows.append([str(volumes), mode, title, *cells, f"{ratio:.2f}", verdict])
    return rows


def _spread(values: list[float]) -> str:
    digits = 0 if min(values) >= 100 else 1
    low, median, high = (f"{f(values):.{digits}f}" for f in (min, statistics.median, max))
    return median if low == high else f"{median} ({low} to {high})"


def method(rounds: int) -> list[str]:
    return [
        "Each side is one peer with all three bricks of every started replica 3 volume. The sides "
        f"alternate. The table shows the median and the range (rounds: {rounds}).",
        "glusterd's volumes are marked as started in its files, to shorten the preparation. "
        "On both sides, every brick has run once before the first measured boot.",
        "With multiplexing, glusterd sleeps for 2 s for each volume while it waits for the volume's "
        "first brick to sign in. That is most of its boot time in this mode.",
        "A cold boot starts the daemon after all processes were killed and the run directories were "
        "emptied. It ends when the port mapper knows every brick and `gluster volume status` shows "
        "all of them online. The page cache stays warm.",
        "Memory is the PSS of the daemon, the bricks and the self-heal daemon, so shared pages count "
        f"once. It is read {SETTLE_S:g} s after the self-heal daemon has connected to every brick.",
        f"`{BRICKS_PER_PROCESS}` is {bricks_per_process()} on both sides, which fits this machine's "
        "limit of open files. glusterd runs without its hook scripts.",
    ]


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench multiplex", description=__doc__)
    parser.add_argument(
        "--volumes", type=arguments.count, nargs="+", default=SIZES, help="sizes [24 200]"
    )
    parser.add_argument("--rounds", type=arguments.count, default=1, help="[%(default)s]")
    parser.add_argument(
        "--folder",
        dest="directory",
        type=arguments.directory,
        default="/var/tmp",
        help="[%(default)s]",
    )
    arguments.output(parser)
    options = parser.parse_args(words)
    bricks = REPLICA * max(options.volumes)
    needs = (f"{bricks} bricks", bricks * MIB_PER_BRICK, bricks * THREADS_PER_BRICK)
    if why := theirs.why_not() or ours.why_not() or kernel.why_no_room(*needs):
        raise NotDone(why)
    results: Results = {}
    with ended_by_signals():
        for volumes in options.volumes:
            for so_far in measure(volumes, options.rounds, options.directory):
                results |= so_far
                if options.write_docs:  # At once, so that a later failure does not lose it.
                    body = report.markdown(table(results))
                    report.write_section("multiplex", TITLE, method(options.rounds), body)
    report.show(table(results))
    if options.json:
        boots = [
            {"volumes": volumes, "mode": mode, "side": label, **boot._asdict()}
            for (volumes, mode, label), each in results.items()
            for boot in each
        ]
        found = {"name": "multiplex", "ours_over_theirs": ratios(results), "boots": boots}
        print(json.dumps(found))
    return 0
