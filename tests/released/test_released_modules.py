"""Every module that a release offered to extensions can still be imported under that path."""

import importlib
import re
import subprocess
import sys

import pytest
from promises import ROOT
from releases import ever_listed

from gd2raft.moved_modules import MOVED

pytestmark = pytest.mark.fast

RELEASED = sorted(ever_listed("modules.txt"))


def can_import(name: str) -> bool:
    try:
        importlib.import_module(name)
    except ModuleNotFoundError:
        return False
    return True


def test_every_released_module_can_be_imported() -> None:
    assert len(RELEASED) > 100
    gone = [name for name in RELEASED if not can_import(name)]
    assert not gone, "add these modules to MOVED in gd2raft/moved_modules.py"


def test_every_public_name_of_a_released_module_can_be_imported() -> None:
    lines = sorted(ever_listed("names.txt"))
    assert len(lines) > 1000
    pairs = (line.split() for line in lines)
    gone = [(m, name) for m, name in pairs if not hasattr(importlib.import_module(m), name)]
    assert not gone, "keep these names, if necessary in gd2raft/core/retired.py"


def test_an_old_path_gives_the_module_itself_and_not_a_copy() -> None:
    for old, new in MOVED.items():
        module = importlib.import_module(old)
        assert module is importlib.import_module(new)
        assert module.__spec__ is not None and module.__spec__.name == new


def test_every_form_of_import_works_in_a_new_process() -> None:
    program = (
        "from gd2raft.core.features import FEATURE_LEVEL\n"
        "from gd2raft.core import jobs\n"
        "import gd2raft.core.devices\n"
        "print(jobs.__name__, gd2raft.core.devices.Device.__module__)"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert done.stdout == "gd2raft.core.volumes.jobs gd2raft.core.storage.devices\n", done.stderr


def test_the_transaction_machine_keeps_its_released_name() -> None:
    module = importlib.import_module("gd2raft.core.transaction")
    assert module.Life is module.TransactionMachine


def test_a_module_that_never_existed_is_still_not_found() -> None:
    assert not can_import("gd2raft.core.no_such_module")


def test_our_own_code_uses_no_old_path() -> None:
    """The import contracts cannot see through an alias."""
    old = re.compile(rf"^\s*(?:from|import) (?:{'|'.join(map(re.escape, MOVED))})\s", re.M)
    sources = (file for top in ("gd2raft", "cli", "volgen") for file in (ROOT / top).rglob("*.py"))
    assert [str(file) for file in sources if old.search(file.read_text())] == []
