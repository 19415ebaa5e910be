"""The stored outcomes of the long tests.

The file has one line of JSON for each attempt. It is only appended to.
"""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from devtools.base import PYTHON, ROOT, Stop, environment

LONG_TESTS = ROOT / "bench/results/long-tests.jsonl"


class Attempt(NamedTuple):
    """`outcome` is passed, failed or skipped. `after` is the latest release at that time."""

    test: str
    outcome: str
    reason: str
    commit: str
    after: str
    date: str


def latest_release() -> str:
    names = (path.parent.name for path in ROOT.glob("tests/released/*.*/commit"))
    return max(names, key=lambda name: [int(part) for part in name.split(".")], default="")


def read(file: Path) -> list[Attempt]:
    lines = file.read_text().splitlines() if file.exists() else []
    return [Attempt(**json.loads(line)) for line in lines]


def append(file: Path, attempt: Attempt) -> None:
    with file.open("a") as output:
        output.write(json.dumps(attempt._asdict()) + "\n")


def long_tests() -> list[str]:
    """Return the names of all long tests."""
    collect = [str(PYTHON), "-m", "pytest", "--collect-only", "-m", "long"]
    variables = {**environment(), "GD2_LONG": "1"}
    done = subprocess.run(collect, cwd=ROOT, env=variables, capture_output=True, text=True)
    if done.returncode:
        raise Stop("the long tests cannot be listed; ./dev test --long --collect-only shows why")
    return [line for line in done.stdout.splitlines() if line.startswith("tests/") and "::" in line]


def open_points(long_tests: Iterable[str]) -> Iterator[str]:
    """Yield a line for each test that a maintainer must look at before a release."""
    release = latest_release()
    attempts = [each for each in read(LONG_TESTS) if each.after == release]
    for test in long_tests:
        # Some stored names end in that of the test's group.
        own = [each for each in attempts if each.test.removesuffix("@busy") == test]
        # A machine that cannot run a test says nothing about the result of one that can.
        own = [each for each in own if each.outcome != "skipped"] or own
        if not own:
            yield f"not run since {release}: {test}"
        elif own[-1].outcome != "passed":
            yield f"{own[-1].outcome} at {own[-1].commit}: {test} ({own[-1].reason})"
