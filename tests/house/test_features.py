"""A feature lives in its own directory, and the rest of the daemon does not know it by name."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

pytestmark = pytest.mark.fast

PACKAGE = Path(__file__).resolve().parents[2] / "gd2raft"


def names_in(file: Path) -> Iterator[str]:
    """Yield identifiers and one-word strings, but no prose and no paths in tables of aliases."""
    nodes = list(ast.walk(ast.parse(file.read_text())))
    docstrings = {id(node.value) for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        is_alias = isinstance(node, ast.Constant) and str(node.value).startswith("gd2raft.")
        if id(node) not in docstrings and not is_alias:
            texts = (value for _, value in ast.iter_fields(node) if isinstance(value, str))
            yield from (text for text in texts if not re.search(r"\s", text))


def test_the_daemon_is_assembled_without_naming_a_feature() -> None:
    features = [path.parent.name for path in PACKAGE.glob("features/*/manifest.py")]
    assert {"bitrot", "quota"} <= set(features)
    features.remove("check")  # This ordinary word also occurs in names such as NetworkChecks.
    for name in (
        "parts/__init__.py",
        "parts/gluster.py",
        "parts/peers.py",
        "daemon.py",
        "registry.py",
    ):
        used = " ".join(names_in(PACKAGE / "daemon" / name)).lower()
        assert [feature for feature in features if feature in used] == [], name


def test_the_daemon_does_not_branch_on_the_type_of_a_request() -> None:
    files = PACKAGE.glob("daemon/**/*.py")
    assert [file.name for file in files if "isinstance(request" in file.read_text()] == []
