"""Records what a run has done, and lets it continue after a failure."""

import contextlib
import threading
import time
from collections import Counter
from collections.abc import Iterator

from bench.common.ending import Ended
from bench.integrity.cell import WrongBytes

MESSAGE_CHARS_MAX = 600


class Journal:
    def __init__(self) -> None:
        self.done = Counter[str]()
        self.failed = Counter[str]()
        self.differences: set[str] = set()
        self._lock = threading.Lock()

    @contextlib.contextmanager
    def attempt(self, what: str, quiet: bool = False) -> Iterator[None]:
        """Count the block as done or as failed. Wrong data is also kept in `differences`."""
        began = time.monotonic()
        try:
            yield
        except Ended:
            raise
        except Exception as error:
            with self._lock:
                self.failed[what] += 1
                self.differences.update(error.faults if isinstance(error, WrongBytes) else ())
            note(f"{what} FAILED: {type(error).__name__}: {str(error)[:MESSAGE_CHARS_MAX]}")
        else:
            with self._lock:
                self.done[what] += 1
            if not quiet:
                note(f"{what}: {time.monotonic() - began:.0f} s")


def note(text: str) -> None:
    print(time.strftime("%T", time.gmtime()), text, flush=True)
