"""Records where the time of a measurement went: CPU time and run-queue wait, by role."""

import contextlib
import statistics
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping

from bench.common import kernel


class Load:
    def __init__(self) -> None:
        self._samples: dict[str, list[dict[str, float]]] = defaultdict(list)

    @contextlib.contextmanager
    def sample(self, name: str, roles: Mapping[str, Iterable[int]]) -> Iterator[None]:
        """Measure the block. `roles` holds process ids, and those that exit are left out."""
        before = {
            role: {pid: kernel.scheduled_s([pid]) for pid in pids} for role, pids in roles.items()
        }
        began = time.monotonic()
        yield
        found: dict[str, float] = defaultdict(float, elapsed_ms=1000 * (time.monotonic() - began))
        for role, processes in before.items():
            for pid, (ran_s, waited_s) in processes.items():
                now = kernel.scheduled_s([pid])
                found[f"{role}_cpu_ms"] += 1000 * max(0.0, now[0] - ran_s)
                found[f"{role}_queued_ms"] += 1000 * max(0.0, now[1] - waited_s)
        found["available_mib"] = kernel.available_mib()
        self._samples[name].append(found)

    def elapsed_ms(self, name: str) -> float:
        return statistics.median(sample["elapsed_ms"] for sample in self._samples[name])

    def summary(self) -> dict[str, dict[str, object]]:
        """Return the medians of each measurement, and the times of its samples."""
        return {
            name: {
                **{key: round(statistics.median(s[key] for s in samples), 1) for key in samples[0]},
                "samples_ms": [round(sample["elapsed_ms"], 1) for sample in samples],
            }
            for name, samples in self._samples.items()
        }
