"""The pytest plugin behind `--record-to`. It stores every failure, and every long test's outcome.

A long test that has passed or failed at this commit keeps that result, so a run can be resumed.
"""

import datetime
from collections.abc import Generator
from pathlib import Path

import pytest
import tiers

from bench.common.report import commit
from devtools import outcomes

REASON_CHARS_MAX = 300


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--record-to", type=Path, help="store the outcomes in this file")
    parser.addoption("--again", action="store_true", help="repeat long tests that have an outcome")


def pytest_configure(config: pytest.Config) -> None:
    if file := config.getoption("record_to"):
        config.pluginmanager.register(Recorder(file, again=config.getoption("again")))


class Recorder:
    def __init__(self, file: Path, *, again: bool) -> None:
        self._file, self._commit = file.absolute(), commit()
        self._settled: set[pytest.Item] = set()
        self._earlier = {
            each.test: each
            for each in outcomes.read(file)
            if each.commit == self._commit and each.outcome != "skipped" and not again
        }

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        earlier = self._earlier.get(tiers.plain_name(item.nodeid))
        if earlier is None or tiers.tier_of(item) != "long":
            return
        self._settled.add(item)
        if earlier.outcome == "passed":
            pytest.skip("they have passed at this commit (--again repeats them)")
        message = f"it has failed at this commit (--again repeats it): {earlier.reason}"
        pytest.fail(message, pytrace=False)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        is_final = not report.passed or report.when == "teardown"
        is_wanted = report.failed or tiers.tier_of(item) == "long"
        if is_final and is_wanted and item not in self._settled:
            self._settled.add(item)
            reason = call.excinfo.exconly() if call.excinfo else ""
            reason = reason.removeprefix("Skipped: ").replace(f"{item.config.rootpath}/", "")
            attempt = outcomes.Attempt(
                test=tiers.plain_name(item.nodeid),
                outcome=report.outcome,
                reason=" ".join(reason.split())[:REASON_CHARS_MAX],
                commit=self._commit,
                after=outcomes.latest_release(),
                date=datetime.date.today().isoformat(),
            )
            outcomes.append(self._file, attempt)
        return report
