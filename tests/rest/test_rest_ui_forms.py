"""Every form of the dashboard has a browser test that sends it (see tests/e2e/kit/forms.py)."""

import ast
import re
from pathlib import Path

import pytest

from gd2raft.rest.ui import files

pytestmark = pytest.mark.fast

TESTS = Path(__file__).parents[1]
SCRIPTS = {name: file.body.decode() for name, file in files.files().items() if name.endswith(".js")}
FORM_ID = re.compile(r'\bid: "(?!main"|options")([a-z-]+)"')  # Those two name elements.


def named_by_tests() -> set[str]:
    names = set()
    for path in TESTS.glob("*/test_*dashboard*.py"):
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Call) and ast.unparse(node.func) == "sending":
                names |= {ast.literal_eval(argument) for argument in node.args[1:]}
    return names


def test_a_browser_test_sends_every_form():
    ids = [found for script in SCRIPTS.values() for found in FORM_ID.findall(script)]
    assert len(ids) == len(set(ids)), "two forms have the same id"
    assert set(ids) == named_by_tests()


def test_every_form_has_an_id():
    """`dialog` in parts.js also refuses a form without one, but only when somebody opens it."""
    for name, script in SCRIPTS.items():
        assert len(re.findall(r"\b(?:request|next): (?:async )?\(", script)) <= len(
            FORM_ID.findall(script)
        ), name
