"""List the changed lines that no fast test executes, and the planted faults that none notices."""

import argparse
import importlib
import subprocess
import sys
from collections import Counter
from functools import partial
from pathlib import Path
from typing import Any

from tests.mutation import changes, runs
from tests.mutation.faults import faults_in, functions_of, plant

ROOT = Path(__file__).resolve().parents[2]
COVERAGE = ROOT / ".dev/coverage.data"
TESTS_MAX = 200
"""A line that more tests execute is judged by those that execute the most of its module."""


def main() -> int:
    options = _options()
    try:
        from coverage import Coverage
    except ImportError:
        sys.exit("this command needs coverage.py; see docs/releasing.md")
    changed = _modules(options)
    if not changed:
        sys.exit("no module has changed; name the modules, or an earlier commit with --since")
    if options.resume and not COVERAGE.exists():
        sys.exit("there is no run to resume; leave out --resume")
    coverage = Coverage(data_file=COVERAGE, include=list(changed))
    # The default core reports a line only once, so only the first test that ran it would judge it.
    coverage.set_option("run:core", "ctrace")
    if not options.resume and not runs.measure(coverage, options.tests):
        sys.exit("the fast tests fail without any fault; fix them first")
    coverage.load()
    for path, lines in changed.items():
        for line in sorted(lines.intersection(coverage.analysis2(path)[3])):
            print(f"{path}:{line}: not executed")
    if options.only == "lines":
        return 0
    tests = coverage.get_data().measured_contexts() - {""}
    runs.import_tests(sorted({test.partition("::")[0] for test in tests}))
    outcomes: Counter[str] = Counter()
    for path, lines in changed.items():
        outcomes += _mutate(path, lines, coverage.get_data(), only_calls=options.only == "calls")
    counts = ", ".join(f"{count} {outcome}" for outcome, count in outcomes.most_common())
    print(f"faults: {counts or 'none'}")
    return 0


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m tests.mutation", description=__doc__)
    parser.add_argument(
        "modules", nargs="*", type=Path, help="examine these files, whether or not they changed"
    )
    parser.add_argument("--since", metavar="COMMIT", help="by default, the latest release")
    parser.add_argument(
        "--only", choices=("lines", "calls"), help="plant no fault, or only delete changed calls"
    )
    parser.add_argument("--tests", nargs="+", default=[], help="by default, all fast tests")
    parser.add_argument("--resume", action="store_true", help="use the last run's coverage")
    options = parser.parse_args()
    for module in options.modules:
        if module.suffix != ".py" or not module.is_file():
            parser.error(f"{module} is not a Python file")
    return options


def _modules(options: argparse.Namespace) -> dict[str, set[int]]:
    """Map the modules to examine to their changed lines. All lines of a named module count."""
    if not options.modules:
        since = options.since or changes.latest_release(ROOT)
        try:
            return changes.changed_lines(ROOT, since)
        except subprocess.CalledProcessError:
            sys.exit(f"cannot compare with {since}; fetch it, or name another commit with --since")
    return {str(file): set(range(file.read_text().count("\n") + 1)) for file in options.modules}


def _mutate(path: str, changed: set[int], data: Any, *, only_calls: bool) -> Counter[str]:
    """Plant each fault of a module that a test executes, and print those that no test notices."""
    file = Path(path).resolve()
    tests_by_line = data.contexts_by_lineno(str(file))
    executed = Counter(test for tests in tests_by_line.values() for test in tests)
    if executed:
        importlib.import_module(_module_name(file))
    functions = functions_of(file)
    outcomes: Counter[str] = Counter()
    for fault in faults_in(file.read_text()):
        if only_calls and not (fault.is_deleted_call and fault.line in changed):
            continue
        tests = sorted(filter(None, tests_by_line.get(fault.line, ())))
        if not tests:
            outcomes["not executed"] += 1
            continue
        closest = sorted(tests, key=executed.__getitem__, reverse=True)[:TESTS_MAX]
        noticed = runs.is_noticed(partial(plant, file, fault, functions), closest)
        outcome = {True: "noticed", False: "survived", None: "not judged"}[noticed]
        outcomes[outcome] += 1
        if not noticed:
            print(f"{path}:{fault.line}: {outcome}: {fault.text}", flush=True)
    return outcomes


def _module_name(file: Path) -> str:
    package = next(each for each in changes.SOURCES if file.is_relative_to(ROOT / each))
    parts = file.relative_to((ROOT / package).parent).with_suffix("").parts
    return ".".join(parts).removesuffix(".__init__")


if __name__ == "__main__":
    sys.exit(main())
