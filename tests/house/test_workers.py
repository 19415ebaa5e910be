"""tests/workers.py loses no test and no failure."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FILES = {
    "conftest.py": """
import pathlib, pytest
@pytest.fixture(scope="session")
def lasting():
    yield
    pathlib.Path("torn-down").touch()
""",
    "test_a.py": """
import os, pytest, warnings
def test_before(): pass
def test_dies(): os._exit(7)
def test_after(): warnings.warn("mind the gap")
def test_skipped(): pytest.skip("not today")
""",
    "test_b.py": """
def test_fails(lasting):
    print("said", "by b")
    assert 1 + 1 == 3
""",
}


def test_every_test_is_reported_also_after_its_worker_has_died(tmp_path: Path) -> None:
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    plugins = ["--disable-plugin-autoload", "-p", "pytest_timeout", "-p", "workers"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *plugins, "-n2", "-rfs", f"--basetemp={tmp_path}/tmp"],
        cwd=tmp_path,
        env={"PYTHONPATH": str(ROOT / "tests")},
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert done.returncode == 1, done.stdout + done.stderr
    assert "2 failed, 2 passed, 1 skipped, 1 warning" in done.stdout
    for text in ("ended with 7", "said by b", "assert (1 + 1) == 3", "not today", "mind the gap"):
        assert text in done.stdout
    assert (tmp_path / "torn-down").exists()
