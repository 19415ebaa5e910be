"""Waits for a condition, with a deadline.

A test calls `until`, which returns the condition's value and tolerates its errors. A benchmark
calls `wait_for`, which returns the time and lets every error through, so that no failure is
mistaken for slowness.
"""

import http.client
import time
from collections.abc import Callable, Iterator

DEADLINE_S = 40.0
"""Generous: machines of CI are slow and shared. No test measures time with it."""
POLL_S = 0.1
POLL_S_MAX = 0.25
"""A long wait polls after a tenth of the time so far, because each poll loads the daemons."""
NOT_YET = (OSError, http.client.HTTPException, LookupError, ValueError, AssertionError)
"""The exceptions that a condition may raise while it is not true yet."""
READY_DEADLINE_S = 60.0
TIMED_POLL_S = 0.002


class NotDone(RuntimeError):
    """A pool did not start, or did not do acknowledged work. The measurements would be invalid."""


def until[T](
    condition: Callable[[], T],
    what: str,
    seconds: float = DEADLINE_S,
    *,
    every: float = POLL_S,
    not_yet: tuple[type[Exception], ...] = NOT_YET,
) -> T:
    """Return the first true value of `condition`.

    After `seconds`, raise an AssertionError with the description and the last value. Raise `every`
    if polling puts load on bricks.
    """
    last = ""
    for _ in attempts(seconds, every, POLL_S_MAX):
        try:
            value = condition()
            if value:
                return value
            last = repr(value)
        except not_yet as error:
            last = f"{type(error).__name__}: {error}"
    raise AssertionError(f"not within {seconds:g} s: {what}; last seen: {last[:2000]}")


def wait_for(
    what: str,
    condition: Callable[[], object],
    seconds: float = READY_DEADLINE_S,
    every: float = TIMED_POLL_S,
) -> float:
    """Return the seconds until `condition` was true. Raise NotDone after `seconds`."""
    began = time.monotonic()
    for _ in attempts(seconds, every):
        if condition():
            return time.monotonic() - began
    raise NotDone(f"{what}: not within {seconds:g} s")


def attempts(seconds: float, every: float, every_max: float = 0.0) -> Iterator[None]:
    """Yield at once, and again after each pause, until an attempt has ended after the deadline.

    The pause grows from `every` to `every_max`, as a tenth of the time so far.
    """
    began = time.monotonic()
    while True:
        yield
        waited_s = time.monotonic() - began
        if waited_s >= seconds:
            return
        time.sleep(max(every, min(waited_s / 10, every_max)))


def pause(seconds: float) -> None:
    """Let something run for a while before it is disturbed. Never to wait for a condition."""
    time.sleep(seconds)
