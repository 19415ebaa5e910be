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
SHARES_TEST = "deploy/test_shares.py", "test_the_dashboard_manages_shares_users_and_groups"
SENT_BY_SHARES_TEST = {
    *("smb-share-add", "smb-share-change", "smb-share-remove"),
    *("smb-user-add", "smb-user-password", "smb-user-remove"),
    *("smb-group-add", "smb-group-change", "smb-group-remove"),
}
"""These need machines with Samba. That test sends each once, and leaves their checkboxes alone."""
ONLY_REFUSED = {"smb-set-up"}
"""tests/e2e/test_e2e_dashboard_forms.py sends this only with an address that is refused."""


def named_by_tests() -> set[str]:
    names = set()
    for path in TESTS.glob("e2e/test_e2e_dashboard*.py"):
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Call) and ast.unparse(node.func) == "sending":
                names |= {ast.literal_eval(argument) for argument in node.args[1:]}
    return names


def test_a_browser_test_sends_every_form():
    ids = [found for script in SCRIPTS.values() for found in FORM_ID.findall(script)]
    assert len(ids) == len(set(ids)), "two forms have the same id"
    assert set(ids) == named_by_tests() | SENT_BY_SHARES_TEST | ONLY_REFUSED
    assert f"def {SHARES_TEST[1]}(" in (TESTS / SHARES_TEST[0]).read_text()


def test_every_form_has_an_id():
    """`dialog` in parts.js also refuses a form without one, but only when somebody opens it."""
    for name, script in SCRIPTS.items():
        assert len(re.findall(r"\b(?:request|next): (?:async )?\(", script)) <= len(
            FORM_ID.findall(script)
        ), name
