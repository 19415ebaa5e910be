"""Waits for a condition, with a deadline. This is the only module of these tests that sleeps."""

import http.client
import time
from collections.abc import Callable

DEADLINE_S = 40.0
"""Generous: machines of CI are slow and shared. No test measures time with it."""
POLL_S = 0.1
POLL_S_MAX = 0.25
"""A long wait polls after a tenth of the time so far, because each poll loads the daemons."""
NOT_YET = (OSError, http.client.HTTPException, LookupError, ValueError, AssertionError)
"""The exceptions that a condition may raise while it is not true yet."""


def until[T](
    condition: Callable[[], T], what: str, seconds: float = DEADLINE_S, *, every: float = POLL_S
) -> T:
    """Return the first true value of `condition`.

    After `seconds`, raise an AssertionError with the description and the last value. Raise `every`
    if polling puts load on bricks.
    """
    began = time.monotonic()
    while True:
        try:
            value = condition()
            if value:
                return value
            last = repr(value)
        except NOT_YET as error:
            last = f"{type(error).__name__}: {error}"
        if (waited_s := time.monotonic() - began) >= seconds:
            raise AssertionError(f"not within {seconds:g} s: {what}; last seen: {last[:2000]}")
        time.sleep(max(every, min(waited_s / 10, POLL_S_MAX)))


def pause(seconds: float) -> None:
    """Let something run for a while before it is disturbed. Never to wait for a condition."""
    time.sleep(seconds)
