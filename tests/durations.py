"""The pytest plugin behind `--store-durations`. conftest.py starts the slowest tests first.

A duration includes the test's set-up and teardown. The first test of a shared pool pays for it.
"""

import json
from collections import defaultdict
from pathlib import Path

import pytest
import tiers

FILE = "bench/results/test-durations.json"
FIRST_TIER_S_MIN = 0.5
"""Faster tests of the first tier are not stored. There are ten thousand of them."""
SHARE_OF_TIMEOUT = 0.1
"""A test of a later tier that has no stored duration is assumed to need this much of its timeout."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--store-durations", action="store_true", help=f"store each passed test's time in {FILE}"
    )


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("store_durations") and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Stopwatch(config.rootpath))


def read(root: Path) -> dict[str, float]:
    """Return the stored seconds by the name of the test."""
    file = root / FILE
    return json.loads(file.read_text()) if file.exists() else {}


def expected_s(item: pytest.Item, stored: dict[str, float]) -> float:
    name = tiers.plain_name(item.nodeid)
    if name in stored:
        return stored[name]
    if tiers.tier_of(item) == "first":
        return 0.0
    marker = item.get_closest_marker("timeout")
    timeout_s = marker.args[0] if marker and marker.args else item.config.getini("timeout")
    return float(timeout_s) * SHARE_OF_TIMEOUT


class Stopwatch:
    """Updates the durations of the tests that pass, and keeps those of all other tests."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._seconds: defaultdict[str, float] = defaultdict(float)
        self._of_first_tier: set[str] = set()
        self._incomplete: set[str] = set()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        name = tiers.plain_name(report.nodeid)
        self._seconds[name] += report.duration
        if "first" in report.keywords:
            self._of_first_tier.add(name)
        if not report.passed:
            self._incomplete.add(name)

    def pytest_sessionfinish(self) -> None:
        stored = {name: value for name, value in read(self._root).items() if self._exists(name)}
        for name, seconds in self._seconds.items():
            if name in self._incomplete:
                continue
            if name in self._of_first_tier and seconds < FIRST_TIER_S_MIN:
                stored.pop(name, None)
            else:
                stored[name] = round(seconds, 1)
        (self._root / FILE).write_text(json.dumps(stored, indent=0, sort_keys=True) + "\n")

    def _exists(self, name: str) -> bool:
        """Return whether the file still has the test, or the class that provides it."""
        path, test, *_ = name.partition("[")[0].split("::")
        file = self._root / path
        return file.exists() and test in file.read_text()
