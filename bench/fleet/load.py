"""The commands of an administrator, and the clients that use a pool in the background."""

import contextlib
import itertools
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from bench.crowd.crowd import CALL_S
from bench.fleet.pool import VOTERS, FleetPool
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import NotDone

WRITERS, WRITE_PAUSE_S = 2, 0.2
AT_ONCE = ("/metrics", "/v1/health", "/v1/capacity", "/v1/volumes", "/v1/peers", "/v1/devices")
GD2 = Path(sys.executable).with_name("gd2")


def usual_commands(pool: FleetPool, name: str) -> list[list[str]]:
    """Return the arguments of `gd2`. They create and delete a volume `name` with real bricks."""
    crowd, volume = pool.crowd, pool.fleet.volumes[1].name
    bricks = [f"{crowd.address(n)}:{crowd.place(n)}/{name}" for n in range(VOTERS)]
    return [
        ["status"],
        ["health"],
        ["peer", "list"],
        ["zone", "list"],
        ["device", "list"],
        ["volume", "list"],
        ["volume", "info", volume],
        ["volume", "status", volume],
        ["volume", "create", name, "size", "10GiB", "replica", "3", "--dry-run"],
        ["volume", "create", name, "replica", "3", *bricks, "force"],
        ["volume", "start", name],
        ["volume", "set", name, "performance.io-cache", "on"],
        ["volume", "stop", name, "--yes"],
        ["volume", "delete", name, "--yes"],
    ]


def stock_reads(pool: FleetPool) -> list[list[str]]:
    """Return the arguments of `gluster`, which can only read on the client port."""
    volume = pool.fleet.volumes[1].name
    return [
        ["peer", "status"],
        ["volume", "list"],
        ["volume", "info", volume],
        ["volume", "status", volume, "detail"],
    ]


def run_gluster(pool: FleetPool, number: int, arguments: list[str]) -> None:
    """Run the stock command against a voter. Raises NotDone if it fails."""
    log = pool.crowd.place(number) / "cli.log"
    flags = ["--mode=script", f"--remote-host={pool.crowd.address(number)}", f"--log-file={log}"]
    done = subprocess.run(
        ["gluster", *flags, *arguments], capture_output=True, text=True, timeout=CALL_S
    )
    if done.returncode:
        raise NotDone(
            f"gluster {' '.join(arguments)} failed: {(done.stderr or done.stdout)[-500:]}"
        )


def run_gd2(pool: FleetPool, number: int, arguments: list[str]) -> None:
    """Run a command against a voter. Raises NotDone if it fails."""
    environment = pool.crowd.environment() | {
        "GD2_ENDPOINTS": f"http://{pool.crowd.address(number)}:{CLIENT_PORT}",
        "GD2_AUTH_SECRET": pool.crowd.secret(),
    }
    done = subprocess.run(
        [GD2, *arguments], env=environment, capture_output=True, text=True, timeout=CALL_S
    )
    reports_problems = arguments[0] in ("status", "health") and bool(done.stdout)
    if done.returncode and not reports_problems:
        raise NotDone(f"gd2 {' '.join(arguments)} failed: {done.stderr[-500:]}")


def read_at_once(pool: FleetPool, number: int) -> None:
    """Send the largest reads together, as a dashboard and a scrape can."""
    with ThreadPoolExecutor(len(AT_ONCE)) as threads:
        list(threads.map(partial(pool.download, number), AT_ONCE))


@contextlib.contextmanager
def writers(pool: FleetPool) -> Iterator[None]:
    """Keep changing volumes through different voters. A failure is raised at the end."""
    ended = threading.Event()

    def write(writer: int) -> None:
        path = f"/v1/volumes/{pool.fleet.volumes[-1 - writer].name}/edit"
        for value in itertools.count():
            pool.crowd.ask(writer % VOTERS, "POST", path, {"metadata": {"n": str(value)}})
            if ended.wait(WRITE_PAUSE_S):
                return

    with ThreadPoolExecutor(WRITERS) as threads:
        running = [threads.submit(write, writer) for writer in range(WRITERS)]
        try:
            yield
        finally:
            ended.set()
    for each in running:
        each.result()
