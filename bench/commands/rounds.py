"""One round of `bench commands`: create, start, set, info, stop and delete of a volume."""

import functools
import time
from collections.abc import Callable

from bench.common.report import Samples
from bench.rig.sides import BRICK, CLIENT, Side, at_rest, count, fresh_bricks, serving_ports
from bench.rig.waiting import NotDone, wait_for

PEERS = 3
SERVING, GONE = "start, until all bricks listen", "stop, until no brick runs"
SETS, INFOS = 5, 20  # per volume; a percentile needs many samples
OPTION, VALUES = "performance.cache-size", ("64MB", "96MB")
CHECK_DEADLINE_S = 20.0
PAUSE_S = 0.1  # between commands, so that none pays for the previous one's leftovers


class Round:
    """One volume's life on one side, timed into `samples` and checked."""

    def __init__(self, side: Side, samples: Samples, number: int, resting: list[set[int]]) -> None:
        self.side = side
        self.samples = samples
        self.volume = f"bench{number}"
        self.resting = resting

    def run(self) -> None:
        side, volume = self.side, self.volume
        bricks = fresh_bricks(side.hosts, volume)
        self._timed("create", lambda: side.create(volume, bricks))
        self._check_state("Created")
        self._start()
        for turn in range(SETS):
            value = VALUES[turn % 2]
            self._timed("set", functools.partial(side.set, volume, OPTION, value))
            self._check(
                "the option is set on every peer", functools.partial(self._options_are, value)
            )
        for _ in range(INFOS):
            self._timed("info", lambda: side.info(volume), settle=False)
        self._stop()
        self._timed("delete", lambda: side.delete(volume))
        self._check(
            "the volume is gone on every peer", lambda: all(seen is None for seen in self._seen())
        )

    def change_pool(self) -> None:
        """Run this kind of round's peer commands. They come last, so all rounds use the same pool."""

    def _start(self) -> None:
        began = self._timed("start", lambda: self.side.start(self.volume))
        if (running := count(self.side.hosts, BRICK)) != PEERS:
            raise NotDone(
                f"{self.side.label}: start was acknowledged with {running} of {PEERS} bricks running"
            )
        self._check(
            "every brick listens", lambda: all(serving_ports(host) for host in self.side.hosts)
        )
        self.samples.add(self.side.label, SERVING, time.perf_counter() - began)
        self._check(
            "a self-heal daemon runs on every peer", lambda: count(self.side.hosts, CLIENT) == PEERS
        )
        self._check_state("Started")

    def _stop(self) -> None:
        began = self._timed("stop", lambda: self.side.stop(self.volume))
        self._check("no brick runs", lambda: count(self.side.hosts, BRICK) == 0)
        self.samples.add(self.side.label, GONE, time.perf_counter() - began)
        self._check("no self-heal daemon runs", lambda: count(self.side.hosts, CLIENT) == 0)
        self._check_state("Stopped")

    def _timed(self, operation: str, call: Callable[[], object], settle: bool = True) -> float:
        """Times `call`; returns when it began."""
        if settle:
            self._settle()
        began = time.perf_counter()
        call()
        self.samples.add(self.side.label, operation, time.perf_counter() - began)
        return began

    def _settle(self) -> None:
        """Wait for what an earlier command left running beside its answer (glusterd's hook
        scripts).
        """
        self._check("hook scripts end", lambda: at_rest(self.side.hosts, self.resting))
        time.sleep(PAUSE_S)

    def _check(self, what: str, condition: Callable[[], object]) -> None:
        wait_for(f"{self.side.label}: {self.volume}: {what}", condition, CHECK_DEADLINE_S)

    def _check_state(self, state: str) -> None:
        self._check(
            f"{state} on every peer",
            lambda: all(seen is not None and seen[0] == state for seen in self._seen()),
        )

    def _options_are(self, value: str) -> bool:
        return all(seen is not None and seen[1].get(OPTION) == value for seen in self._seen())

    def _seen(self) -> list[tuple[str, dict[str, str]] | None]:
        return [self.side.seen(self.volume, via) for via in range(len(self.side.hosts))]
