"""Runs the fast tests in forks of this process, to measure their coverage or to judge a fault."""

import contextlib
import os
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import pytest

from gd2raft.daemon.registry import registry

OPTIONS = ("-m", "fast", "--tier=first", "-p", "no:cacheprovider", "--tb=line")
NOT_PLANTED = 100
TEST_S = 60
"""A test that takes this long hangs because of the fault, which counts as noticing it."""


def in_fork(work: Callable[[], int], *, quiet: bool) -> int:
    """Return the exit status of `work`, and kill whatever it has left running."""
    sys.stdout.flush()
    if not (pid := os.fork()):
        status = 1
        try:
            os.setsid()
            if quiet:
                _silence()
            status = work()
            sys.stdout.flush()
        finally:
            os._exit(status)
    try:
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(pid, signal.SIGKILL)


def _silence() -> None:
    nowhere = os.open(os.devnull, os.O_WRONLY)
    os.dup2(nowhere, 1)
    os.dup2(nowhere, 2)


def measure(coverage: Any, tests: Sequence[str]) -> bool:
    """Record which test executes which line, and return whether all tests passed."""

    class NamesTests:
        @pytest.hookimpl(wrapper=True)
        def pytest_runtest_protocol(self, item: pytest.Item) -> Iterator[None]:
            coverage.switch_context(item.nodeid)
            return (yield)

    def work() -> int:
        coverage.erase()
        coverage.start()
        status = pytest.main([*OPTIONS, *tests], [NamesTests()])
        coverage.stop()
        coverage.save()
        return status

    return in_fork(work, quiet=False) == 0


def import_tests(files: Sequence[str]) -> None:
    """Import the tests and the code under test once, so that each fork starts quickly."""
    with open(os.devnull, "w") as nowhere, contextlib.redirect_stdout(nowhere):
        pytest.main([*OPTIONS, "--collect-only", *files])
    registry()  # This imports all features.


def is_noticed(plant: Callable[[], None], tests: Sequence[str]) -> bool | None:
    """Return whether one of the tests fails with the fault, or None if it could not be judged."""

    def work() -> int:
        try:
            plant()
        except ValueError:
            return NOT_PLANTED
        limit = (f"--timeout={TEST_S}", "--timeout-method=thread")
        return pytest.main([*OPTIONS, "--exitfirst", f"--basetemp={scratch}/t", *limit, *tests])

    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as scratch:
        status = in_fork(work, quiet=True)
    return {pytest.ExitCode.OK: False, pytest.ExitCode.TESTS_FAILED: True}.get(status)
