"""Show on stderr that a command is still working: the elapsed time, or a progress bar."""

import contextlib
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator

from gd2cli.problems import clean

FIRST_S, EVERY_S = 1.5, 1.0
LINE_EVERY_S = 10.0
WIDTH = 20


@contextlib.contextmanager
def progress(what: str, *, quiet: bool = False) -> Iterator[Callable[[str], None]]:
    """Show the elapsed time on a terminal while the block runs. `what` is the command's name.

    The block gets a function that replaces the time with a Bar and a text.
    """
    done = threading.Event()
    thread = threading.Thread(target=_show, args=(what, done), daemon=True)
    if sys.stderr is not None and sys.stderr.isatty():
        thread.start()

    def stop_clock() -> None:
        done.set()
        if thread.is_alive():
            thread.join(1.0)

    def show(text: str) -> None:
        stop_clock()
        bar.show(text, None)

    with Bar(quiet=quiet) as bar:
        try:
            yield show
        finally:
            stop_clock()


def _show(what: str, done: threading.Event) -> None:
    began = time.monotonic()
    if done.wait(FIRST_S):
        return
    with contextlib.suppress(OSError, ValueError):
        while True:
            print(
                f"\r{what}: {time.monotonic() - began:.0f} s ...",
                end="",
                file=sys.stderr,
                flush=True,
            )
            if done.wait(EVERY_S):
                break
        print("\r\x1b[K", end="", file=sys.stderr, flush=True)


class Bar:
    """A progress bar on stderr.

    Without a terminal, a changed text is printed as a line at most every LINE_EVERY_S, so that a
    log shows the progress. With `quiet`, nothing is printed in that case.
    """

    def __init__(self, *, quiet: bool = False) -> None:
        self._terminal = sys.stderr is not None and sys.stderr.isatty()
        self._quiet = quiet or sys.stderr is None
        self._steps = 0
        self._line, self._line_at = "", time.monotonic()

    def __enter__(self) -> Bar:
        return self

    def __exit__(self, *_: object) -> None:
        if self._terminal and self._steps:
            print("\r\x1b[K", end="", file=sys.stderr, flush=True)

    def show(self, text: str, fraction: float | None) -> None:
        """Show the current state. `fraction` is from 0 to 1, or None if it is unknown."""
        self._steps += 1
        if self._terminal:
            line = f"{bar_text(fraction, self._steps)} {clean(text)}"
            columns = os.get_terminal_size(sys.stderr.fileno()).columns or 80
            print(f"\r{line[: columns - 1]}\x1b[K", end="", file=sys.stderr, flush=True)
        elif (
            not self._quiet
            and text != self._line
            and time.monotonic() > self._line_at + LINE_EVERY_S
        ):
            self._line, self._line_at = text, time.monotonic()
            print(clean(text), file=sys.stderr, flush=True)


def bar_text(fraction: float | None, step: int) -> str:
    """Draw the bar. For an unknown fraction, a marker moves with each step.

    >>> bar_text(0.5, 0), bar_text(None, 2)
    ('[##########----------]  50%', '[--###---------------]')
    """
    if fraction is None:
        return f"[{('-' * (step % (WIDTH - 2)) + '###').ljust(WIDTH, '-')}]"
    return f"[{('#' * int(fraction * WIDTH)).ljust(WIDTH, '-')}] {fraction:4.0%}"
