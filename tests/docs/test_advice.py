"""Every `gd2 ...` that an error, a hint or a finding advises is a valid command."""

import ast
import itertools
import re
from collections.abc import Iterator

import pytest
from docs_console import ROOT

from gd2cli import main
from gd2cli.transport.client import Client
from gd2cli.tree import ALONE, TREE, WordsCommand

pytestmark = pytest.mark.fast

COMMAND = re.compile(r"\bgd2 ([a-z](?:[^`;,():.\n]|:(?=\S)|\.\.\.|\.(?=\w))*)")
PROSE = re.compile(
    r"(?:^| )(?:shows|says|lists|names|gives|prints|moves|takes|makes|starts|ends|does|and|or|where"
    r"|brings|when|there|empty|on (?:the|this|a|each))(?: .*)?$"
)
"""Matches where a sentence continues after a command that has no backticks around it."""
SAMPLES = {
    word: ["v", "on", "node1:/b"]
    for word in ("...", "BRICK", "BRICK...", "DEVICE", "{}", "{}:{}", "{name}", "{brick}")
} | {"ROLE": ["viewer"], "PATH": ["/file"], "{path}": ["/file"]}
SAMPLES |= {"SIZE": ["2GiB"], "TAGS": ["tier=ssd"]}
"""One of these values must fit each placeholder in the advice."""


class Understood(Exception):
    """Raised when the command reaches its first request."""


def texts(node: ast.AST) -> Iterator[str]:
    """Yield the string literals except docstrings. `{}` stands for an f-string field."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(str(p.value) if isinstance(p, ast.Constant) else "{}" for p in node.values)
    elif isinstance(node, ast.Constant):
        yield str(node.value)
    elif isinstance(node, ast.keyword) and node.arg == "examples":
        return  # tests/cli/test_cli_help.py checks these.
    elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
        for child in ast.iter_child_nodes(node):
            yield from texts(child)


def advised() -> dict[str, str]:
    """Map the arguments of each advised `gd2` command to a file that contains them."""
    return {
        words: path.name
        for package in ("gd2raft", "cli")
        for path in (ROOT / package).rglob("*.py")
        if "gd2 " in (source := path.read_text())
        for text in texts(ast.parse(source))
        for found in COMMAND.findall(re.sub(r" \| ssh \S+", ";", text))
        if (words := PROSE.sub("", found).strip())
    }


def is_understood(words: list[str]) -> bool:
    if words[0] not in TREE | ALONE:
        return False
    if words[0] in TREE and words[1:2] == ["{}"]:  # The advice fills in the command's name.
        leaves = TREE[words[0]].leaves
        return any(is_understood([words[0], leaf, *words[2:]]) for leaf in leaves)
    if len(words) <= 1 + (words[0] in TREE):  # the command is only mentioned
        return main.main([*words, "--help"]) == 0
    for line in itertools.product(*(SAMPLES.get(word, word.split("|")) for word in words)):
        try:
            if main.main(["-y", "--secret", "unused", *line]) != main.USAGE:
                return True
        except Understood:
            return True
    return False


def test_every_advised_command_parses(monkeypatch: pytest.MonkeyPatch) -> None:
    def stop(*arguments: object, **named: object) -> None:
        raise Understood

    for method in ("get", "raw", "write"):
        monkeypatch.setattr(Client, method, stop)
    run = WordsCommand.run
    # These commands may work on this machine's files.
    local = ("takeover", "cluster", "client", "context", "login")
    monkeypatch.setattr(
        WordsCommand, "run", lambda c, *rest: stop() if c.what.startswith(local) else run(c, *rest)
    )
    found = advised()
    assert len(found) > 100
    assert not is_understood(["volume", "heal", "v", "infos"])
    wrong = [
        f"{file}: gd2 {words}" for words, file in found.items() if not is_understood(words.split())
    ]
    assert not wrong, "\n".join(wrong)
