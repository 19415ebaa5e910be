"""The published results follow from the stored attempts, and hide no failure."""

import argparse
import json
import subprocess
from pathlib import Path
from typing import Any

import pytest

from bench import __main__ as entry
from bench import publish
from bench.common import arguments, records, report
from bench.integrity import limits, results, run
from bench.integrity.versus import records as versus
from bench.repair import results as repairs
from bench.rig import theirs
from bench.rig.waiting import NotDone

pytestmark = pytest.mark.fast


@pytest.fixture
def page(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(report, "PAGE", tmp_path / "RESULTS.md")
    monkeypatch.setattr(report, "RESULTS", tmp_path)
    return report.PAGE


def cell(name: str, outcome: str, commit: str = "abc", **more: Any) -> results.Attempt:
    operation, kind = name.split("/")
    return results.Attempt(
        commit=commit, seed=7, operation=operation, volume_type=kind, outcome=outcome, **more
    )


def test_every_published_section_follows_from_its_records() -> None:
    assert publish.differing() == [], "never edit a section; run `./dev bench publish`"


def test_an_edited_or_invented_section_is_noticed(page: Path) -> None:
    records.append(records.published("integrity"), [cell("grow/arbiter", "FAILED")])
    publish.write()
    assert publish.differing() == []
    page.write_text(page.read_text().replace("| 0/1 |", "| 1/1 |"))
    report.replace_section(page, "invented", "It is fast.")
    assert publish.differing() == ["integrity", "invented"]


def test_a_run_that_breaks_off_is_counted_and_a_wrong_argument_is_not(page: Path) -> None:
    def benchmark(seed: str) -> int:
        arguments.seed(parser := argparse.ArgumentParser(), "")
        if parser.parse_args(["--seed", seed]).seed == 1:
            raise NotDone("it hung")
        report.write_section("speed", "Speed", [], "3 ms")
        return 0

    with pytest.raises(NotDone):
        publish.record("speed", [], lambda: benchmark("1"))
    with pytest.raises(SystemExit):
        publish.record("speed", [], lambda: benchmark("x"))
    assert publish.record("speed", [], lambda: benchmark("2")) == 0
    stored = records.load(records.published("speed.runs"), publish.Run)
    assert [(each.seed, each.failed) for each in stored] == [(1, True), (2, False)]
    assert "without a failure: 1 of 2." in page.read_text() and publish.differing() == []


def test_a_repeated_cell_hides_neither_its_failure_nor_the_rest_of_its_row() -> None:
    first = [cell("grow/distribute", "FAILED", reason="'f' is missing")]
    first += [cell("grow/distribute", "ok"), cell("grow/replica2", "ok")]
    text = results.section(first)
    assert "| grow | 2/3 | - |" in text and "'f' is missing" in text
    theirs = cell("grow/replica2", "FAILED", "def", against="glusterd")
    text = results.section([*first, cell("grow/distribute", "ok", "def"), theirs])
    assert "| grow | 2/2 | 1/2 |" in text
    assert "Earlier commits ran 1 cells in 2 attempts, of which 1 failed" in text
    assert "Under glusterd" in text and "'f' is missing" not in text


def test_a_comparison_shows_the_latest_run_of_each_cell_and_counts_the_others() -> None:
    def pair(commit: str, fault: str, harm: dict[str, int]) -> list[versus.Attempt]:
        same: Any = {"commit": commit, "seed": 1, "fault": fault, "volume_type": "t", "harm": harm}
        return [versus.Attempt(**same, daemon=name) for name in (versus.GD2RAFT, versus.GLUSTERD)]

    bad = {versus.SPOILED: 1}
    runs = [("abc", "cut", bad), ("abc", "heal", bad), ("def", "cut", {}), ("1.0.0", "cut", bad)]
    text = versus.section([attempt for each in runs for attempt in pair(*each)])
    assert "| cut | same |" in text and "| heal | FAILED |" in text and "| cut | FAIL" not in text
    assert "2 cells in 4 attempts. Worse or failed: 2 (cut/t)." in text


def test_a_result_names_its_limits_and_options() -> None:
    log = "peer3: gd2 -y volume set replica2 group virt: exit 0\n"
    log += (
        "peer3: gd2 -y volume set replica2x3 a b: exit 0\npeer3: gd2 volume set all c d: exit 1\n"
    )
    options = run.options_set(log, "replica2")
    assert options == ["group virt"]
    excused = cell("grow/replica2", "limit", reason=limits.REPEATED_APPEND.reason, options=options)
    text = results.section([excused, cell("grow/arbiter", "ok")])
    assert "moves the file (1 of the attempts)." in text
    assert "Of the 2 attempts, the benchmark set `group virt` in 1." in text


@pytest.mark.root
def test_a_resumed_run_does_not_repeat_a_failed_cell(
    page: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signal.signal", lambda *_: None)
    monkeypatch.setattr("bench.rig.namespaces.why_not", lambda: "")  # The first tier has no `ip`.
    stored = cell("grow/arbiter", "FAILED", report.commit(), glusterfs=theirs.version())
    records.append(records.published("integrity"), [stored])
    assert entry.main(["integrity", "grow/arbiter", "--seed", "7", "--write-docs", "--json"]) == 1
    assert json.loads(capsys.readouterr().out.splitlines()[-1])["attempts"] == 1
    assert "| grow | 0/1 |" in page.read_text()


def test_a_repeated_round_of_repairs_keeps_its_failure() -> None:
    same: Any = {"commit": "abc", "arguments": "", "number": 4, "layout": "arbiter"}
    bad = repairs.Attempt(**same, counts=["worse"], complaints={"worse": ["f is lost"]})
    text = repairs.section([bad, repairs.Attempt(**same, counts=["repaired"])])
    assert "1 of 2 attempts passed" in text and "Round 4 (arbiter) is `worse`: `f is lost`" in text


def test_a_short_run_of_repairs_does_not_replace_the_latest_full_one() -> None:
    text = repairs.section(
        [
            repairs.Attempt(commit=commit, arguments="", number=n, layout="arbiter", counts=[])
            for commit, rounds in (("old", 3), ("full", 3), ("short", 1))
            for n in range(rounds)
        ]
    )
    assert "Commit short" in text and "Commit full" in text and "Commit old" not in text
    assert "In earlier runs, 3 of 3 attempts passed." in text


def test_only_a_change_of_the_code_changes_the_measured_commit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def after(script: str) -> str:
        subprocess.run(["sh", "-ec", script], cwd=tmp_path, check=True, capture_output=True)
        return report.commit()

    monkeypatch.setattr(report, "ROOT", tmp_path)
    commit = "git add .; git -c user.name=test -c user.email=test commit -m test"
    frozen = after(f"git init; mkdir -p bench/results; touch a.py; {commit}")
    assert after(f"touch bench/results/a.jsonl bench/RESULTS.md; {commit}") == frozen
    assert len({frozen, after("echo 1 > a.py"), after("echo 2 > a.py"), after(commit)}) == 4
