"""A mounted volume on which snapshots are timed while a client writes, with either daemon."""

import os
import threading
import time
import uuid
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.rig.glusterd_rpc import START, Glusterd
from bench.rig.namespaces import Host
from bench.rig.sides import NotDone, wait_for
from bench.rig.theirs import SOCKET

SNAPSHOT = 39
"""The procedure of the `gluster snapshot` commands."""
CREATE, DELETE = "1", "2"
INTERVAL_S = 0.002
WRITES_AROUND = 5
BLOCK = bytes(4096)


class Sample(NamedTuple):
    """The time of one create, and of the longest write that overlapped it."""

    create_s: float
    pause_s: float


class Writer(threading.Thread):
    """Rewrites one block with fsync, which is a request that glusterd's barrier holds back too."""

    def __init__(self, path: Path) -> None:
        super().__init__(daemon=True)
        self._path = path
        self.stop = threading.Event()
        self.writes: list[tuple[float, float]] = []

    def run(self) -> None:
        with open(self._path, "wb", buffering=0) as file:
            while not self.stop.wait(INTERVAL_S):
                began = time.monotonic()
                os.pwrite(file.fileno(), BLOCK, 0)
                os.fsync(file.fileno())
                self.writes.append((began, time.monotonic()))

    def wait_for_writes(self) -> None:
        wanted = len(self.writes) + WRITES_AROUND
        wait_for("the client writes", lambda: len(self.writes) >= wanted, every=0.02)


class Volume:
    """Starts and mounts a volume of one brick.

    `stored` counts the subvolumes, images or logical volumes."""

    def __init__(self, host: Host, name: str, stored: Callable[[], int]) -> None:
        self._host, self._name, self._stored = host, name, stored
        command(host, START, {"volname": name, "flags": "0"})
        target = host.directory / f"mount-{name}"
        target.mkdir()
        host.run(["mount", "-t", "glusterfs", f"{host.address}:/{name}", target])
        self._mount = host.path(str(target))

    def sample(self) -> Sample:
        """Take a snapshot during writes, check that it is on the disk, and delete it."""
        before, writer = self._stored(), Writer(self._mount / "written")
        writer.start()
        try:
            writer.wait_for_writes()
            began = time.monotonic()
            self._call(
                CREATE, volcount="1", volname1=self._name, flags="0", **{"no-timestamp": "1"}
            )
            ended = time.monotonic()
            writer.wait_for_writes()
        finally:
            writer.stop.set()
        writer.join()
        if self._stored() != before + 1:
            raise NotDone(f"the snapshot of volume {self._name} is not on its disk")
        self._call(DELETE, **{"sub-cmd": "2"})
        during = (end - start for start, end in writer.writes if start < ended and end > began)
        return Sample(ended - began, max(during))

    def _call(self, kind: str, **entries: str) -> None:
        request = {"type": kind, "snapname": "timed", "hold_snap_locks": "1", **entries}
        command(self._host, SNAPSHOT, request)


def command(host: Host, procedure: int, request: dict[str, str]) -> None:
    """Send a request on a new connection, as the `gluster` command does."""
    with Glusterd(host.path(SOCKET), timeout_s=120) as daemon:
        daemon.command(f"procedure {procedure}", procedure, {**request})


def alternate(volumes: Sequence[Volume], rounds: int) -> list[list[Sample]]:
    """Return the samples of each volume. The first round only warms up."""
    samples: dict[Volume, list[Sample]] = {volume: [] for volume in volumes}
    for number in range(rounds + 1):
        for volume in volumes[:: 1 if number % 2 else -1]:
            samples[volume].append(volume.sample())
    return [taken[1:] for taken in samples.values()]


def populate(brick: Path, count: int) -> None:
    """Put files of 4 KiB on a brick, each with the attribute and hard link that GlusterFS adds."""
    for number in range(count):
        gfid = uuid.uuid4()
        file = brick / "files" / str(number // 500) / str(number)
        handle = brick / ".glusterfs" / gfid.hex[:2] / gfid.hex[2:4] / str(gfid)
        for path in (file, handle):
            path.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(os.urandom(len(BLOCK)))
        os.setxattr(file, "trusted.gfid", gfid.bytes)
        os.link(file, handle)


def shell(host: Host, script: str) -> str:
    return host.run(["sh", "-ec", script], timeout_s=120).stdout


def settle(host: Host, mount: Path) -> None:
    """Write all metadata to its place, which a file system normally does within a minute."""
    shell(host, f"fsfreeze -f {mount}; fsfreeze -u {mount}")
