"""Runs GlusterFS's own regression tests, unmodified, each in a disposable machine.

SOURCE is a Git checkout of the installed GlusterFS version, because the release archive lacks a
script that one test needs. Nothing is built.
The exit status is 0 if every failure is listed in bench/upstream/known.toml.
"""

from __future__ import annotations

import argparse
import compileall
import json
import os
import re
import shutil
import threading
import tomllib
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import asdict, dataclass, field
from pathlib import Path

from bench.common import arguments, report
from bench.upstream import attempt
from bench.upstream.attempt import Result, Settings

HERE = Path(__file__).parent
RESULTS = "results.jsonl"
TOOLS = {
    "gluster": "glusterfs-server",
    "getfattr": "attr",
    "setfacl": "acl",
    "bc": "bc",
    "killall": "psmisc",
    "netstat": "net-tools",
    "uuidgen": "uuid-runtime",
    "xmllint": "libxml2-utils",
    "json_verify": "yajl-tools",
}
"""The programs that the tests need, with their Debian packages."""

History = Mapping[str, Sequence[Result]]


@dataclass
class Summary:
    """The tests by their last result. `passed_on_rerun` is a part of `passed`."""

    passed: list[str] = field(default_factory=list)
    passed_on_rerun: list[str] = field(default_factory=list)
    known_failures: dict[str, str] = field(default_factory=dict)
    unexpected_failures: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    not_run: list[str] = field(default_factory=list)
    commits: dict[str, int] = field(default_factory=dict)


def main(words: list[str]) -> int:
    asked, tests = parse(words)
    settings = Settings(
        asked.source.resolve(),
        asked.out.resolve(),
        asked.daemon,
        report.commit(),
        asked.limit,
        asked.failures,
    )
    known = known_failures() if asked.daemon == "gd2raft" else {}
    settings.out.mkdir(parents=True, exist_ok=True)
    earlier = read_history(settings)
    history = earlier if asked.resume or asked.summary else defaultdict(list)
    if not asked.summary:
        for package in ("gd2raft", "volgen"):  # A sandbox forgets the bytecode that it compiles.
            compileall.compile_dir(report.ROOT / package, quiet=1)
        tests_by_length = longest_first(tests, earlier)
        for _ in range(1 + asked.reruns):
            due = [t for t in tests_by_length if is_due(history[t], settings, asked.reruns, known)]
            for result in run_all(due, settings, asked.jobs):
                history[result.test].append(result)
                print(result, flush=True)
    summary = summarize(tests, history, known)
    show(summary, history)
    if asked.json:
        print(json.dumps(asdict(summary)))
    return 1 if summary.unexpected_failures or summary.not_run else 0


def parse(words: list[str]) -> tuple[argparse.Namespace, list[str]]:
    parser = argparse.ArgumentParser(prog="bench upstream", description=__doc__)
    add, count = parser.add_argument, arguments.count
    add("source", metavar="SOURCE", type=arguments.directory, help="GlusterFS's unpacked source")
    add("tests", metavar="TEST", nargs="*", help="a test or directory, such as tests/bugs/cli")
    add("--list", type=Path, help="a file with one test per line (default: the published list)")
    add("--daemon", choices=("gd2raft", "glusterd"), default="gd2raft", help="the daemon to test")
    add("--jobs", type=count, default=4, help="tests that run at the same time (default: 4)")
    add("--reruns", type=int, choices=range(4), default=1, help="reruns of a failure (default: 1)")
    add("--limit", type=count, default=600, help="seconds for one test (default: 600)")
    add("--failures", type=count, default=1, help="failed checks that end a test (default: 1)")
    add("--out", type=Path, default=Path("/var/tmp/gd2raft-upstream"), help="results and logs")
    add("--resume", action="store_true", help="keep the passes in --out and run the other tests")
    add("--summary", action="store_true", help="run nothing, and summarize the results in --out")
    arguments.output(parser, docs="")
    asked = parser.parse_intermixed_args(words)
    if not (asked.source / "tests/include.rc").exists():
        parser.error(f"{asked.source} has no tests/include.rc; name GlusterFS's unpacked source")
    if os.geteuid() != 0:
        parser.error("bricks and mounts need root; run this command with sudo")
    path = attempt.ENVIRONMENT["PATH"]
    if missing := [package for tool, package in TOOLS.items() if not shutil.which(tool, path=path)]:
        parser.error(f"the tests need more programs; run `apt-get install {' '.join(missing)}`")
    try:
        listed = asked.list or (None if asked.tests else HERE / "tests.txt")
        return asked, find_tests(asked.source, [*asked.tests, *read_list(listed)])
    except (OSError, ValueError) as error:
        parser.error(str(error))


def read_list(file: Path | None) -> list[str]:
    return re.findall(r"^[^#\s]+", file.read_text(), re.MULTILINE) if file else []


def find_tests(source: Path, names: Iterable[str]) -> list[str]:
    """Return the tests' paths relative to the source. Raises ValueError."""
    source, found = source.resolve(), list[Path]()
    for name in names:
        path = (source / name).resolve()
        is_test = path.is_dir() or (path.is_file() and path.suffix == ".t")
        if not is_test or not path.is_relative_to(source):
            raise ValueError(f"{name} is not a test or a directory of tests in {source}")
        found += sorted(path.rglob("*.t")) if path.is_dir() else [path]
    return list(dict.fromkeys(str(path.relative_to(source)) for path in found))


def known_failures() -> dict[str, str]:
    """Return the reason for each test that is expected to fail."""
    reasons = tomllib.loads((HERE / "known.toml").read_text())
    return {
        test: f"{name}: {why}" for name, tests in reasons.items() for test, why in tests.items()
    }


def read_history(settings: Settings) -> defaultdict[str, list[Result]]:
    history: defaultdict[str, list[Result]] = defaultdict(list)
    file = settings.out / RESULTS
    for line in file.read_text().splitlines() if file.exists() else ():
        if (result := Result(**json.loads(line))).daemon == settings.daemon:
            history[result.test].append(result)
    return history


def longest_first(tests: Sequence[str], earlier: History) -> list[str]:
    """Order the tests by their earlier durations, so that no long one runs alone at the end."""
    return sorted(
        tests, key=lambda test: -max((r.wall_s for r in earlier.get(test, ())), default=0)
    )


def is_due(
    results: Sequence[Result], settings: Settings, reruns: int, known: Mapping[str, str]
) -> bool:
    """Return whether a test must run. A known failure is not repeated with the same commit."""
    if not results:
        return True
    attempts = sum(result.commit == settings.commit for result in results)
    return results[-1].failed and attempts <= (0 if results[-1].test in known else reruns)


def run_all(tests: Sequence[str], settings: Settings, jobs: int) -> Iterable[Result]:
    """Yield each result after saving it, so that an interrupted run can be resumed."""
    stop = threading.Event()
    pool = ThreadPoolExecutor(jobs)
    try:
        for future in as_completed([pool.submit(attempt.run, t, settings, stop) for t in tests]):
            with open(settings.out / RESULTS, "a") as file:
                file.write(json.dumps(asdict(future.result())) + "\n")
            yield future.result()
    finally:
        stop.set()
        pool.shutdown(cancel_futures=True)


def summarize(tests: Sequence[str], history: History, known: Mapping[str, str]) -> Summary:
    summary = Summary()
    for test in tests:
        if not (results := history.get(test)):
            summary.not_run.append(test)
            continue
        last = results[-1]
        summary.commits[last.commit] = summary.commits.get(last.commit, 0) + 1
        if last.outcome == "skipped":
            summary.skipped.append(test)
        elif not last.failed:
            summary.passed.append(test)
            if any(result.failed and result.commit == last.commit for result in results):
                summary.passed_on_rerun.append(test)
        elif test in known:
            summary.known_failures[test] = known[test]
        else:
            summary.unexpected_failures.append(test)
    return summary


def show(summary: Summary, history: History) -> None:
    sections = {
        "Passed on a rerun": summary.passed_on_rerun,
        "Known failures": [f"{test}  {why}" for test, why in summary.known_failures.items()],
        "Unexpected failures": [str(history[test][-1]) for test in summary.unexpected_failures],
    }
    for title, lines in sections.items():
        if lines:
            print(f"\n{title}:", *lines, sep="\n  ")
    failed = len(summary.known_failures) + len(summary.unexpected_failures)
    print(
        f"\n{len(summary.passed)} passed ({len(summary.passed_on_rerun)} on a rerun), {failed} failed "
        f"({len(summary.unexpected_failures)} unexpectedly), {len(summary.skipped)} skipped, "
        f"{len(summary.not_run)} not run"
    )
    print("Commits:", "; ".join(f"{commit} ({n} tests)" for commit, n in summary.commits.items()))
