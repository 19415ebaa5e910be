"""`zone ZONE` can stand wherever several peers can."""

import pytest

from gd2cli.peer_selection import PeerSelection, select_peers
from gd2cli.words import Grammar, Word, WordError, parse

GRAMMAR = Grammar("", names=("PEER",), rest="PEER", words=(Word("force"),))


def select(line):
    return select_peers(parse(GRAMMAR, line), ("enter", "exit"))


@pytest.mark.parametrize(
    ("line", "selection", "action"),
    [
        ("a b", PeerSelection(("a", "b")), ""),
        ("a b enter force", PeerSelection(("a", "b")), "enter"),
        ("zone rack2", PeerSelection(zone="rack2"), ""),
        ("zone rack2 exit force", PeerSelection(zone="rack2"), "exit"),
        ("zone enter exit", PeerSelection(zone="enter"), "exit"),
        ("zone -- force exit", PeerSelection(zone="force"), "exit"),
    ],
)
def test_a_line_names_peers_or_a_zone(line, selection, action):
    assert select(line.split()) == (selection, action)


@pytest.mark.parametrize("line", ["zone", "zone enter", "zone force", "a zone"])
def test_a_peer_can_be_called_zone(line):
    assert "zone" in select(line.split())[0].peers


@pytest.mark.parametrize("line", [["zone", "a", "b"], ["zone", "", "enter"], ["a", ""]])
def test_a_second_zone_or_an_empty_name_is_a_usage_error(line):
    with pytest.raises(WordError):
        select(line)
