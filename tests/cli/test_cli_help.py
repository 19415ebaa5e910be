"""Every command's --help describes its options and has an example that the command accepts."""

import re
import shlex

import pytest
from cli_kit import Cli

from gd2cli import main
from gd2cli.tree import ALONE, TREE
from gd2cli.words import parse

pytestmark = pytest.mark.fast

PATHS = [*((branch, leaf) for branch in TREE for leaf in TREE[branch].leaves), *zip(ALONE)]


@pytest.mark.parametrize("path", PATHS, ids=" ".join)
def test_help_has_options_and_examples(path: tuple[str, ...], gd2: Cli) -> None:
    command = main.command()
    for name in path:
        command = command.load(name)
    spec, shown = command.spec, gd2(*path, "--help").out
    assert [word.name for word in spec.grammar.words if not word.help] == []
    assert all(word.help.split()[0] in shown for word in spec.grammar.words)
    assert spec.examples
    for example in spec.examples:
        assert f"\n  {example}\n" in shown
        typed = next(part for part in example.split(" | ") if f" {path[-1]}" in part)
        program, *line = shlex.split(re.sub(r" [<>] .*", "", typed))
        line = main.hoisted(line)
        at = line.index(path[-1])
        assert program == "gd2"
        parse(spec.grammar, line[at + 1 :])


def test_the_everyday_commands_come_first_and_the_options_last(gd2):
    text = gd2("--help").out
    places = [text.index(f"\n  {name} ") for name in ("status", "health", "georep", "--endpoints")]
    assert places == sorted(places)
