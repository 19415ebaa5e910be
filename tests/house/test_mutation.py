"""The mutation command finds the changed lines, and its faults change what a function does."""

import runpy
import subprocess
from pathlib import Path

import pytest
import structlog

from tests.mutation import changes
from tests.mutation.faults import faults_in, plant

pytestmark = pytest.mark.fast

SOURCE = """\
class Account:
    history = []

    @classmethod
    def pay(cls, amount, log):
        log.info("paying", is_large=amount > 5)
        if amount > 9 or not amount:
            raise ValueError(f"cannot pay {amount + 1}")
        cls.history.append(amount)
"""


def test_calls_refusals_and_conditions_get_faults_but_messages_do_not() -> None:
    faults = faults_in(SOURCE)
    assert [fault.line for fault in faults] == [7, 7, 7, 7, 7, 8, 9]
    assert "`amount > 9 or not amount` replaced with `not amount`" in [f.text for f in faults]
    assert [fault.line for fault in faults if fault.is_deleted_call] == [9]


def test_a_fault_changes_the_imported_function_and_not_its_file(tmp_path: Path) -> None:
    (file := tmp_path / "account.py").write_text(SOURCE)
    account = runpy.run_path(str(file))["Account"]
    log = structlog.get_logger("account")
    account.pay(1, log)
    plant(file, faults_in(SOURCE)[-1], [account.pay.__func__])
    account.pay(2, log)
    assert account.history == [1] and file.read_text() == SOURCE


def test_only_new_and_edited_lines_of_the_product_have_changed(tmp_path: Path) -> None:
    def git(*words: str) -> None:
        identity = ("-c", "user.name=test", "-c", "user.email=test@example.org")
        subprocess.run(["git", *identity, *words], cwd=tmp_path, check=True, capture_output=True)

    (package := tmp_path / "gd2raft").mkdir()
    for name in ("edited", "shortened", "moved", "removed"):
        (package / f"{name}.py").write_text("".join(f"{name} = {n}\n" for n in range(5)))
    git("init")
    git("add", ".")
    git("commit", "--no-gpg-sign", "--message", "Release")
    (package / "edited.py").write_text("edited = 0\nnew = 1\nnew = 2\nedited = 3\nedited = 4\n")
    (package / "shortened.py").write_text("shortened = 0\n")
    (package / "moved.py").rename(package / "elsewhere.py")
    (package / "removed.py").unlink()
    (tmp_path / "test_new.py").write_text("new = 1\n")
    git("add", ".")
    changed = changes.changed_lines(tmp_path, "HEAD")
    assert changed == {"gd2raft/edited.py": {2, 3}, "gd2raft/shortened.py": set()}
