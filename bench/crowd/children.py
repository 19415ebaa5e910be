"""Keeps a daemon's real-time priority from the programs that it starts.

SCHED_RESET_ON_FORK cannot do this, because it also applies to new threads. A starved thread that
holds the interpreter's lock makes the daemon's other threads poll for it. With hundreds of daemons,
that polling takes all processors, and the machine never recovers.
"""

from __future__ import annotations

import os
import subprocess
from collections.abc import Sequence
from typing import Any

ORDINARY = ("/usr/bin/chrt", "--other", "0")


def start_at_ordinary_priority() -> None:
    """Patch the two functions with which the daemon starts programs."""
    spawn, popen = os.posix_spawn, subprocess.Popen.__init__

    def spawn_through_chrt(_path: str, words: Sequence[str], *more: Any, **options: Any) -> int:
        return spawn(ORDINARY[0], [*ORDINARY, *words], *more, **options)

    def popen_through_chrt(process: Any, words: Sequence[str], **options: Any) -> None:
        options["close_fds"] = True  # Otherwise Popen may call posix_spawn.
        popen(process, [*ORDINARY, *words], **options)

    os.posix_spawn = spawn_through_chrt  # type: ignore[assignment]
    subprocess.Popen.__init__ = popen_through_chrt  # type: ignore[method-assign,assignment]
