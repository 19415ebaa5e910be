"""Single conditions of the rules that choose a copy, with evidence that no other test produces."""

import stat
from typing import Any

import pytest
from copies_kit import (
    DATA,
    EC21,
    EC42,
    LINK_FILE,
    PAIR,
    REPLICA,
    Copy,
    flipped,
    in_set,
    judged,
    other_file,
    outcome,
    sound,
)
from msgspec.structs import replace

from gd2raft.core.copies.entries import BEING_HEALED, Entry, SetShape
from gd2raft.features.check.rules import comparisons, data, names
from gd2raft.features.check.rules.contents import Contents, Vote
from gd2raft.features.check.rules.evidence import File
from gd2raft.features.check.rules.verdicts import CHOSEN

pytestmark = pytest.mark.fast
GOOD, BAD = Copy(), Copy(flipped(DATA))
SYMLINK = Copy(b"target", mode=stat.S_IFLNK | 0o777)


def file_of(shape: SetShape, bricks: Any, **fields: Any) -> File:
    (file,) = in_set(shape, bricks).files
    return replace(file, **fields)


def with_entries(file: File, *positions: int, **fields: Any) -> File:
    copies = dict(file.copies)
    for position in positions:
        look = copies[position]
        copies[position] = replace(look, entry=replace(look.entry, **fields))
    return replace(file, copies=copies)


def ruling(shape: SetShape, bricks: Any, *chosen: int, **fields: Any) -> data.Ruling:
    found = in_set(shape, bricks)
    return data.rule(found, replace(found.files[0], **fields), chosen)


def test_replicas_are_equal_only_if_they_are_readable_and_have_one_size_or_target():
    def equal(file: File) -> frozenset[int]:
        return comparisons.equal_to(REPLICA, file, 0)

    assert equal(file_of(REPLICA, [GOOD, GOOD, Copy(b"short")], contents=None)) == {0, 1}
    unreadable = Contents(vote=Vote(unreadable=frozenset({1})))
    assert equal(file_of(REPLICA, [GOOD] * 3, contents=unreadable)) == {0, 2}
    assert equal(file_of(REPLICA, [SYMLINK, SYMLINK, SYMLINK.but(data=b"TARGET")])) == {0, 1}
    assert equal(with_entries(file_of(REPLICA, [GOOD] * 3), 2, digest="")) == {0, 1, 2}


def test_a_fragment_records_its_changes_and_the_size_of_its_file():
    def fragment(changes: int, size: int) -> Entry:
        return Entry("/f", GOOD.mode, version=f"{changes:016x}{7:016x}{size:016x}")

    assert comparisons.data_version(fragment(0x123, 1 << 60)) == (0x123, 1 << 60)
    sizes = [data.fragment_size(EC21, fragment(1, size)) for size in (0, 1, 1024, 1025)]
    assert sizes == [0, 512, 512, 1024]


def test_a_file_under_another_gfid_is_redundant_only_if_its_data_was_read_and_is_equal():
    def is_redundant(other: File) -> bool:
        return comparisons.same_data(PAIR, file_of(PAIR, [GOOD] * 2), other)

    twin = file_of(PAIR, [other_file(DATA)] * 2)
    summed = with_entries(twin, 0, 1, digest="")
    assert is_redundant(summed) and is_redundant(replace(twin, sums={}))
    assert is_redundant(replace(twin, sums=file_of(PAIR, [BAD] * 2).sums))
    assert not is_redundant(file_of(PAIR, [SYMLINK.but(data=DATA)] * 2))
    unread = replace(summed, sums={})
    assert not is_redundant(unread) and not comparisons.same_data(PAIR, unread, unread)
    empty = file_of(PAIR, [Copy(b"")] * 2, sums={})
    assert comparisons.same_data(PAIR, empty, empty)
    dispersed = file_of(EC21, sound(EC21))
    assert comparisons.same_data(EC21, dispersed, dispersed)


@pytest.mark.parametrize(
    ("changes", "size", "fields", "is_compared"),
    [
        (1, 4096, {}, False),
        (3, 9999, {}, False),
        (0, 0, {"encoding": ""}, True),
        (0, 0, {"encoding": "", "size": 512}, False),
        (0, 0, {}, False),
        (1, 0, {"encoding": ""}, False),
    ],
)
def test_a_fragment_with_another_version_is_a_witness_only_if_it_has_lost_all_attributes(
    changes, size, fields, is_compared
):
    found = in_set(EC21, [copy.but(version=2) for copy in sound(EC21)])
    version = f"{changes:016x}{changes:016x}{size:016x}"
    file = with_entries(found.files[0], 2, version=version, **fields)
    assert (2 in data.comparable(found, file)) == is_compared


def test_marks_against_every_replica_are_ignored_only_if_all_are_equal():
    first, rest = GOOD.but(accuses=(1, 2)), [GOOD.but(accuses=(0,))] * 2
    assert ruling(REPLICA, [first, *rest]).good == {0, 1, 2}
    assert not ruling(REPLICA, [first.but(data=BAD.data), *rest]).good


def test_the_only_replica_that_is_in_the_majority_in_every_range_wins():
    pairs = frozenset((a, b) for a in range(3) for b in range(3) if a != b)
    contents = Contents(vote=Vote(wrong=frozenset({0, 1}), differing=pairs))
    assert ruling(REPLICA, [GOOD] * 3, contents=contents).good == {2}
    assert ruling(REPLICA, [Copy(b"short"), GOOD, GOOD], contents=None).good == {1, 2}


def test_an_outdated_signature_does_not_speak_against_the_unmarked_replica():
    bricks = [BAD, GOOD.but(accuses=(0,), signed=b"old")]
    assert outcome(judged(PAIR, bricks, signatures_hold=False)) == [("data", (0,))]


def test_only_a_complete_vote_on_replicas_is_remembered_as_unproven():
    found = in_set(REPLICA, [BAD, GOOD, GOOD])
    assert len(list(data.unproven(found))) == 1
    a, b, c = sound(EC21)
    for other in (
        replace(found, looks={0: found.looks[0]}),
        replace(found, files=(replace(found.files[0], contents=None),)),
        in_set(EC21, [a.but(data=flipped(a.data)), b, c]),
    ):
        assert not list(data.unproven(other))


def test_fragments_of_equal_length_are_whole_only_if_no_recorded_size_contradicts():
    found = in_set(EC21, [copy.but(data=copy.data[:512]) for copy in sound(EC21)])
    (file,) = found.files
    assert not data.rule(found, file).good
    assert data.rule(found, with_entries(file, 0, 1, 2, version="")).good == {0, 1, 2}


def test_the_last_two_fragments_can_be_chosen_although_their_versions_differ():
    a, b, _ = sound(EC21)
    chosen = ruling(EC21, [a, b.but(version=2), None], 0, 1)
    assert (chosen.good, chosen.doubt) == ({0, 1}, data.IRREVERSIBLE)


def test_marks_of_a_directory_do_not_speak_for_a_name_that_most_replicas_lack():
    marks = {"parent_marks": {"c1": (0, 0, 1), "c2": (0, 0, 1)}, "parent_indexed": False}
    assert outcome(judged(REPLICA, [GOOD, None, None], **marks)) == ("missing", "")


def test_choosing_a_copy_that_has_only_lost_its_name_keeps_the_file():
    remedies = outcome(judged(REPLICA, [GOOD, GOOD.but(named=False), None], 1))
    assert ("name", (1,)) in remedies and "remove" not in str(remedies)
    found = in_set(REPLICA, [GOOD, GOOD.but(named=False), None])
    assert names.decide_by_choice(found, names.Around(), 1).file == found.files[0]


def test_a_mark_about_data_does_not_make_a_symbolic_link_stale():
    assert not data.stale(PAIR, file_of(PAIR, [SYMLINK.but(accuses=(1,)), SYMLINK]))


@pytest.mark.parametrize(("signed", "good"), [(None, {1}), (b"old", set())])
def test_a_bitrot_mark_convicts_a_copy_unless_an_outdated_signature_explains_it(signed, good):
    found = in_set(PAIR, [BAD.but(marked_bad=True, signed=signed), GOOD], signatures_hold=False)
    assert data.rule(found, found.files[0]).good == good


def test_the_readable_part_of_a_damaged_replica_can_contradict_one_copy_but_no_majority():
    def good(shape: SetShape, *differing: tuple[int, int]) -> frozenset[int]:
        vote = Vote(unreadable=frozenset({1}), differing=frozenset(differing))
        return ruling(shape, sound(shape), contents=Contents(vote=vote)).good

    assert good(PAIR) == {0}
    assert not good(PAIR, (0, 1))
    assert good(REPLICA, (0, 1)) == {0, 2}


def actions(shape: SetShape, bricks: Any, *trusted: int) -> list[tuple[str, Any, Any]]:
    """Return each remedy with the copies that it changes and those that it reads."""
    found = in_set(shape, bricks)
    verdicts = data.actions(found, found.files[0], data.Ruling(frozenset(trusted), CHOSEN))
    return [(each.remedy, each.bad, each.good) for each in verdicts if each.remedy and each.bad]


def test_one_fragment_cannot_rebuild_a_file_but_one_link_can_rebuild_the_others():
    assert actions(EC21, sound(EC21), 0) == []
    assert actions(EC21, [SYMLINK] * 3, 0) == [("rebuild", (1, 2), (0,))]


def test_a_trusted_copy_with_a_bitrot_mark_is_a_source_only_if_it_is_needed():
    assert actions(PAIR, [GOOD, GOOD.but(marked_bad=True)], 0, 1) == [("rebuild", (1,), (0,))]
    a, b, c = sound(EC21)
    assert ("unmark", (1,), (0, 1)) in actions(EC21, [a, b.but(marked_bad=True), c], 0, 1)


def test_marks_are_overruled_if_they_accuse_every_trusted_copy():
    assert actions(REPLICA, [GOOD, BAD.but(accuses=(0,)), BAD], 0) == [("data", (1, 2), (0,))]
    split = [GOOD.but(accuses=(1,)), GOOD.but(accuses=(0,))]
    assert actions(PAIR, split, 0, 1) == [("data", (1,), (0,))]
    listed = [BAD, GOOD.but(accuses=(0,), indexed=True), GOOD]
    assert actions(REPLICA, listed, 1, 2) == [], "self-heal copies this one"


def test_versions_are_not_aligned_to_a_fragment_that_is_being_rebuilt():
    a, b, c = sound(EC21)
    bricks = [a, b.but(version=2), c.but(version=BEING_HEALED)]
    assert actions(EC21, bricks, 0, 1, 2) == [("align", (0, 2), (1,))]


def test_only_a_file_with_the_same_data_adds_its_bricks_to_the_vote_on_a_name():
    def kept(other: Copy) -> File | None:
        return names.decide_by_proof(in_set(REPLICA, [GOOD, other, None]), names.Around()).file

    assert kept(other_file(DATA)) is not None
    assert kept(other_file(b"other")) is None


def test_a_link_file_on_a_minority_is_removed_only_if_another_set_has_the_file():
    found = in_set(REPLICA, [Copy(b"", mode=LINK_FILE, placement="s1"), None, None])
    assert names.decide_by_proof(found, names.Around(has_file=True)).proof
    assert not names.decide_by_proof(found, names.Around()).proof


def test_only_a_file_without_any_attribute_of_a_fragment_is_imported():
    raw = file_of(EC21, [Copy(b"1"), None, None])
    assert names.needs_import(EC21, raw)
    assert not names.needs_import(EC21, with_entries(raw, 0, encoding="2+1"))
    assert not names.needs_import(EC21, with_entries(raw, 0, version="1"))


@pytest.mark.parametrize(("shape", "is_whole"), [(REPLICA, True), (EC21, False)])
def test_a_lone_fragment_without_a_gfid_is_not_taken_for_a_whole_file(shape, is_whole):
    found = in_set(shape, [other_file(DATA, ""), None, None])
    (file,) = found.files
    served = replace(file, copies={0: replace(file.copies[0], served=True)})
    naming = names.decide_by_proof(replace(found, files=(served,)), names.Around())
    assert bool(naming.proof) == is_whole


def test_a_fragment_with_a_bitrot_mark_is_left_out_if_the_others_verify_themselves():
    signed = [copy.but(signed=copy.data) for copy in sound(EC21)[1:]]
    for shape, others in ((EC42, sound(EC42)[1:]), (EC21, signed)):
        found = in_set(shape, [sound(shape)[0].but(marked_bad=True), *others])
        assert 0 not in data.comparable(found, found.files[0])


def test_the_actions_on_a_name_record_the_surviving_file_and_the_administrators_choice():
    def planned(bricks: Any, proof: str) -> list[Any]:
        found = in_set(REPLICA, bricks)
        naming = names.Naming(found.named_at(0), proof)
        return list(names.actions(found, naming, names.Around()))

    removal = planned([GOOD, GOOD, other_file(DATA)], "proof")[0]
    assert (removal.remedy, removal.good) == ("remove", (0, 1))
    directory = other_file(b"", "", mode=stat.S_IFDIR | 0o755)
    assert planned([directory, None, None], "proof")[0].remedy == "adopt"
    unlinked = [GOOD, GOOD, GOOD.but(linked_as="")]
    assert [planned(unlinked, proof)[0].chosen for proof in ("proof", CHOSEN)] == [False, True]
