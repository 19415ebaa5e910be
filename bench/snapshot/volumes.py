"""A mounted volume on which snapshots are timed while a client writes, with either daemon."""

import itertools
import os
import time
import uuid
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.rig.glusterd_rpc import START, Glusterd
from bench.rig.mounts import mount
from bench.rig.namespaces import Host
from bench.rig.theirs import SOCKET
from bench.rig.waiting import NotDone, wait_for
from bench.rig.writer import Block, Writer, failures

SNAPSHOT = 39
"""The procedure of the `gluster snapshot` commands."""
CREATE, DELETE = "1", "2"
INTERVAL_S = 0.002
WRITES_AROUND = 5
BLOCK_BYTES = 4096


class Sample(NamedTuple):
    """The time of one create, and of the longest write that overlapped it."""

    create_s: float
    pause_s: float


def _wait_for_writes(writer: Writer) -> None:
    wanted = len(writer.writes) + WRITES_AROUND
    wait_for("the client writes", lambda: len(writer.writes) >= wanted, every=0.02)


class Volume:
    """Starts and mounts a volume of one brick.

    `stored` counts the subvolumes, images or logical volumes."""

    def __init__(self, host: Host, name: str, stored: Callable[[], int]) -> None:
        self._host, self._name, self._stored = host, name, stored
        command(host, START, {"volname": name, "flags": "0"})
        self._mount = mount(host, f"{host.address}:/{name}", host.directory / f"mount-{name}")

    def sample(self) -> Sample:
        """Take a snapshot during writes, check that it is on the disk, and delete it."""
        before = self._stored()
        # Each write has an fsync, which is a request that glusterd's barrier holds back too.
        rounds = itertools.repeat([Block(str(self._mount / "written"))])
        writer = Writer(rounds, BLOCK_BYTES, INTERVAL_S)
        writer.start()
        try:
            _wait_for_writes(writer)
            began = time.monotonic()
            self._call(
                CREATE, volcount="1", volname1=self._name, flags="0", **{"no-timestamp": "1"}
            )
            ended = time.monotonic()
            _wait_for_writes(writer)
        finally:
            writer.stop.set()
        writer.join()
        if failed := failures(writer.writes):
            raise NotDone(f"a write failed: {failed[0]}")
        if self._stored() != before + 1:
            raise NotDone(f"the snapshot of volume {self._name} is not on its disk")
        self._call(DELETE, **{"sub-cmd": "2"})
        during = (w.took_s for w in writer.writes if w.began < ended and w.began + w.took_s > began)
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
        file.write_bytes(os.urandom(BLOCK_BYTES))
        os.setxattr(file, "trusted.gfid", gfid.bytes)
        os.link(file, handle)


def shell(host: Host, script: str) -> str:
    return host.run(["sh", "-ec", script], timeout_s=120).stdout


def settle(host: Host, mount: Path) -> None:
    """Write all metadata to its place, which a file system normally does within a minute."""
    shell(host, f"fsfreeze -f {mount}; fsfreeze -u {mount}")
