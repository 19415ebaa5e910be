"""A replica 3 volume with many files, on three peers that each have their own XFS."""

import contextlib
import signal
from collections.abc import Callable, Iterator
from pathlib import Path

import psutil

from bench.common import brick_files
from bench.rig import ours
from bench.rig.rest import Json
from bench.rig.sides import Brick
from bench.rig.waiting import wait_for

NAME = "many"
ROUTE = f"/v1/volumes/{NAME}"
WAIT_S, POLL_S = 3600.0, 1.0


class Volume:
    """`bricks` has the bricks' directories as this process sees them, and `files` their paths."""

    def __init__(self, pool: ours.Gd2raft, count: int, data: bytes) -> None:
        self.pool, self.peer = pool, pool.peers[0]
        self.places = [Brick(host, host.directory / "disk/brick") for host in pool.hosts]
        for host in pool.hosts:
            host.run(["truncate", "-s", "64G", image := host.directory / "image"])
            host.run(["mkfs.xfs", "-q", "-l", "size=1g", image])  # A large disk has such a log.
            host.run(["mount", "--mkdir", "-o", "loop", image, host.directory / "disk"])
        pool.create(NAME, self.places)
        pool.start(NAME)
        self.bricks = [place.host.path(str(place.path)) for place in self.places]
        self.files = brick_files.fill(self.bricks, count, data)
        for place in self.places:
            place.host.run(["sync", "-f", place.path], timeout_s=WAIT_S)

    def call(self, method: str, path: str, body: dict[str, Json] | None = None) -> Json:
        self.peer.close()  # The daemon may have closed the connection as idle.
        return self.peer.call(method, path, body)

    def report(self) -> Json:
        return self.call("GET", f"{ROUTE}/check")

    def until(self, what: str, holds: Callable[[], object]) -> None:
        wait_for(what, holds, WAIT_S, POLL_S)

    def run(self, action: str) -> Json:
        """Run a check or a repair without a rate limit, and return its report."""
        self.call("POST", f"{ROUTE}/{action}", {"rate-limit": 0})
        self.until(f"the {action} ends", lambda: self.report()["ended"])
        return self.report()

    def codes(self) -> set[str]:
        return {finding["code"] for finding in self.call("GET", "/v1/health")["findings"]}

    def shut_down(self, peer: ours.Peer) -> None:
        """Stop a peer's daemon and bricks, as a reboot does."""
        peer.kill(signal.SIGTERM, WAIT_S)
        pids = [str(pid) for pid, words in peer.host.processes().items() if "glusterfs" in words[0]]
        peer.host.run(["kill", *pids])


@contextlib.contextmanager
def filled(directory: Path, count: int, data: bytes = b"small") -> Iterator[Volume]:
    ours.Peer.call_s = WAIT_S
    directory.mkdir()
    with ours.Gd2raft(3, directory, keep=True) as pool:
        yield Volume(pool, count, data)


def cpu_s() -> float:
    """Return the CPU time of all daemons, bricks and workers, including those that have exited."""
    total = 0.0
    for process in psutil.Process().children(recursive=True):
        with contextlib.suppress(psutil.Error):
            total += sum(process.cpu_times()[:4])
    return total
