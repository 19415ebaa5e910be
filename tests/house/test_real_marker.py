"""A test marked `real` on a machine that can't run it: skipped with the reason, and a failure in
CI.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.fast

CONFTEST = Path(__file__).resolve().parents[1] / "conftest.py"
LACKING = """

def lacking_for_real() -> list[str]:
    return os.environ["LACKS"].split()
"""
TESTS = """
import os
import pytest

def test_on_a_developers_machine():
    os.environ.update(CI="", LACKS="/dev/fuse")

@pytest.mark.real
def test_developer():
    pass

def test_in_ci():
    os.environ.update(CI="true", LACKS="/dev/fuse")

@pytest.mark.real
def test_ci():
    pass

def test_where_nothing_is_lacking():
    os.environ.update(CI="true", LACKS="")

@pytest.mark.real
def test_complete():
    pass
"""
"""Each plain test makes the machine for the real one after it."""


@pytest.fixture(scope="module")
def ran(tmp_path_factory: pytest.TempPathFactory) -> subprocess.CompletedProcess[str]:
    folder = tmp_path_factory.mktemp("marked")
    (folder / "conftest.py").write_text(CONFTEST.read_text() + LACKING)
    (folder / "pytest.ini").write_text("[pytest]\nmarkers = real\n")
    (folder / "test_one.py").write_text(TESTS)
    return subprocess.run(
        [sys.executable, "-m", "pytest", "-v", "-rs", "-p", "no:cacheprovider", folder],
        cwd=folder,
        env={**os.environ, "CI": "true", "LACKS": "root", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        timeout=100,
    )


def test_it_is_skipped_with_the_reason_on_a_developers_machine(ran):
    assert "::test_developer SKIPPED" in ran.stdout
    assert re.search(r"^SKIPPED .* this machine lacks: /dev/fuse$", ran.stdout, re.MULTILINE)


def test_it_fails_in_ci(ran):
    assert ran.returncode == 1
    assert "::test_ci ERROR" in ran.stdout
    assert "this machine lacks: /dev/fuse (CI may not skip it)" in ran.stdout


def test_it_runs_where_nothing_is_lacking_and_other_tests_run_anywhere(ran):
    assert "::test_complete PASSED" in ran.stdout
    assert "4 passed, 1 skipped, 1 error" in ran.stdout
