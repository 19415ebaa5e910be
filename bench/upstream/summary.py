"""Counts the results of a run, and compares gd2raft's failures with glusterd's results."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from bench.upstream.attempt import Result

History = Mapping[str, Sequence[Result]]


@dataclass
class Summary:
    """The tests by their last result. `passed_on_rerun` is a part of `passed`."""

    passed: list[str] = field(default_factory=list)
    passed_on_rerun: list[str] = field(default_factory=list)
    known_failures: dict[str, str] = field(default_factory=dict)
    failures_of_both: list[str] = field(default_factory=list)
    unexpected_failures: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    not_run: list[str] = field(default_factory=list)
    commits: dict[str, int] = field(default_factory=dict)

    def __str__(self) -> str:
        reruns, both = len(self.passed_on_rerun), len(self.failures_of_both)
        known, unexpected = len(self.known_failures), len(self.unexpected_failures)
        return (
            f"{len(self.passed) - reruns} passed at the first try and {reruns} on a rerun, "
            f"{known + both + unexpected} failed ({known} known, {both} with glusterd too, "
            f"{unexpected} unexpectedly), {len(self.skipped)} skipped, {len(self.not_run)} not run"
        )


def summarize(
    tests: Sequence[str], history: History, known: Mapping[str, str], of_glusterd: History
) -> Summary:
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
        elif _glusterd_fails_too(last, of_glusterd.get(test, ())):
            summary.failures_of_both.append(test)
        else:
            summary.unexpected_failures.append(test)
    return summary


def _glusterd_fails_too(ours: Result, theirs: Sequence[Result]) -> bool:
    """Return whether glusterd always failed at the same check. Another failure excuses nothing."""
    place = (ours.outcome, ours.line)
    return bool(theirs) and all(
        (each.outcome, each.line) == place and (ours.line or each.ok == ours.ok) for each in theirs
    )


def show(summary: Summary, history: History, of_glusterd: History) -> None:
    def with_glusterd(test: str) -> str:
        theirs = of_glusterd.get(test)
        return f"\n    with glusterd: {theirs[-1]}" if theirs else ""

    sections = {
        "Passed on a rerun": summary.passed_on_rerun,
        "Known failures": [
            f"{t}  {why}{with_glusterd(t)}" for t, why in summary.known_failures.items()
        ],
        "Failed with glusterd too": [str(history[test][-1]) for test in summary.failures_of_both],
        "Unexpected failures": [
            f"{history[t][-1]}{with_glusterd(t)}" for t in summary.unexpected_failures
        ],
    }
    for title, lines in sections.items():
        if lines:
            print(f"\n{title}:", *lines, sep="\n  ")
    commits = (f"{commit} ({count} tests)" for commit, count in summary.commits.items())
    print("\nCommits:", "; ".join(commits))
