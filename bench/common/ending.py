"""A benchmark that is ended by a signal cleans up and tells what it has found.

It must not know what is measured.
"""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Iterator

from bench.rig.sides import NotDone

ENDING = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


class Ended(NotDone):
    """By a signal: what was found until then counts."""


@contextlib.contextmanager
def ended_by_signals() -> Iterator[None]:
    """Within, the first of them raises Ended; later ones don't disturb the cleaning up."""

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
