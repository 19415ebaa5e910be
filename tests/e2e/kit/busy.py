"""Stands for a program that keeps changing files."""

import contextlib
import threading
from collections.abc import Callable, Iterator


@contextlib.contextmanager
def repeating(step: Callable[[int], object], pause_s: float) -> Iterator[None]:
    """Call `step` with a growing number, as a program would, until the block ends."""
    ending, errors = threading.Event(), []

    def work() -> None:
        number = 0
        try:
            while not ending.wait(pause_s):
                step(number)
                number += 1
        except OSError as error:
            errors.append(error)

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        ending.set()
        thread.join()
    assert not errors
