"""Checks which tests a run selects, skips and repeats, on a small project with our conftest.py."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.fast

TESTS = Path(__file__).resolve().parents[1]
LACKING = """
os.geteuid = lambda: int(os.environ.get("PRETENDED_UID", "0"))

def lacking_for_real() -> list[str]:
    return os.environ.get("LACKS", "").split()
"""
MIXED = """
import pytest

def test_plain(): pass

@pytest.mark.real
@pytest.mark.first
def test_listed(): pass

@pytest.mark.real
def test_real(): pass

@pytest.mark.system
@pytest.mark.root
def test_system(): pass

@pytest.mark.real
@pytest.mark.long
@pytest.mark.parametrize("number", [1])
def test_long(number): pass
"""
ONLY_LONG = "import pytest\n@pytest.mark.long\ndef test_alone(): pass\n"


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (tmp_path / "conftest.py").write_text((TESTS / "conftest.py").read_text() + LACKING)
    shutil.copy(TESTS / "tiers.py", tmp_path)
    (tmp_path / "pytest.ini").write_text(
        "[pytest]\nmarkers =\n real\n root\n first\n system\n long\n"
    )
    (tmp_path / "test_mixed.py").write_text(MIXED)
    (tmp_path / "test_only_long.py").write_text(ONLY_LONG)
    return tmp_path


def run(project: Path, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    plain = {"CI": "", "GD2_LONG": "", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run(
        [sys.executable, "-m", "pytest", "-v", "--basetemp=temporary", *arguments],
        cwd=project,
        env={**os.environ, **plain, **variables},
        capture_output=True,
        text=True,
        timeout=200,
    )


def passed(done: subprocess.CompletedProcess[str]) -> str:
    return " ".join(re.findall(r"::test_([a-z]+)\S* PASSED", done.stdout))


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("", "plain listed"),
        ("--tier=system", "real system"),
        (".", "plain listed real system"),
        ("test_mixed.py::test_long test_only_long.py", "long alone"),
    ],
)
def test_a_run_covers_its_tier_or_the_named_tests(
    project: Path, arguments: str, expected: str
) -> None:
    assert passed(run(project, *arguments.split())) == expected


def test_a_long_run_covers_all_tiers(project: Path) -> None:
    assert passed(run(project, GD2_LONG="1")) == "plain listed real system long alone"


def test_a_test_in_two_tiers_fails_the_collection(project: Path) -> None:
    (project / "test_only_long.py").write_text(ONLY_LONG.replace("@", "@pytest.mark.first\n@"))
    done = run(project)
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert "test_alone is marked for two tiers" in done.stderr


def test_the_listed_failures_of_a_parallel_run_can_be_run_again(project: Path) -> None:
    (project / "test_mixed.py").write_text(
        "import pytest\n@pytest.mark.parametrize('text', ['a@b.c', 'd e'])\n"
        "def test_with(text): assert False\ndef test_without(): assert False\n"
    )
    run(
        project,
        "-pxdist.plugin",
        "-n1",
        "--dist=loadgroup",
        "-otimeout=9",
        "-ppytest_timeout",
        "--failed-to=failed",
    )
    assert "3 failed" in run(project, *(project / "failed").read_text().splitlines()).stdout


def test_one_line_reports_the_tests_that_need_root(project: Path) -> None:
    done = run(project, ".", PRETENDED_UID="1000")
    assert (done.returncode, passed(done)) == (0, "plain")
    assert "\nSkipped tests: 3 because they need root.\n" in done.stdout


def test_ci_fails_a_real_test_that_it_cannot_run(project: Path) -> None:
    done = run(project, "--failed-to=failed", CI="true", LACKS="/dev/fuse")
    assert done.returncode == 1
    assert "real bricks and mounts need /dev/fuse (CI may not skip it)" in done.stdout
    assert (project / "failed").read_text() == "test_mixed.py::test_listed\n"
