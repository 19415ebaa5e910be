"""Measures the throughput of a brick's disk, for `volume top read-perf` and `write-perf`.

A brick can do this itself, but it writes until the disk is full and does not report a failure. It
also opens a fixed name in the volume's root, where any client can put a symbolic link. The daemon
therefore does the same writes and reads, in a file that has no name.
"""

import asyncio
import os
import tempfile
import time
from collections.abc import Callable

from gd2raft.core import model
from gd2raft.core.volumes.brick_facts import SizeInfo
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.brick_status import DEFAULT_RESERVE, RESERVE, for_clients
from gd2raft.gluster.diagnostics.query import Answer
from gd2raft.process.disk_calls import DISKS

MEASURE_S = 20.0
GRACE_S = 2.0
TOO_SLOW = f"it did not finish within {MEASURE_S:g} s"


class Measurements:
    """Runs this peer's measurements one at a time, so that they cannot fill a disk together."""

    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._turn = asyncio.Lock()

    async def run(self, brick: model.Brick, block_bytes: int, blocks: int, reads: bool) -> Answer:
        """Return the throughput, or `room-bytes` if the file does not fit, or why it `failed`."""
        deadline = time.monotonic() + MEASURE_S
        try:
            async with asyncio.timeout(MEASURE_S + GRACE_S), self._turn:
                room = await DISKS.run(brick.path, _room, brick.path, self._reserves(brick))
                if block_bytes * blocks > room:
                    return {"room-bytes": room}
                seconds = await DISKS.run(
                    brick.path, _measure, brick.path, block_bytes, blocks, reads, deadline
                )
        except OSError as error:  # This includes TimeoutError.
            return {"failed": error.strerror or TOO_SLOW}
        return {"throughput-mb-s": block_bytes * blocks / seconds / 1e6, "time-s": seconds}

    def _reserves(self, brick: model.Brick) -> set[str]:
        """Return the storage.reserve of each volume that has a brick on the same file system."""
        view = self._context.view()
        claims = view.brick_claims(brick.peer_id)
        own = claims[brick.path].file_system if brick.path in claims else 0
        volumes = (view.volume(c.volume) for c in claims.values() if c.file_system in (own, 0))
        return {volume.options.get(RESERVE, DEFAULT_RESERVE) for volume in volumes if volume}


def _room(brick: str, reserves: set[str]) -> int:
    """Return half of the space that clients can still use. The other half stays theirs."""
    disk = os.statvfs(brick)
    size = SizeInfo(
        capacity=disk.f_blocks * disk.f_frsize,
        used=(disk.f_blocks - disk.f_bavail) * disk.f_frsize,
        free=disk.f_bavail * disk.f_frsize,
    )
    return min(for_clients(size, reserve).free for reserve in reserves or {DEFAULT_RESERVE}) // 2


def _measure(brick: str, block_bytes: int, blocks: int, reads: bool, deadline: float) -> float:
    """Return the seconds that writing the blocks takes, or reading them back. Raises OSError."""
    block = bytearray(block_bytes)

    def timed(transfer: Callable[[bytearray], int | None]) -> float:
        began = time.monotonic()
        for _ in range(blocks):
            if transfer(block) != block_bytes:
                raise OSError(0, "the disk transferred only a part of a block")
            if time.monotonic() > deadline:
                raise TimeoutError
        return time.monotonic() - began

    with tempfile.TemporaryFile(buffering=0, dir=f"{brick}/.glusterfs") as file:
        seconds = timed(file.write)
        if not reads:
            return seconds
        os.fsync(file.fileno())
        file.seek(0)
        return timed(file.readinto)
