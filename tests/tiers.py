"""The pytest plugin that gives every test one of three tiers and selects the tests of a run.

    long     The test is marked `long`.
    system   The test is marked `system`, or it is marked `real` and not `first`.
    first    All other tests.

Without arguments, a run covers one tier. With files or directories, it covers their first and
system tests. A long test runs when it is named, or when GD2_LONG is set.
"""

import os
import re
from collections import Counter
from pathlib import Path

import pytest

TIERS = ("first", "system", "long")
MARKS_OF_FILE = re.compile(r"^pytestmark = (\[[^]]*\]|.*)", re.MULTILINE)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=TIERS[:2], help="run only the tests of this tier")


def plain_name(nodeid: str) -> str:
    """Return the name by which a test can be run again."""
    # conftest.py appends "@DIRECTORY.FILE" or "@busy" to the tests that must share a worker. If a
    # test has parameters, pytest adds a second closing bracket after that.
    return re.sub(r"@(\w+\.\w+|busy)\]?$", "", nodeid)


def tier_of(item: pytest.Item) -> str:
    """Return the tier of a test. Raises UsageError if its marks contradict each other."""
    marks = {mark.name for mark in item.iter_markers()}
    if "first" in marks and marks & {"system", "long"}:
        raise pytest.UsageError(f"{item.nodeid} is marked for two tiers. Remove one of the marks.")
    if "long" in marks:
        return "long"
    return "system" if "system" in marks or ("real" in marks and "first" not in marks) else "first"


def wanted_tiers(config: pytest.Config) -> tuple[str, ...]:
    if config.getoption("tier"):
        return (config.getoption("tier"),)
    if os.environ.get("GD2_LONG"):
        return TIERS
    return TIERS[:2] if config.args_source is config.ArgsSource.ARGS else TIERS[:1]


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare the first tier from compiling and importing a file that is marked for a later one."""
    if wanted_tiers(config) != TIERS[:1] or not collection_path.match("test_*.py"):
        return None
    marks = MARKS_OF_FILE.search(source := collection_path.read_text())
    if marks and re.search(r"mark\.(real|system|long)\b", marks[1]) and "mark.first" not in source:
        return True
    return None


def named_tests(config: pytest.Config, items: list[pytest.Item]) -> set[pytest.Item]:
    """Return the tests that are named as FILE::TEST, or by a file that has only long tests."""
    named: set[pytest.Item] = set()
    for argument in config.args:
        file, _, test = argument.partition("::")
        path = (config.invocation_params.dir / file).resolve()
        found = [item for item in items if item.path == path]
        if test:
            name = re.compile(rf"{re.escape(test)}($|\[|::)")
            named.update(item for item in found if name.match(item.nodeid.partition("::")[2]))
        elif all(tier_of(item) == "long" for item in found):
            named.update(found)
    return named


def select(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Mark each test with its tier, so that `-m` can use it, and remove those of other tiers."""
    wanted, named = wanted_tiers(config), named_tests(config, items)
    chosen, others = [], []
    for item in items:
        if "make_pool" in getattr(item, "fixturenames", ()):
            item.add_marker("real")
        tier = tier_of(item)
        item.add_marker(tier)
        (chosen if tier in wanted or item in named else others).append(item)
    config.hook.pytest_deselected(items=others)
    items[:] = chosen


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    stats = terminalreporter.stats
    reasons = Counter(
        report.longrepr[2].removeprefix("Skipped: ") for report in stats.get("skipped", [])
    )
    if reasons:
        listed = "; ".join(f"{count} because {reason}" for reason, count in reasons.most_common())
        terminalreporter.write_line(f"Skipped tests: {listed}.")
