"""`-n N`: tests are collected once, and run by N forks of the process that has collected them.

Importing and collecting 6,000 tests takes ten seconds of CPU, which workers that are started as
programs, like those of pytest-xdist, would each spend again. A worker that is free takes the next
group of tests (`in_groups`) and sends its reports to the first process, which prints them.

    python -m pytest -p no:xdist -p tests.workers -n 4

So all workers share what a test module makes when it is imported: what has to be a test's own (a
port, a folder, a thread) is made by the test or by a fixture.
"""

from __future__ import annotations

import contextlib
import io
import os
import random
import signal
import tempfile
import traceback
import warnings
from collections import deque
from dataclasses import dataclass, field
from multiprocessing.connection import Connection, Pipe, wait
from typing import Any, NoReturn

import pytest

Group = list[pytest.Item]


def pytest_addoption(parser: pytest.Parser) -> None:
    # `addoption` keeps small letters for pytest itself
    parser.getgroup("general")._addoption(
        "-n", dest="workers", type=int, default=0, help="processes that run tests; 0: this one"
    )


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session: pytest.Session) -> bool | None:
    option = session.config.option
    if option.workers < 1 or option.collectonly or option.usepdb or session.testsfailed:
        return None
    Dispatcher(session).run(option.workers)
    if session.shouldfail:
        raise session.Failed(session.shouldfail)
    return True


# ---- the order


def in_groups(items: list[pytest.Item], usual_deadline_s: float) -> list[Group]:
    """A group is a file, so that its fixtures and caches are made once, or one real test that
    shares nothing.

    Most real tests wait, while long and fast ones compute: mixed evenly, they leave no core idle
    and don't starve each other. Only fast ones are left at the end.
    """
    groups: dict[object, Group] = {}
    for item in items:
        alone = item.get_closest_marker("real") and not _shares_a_fixture(item)
        groups.setdefault(item.nodeid if alone else item.path, []).append(item)
    long, other, fast = [], [], []
    for group in random.Random(0).sample(list(groups.values()), len(groups)):
        real = sum(item.get_closest_marker("real") is not None for item in group)
        if real > 1 or _deadline_s(group) > usual_deadline_s:
            long.append(group)
        elif all(item.get_closest_marker("fast") for item in group):
            fast.append(group)
        else:
            other.append(group)
    long.sort(key=_deadline_s, reverse=True)
    places = [
        (begin + (end - begin) * number / len(kind), group)
        for kind, begin, end in ((long, 0.0, 0.55), (other, 0.0, 0.8), (fast, 0.7, 1.0))
        for number, group in enumerate(kind)
    ]
    return [group for _, group in sorted(places, key=lambda place: place[0])]


def _shares_a_fixture(item: pytest.Item) -> bool:
    """One of ours, which have a `baseid`; not one of pytest's own."""
    fixtures = item._fixtureinfo.name2fixturedefs.values()  # type: ignore[attr-defined]
    return any(found[-1].scope != "function" and found[-1].baseid for found in fixtures)


def _deadline_s(group: Group) -> float:
    """The longest that one of its tests has of its own, else 0."""
    markers = (item.get_closest_marker("timeout") for item in group)
    return max((float(marker.args[0]) for marker in markers if marker and marker.args), default=0.0)


# ---- the first process


@dataclass
class Worker:
    """`left`: the tests that it was given and has not finished; it runs the first."""

    pid: int
    left: Group = field(default_factory=list)


class Dispatcher:
    """Hands out groups. Every test gets a report, also one whose worker dies."""

    def __init__(self, session: pytest.Session) -> None:
        self._session = session
        self._hook = session.config.hook
        self._groups = deque(in_groups(session.items, float(session.config.getini("timeout") or 0)))
        self._workers: dict[Connection, Worker] = {}

    def run(self, count: int) -> None:
        try:
            while self._groups and len(self._workers) < count:
                self._start_worker()
            while self._workers:
                for connection in wait(list(self._workers)):
                    self._receive(connection)
        finally:  # Ctrl-C: they end what they have started
            for connection, worker in self._workers.items():
                connection.close()
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(worker.pid, signal.SIGINT)
            for worker in self._workers.values():
                os.waitpid(worker.pid, 0)

    def _start_worker(self) -> None:
        folder = self._session.config._tmp_path_factory.mktemp("w")
        ours, theirs = Pipe()
        if not (pid := os.fork()):
            for connection in (ours, *self._workers):
                connection.close()
            self._session.config._tmp_path_factory._basetemp = folder
            work(self._session, theirs)
        theirs.close()
        self._workers[ours] = Worker(pid)
        self._hand_out(ours)

    def _hand_out(self, connection: Connection) -> None:
        """No tests tell it to end."""
        group = self._groups.popleft() if self._groups and not self._session.shouldfail else []
        self._workers[connection].left = group
        with contextlib.suppress(ConnectionError):  # `_receive` finds that it has died
            connection.send([item.nodeid for item in group])

    def _receive(self, connection: Connection) -> None:
        try:
            kind, data = connection.recv()
        except (EOFError, ConnectionError):
            self._ended(connection)
            return
        left = self._workers[connection].left
        if kind == "report":
            config = self._session.config
            report = self._hook.pytest_report_from_serializable(config=config, data=data)
            self._hook.pytest_runtest_logreport(report=report)
        elif kind == "warning":
            self._hook.pytest_warning_recorded.call_historic(kwargs=data)
        elif kind == "finished":
            item = left.pop(0)
            self._hook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
        elif kind == "free":
            self._hand_out(connection)

    def _ended(self, connection: Connection) -> None:
        worker = self._workers.pop(connection)
        connection.close()
        code = os.waitstatus_to_exitcode(os.waitpid(worker.pid, 0)[1])
        if worker.left:
            item, *rest = worker.left
            why = f"its worker ended with {code}"
            report = pytest.TestReport(item.nodeid, item.location, {}, "failed", why, "call")
            self._hook.pytest_runtest_logreport(report=report)
            if rest:
                self._groups.appendleft(rest)
            if self._groups:
                self._start_worker()
        elif code:
            self._session.shouldfail = f"a worker ended with {code} after its last test"


# ---- a worker


def work(session: pytest.Session, connection: Connection) -> NoReturn:
    code = 1
    try:
        # Linux shares the CPU among sessions (autogroup, sched(7)), and every daemon and brick is
        # one: all workers together would get as much as a single brick.
        os.setsid()
        _own_output(session.config)
        session.config.pluginmanager.register(Sender(session.config, connection))
        try:
            _run_groups(session, connection)
        finally:
            session._setupstate.teardown_exact(None)
        code = 0
    except (KeyboardInterrupt, EOFError, ConnectionError):
        pass  # the first process tells it, or is gone
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(code)


def _run_groups(session: pytest.Session, connection: Connection) -> None:
    by_id = {item.nodeid: item for item in session.items}
    while group := [by_id[nodeid] for nodeid in connection.recv()]:
        # after the last of a group, only fixtures of the session stay
        for item, following in zip(group, [*group[1:], session], strict=True):
            session.config.hook.pytest_runtest_protocol(item=item, nextitem=following)
            connection.send(("finished", None))
            if session.shouldfail:
                break
        connection.send(("free", None))


def _own_output(config: pytest.Config) -> None:
    """It captures into files of its own, and prints no progress."""
    capturing = config.pluginmanager.getplugin("capturemanager")._global_capturing
    if config.option.capture == "fd":
        for capture in (capturing.out, capturing.err):
            with tempfile.TemporaryFile() as own:
                os.dup2(own.fileno(), capture.tmpfile.fileno(), inheritable=False)
    config.get_terminal_writer()._file = io.StringIO()


class Sender:
    """The plugin of a worker that passes on what its tests report."""

    def __init__(self, config: pytest.Config, connection: Connection) -> None:
        self._config = config
        self._connection = connection

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        data = self._config.hook.pytest_report_to_serializable(config=self._config, report=report)
        self._connection.send(("report", data))

    def pytest_warning_recorded(self, warning_message: Any, when: str, nodeid: str) -> None:
        if when != "runtest":  # the first process has those of the collection
            return
        said = warning_message
        text = f"{said.category.__name__}: {said.message}"  # not every warning can be pickled
        plain = warnings.WarningMessage(text, Warning, said.filename, said.lineno)
        told = {"warning_message": plain, "when": when, "nodeid": nodeid, "location": None}
        self._connection.send(("warning", told))
