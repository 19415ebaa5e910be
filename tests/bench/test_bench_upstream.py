"""`bench upstream` counts honestly, and its sandbox keeps a test away from this machine."""

import json
import re
from pathlib import Path

import pytest

from bench.upstream import attempt, run, suites
from bench.upstream.attempt import Result, Settings, Tap
from bench.upstream.summary import summarize

OK = "ok   1 [  1/  2] <  10> 'first'\n"


@pytest.mark.parametrize(
    ("text", "timed_out", "outcome"),
    [
        (f"1..1\n{OK}", False, "passed"),
        (f"1..2\n{OK}", False, "failed"),
        (f"1..2\n{OK}", True, "timeout"),
        (f"1..2\n{OK}not ok   2 [  1/  2] <  11> 'second'\n", True, "failed"),
        ("", False, "failed"),
    ],
)
def test_only_a_test_that_completes_all_its_checks_passes(
    text: str, timed_out: bool, outcome: str
) -> None:
    assert Tap.parse(text).verdict(timed_out=timed_out)[0] == outcome


def results(test: str, *attempts: str) -> list[Result]:
    return [Result(test, one.split()[0], "gd2raft", one.split()[1]) for one in attempts]


def test_a_rerun_is_reported_and_a_fix_is_not_a_rerun() -> None:
    history = {
        "flaky": results("flaky", "failed new", "passed new"),
        "fixed": results("fixed", "failed old", "passed new"),
        "known": results("known", "failed new"),
        "broken": results("broken", "passed old", "timeout new"),
    }
    known = {"known": "why"}
    summary = summarize([*history, "missing"], history, known, {})
    assert (summary.passed, summary.passed_on_rerun) == (["flaky", "fixed"], ["flaky"])
    assert (summary.unexpected_failures, summary.not_run) == (["broken"], ["missing"])
    settings = Settings(Path(), Path(), "gd2raft", "new", 1, 1)
    assert [test for test in history if run.is_due(history[test], settings, 1, known)] == ["broken"]


@pytest.mark.parametrize(
    ("outcome", "line", "excused"),
    [
        ("failed", 20, True),
        ("failed", 10, False),
        ("failed", 30, False),
        ("passed", 0, False),
        ("skipped", 0, False),
    ],
)
def test_a_failure_is_excused_only_if_glusterd_fails_at_the_same_check(
    outcome: str, line: int, excused: bool
) -> None:
    ours = {"a": [Result("a", "failed", "gd2raft", "new", line=20)]}
    theirs = {"a": [Result("a", outcome, "glusterd", "new", line=line)]}
    summary = summarize(["a"], ours, {}, theirs)
    assert (summary.failures_of_both, summary.unexpected_failures) == (
        (["a"], []) if excused else ([], ["a"])
    )


def test_every_known_failure_has_a_reason_and_an_explanation() -> None:
    known = run.known_failures()
    assert len(known) > 20
    assert [test for test, why in known.items() if not re.fullmatch(r"It .+: \w.+\.", why)] == []


def test_each_test_counts_in_one_suite(tmp_path: Path) -> None:
    scripts = {
        "tests/00-geo-rep/a.t": "build_tester a.c",
        "tests/b.t": "TEST setup_lvm 2\nbuild_tester b.c",
        "tests/c.t": "# setup_lvm\nbuild_tester c.c",
        "tests/nfs.t": "build_tester d.c\nTEST mount_nfs",
    }
    (tmp_path / "tests/00-geo-rep").mkdir(parents=True)
    for name, text in scripts.items():
        (tmp_path / name).write_text(text)
    found = [suites.members(tmp_path, suite) for suite in ("georep", "snapshots", "c")]
    assert found == [["tests/00-geo-rep/a.t"], ["tests/b.t"], ["tests/c.t"]]


def test_only_tests_inside_the_source_are_run(tmp_path: Path) -> None:
    (tmp_path / "source").mkdir()
    (tmp_path / "outside.t").touch()
    with pytest.raises(ValueError, match="is not a test"):
        suites.find_tests(tmp_path / "source", ["../outside.t"])


@pytest.mark.real
def test_a_test_runs_against_the_entry_point_in_a_disposable_machine(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    source, trace = tmp_path / "source", f"/etc/{tmp_path.name}"
    files = {
        "extras/glusterd.vol.in": "option working-directory @GLUSTERD_WORKDIR@\n",
        "tests/env.rc.in": "",
        "tests/include.rc": "",
        "tests/own.t": f'echo 1..1; touch {trace}; glusterd && pidof gd2raft && echo "{OK}"',
    }
    for name, text in files.items():
        (source / name).parent.mkdir(parents=True, exist_ok=True)
        (source / name).write_text(text)
    monkeypatch.setattr(run, "TOOLS", {})
    monkeypatch.setattr(attempt, "POLL_S", 0.05)
    assert run.main([str(source), "tests", f"--out={tmp_path}/out", "--json"]) == 0
    assert json.loads(capsys.readouterr().out.splitlines()[-1])["passed"] == ["tests/own.t"]
    assert not Path(trace).exists()
