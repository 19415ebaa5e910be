"""Rules for source files that no other tool checks, such as their docstrings and lengths."""

import ast
import re
import shutil
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.fast

ROOT = Path(__file__).resolve().parents[2]
PRODUCT = ("gd2raft", "cli", "volgen")
DIRECTORIES = (*PRODUCT, "bench", "tests", ".ci")
TOP = {
    *DIRECTORIES,
    "docs",
    "dev",
    ".git-blame-ignore-revs",
    ".gitignore",
    ".python-version",
    "README.md",
    "LICENSE",
    "CHANGELOG.md",
    "pyproject.toml",
    "requirements.lock",
    "Vagrantfile",
}
PURPOSE = re.compile(r'(#.*\n|\n)*(r?"""\s*[^"\s]|\Z)')
"""Matches a formatted docstring after optional comments, or a file without code."""


def sources() -> list[Path]:
    return [
        ROOT / "dev",
        *(path for directory in DIRECTORIES for path in sorted((ROOT / directory).rglob("*.py"))),
    ]


def test_every_python_file_opens_with_its_purpose():
    silent = [str(p.relative_to(ROOT)) for p in sources() if not PURPOSE.match(p.read_text())]
    assert silent == []


def test_no_field_hides_a_name_that_an_annotation_of_its_class_uses():
    """Python evaluates annotations late, and looks for their names in the class first."""
    hidden = []
    for path in (path for name in PRODUCT for path in (ROOT / name).rglob("*.py")):
        for node in ast.walk(ast.parse(path.read_text())):
            if not isinstance(node, ast.ClassDef):
                continue
            fields = [each for each in node.body if isinstance(each, ast.AnnAssign)]
            members = {ast.unparse(field.target) for field in fields}
            members |= {each.name for each in node.body if hasattr(each, "name")}
            used = (name for field in fields for name in ast.walk(field.annotation))
            names = {name.id for name in used if isinstance(name, ast.Name)}
            hidden += [f"{path.name}: {node.name}.{name}" for name in names & members]
    assert hidden == []


ONLY_LOOK = {
    ("mark_pending_heal.py", "_connected"),
    ("brick_check.py", "_check_mark"),
    ("brick_emptied.py", "pieces.__next__"),
    ("brick_identity.py", "search.marked"),
    ("brick_paths.py", "search"),
    ("brick_leave.py", "_listed"),
    ("replica_mark.py", "_begun"),
    ("storage_steps.py", "os.statvfs"),
    ("notes.py", "work"),  # of finished transactions
}


def test_a_step_leaves_no_thread_behind_that_may_still_write_while_its_undo_runs():
    left = set()
    for path in (ROOT / "gd2raft" / "steps").glob("*.py"):
        for call in (
            node for node in ast.walk(ast.parse(path.read_text())) if isinstance(node, ast.Call)
        ):
            if ast.unparse(call.func) == "asyncio.to_thread":
                left.add((path.name, ast.unparse(call.args[0])))
            elif ast.unparse(call.func).lower().endswith("disks.run"):
                left.add((path.name, ast.unparse(call.args[1])))
    assert left == ONLY_LOOK, "others use gd2raft.steps.threads.in_thread"


SHARED_THREADS = re.compile(r"to_thread\(|run_in_executor\(None")


def test_the_code_that_watches_bricks_does_not_use_the_shared_threads() -> None:
    packages = ("observe", "healing", "gluster/evidence")
    files = (path for name in packages for path in (ROOT / "gd2raft" / name).rglob("*.py"))
    assert [str(path) for path in files if SHARED_THREADS.search(path.read_text())] == []


def test_no_function_puts_a_deadline_around_a_shared_thread() -> None:
    deadline, found = re.compile(r"asyncio\.(timeout|wait_for)|asyncio\.wait\(.*timeout="), []
    for path in (ROOT / "gd2raft").rglob("*.py"):
        text = path.read_text()
        is_suspect = SHARED_THREADS.search(text) and deadline.search(text)
        for node in ast.walk(ast.parse(text)) if is_suspect else ():
            code = ast.unparse(node) if isinstance(node, ast.AsyncFunctionDef) else ""
            if SHARED_THREADS.search(code) and deadline.search(code):
                found.append(f"{path}:{node.lineno}")
    assert found == [], "a call that can hang belongs in gd2raft.process.disk_calls"


def test_the_top_level_has_only_the_agreed_entries():
    if shutil.which("git") is None or not (ROOT / ".git").exists():
        pytest.skip("not a clone, or git is not installed")
    found = subprocess.run(
        ["git", "ls-files"], cwd=ROOT, capture_output=True, text=True, timeout=60, check=True
    ).stdout.splitlines()
    assert {name.partition("/")[0] for name in found} <= TOP


def test_the_rules_cover_the_whole_project():
    assert {p.relative_to(ROOT).parts[0] for p in sources()} == {"dev", *DIRECTORIES}


def test_only_healing_and_the_administrators_route_start_self_heal() -> None:
    start = re.compile(r"HEAL_LAUNCH\.send|HealOp\.(INDEX|FULL)")
    files = (path for path in (ROOT / "gd2raft").rglob("*.py") if start.search(path.read_text()))
    assert {str(path.relative_to(ROOT / "gd2raft")) for path in files} == {
        "healing/passes.py",
        "rest/v1/self_heal.py",
        "gluster/diagnostics/self_heal.py",  # It answers the query.
    }
