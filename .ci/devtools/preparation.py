"""Installs what a command lacks, under a lock on the checkout."""

from __future__ import annotations

import fcntl
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager

from devtools.base import (
    TOOLS,
    VENV,
    Stop,
    say,
)
from devtools.debian_packages import (
    apt_install,
    may_install,
    missing_packages,
)
from devtools.needs import (
    EVERYTHING,
    Needs,
)
from devtools.python_packages import (
    compile_sources,
    ensure_python_packages,
    ensure_zcbor,
)

SETUP_WAIT_S = 900.0  # for another ./dev that is setting up the same checkout


@contextmanager
def one_at_a_time() -> Iterator[None]:
    """Hold the setup lock, so that only one ./dev sets up this checkout at a time."""
    try:
        TOOLS.mkdir(exist_ok=True)
        lock = (TOOLS / "setup.lock").open("w")
    except PermissionError as error:
        raise Stop(
            f"{error.filename} can't be written: this checkout was set up by another user. Use your own checkout, or run ./dev as that user."
        ) from error
    with lock as file:
        deadline, told = time.monotonic() + SETUP_WAIT_S, False
        while True:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() > deadline:
                    raise Stop(
                        f"another ./dev has been setting up for {SETUP_WAIT_S:g} s. Check whether it is stuck."
                    ) from None
                if not told:
                    say("another ./dev is setting up, waiting for it")
                told = True
                time.sleep(0.1)
        yield


def check_python() -> None:
    if sys.hexversion < 0x030B0000:
        raise Stop(
            f"./dev needs Python 3.11 or later to start, and {sys.executable} is {sys.version.split()[0]}"
        )


def set_up(needs: Needs, *, required: bool = False) -> None:
    """Install what is missing.

    Only root can install Debian packages. For other users, missing ones are an error if they are
    `required`. Otherwise the tests that need them are skipped.
    """
    check_python()
    with one_at_a_time():
        if (packages := missing_packages(needs)) and may_install():
            apt_install(packages)
        elif packages and required:
            raise Stop(f"packages are missing: as root, apt-get install {' '.join(packages)}")
        ensure_python_packages(VENV, needs.extra)
        if needs is EVERYTHING:
            ensure_zcbor()
        compile_sources()
