"""Fixtures for pools of real daemons. A failing test shows the logs of all daemons."""

import contextlib
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from _pytest.tmpdir import tmppath_result_key
from kit.machine import USUAL
from kit.pool import OPEN, MakePool, Pool, open_pool


@pytest.fixture
def make_pool(
    tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest
) -> Iterator[MakePool]:
    """Provide `make_pool(size, setting, spare)`, whose daemons are not started yet.

    The daemons stop with the test, and their directories are removed when it has passed. Bricks
    have tens of thousands of directories, which pytest would take minutes to delete at the end. The
    paths of `tmp_path` are too long for sockets.
    """
    directories: list[Path] = []
    with contextlib.ExitStack() as stack:

        def make(size: int, setting: str = USUAL, spare: int = 0) -> Pool:
            directories.append(tmp_path_factory.mktemp("p"))
            return stack.enter_context(open_pool(size, directories[-1], setting, spare))

        yield make
    if request.node.stash.get(tmppath_result_key, {}).get("call"):
        for directory in directories:
            shutil.rmtree(directory, ignore_errors=True)


@pytest.fixture(scope="module")
def pool(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pool]:
    """Three peers in one pool, shared by the tests of a module that clean up after themselves."""
    with open_pool(3, tmp_path_factory.mktemp("p")) as made:
        yield made.start().form()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Iterator[None]:
    report = yield
    if report.failed and call.when != "teardown":
        report.sections += [log for pool in OPEN for log in pool.logs()]
    return report
