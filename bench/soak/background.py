"""The work that continues through all rounds: commands, log rotation and sampling."""

import contextlib
import json
import os
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from bench.common.report import ROOT
from bench.integrity.pool import Pool
from bench.rig.waiting import NotDone
from bench.soak import samples
from bench.soak.growth import Sample
from bench.soak.journal import Journal

COMMAND_EVERY_S, COMMAND_BYTES = 0.25, 3600
"""At this rate, the Raft log is compacted every few minutes."""
HISTORY_COMMANDS = 2200
"""A pool keeps about 2,000 events and 1,000 results of commands."""
LOGROTATE = ROOT / "docs/deploy/package/logrotate/gd2raft"


def command(pool: Pool) -> None:
    """Replace a note on the first peer. Like any command, this leaves an event and a result."""
    host, body = pool.hosts[0], {"metadata": {"note": os.urandom(COMMAND_BYTES // 2).hex()}}
    samples.request(host, "POST", f"/v1/peers/{host.name}", body)


def fill_history(pool: Pool, journal: Journal) -> None:
    """Bring the events and results to their limits, which a real pool reaches after months."""
    for _ in range(HISTORY_COMMANDS):
        with journal.attempt("command", quiet=True):
            command(pool)


def rotate_logs(pool: Pool) -> None:
    """Apply the package's rules as if a week had passed."""
    for host in pool.hosts:
        host.run(["logrotate", "--force", "--state", host.directory / "logrotate.state", LOGROTATE])


class Sampler:
    """Appends each sample to a file, so that a run that is killed leaves its samples."""

    def __init__(self, pools: Sequence[Pool], file: Path) -> None:
        self.samples: list[Sample] = []
        self._pools, self._file = pools, file
        self._began = time.monotonic()

    def take(self) -> None:
        values = {
            f"{host.name} {name}": value
            for pool in self._pools
            for host in pool.hosts
            for name, value in samples.measure(pool, host).items()
        }
        self.samples.append(Sample(round(time.monotonic() - self._began, 1), values))
        with self._file.open("a") as file:
            print(json.dumps(self.samples[-1]._asdict()), file=file)
        for host in (pool.hosts[0] for pool in self._pools):
            if f"{host.name} store keys" not in values:
                raise NotDone(f"{host.name}, which is never rebooted, could not be measured")


@contextlib.contextmanager
def repeating(
    journal: Journal, what: str, every_s: float, action: Callable[[], object]
) -> Iterator[None]:
    """Repeat an action in a thread during the block. Turns that it misses are not made up."""
    stop = threading.Event()

    def repeat() -> None:
        due = time.monotonic()
        while not stop.wait(max(0.0, due - time.monotonic())):
            due = time.monotonic() + every_s
            with journal.attempt(what, quiet=True):
                action()

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
