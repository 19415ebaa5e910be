"""One run on new servers, with events that are drawn or come from a trace."""

import os
import signal
import sys
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path

from bench.admin import servers
from bench.admin.administrator import Administrator
from bench.admin.ending import Ending
from bench.admin.events import Event, Kind
from bench.admin.failures import Check, Failure
from bench.admin.inspection import Inspection
from bench.admin.recovery import Recovery
from bench.admin.state import State
from bench.admin.trace import Trace

TRACE = "trace"
Source = Callable[[Callable[[], State]], Iterable[list[Event]]]
"""Given a way to read the state, it yields groups of events that overlap."""


@dataclass
class Result:
    """`failed_after` has the number of events that had begun at each failure."""

    events: list[Event] = field(default_factory=list)
    failures: list[Failure] = field(default_factory=list)
    failed_after: list[int] = field(default_factory=list)
    accepted: Counter[str] = field(default_factory=Counter)
    refused: Counter[str] = field(default_factory=Counter)
    faults: Counter[str] = field(default_factory=Counter)
    excused: dict[str, str] = field(default_factory=dict)
    seconds: float = 0.0
    cpu_s: float = 0.0
    was_interrupted: bool = False


class _Reproduced(Exception):
    pass


class Session:
    """A failure does not end the run, unless it has the signature `until`."""

    def __init__(self, seed: int, directory: Path, python_path: str = "", until: str = "") -> None:
        self._seed = seed
        self._directory = directory
        self._python_path = python_path
        self._until = until
        self._began = time.monotonic()
        self._result = Result()

    def run(self, source: Source) -> Result:
        result = self._result
        cpu_before_s = sum(os.times()[:4])
        with servers.sites(self._directory, self._python_path) as sites:
            administrator = Administrator(sites, self._seed, self._report, self._say)
            try:
                self._play(administrator, source)
            except _Reproduced:
                pass
            except Exception as error:  # The attempt and its trace must be stored.
                traceback.print_exc()
                self._report(Failure(Check.RIG, f"the run cannot continue: {error!r}"))
            except KeyboardInterrupt, SystemExit:
                signal.signal(signal.SIGTERM, signal.SIG_IGN)  # The attempt must still be stored.
                result.was_interrupted = True
                self._report(Failure(Check.RIG, "the run was interrupted"))
            result.cpu_s = sites.cpu_s() + sum(os.times()[:4]) - cpu_before_s
        result.accepted = administrator.accepted
        result.refused = administrator.refused
        result.faults = administrator.faults
        result.excused = administrator.model.excused()
        result.seconds = time.monotonic() - self._began
        return result

    def _play(self, administrator: Administrator, source: Source) -> None:
        recovery = Recovery(administrator)
        inspection = Inspection(administrator)
        ending = Ending(administrator)

        def judge() -> None:
            self._say("the burst ends")
            recovery.run()
            self._say("health is settled")
            inspection.run()
            self._say("the burst is judged")
            self._stop_if_reproduced()
            ending.delete_failed_volumes()

        is_judged = True
        for group in source(administrator.observe):
            self._result.events += group
            Trace(self._seed, tuple(self._result.events)).save(self._directory / TRACE)
            is_judged = group[0].kind is Kind.JUDGE
            if is_judged:
                judge()
                continue
            if administrator.is_judging:
                administrator.begin_burst()
            administrator.perform(group)
            self._stop_if_reproduced()
        if not is_judged:
            judge()
        if ending.expose_everything():
            judge()
        if self._until and not self._until.startswith(Check.LEFTOVERS.value):
            return
        ending.run()
        inspection.check_agreement()
        inspection.check_logs()

    def _stop_if_reproduced(self) -> None:
        if any(failure.signature == self._until for failure in self._result.failures):
            raise _Reproduced

    def _report(self, failure: Failure) -> None:
        if failure not in self._result.failures:
            self._say(f"FAILED ({failure.check.value}): {failure.text}")
            self._result.failures.append(failure)
            self._result.failed_after.append(len(self._result.events))

    def _say(self, text: str) -> None:
        clock = time.strftime("%T", time.gmtime())
        line = f"{clock} [{time.monotonic() - self._began:4.0f} s] {text}"
        print(line, file=sys.stderr, flush=True)
