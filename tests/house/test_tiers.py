"""Checks which tests a run selects, skips and repeats, on a small project with our conftest.py."""

import json
import re
import subprocess
from pathlib import Path

import durations
import pytest
from pytest_kit import run, stop

from devtools import outcomes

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
LOGGING = """
import pathlib
from kit import daemon_logs

def log(line, planted=""):
    daemon_logs.watch(pathlib.Path("daemon.log"), planted)
    with open("daemon.log", "a") as file:
        print(line, file=file)

def test_bug(): log("level='error' event='internal error in a rule'")
def test_later(): log("level='warning' error='tlsv1 alert internal error'")
def test_thread(): log("Traceback (most recent call last):\\n  File x\\nKeyError: 7")
def test_planted(): log("exception='Traceback (most recent call last): KeyError: 1'", "KeyError")
def test_other(): log("exception='Traceback (most recent call last): OSError: 1'", "KeyError")
"""
PARALLEL = ("-pxdist.plugin", "-n1", "--dist=loadgroup", "-otimeout=9", "-ppytest_timeout")
ONLY_LONG = "import pytest\n@pytest.mark.long\ndef test_alone(): pass\n"


def teardown_module() -> None:
    stop()


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (tmp_path / "conftest.py").write_text((TESTS / "conftest.py").read_text() + LACKING)
    (tmp_path / "pytest.ini").write_text(
        "[pytest]\nmarkers =\n real\n root\n first\n system\n long\n"
    )
    (tmp_path / "test_mixed.py").write_text(MIXED)
    (tmp_path / "test_only_long.py").write_text(ONLY_LONG)
    return tmp_path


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


def test_the_first_tier_imports_a_file_of_real_tests_only_if_it_has_one_there(
    project: Path,
) -> None:
    start = "import pytest\npytestmark = [pytest.mark.real]\n"
    (project / "test_mixed.py").write_text(start + MIXED)
    (project / "test_later.py").write_text(start + "raise ImportError")
    assert passed(run(project)) == "listed"
    assert run(project, "--tier=system").returncode == pytest.ExitCode.INTERRUPTED


def test_a_long_run_covers_all_tiers(project: Path) -> None:
    assert passed(run(project, GD2_LONG="1")) == "plain listed real system long alone"


def test_a_long_run_stores_every_attempt_and_resumes_without_hiding_a_failure(
    project: Path,
) -> None:
    def attempt(*arguments: str) -> tuple[int, list[str]]:
        known = len(outcomes.read(file))
        done = run(project, "test_only_long.py", f"--record-to={file}", *arguments)
        new = outcomes.read(file)[known:]
        return done.returncode, [f"{each.outcome} {each.reason}".strip() for each in new]

    (project / "test_only_long.py").write_text(
        "import pytest\npytestmark = pytest.mark.long\ndef test_good(): pass\n"
        "def test_untidy(request): request.addfinalizer(lambda: {}[1])\n"
        "@pytest.mark.skip('no disk')\ndef test_unable(): pass\n"
    )
    # The real name changes with each edit or commit in the checkout, also between two attempts.
    with (project / "conftest.py").open("a") as conftest:
        conftest.write("recording.commit = lambda: 'this commit'\n")
    file, good = project / "record", "test_only_long.py::test_good"
    outcomes.append(file, outcomes.Attempt(good, "passed", "", "another commit", "", ""))
    assert attempt() == (1, ["passed", "failed KeyError: 1", "skipped no disk"])
    assert attempt() == (1, ["skipped no disk"])
    assert attempt("--again", "-kgood") == (0, ["passed"])


def test_a_test_in_two_tiers_fails_the_collection(project: Path) -> None:
    (project / "test_only_long.py").write_text(ONLY_LONG.replace("@", "@pytest.mark.first\n@"))
    done = run(project)
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert "test_alone is marked for two tiers" in done.stderr


def test_the_recorded_failures_of_a_parallel_run_can_be_run_again(project: Path) -> None:
    (project / "test_mixed.py").write_text(
        "import pytest\n@pytest.mark.parametrize('text', ['a@b.c', 'd e'])\n"
        "def test_with(text): assert False\ndef test_without(): assert False\n"
    )
    run(project, *PARALLEL, "--record-to=failed")
    names = [each.test for each in outcomes.read(project / "failed")]
    assert len(names) == 3 and "3 failed" in run(project, *names).stdout


def test_stored_durations_put_the_slowest_test_first_and_follow_the_tests(project: Path) -> None:
    (file := project / durations.FILE).parent.mkdir(parents=True)
    earlier = {"listed": 7.0, "real": 8.0, "system": 5.0, "long": 9.0, "removed": 1.0}
    file.write_text(json.dumps({f"test_mixed.py::test_{k}": v for k, v in earlier.items()}))
    options = (*PARALLEL, "--no-loadscope-reorder", "--store-durations")
    done = run(project, "test_mixed.py", *options)
    order = re.findall(r"PASSED \S+::test_([a-z]+)", done.stdout)
    assert order == ["real", "listed", "plain", "system"]
    stored = {name.partition("::test_")[2]: s for name, s in durations.read(project).items()}
    assert stored.keys() == {"real", "system", "long"}
    assert stored["real"] != earlier["real"] and stored["long"] == earlier["long"]


def test_an_internal_error_in_a_daemons_log_fails_only_the_test_that_met_it(project: Path) -> None:
    (project / "test_mixed.py").write_text(LOGGING)
    done = run(project)
    assert passed(done) == "later planted"
    assert "3 failed" in done.stdout and "KeyError: 7" in done.stdout


def test_one_line_reports_the_tests_that_need_root(project: Path) -> None:
    done = run(project, ".", PRETENDED_UID="1000")
    assert (done.returncode, passed(done)) == (0, "plain")
    assert "\nSkipped tests: 3 because they need root.\n" in done.stdout


def test_ci_fails_a_real_test_that_it_cannot_run(project: Path) -> None:
    done = run(project, CI="true", LACKS="/dev/fuse")
    assert done.returncode == 1
    assert "real bricks and mounts need /dev/fuse (CI may not skip it)" in done.stdout
    assert "ERROR test_mixed.py::test_listed" in done.stdout
