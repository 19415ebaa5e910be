"""Rewording a message must not change behaviour, so code branches on codes and fields instead."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

pytestmark = pytest.mark.fast

ROOT = Path(__file__).resolve().parents[2]
FOR_OLDER_DAEMONS = {"gd2raft/core/pool/older_messages.py"}
TEXT_FIELDS = {"message", "hint", "what", "why", "error", "trouble"}
"""The attributes in which errors, findings, conditions and replies keep their English text."""
MENTIONS = re.compile(rf"\.({'|'.join(TEXT_FIELDS)})\b")


def searched(node: ast.AST) -> Iterator[ast.expr]:
    """Yield the expressions whose text this node examines."""
    if isinstance(node, ast.Compare):
        right = node.comparators[0]
        if isinstance(node.ops[0], ast.In | ast.NotIn):
            yield right
        elif isinstance(right, ast.Constant) and " " in str(right.value):
            yield node.left
    elif isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
        if node.func.attr in ("startswith", "endswith", "find"):
            yield node.func.value
        elif node.func.attr in ("search", "match", "fullmatch", "findall"):
            yield from node.args


def searches(source: str) -> list[int]:
    """Return the lines that search the text of a message."""
    return [
        text.lineno
        for node in ast.walk(ast.parse(source))
        for text in searched(node)
        if isinstance(text, ast.Attribute) and text.attr in TEXT_FIELDS
    ]


@pytest.mark.parametrize(
    "line",
    [
        '"would stay" in error.message',
        'condition.why.startswith("it was stopped")',
        're.search("is full", finding.what)',
        'reply.error == "the peer is down"',
    ],
)
def test_each_way_of_searching_a_message_is_recognized(line: str) -> None:
    assert searches(line) == [1]


def test_only_the_modules_for_older_daemons_search_our_messages() -> None:
    found = [
        f"{name}:{line}"
        for directory in ("gd2raft", "cli")
        for path in (ROOT / directory).rglob("*.py")
        if (name := str(path.relative_to(ROOT))) not in FOR_OLDER_DAEMONS
        and MENTIONS.search(source := path.read_text())
        for line in searches(source)
    ]
    assert found == [], "give the error a code or a field `kind`, and branch on that"
