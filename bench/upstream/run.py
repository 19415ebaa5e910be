"""Runs GlusterFS's own regression tests, each in a disposable machine.

SOURCE is a Git checkout of the installed GlusterFS version, because the release archive lacks a
script that one test needs. GlusterFS is not built.
A test that fails with gd2raft is then run with glusterd. The exit status is 0 if every failure is
listed in bench/upstream/known.toml, or if glusterd fails at the same check.
"""

import argparse
import compileall
import json
import os
import shutil
import threading
import tomllib
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import asdict, replace
from pathlib import Path

from bench.common import arguments, report
from bench.upstream import attempt, suites
from bench.upstream.attempt import Result, Settings
from bench.upstream.summary import History, Summary, show, summarize

HERE = Path(__file__).parent
RESULTS = "results.jsonl"
TOOLS = {
    "gluster": "glusterfs-server",
    "getfattr": "attr",
    "setfacl": "acl",
    "bc": "bc",
    "gawk": "gawk",
    "killall": "psmisc",
    "netstat": "net-tools",
    "uuidgen": "uuid-runtime",
    "xmllint": "libxml2-utils",
    "json_verify": "yajl-tools",
}
"""The programs that the tests need, with their Debian packages."""
FILES = {
    suites.GEO_REPLICATION: {
        "/usr/sbin/sshd": "openssh-server",
        "/usr/bin/rsync": "rsync",
        "/usr/bin/gcc": "gcc",
    },
    suites.SNAPSHOTS: {"/sbin/mkfs.btrfs": "btrfs-progs", "/sbin/lvcreate": "lvm2"},
    suites.COMPILED: {
        "/usr/bin/gcc": "gcc",
        "/usr/bin/pkg-config": "pkgconf",
        "/usr/include/glusterfs/api/glfs.h": "libglusterfs-dev",
    },
}
"""The files that only one suite needs, with their Debian packages."""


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
    keep, reference = asked.resume or asked.summary, replace(settings, daemon="glusterd")
    history = read_history(settings) if keep else defaultdict(list)
    compares = asked.daemon == "gd2raft"
    of_glusterd = read_history(reference) if keep and compares else defaultdict(list)
    if not asked.summary:
        for package in ("gd2raft", "volgen"):  # A sandbox forgets the bytecode that it compiles.
            compileall.compile_dir(report.ROOT / package, quiet=1)
        tests_by_length = longest_first(tests, read_history(settings))
        for _ in range(1 + asked.reruns):
            due = [t for t in tests_by_length if is_due(history[t], settings, asked.reruns, known)]
            run_all(due, settings, asked.jobs, history)
        if compares and not asked.no_glusterd:
            failed = [t for t in tests_by_length if history[t][-1].failed and not of_glusterd[t]]
            run_all(failed, reference, asked.jobs, of_glusterd)
    summary = summarize(tests, history, known, of_glusterd)
    show(summary, history, of_glusterd)
    by_suite = {}
    for suite in suites.NAMES:
        if own := [test for test in tests if suites.suite_of(settings.source, test) == suite]:
            by_suite[suite] = summarize(own, history, known, of_glusterd)
            print(f"{suite}, {len(own)} tests: {by_suite[suite]}")
    if asked.write_docs:
        write_docs(asked.daemon, by_suite, {t: history[t] for t in tests if t not in known})
    if asked.json:
        print(json.dumps(asdict(summary)))
    return 1 if summary.unexpected_failures or summary.not_run else 0


def write_docs(daemon: str, by_suite: Mapping[str, Summary], history: History) -> None:
    """Publish the totals, and every attempt of each test in `history` that has ever failed."""
    facts = [f"`{suite}` under {daemon}: {summary}." for suite, summary in by_suite.items()]
    commits = sorted({commit for summary in by_suite.values() for commit in summary.commits})
    facts.append(f"The tests last ran at {', '.join(commits)}.")
    rows = [
        [f"`{test}`", ", ".join(f"{each.outcome} at {each.commit}" for each in results)]
        for test, results in sorted(history.items())
        if any(each.failed for each in results)
    ]
    table = report.markdown([["failed test that is not a known difference", "attempts"], *rows])
    report.write_section(
        "upstream", "GlusterFS's own tests", facts, table, repeat="upstream SOURCE"
    )


def parse(words: list[str]) -> tuple[argparse.Namespace, list[str]]:
    parser = argparse.ArgumentParser(prog="bench upstream", description=__doc__)
    add, count = parser.add_argument, arguments.count
    add("source", metavar="SOURCE", type=arguments.directory, help="GlusterFS's unpacked source")
    add("tests", metavar="TEST", nargs="*", help="a test or directory, such as tests/bugs/cli")
    add("--list", type=Path, help="a file with one test per line")
    add("--suite", choices=suites.NAMES, action="append", help="a suite to run (default: all)")
    add("--sample", type=count, help="run only this many tests of each suite")
    add("--no-glusterd", action="store_true", help="do not run the failed tests with glusterd")
    add("--daemon", choices=("gd2raft", "glusterd"), default="gd2raft", help="the daemon to test")
    add("--jobs", type=count, default=4, help="tests that run at the same time (default: 4)")
    add("--reruns", type=int, choices=range(4), default=1, help="reruns of a failure (default: 1)")
    add("--limit", type=count, default=600, help="seconds for one test (default: 600)")
    add("--failures", type=count, default=1, help="failed checks that end a test (default: 1)")
    add("--out", type=Path, default=Path("/var/tmp/gd2raft-upstream"), help="results and logs")
    add("--resume", action="store_true", help="keep the passes in --out and run the other tests")
    add("--summary", action="store_true", help="run nothing, and summarize the results in --out")
    arguments.output(parser)
    asked = parser.parse_intermixed_args(words)
    if not (asked.source / "tests/include.rc").exists():
        parser.error(f"{asked.source} has no tests/include.rc; name GlusterFS's unpacked source")
    if os.geteuid() != 0:
        parser.error("bricks and mounts need root; run this command with sudo")
    try:
        tests = choose_tests(asked)
    except (OSError, ValueError) as error:
        parser.error(str(error))
    if missing := missing_packages({suites.suite_of(asked.source, test) for test in tests}):
        parser.error(f"the tests need more programs; run `apt-get install {' '.join(missing)}`")
    return asked, tests


def choose_tests(asked: argparse.Namespace) -> list[str]:
    names = [*asked.tests, *suites.read_list(asked.list)]
    chosen = asked.suite or (() if asked.tests or asked.list else suites.NAMES)
    if asked.sample and not chosen:
        raise ValueError("--sample applies only to suites; add --suite, or leave out the tests")
    for suite in chosen:
        names += suites.sample(suites.members(asked.source, suite), asked.sample)
    return suites.find_tests(asked.source, names)


def missing_packages(chosen: Iterable[str]) -> list[str]:
    needed = TOOLS | {file: name for suite in chosen for file, name in FILES.get(suite, {}).items()}
    path = attempt.ENVIRONMENT["PATH"]
    return sorted({name for file, name in needed.items() if not shutil.which(file, os.F_OK, path)})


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


def run_all(
    tests: Sequence[str], settings: Settings, jobs: int, history: Mapping[str, list[Result]]
) -> None:
    """Add each result to the history and save it, so that an interrupted run can be resumed."""
    stop = threading.Event()
    pool = ThreadPoolExecutor(jobs)
    try:
        for future in as_completed([pool.submit(attempt.run, t, settings, stop) for t in tests]):
            result = future.result()
            with open(settings.out / RESULTS, "a") as file:
                file.write(json.dumps(asdict(result)) + "\n")
            history[result.test].append(result)
            print(f"{result.daemon:9}{result}", flush=True)
    finally:
        stop.set()
        pool.shutdown(cancel_futures=True)
