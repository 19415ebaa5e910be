"""The random administrator tries what a refusal for a harm prints, and never accepts a loss."""

import subprocess
from collections.abc import Sequence

import pytest

from bench.admin import precautions, refusals
from bench.admin.events import gd2
from bench.admin.state import State
from bench.rig.pool import Done
from gd2cli.main import accepting, formatted
from gd2cli.problems import CONFLICT, Problem
from gd2raft.core.guards import consent
from gd2raft.core.guards.harms import Harm, Kind

pytestmark = pytest.mark.fast
EMPTY = State({})
PASSED: Done = subprocess.CompletedProcess([], 0, "", "")


def refused(words: Sequence[str], kind: Kind) -> Done:
    """Return what `gd2` prints for the daemon's refusal."""
    refusal = consent.refusal(EMPTY.view, [Harm("that hurts", "avoid it", kind)])
    line = ["-y", *words]
    trail = [("to accept it", accepting(line, [kind]))]
    problem = Problem(refusal.message, hint=refusal.hint, trail=trail)
    return subprocess.CompletedProcess([], CONFLICT, "", formatted(problem, line))


@pytest.mark.parametrize("options", [(), ("--json",), ("--timeout=160", "--dry-run")])
def test_a_refusal_is_read_from_text_and_from_json(options: tuple[str, ...]) -> None:
    assert refusals.read(refused([*options, "client", "remove", "*"], Kind.MOUNTS)) == (
        {Kind.MOUNTS},
        ("client", "remove", "*", "accept-mounts"),
        [["cluster", "set", "accept", "mounts"]],
    )


@pytest.mark.parametrize(
    ("line", "kind", "is_typed"),
    [
        ("volume create v1 replica 2 A B", Kind.SPLIT_BRAIN, True),
        ("volume create v1 replica 2 A B accept-split-brain", Kind.SPLIT_BRAIN, False),
        ("volume create v1 A", Kind.LOSS, False),
        ("volume add-brick v1 A", Kind.SPLIT_BRAIN, False),
        ("volume add-brick v1 A", Kind.OPEN_FILES, False),
    ],
)
def test_only_a_harm_that_cannot_touch_the_files_is_accepted(
    line: str, kind: Kind, is_typed: bool
) -> None:
    event = gd2(line)
    expected = gd2(line, f"accept-{kind}") if is_typed else None
    assert refusals.way_out(event, refused(event.words, kind)) == expected


@pytest.mark.parametrize(
    ("word_works", "setting_works", "fault"),
    [
        (True, True, ""),
        (False, True, "the command that its refusal prints does not work"),
        (True, False, "the standing consent that it prints has no effect"),
    ],
)
def test_both_ways_out_are_tried_in_dry_runs_and_the_consent_is_withdrawn(
    word_works: bool, setting_works: bool, fault: str
) -> None:
    changes: list[str] = []

    def run(words: Sequence[str]) -> Done:
        if "--dry-run" not in words:
            changes.append(" ".join(words))
            return PASSED
        works = word_works if "accept-mounts" in words else setting_works
        return PASSED if works else refused(words, Kind.MOUNTS)

    event = gd2("client remove 192.0.2.7")
    refusal = refusals.read(refused(event.words, Kind.MOUNTS))
    assert refusal
    found = list(refusals.faults(event, refusal, EMPTY, run))
    assert [text.partition(":")[0] for text in found] == ([fault] if fault else [])
    assert changes == (
        ["cluster set accept mounts", "volume reset all accept"] if word_works else []
    )


def test_a_loss_is_not_accepted_even_in_a_dry_run() -> None:
    event = gd2("volume remove-brick v1 A force")
    refusal = refusals.read(refused(event.words, Kind.LOSS))
    assert refusal
    assert not list(refusals.faults(event, refusal, EMPTY, lambda words: pytest.fail(str(words))))
    consenting = gd2(*event.words, "accept-loss")
    assert precautions.expected_harm(consenting, EMPTY, "192.0.2.7") is None
