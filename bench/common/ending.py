"""Lets a benchmark that is stopped by a signal clean up and report its results so far.

This file must not know what is measured.
"""

import contextlib
import signal
from collections.abc import Iterator

from bench.rig.waiting import NotDone

ENDING = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


class Ended(NotDone):
    """A signal stopped the benchmark. The results until then are valid."""


@contextlib.contextmanager
def ended_by_signals() -> Iterator[None]:
    """Raise Ended on the first signal, and ignore later ones so that the clean-up can finish."""

    def end(number: int, _: object) -> None:
        for one in ENDING:
            signal.signal(one, signal.SIG_IGN)
        raise Ended(f"it was ended by {signal.Signals(number).name}")

    before = {number: signal.signal(number, end) for number in ENDING}
    try:
        yield
    finally:
        for number, what in before.items():
            signal.signal(number, what)
