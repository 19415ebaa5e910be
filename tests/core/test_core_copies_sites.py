"""A check stores every choice that would settle a problem, and the vote that a repair must uphold."""

from typing import Any

import pytest
from copies_kit import (
    DATA,
    DIRECTORY,
    EC21,
    LINK_FILE,
    PAIR,
    REPLICA,
    Copy,
    evidence,
    flipped,
    in_set,
    other_file,
    sound,
)
from msgspec.structs import replace

from gd2raft.core.copies.entries import DIRTY, SetShape
from gd2raft.features.check.rules import sites
from gd2raft.features.check.rules.evidence import SetEvidence
from gd2raft.features.check.rules.sites import Majority, Option, Site
from gd2raft.features.check.rules.verdicts import CHOSEN, Choice, verdict

pytestmark = pytest.mark.fast

GOOD = Copy()
BAD = Copy(flipped(DATA))
NOTHING = [None] * 3


def choices(shape: SetShape, *sets: Any) -> list[set[int]]:
    found = evidence(*(in_set(shape, bricks) for bricks in sets))
    return [set(option.choice.bricks) for option in sites.options_of(found)]


def test_each_replica_is_a_choice_unless_the_proof_already_takes_it():
    assert choices(PAIR, [GOOD, BAD]) == [{0}, {1}]
    assert choices(PAIR, [None] * 2, [GOOD, BAD]) == [{2}, {3}]
    assert choices(REPLICA, NOTHING, [GOOD, BAD, GOOD]) == [{4}]


def test_a_choice_overrides_only_where_a_proof_exists():
    for shape, bricks, overrides in (
        (PAIR, [GOOD, BAD], False),
        (REPLICA, [BAD, GOOD, GOOD], True),
    ):
        assert sites.options_of(evidence(in_set(shape, bricks)))[0].choice.overrides == overrides


def test_fragments_are_chosen_together_only_if_nothing_decides_their_data():
    a, b, c = sound(EC21)
    undecided = [a.but(data=flipped(a.data)), b, c]
    assert choices(EC21, undecided) == [{0, 1}, {0, 2}, {1, 2}]
    assert choices(EC21, NOTHING, undecided) == [{3, 4}, {3, 5}, {4, 5}]
    assert choices(EC21, [a, b, None]) == [{2}]


def test_a_set_without_the_name_is_a_choice_only_against_a_dangling_link_file():
    dangling = [Copy(b"", mode=LINK_FILE, placement="s1")] * 2
    assert choices(PAIR, dangling, [None] * 2) == [{0}, {1}, {2}, {3}]
    two_files = [GOOD] * 2, [other_file(b"other")] * 2
    assert choices(PAIR, *two_files, [None] * 2) == [{0}, {1}, {2}, {3}]


def test_a_merged_directory_keeps_the_name_only_by_an_option_that_replaces_nothing():
    removal = verdict("missing", "", [0], "remove", proof=CHOSEN)
    creation = verdict("missing", "", [1], "create", proof=CHOSEN)
    link = verdict("gfid-link", "", [0], "link", proof="most agree")
    losing = Option(Choice(frozenset({1})), (link, removal))
    keeping = Option(Choice(frozenset({0})), (link, creation))
    site = Site(place="/f", path="/f", is_open=True, options=(losing, keeping))
    assert site.kept() == Site(
        place="/f", path="/f", actions=(link, replace(creation, proof=sites.MERGED))
    )
    for unchanged in (replace(site, options=(losing,)), replace(site, is_open=False)):
        assert unchanged.kept() == unchanged


def test_the_vote_names_the_source_and_the_copies_that_self_heal_could_spread():
    def vote(
        shape: SetShape, bricks: Any, remedy: Any = "data", gfid: str = "g"
    ) -> Majority | None:
        found = evidence(in_set(shape, NOTHING), in_set(shape, bricks))
        actions = [
            verdict("gfid-link", "", [3], "link"),
            verdict("contents", "", [3], "data", [4], gfid="of another file"),
            verdict("contents", "", [3], remedy, [4, 5], gfid=gfid),
        ]
        return sites.majority_of(found, actions)

    digests = in_set(REPLICA, [BAD, GOOD, GOOD]).files[0].contents.digests
    expected = Majority(gfid="g", offset=0, brick=4, digest=digests[1], outvoted=(digests[0],))
    assert vote(REPLICA, [BAD, GOOD, GOOD]) == expected
    assert vote(REPLICA, [Copy(DATA + b"longer"), GOOD, GOOD])
    assert vote(REPLICA, [Copy(b"shorter"), GOOD, GOOD]) is None
    assert vote(REPLICA, [GOOD] * 3) is None
    assert vote(REPLICA, [BAD, GOOD, GOOD], "rebuild") is None
    a, b, c = sound(EC21)
    assert vote(EC21, [a.but(data=flipped(a.data)), b, c]) is None


def dirty(found: SetEvidence) -> SetEvidence:
    (file,) = found.files
    copies = {**file.copies, 0: replace(file.copies[0], marks={DIRTY: (1, 0, 0)})}
    return replace(found, files=(replace(file, copies=copies),))


def test_self_heal_guesses_only_about_a_dirty_replica_of_a_file_on_its_list():
    listed = GOOD.but(indexed=True)
    assert sites.is_endangered(evidence(dirty(in_set(PAIR, [listed, BAD]))))
    for safe in (
        in_set(PAIR, [listed, BAD]),
        dirty(in_set(PAIR, [GOOD, BAD])),
        dirty(in_set(PAIR, [listed.but(mode=DIRECTORY)] * 2)),
        dirty(in_set(EC21, [copy.but(indexed=True) for copy in sound(EC21)])),
    ):
        assert not sites.is_endangered(evidence(safe))
