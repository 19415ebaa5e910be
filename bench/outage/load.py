"""Runs writers on all volumes of a pool, and verifies their data through another client."""

import json
import sys
import time
import uuid
from pathlib import Path
from typing import NamedTuple

from bench.outage.pools import DEADLINE_S, POLL_S, OutagePool
from bench.rig import writer
from bench.rig.waiting import wait_for
from bench.rig.writer import Write


class Shape(NamedTuple):
    files: int
    block_bytes: int
    pause_s: float


LIGHT, HEAVY = Shape(1, 4096, 0.1), Shape(8, 1 << 20, 0.0)


class Load:
    """Writes with fsync from the pool's first client for the duration of the context."""

    def __init__(self, pool: OutagePool, shape: Shape) -> None:
        self._pool, self._shape, name = pool, shape, uuid.uuid4().hex
        self._log = pool.client.directory / f"{name}.writes"
        self._paths = [
            str(pool.mount_point(pool.client, volume) / f"{name}-{number}")
            for volume in pool.volumes
            for number in range(shape.files)
        ]

    def __enter__(self) -> Load:
        arguments = [str(self._shape.block_bytes), str(self._shape.pause_s), *self._paths]
        with self._log.open("ab") as log:
            command = [sys.executable, writer.__file__, *arguments]
            self._process = self._pool.client.popen(command, stdout=log)
        self.wait_for_progress()
        return self

    def __exit__(self, *_: object) -> None:
        self._process.terminate()
        wait_for("the writer exits", lambda: self._process.poll() is not None, DEADLINE_S, POLL_S)

    def wait_for_progress(self) -> None:
        """Wait until a write to each file has begun after this call, and has returned."""
        now = time.monotonic()

        def all_returned() -> bool:
            return {write.path for write in self.writes() if write.began > now} == set(self._paths)

        wait_for("all writers continue", all_returned, DEADLINE_S, POLL_S)

    def writes(self, volume: str = "") -> list[Write]:
        found = (Write(*json.loads(line)) for line in self._log.read_text().split("\n")[:-1])
        return [write for write in found if volume in ("", Path(write.path).parent.name)]

    def wrong_blocks(self, volume: str) -> list[str]:
        """List the acknowledged blocks for which the second client reads other bytes."""
        other = self._pool.other_client
        mount = other.path(str(self._pool.mount_point(other, volume)))
        return writer.lost(self.writes(volume), mount)
