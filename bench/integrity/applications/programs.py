"""Starts the applications' programs from a process that has no file of a volume open.

A child of the workload's own process would flush all its files, and block while a brick is down.
"""

import functools
import multiprocessing
import os
import subprocess
from multiprocessing.managers import BaseManager
from typing import cast

TIMEOUT_S = 170.0
ENVIRONMENT = {"PATH": os.defpath, "LC_ALL": "C", "GIT_CONFIG_NOSYSTEM": "1"}


class Failed(Exception):
    """An application reported an error."""


class Programs:
    def run(self, *command: str, user: str | None = None, warnings: bool = False) -> str:
        """Return the output or the warnings of a command, or raise Failed."""
        name = os.path.basename(command[0])
        try:
            done = subprocess.run(
                command,
                capture_output=True,
                errors="replace",
                cwd="/",
                env=ENVIRONMENT,
                user=user,
                timeout=TIMEOUT_S,
            )
        except subprocess.TimeoutExpired:
            raise Failed(f"{name} did not finish within {TIMEOUT_S:.0f} s") from None
        if done.returncode:
            raise Failed(f"{name}: {' '.join((done.stderr + done.stdout).split())[:400]}")
        return done.stderr if warnings else done.stdout


class _Process(BaseManager):
    pass


_Process.register("Programs", Programs)


@functools.cache
def in_own_process() -> Programs:
    """The first call forks, so it must come before any thread starts or any file is opened."""
    process = _Process(ctx=multiprocessing.get_context("fork"))
    process.start()
    return cast(Programs, process.Programs())  # type: ignore[attr-defined]
