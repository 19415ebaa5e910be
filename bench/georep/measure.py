"""The measurements of `./dev bench georep`."""

import contextlib
import filecmp
import os
import time
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from bench.georep import sessions, trees
from bench.rig import machine
from bench.rig.namespaces import Host
from bench.rig.pool import GD2RAFT, Pool
from bench.rig.waiting import NotDone, wait_for

FILE_BYTES = 4096
ARRIVAL_S, POLL_S = 180.0, 0.05
LAG_WINDOW_S = 31.0
"""About two of GlusterFS's rollover intervals, so that writes meet every phase of the cycle."""
SETTLE_S = 5.0
STALLED_S, RESTARTS_MAX = 40.0, 5
"""A working session of glusterd delivers a file within about 21 s."""
DAY_S = 86400
MIB, SHARD_MIB = 1 << 20, 64


class Pair:
    """A primary and a secondary with the same daemon, and what was measured on them."""

    def __init__(self, label: str, primary: Pool, secondary: Pool) -> None:
        self.label, self.primary, self.secondary = label, primary, secondary
        self.source = self.copy = ""
        self.setup_s: list[float] = []
        self.lag_s: list[float] = []
        self.restarts = 0
        self.differences: list[str] = []
        self.image_traffic_mib: float | None = None
        self.idle: dict[str, float] = {}
        if primary.daemon != GD2RAFT:
            machine.allow_login(primary.hosts[0], secondary.hosts[0])

    def set_up(self, number: int) -> None:
        """Make two new volumes, and time a session between them."""
        self.source, self.copy = f"source{number}", f"copy{number}"
        self.primary.volume(self.source)
        self.secondary.volume(self.copy)
        trees.populate(self.primary.mount(self.source) / "tree")
        content = self.write("first")
        began = time.monotonic()
        if self.primary.daemon == GD2RAFT:
            sessions.with_token(self.primary, self.secondary, self.source, self.copy)
        else:
            session = self._stock_session()
            session.create()
            session.cure_rsync()
            session.gluster("start")
        what = f"{self.label}: the first file arrives"
        wait_for(what, lambda: self.has("first", content), ARRIVAL_S, every=POLL_S)
        self.setup_s.append(time.monotonic() - began)

    def warm_up(self) -> None:
        """Wait until the worker follows the changelogs, and restart it if it has stalled.

        A race in the brick often keeps a stock worker from ever receiving one. The first file
        proves nothing, because the crawl that a worker begins with may deliver it.
        """
        arrived = 0
        while arrived < 2:
            name = f"warm-up{self.restarts}.{arrived}"
            has = partial(self.has, name, self.write(name))
            what = f"{self.label}: the session follows the changelogs"
            try:
                wait_for(what, has, STALLED_S, every=POLL_S)
                arrived += 1
            except NotDone:
                if self.primary.daemon == GD2RAFT or self.restarts == RESTARTS_MAX:
                    raise
                self.restarts, arrived = self.restarts + 1, 1
                self.stop()
                self._stock_session().gluster("start")
                wait_for(what, has, ARRIVAL_S, every=POLL_S)

    def stop(self) -> None:
        """Stop the latest session, so that it does not disturb the next one."""
        if self.source:
            self._stock_session().gluster("stop", "force")

    def write(self, name: str) -> bytes:
        content = os.urandom(FILE_BYTES)
        (self.primary.mount(self.source) / name).write_bytes(content)
        return content

    def has(self, name: str, content: bytes) -> bool:
        """Read the secondary's brick, because a mount would add its caches to the time."""
        file = self.secondary.hosts[0].path(f"{machine.BRICKS}/{self.copy}/{name}")
        return file.exists() and file.read_bytes() == content

    def _stock_session(self) -> sessions.StockSession:
        return sessions.StockSession(self.primary, self.secondary, self.source, self.copy)


def lag(pairs: Sequence[Pair], writes: int) -> None:
    """Write files at even intervals on all primaries, and record when each has arrived."""
    for pair in pairs:
        pair.warm_up()
    began, written = time.monotonic(), 0
    pending: dict[tuple[Pair, str], tuple[bytes, float]] = {}

    def all_arrived() -> bool:
        nonlocal written
        if written < writes and time.monotonic() - began >= written * LAG_WINDOW_S / writes:
            for pair in pairs:
                pending[pair, f"lag{written}"] = pair.write(f"lag{written}"), time.monotonic()
            written += 1
        for (pair, name), (content, since) in list(pending.items()):
            if pair.has(name, content):
                pair.lag_s.append(time.monotonic() - since)
                del pending[pair, name]
        return written == writes and not pending

    wait_for("every file arrives", all_arrived, LAG_WINDOW_S + ARRIVAL_S, every=POLL_S)


def contents(pairs: Sequence[Pair]) -> None:
    for pair in pairs:
        trees.change(pair.primary.mount(pair.source) / "tree")
    for pair in pairs:
        mounts = pair.primary.mount(pair.source), pair.secondary.mount(pair.copy)
        pair.differences = trees.remaining_differences(*mounts, ARRIVAL_S / 2)


def image_traffic(pair: Pair, size_mib: int) -> None:
    """Change 1 MiB of a sharded image that has arrived, and count the secondary's traffic."""
    primary, secondary = pair.primary, pair.secondary
    pair.stop()
    for site in (primary, secondary):
        site.volume("images")
        site.gluster("volume", "set", "images", "features.shard", "on")
    sessions.with_token(primary, secondary, "images", "images")
    with (primary.mount("images") / "image").open("wb", buffering=0) as image:
        for _ in range(size_mib):
            image.write(os.urandom(MIB))
        os.fsync(image.fileno())
        sessions.catch_up(primary, "images", ARRIVAL_S + size_mib)
        before = _traffic_bytes(secondary.hosts[0])
        os.pwrite(image.fileno(), os.urandom(MIB), size_mib // 2 * MIB + 12345)
    sessions.catch_up(primary, "images", ARRIVAL_S)
    pair.image_traffic_mib = (_traffic_bytes(secondary.hosts[0]) - before) / MIB
    if not filecmp.cmp(
        primary.mount("images") / "image", secondary.mount("images") / "image", False
    ):
        pair.differences.append("the sharded image differs")


def _traffic_bytes(host: Host) -> int:
    counters = host.run(["cat", "/proc/net/dev"]).stdout.partition("eth0:")[2].split()
    return int(counters[0]) + int(counters[8])


def idle(pairs: Sequence[Pair], seconds: float) -> None:
    time.sleep(SETTLE_S)
    before, began = [_counters(pair) for pair in pairs], time.monotonic()
    time.sleep(seconds)
    for pair, old in zip(pairs, before, strict=True):
        took_s = time.monotonic() - began
        pair.idle = {key: (value - old[key]) / took_s for key, value in _counters(pair).items()}


def _counters(pair: Pair) -> dict[str, float]:
    """Return counters that are scaled so that their rate per second has the unit in the key."""
    host, brick = pair.primary.hosts[0], f"{machine.BRICKS}/{pair.source}"
    index = host.path(f"{brick}/.glusterfs/changelogs/htime").iterdir()
    lines = host.processes().items()
    groups = {
        "brick": [pid for pid, line in lines if "glusterfsd" in line[0] and brick in line],
        "gsyncd": [pid for pid, line in lines if "gsyncd" in " ".join(line)],
        "daemon": pair.primary.daemon_pids(host),
    }
    return {
        **{f"{name}_cpu_percent": 100 * _cpu_s(host, pids) for name, pids in groups.items()},
        "brick_index_mib_per_day": sum(file.stat().st_size for file in index) / 2**20 * DAY_S,
    }


def _cpu_s(host: Host, pids: Sequence[int]) -> float:
    """Return the processor time of the processes' threads and of the children that have exited."""
    total_s = 0.0
    for process in (host.path(f"/proc/{pid}") for pid in pids):
        with contextlib.suppress(OSError):
            total_s += sum(map(_thread_ns, (process / "task").iterdir())) / 1e9
            children = (process / "stat").read_text().rpartition(")")[2].split()[13:15]
            total_s += sum(map(int, children)) / os.sysconf("SC_CLK_TCK")
    return total_s


def _thread_ns(task: Path) -> int:
    return int((task / "schedstat").read_text().split()[0])
