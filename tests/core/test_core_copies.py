"""The rules by which names are judged and planned, for cases that are hard to cause on real bricks."""

import os
from typing import Any

import pytest
from copies_kit import (
    ARBITER,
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
    judged,
    other_file,
    outcome,
    sound,
)
from msgspec.structs import replace

from gd2raft.brick import tree
from gd2raft.core.copies.entries import Entry, SetShape
from gd2raft.features.check.rules import attributes, distribution, plan
from gd2raft.features.check.rules.coverage import covers
from gd2raft.features.check.rules.data import CONTRADICTED
from gd2raft.features.check.rules.evidence import Evidence, Home
from gd2raft.features.check.rules.gate.losses import ONLY_COPY
from gd2raft.features.check.rules.judge import judge
from gd2raft.features.check.rules.plan import Wish
from gd2raft.features.check.rules.sites import Site, options_of
from gd2raft.features.check.rules.verdicts import Choice

pytestmark = pytest.mark.fast

GOOD, BAD, FOREIGN = Copy(), Copy(flipped(DATA)), other_file(b"written to the brick", "")
PARENT = Copy(b"", mode=DIRECTORY)
LEFT, RIGHT = (PARENT.but(placement=span) for span in ("000000007fffffff", "80000000ffffffff"))


def result(shape: SetShape, bricks: Any, *chosen: int, **more: Any) -> Any:
    return outcome(judged(shape, bricks, *chosen, **more))


def two_sets(first: Any, second: Any, **more: Any) -> Evidence:
    return evidence(in_set(PAIR, [first] * 2), in_set(PAIR, [second] * 2), **more)


def test_marks_that_self_heal_does_not_know_are_no_proof_against_a_majority() -> None:
    newest = BAD.but(accuses=(1, 2))
    assert result(REPLICA, [newest.but(indexed=True), GOOD, GOOD]) == "healing"
    assert result(REPLICA, [newest, GOOD, GOOD])[1] == CONTRADICTED
    assert result(REPLICA, [BAD, GOOD.but(accuses=(0,)), GOOD]) == [("data", (0,))]


def test_marks_of_a_directory_that_self_heal_does_not_know_never_remove_a_name() -> None:
    unlisted = {"parent_marks": {"c1": (0, 0, 1)}, "parent_indexed": False}
    assert result(PAIR, [GOOD, None], **unlisted) == [("create", (1,))]
    assert result(PAIR, [None, GOOD], **unlisted) == ("missing", "")


def test_the_last_copy_of_a_file_is_not_removed_by_the_bricks_that_lack_it() -> None:
    assert result(REPLICA, [GOOD, None, None]) == ("missing", "")
    assert result(REPLICA, [GOOD, None, None], 0) == [("create", (1, 2))]
    assert result(REPLICA, [GOOD, None, None], 1) == [("remove", (0,), "file")]


def test_a_missing_copy_is_not_rebuilt_from_copies_that_disagree() -> None:
    assert not judged(REPLICA, [GOOD, BAD, None]).actions


def test_a_copy_that_has_only_lost_its_name_still_votes() -> None:
    assert result(REPLICA, [BAD, GOOD.but(named=False), GOOD]) == [("name", (1,)), ("data", (0,))]
    assert not judged(ARBITER, [BAD, GOOD.but(named=False), Copy(b"")]).actions


def test_an_arbiter_votes_on_attributes_but_not_on_data() -> None:
    assert result(ARBITER, [Copy(b""), GOOD, Copy(b"")]) == ("size", "")
    assert result(ARBITER, [GOOD.but(mode=0o100777), GOOD, Copy(b"")]) == [("attributes", (0,))]


def test_a_corrupted_copy_stays_if_the_only_other_one_is_stale() -> None:
    corrupted = BAD.but(accuses=(1,), marked_bad=True)
    assert result(ARBITER, [corrupted, GOOD, Copy(b"")]) == ("bad-file", "")


@pytest.mark.parametrize(
    ("shardless", "length", "proven"),
    [(True, 9000, True), (False, 9000, False), (True, 9999, False)],
)
def test_a_sharded_copy_under_another_gfid_is_replaced_only_if_it_has_nothing_of_its_own(
    shardless: bool, length: int, proven: bool
) -> None:
    found = in_set(REPLICA, [other_file(DATA, length=length), *[Copy(length=9000)] * 2])
    files = tuple(replace(f, shardless=shardless and f.gfid == "other") for f in found.files)
    assert judge(evidence(replace(found, files=files))).is_open != proven


def test_a_whole_file_on_a_dispersed_brick_can_be_chosen_after_a_lookup_gave_it_a_gfid() -> None:
    assert result(EC21, [Copy(), None, None]) == ("missing", "")
    assert result(EC21, [Copy(), None, None], 0) == [("import", (0,))]
    assert "import" not in str(result(EC21, [sound(EC21)[0], None, None], 0))


@pytest.mark.parametrize("visible", ["same", "lost"])
def test_a_directory_without_a_gfid_votes_on_the_owner_if_its_attributes_are_intact(
    visible: str,
) -> None:
    kept = Copy(mode=DIRECTORY, placement="all")
    bare = Copy(mode=DIRECTORY, gfid="", linked_as="")
    found = in_set(REPLICA, [bare, kept, kept.but(mode=DIRECTORY | 2)])
    facts = [("0755 0:0", visible), ("0755 0:0", "same"), ("0757 0:0", "same")]
    looks = {
        at: replace(k, owner=facts[at][0], visible=facts[at][1]) for at, k in found.looks.items()
    }
    ruling = attributes.rule(found, replace(found.files[0], copies=looks))
    assert ruling.good == ({1} if visible == "same" else set())


def test_a_file_that_was_put_into_a_brick_is_adopted_but_not_by_a_schedule() -> None:
    assert result(REPLICA, [FOREIGN, None, None]) == [("adopt", (0,)), ("create", (1, 2))]
    assert result(REPLICA, [FOREIGN, None, None], 0) == result(REPLICA, [FOREIGN, None, None])
    assert result(ARBITER, [None, None, FOREIGN]) == [("import", (2,))]
    assert result(EC21, [FOREIGN, None, None]) == [("import", (0,))]
    assert planned({"/f": [FOREIGN, None, None]}, proven_only=True) == {}
    filling = {"parent_marks": {"c1": (1, 1, 1), "c2": (1, 1, 1)}}
    assert result(REPLICA, [FOREIGN, None, None], **filling)[0] == ("adopt", (0,))
    assert result(REPLICA, [None, FOREIGN, None], **filling) == "healing"


@pytest.mark.parametrize("gfid", ["", "other"])
def test_a_majority_does_not_displace_a_file_that_exists_nowhere_else(gfid: str) -> None:
    assert result(REPLICA, [other_file(b"unique", gfid), GOOD, GOOD]) == ("gfid", ONLY_COPY)
    assert result(REPLICA, [other_file(DATA, gfid), GOOD, GOOD]) == [
        ("remove", (0,)),
        ("create", (0,)),
    ]


def test_directories_with_different_gfids_are_merged() -> None:
    other = {"gfid": "h", "linked_as": "h"}
    assert result(PAIR, [PARENT, PARENT.but(**other)]) == [("merge", (1,))]
    assert outcome(judge(two_sets(LEFT, RIGHT.but(**other)))) == [("merge", (2, 3))]


def test_a_directory_with_two_names_is_renamed_instead_of_being_created_twice() -> None:
    here, there = Home("/f", "p/f"), Home("/old", "p/old")
    found = evidence(
        in_set(REPLICA, [PARENT, PARENT, None]), homes={"g": {0: here, 1: here, 2: there}}
    )
    ((remedy, bad, target),) = ((v.remedy, v.bad, v.target) for v in judge(found).verdicts)
    assert (remedy, bad, target) == ("move", (2,), "/old\0/f")


def test_a_link_file_that_holds_data_is_a_possible_last_copy() -> None:
    pointer = Copy(b"", mode=LINK_FILE, placement="s1")
    found = two_sets(pointer, Copy(mode=LINK_FILE, placement="s0"))
    assert outcome(judge(found)) == ("link-file", "")
    assert ("promote", (2, 3)) in outcome(judge(found, Choice(frozenset({2}))))
    assert outcome(judge(two_sets(pointer, None))) == ("lost", "")
    assert outcome(judge(two_sets(pointer, GOOD))) == []


@pytest.mark.parametrize("named", ["s0", "s2"], ids=["its own set", "no set"])
def test_a_link_file_from_before_the_sets_were_renumbered_is_no_damage(named: str) -> None:
    pointer = Copy(b"", mode=LINK_FILE, placement=named)
    assert outcome(judge(two_sets(pointer, GOOD))) == []
    of_another_file = pointer.but(gfid="h", linked_as="h")
    assert outcome(judge(two_sets(of_another_file, GOOD)))[0] == ("remove", (0, 1))


@pytest.mark.parametrize("named", ["s1", "s2"], ids=["the file's set", "an earlier set"])
def test_a_link_file_that_an_open_descriptor_has_written_to_is_no_damage(named: str) -> None:
    written = Copy(GOOD.data[:-10], mode=LINK_FILE, placement=named)
    assert outcome(judge(two_sets(written, GOOD))) == []
    longer = written.but(data=GOOD.data + b"more")
    assert outcome(judge(two_sets(longer, GOOD))) == ("link-file", "")
    of_another_file = written.but(gfid="h", linked_as="h")
    assert outcome(judge(two_sets(of_another_file, GOOD))) == ("link-file", "")


def test_only_an_exact_duplicate_in_another_set_is_removed_without_a_choice() -> None:
    assert outcome(judge(two_sets(GOOD, GOOD)))[0] == ("remove", (2, 3))
    assert outcome(judge(two_sets(GOOD, BAD))) == ("duplicate", "")


def test_a_foreign_file_is_not_adopted_beside_another_file_of_its_name() -> None:
    assert not judge(two_sets(FOREIGN, GOOD)).actions


def test_a_directory_that_a_new_subvolume_does_not_have_yet_is_no_problem() -> None:
    whole = Entry("/d", DIRECTORY, "g", placement="00000000ffffffff")
    assert distribution.judge(["old", "new"], {0: whole}) is None
    assert outcome(judge(two_sets(LEFT, None))) == [("spread", (2, 3))]


def site(place: str, bricks: Any, path: str = "") -> Site:
    found = evidence(in_set(REPLICA, bricks, place), path=place)
    plain = judge(found)
    return Site(
        place=place,
        path=path or place,
        actions=plain.actions,
        is_open=plain.is_open,
        options=options_of(found),
    )


def planned(
    places: dict[str, Any], *paths: str, source: int | None = None, **more: Any
) -> dict[str, Any]:
    sites = [site(p, bricks, "/image" * p.startswith("/.shard")) for p, bricks in places.items()]
    wish = Wish(paths=paths, source=frozenset({source} - {None}), **more)
    steps = plan.make(sites, wish).steps
    return {s.site.place: [(a.remedy, a.bad, a.loss) for a in s.actions] for s in steps}


def test_a_choice_settles_only_the_problems_that_need_one() -> None:
    places = {
        "/d/a": [Copy(DATA + b"more"), GOOD, GOOD],
        "/d/b": [None, GOOD, GOOD],
        "/d/c": [BAD, GOOD, GOOD],
    }
    assert planned(places, "/d", source=0) == {
        "/d/b": [("create", (0,), "")],
        "/d/a": [("data", (1, 2), "version")],
        "/d/c": [("data", (0,), "")],
    }
    assert planned(places, "/d/c", source=0) == {"/d/c": [("data", (1, 2), "version")]}


def test_a_choice_never_removes_a_shard_or_overrides_the_proof_about_another() -> None:
    one, two, three = (f"/.shard/{'a' * 36}.{number}" for number in (1, 2, 3))
    places = {one: [GOOD, BAD, None], two: [None, GOOD, GOOD], three: [None, GOOD, None]}
    actions = planned(places, "/image", source=0)
    assert (actions[two], actions[three]) == ([("create", (0,), "")], [("create", (0, 2), "")])
    assert planned({two: places[two]}, "/image", source=0) == {two: [("create", (0,), "")]}


def test_a_file_is_given_up_for_its_absence_only_if_it_or_its_directory_is_named() -> None:
    only = [None, GOOD, None]
    assert planned({"/d/b": only}, "/d", source=0) == {"/d/b": [("create", (0, 2), "")]}
    assert planned({"/d/b": only}, "/d/b", source=0) == {"/d/b": [("remove", (1,), "file")]}
    emptied = planned({"/d": [None, PARENT, None], "/d/b": only}, "/d", source=0)
    assert list(emptied.items()) == [(path, [("remove", (1,), "file")]) for path in ("/d/b", "/d")]
    assert planned({"/d": [None, PARENT, PARENT]}, "/d", source=0) == {"/d": [("create", (0,), "")]}


def test_the_repair_of_a_file_includes_the_directories_that_it_needs() -> None:
    places = {"/d": [PARENT, None, None], "/d/f": [FOREIGN, None, None]}
    assert planned(places, "/d/f") == {}
    assert list(planned(places, "/d/f", source=0)) == ["/d", "/d/f"]
    assert planned(places, "/d/f", source=1) == {"/d/f": [("remove", (0,), "file")]}


def test_a_plan_does_not_cover_what_has_changed_since() -> None:
    shown = judged(REPLICA, [BAD, GOOD, GOOD]).actions
    assert covers(shown, judged(REPLICA, [Copy(b"x" * 9), GOOD, GOOD]).actions)
    assert not covers(shown, judged(REPLICA, [GOOD, GOOD, BAD]).actions)
    chosen = judged(REPLICA, [GOOD, None, None], 1).actions
    assert not covers(chosen, judged(REPLICA, [BAD, None, None], 1).actions)


def test_the_plan_of_a_quick_check_covers_a_choice_although_it_has_no_digests() -> None:
    found = in_set(REPLICA, [GOOD, None, None])
    unread = replace(found.looks[0], entry=replace(found.looks[0].entry, digest=""))
    quick = replace(found, looks={**found.looks, 0: unread})
    shown = judge(evidence(quick), Choice(frozenset({1}))).actions
    assert [action.loss for action in shown] == ["file"]
    assert covers(shown, judged(REPLICA, [GOOD, None, None], 1).actions)


def test_the_shard_of_a_deleted_file_is_removed_even_if_it_waits_for_self_heal() -> None:
    bricks = [c.but(version=n, indexed=True) for n, c in enumerate(sound(EC21))]
    found = evidence(in_set(EC21, bricks), ownerless=True)
    assert outcome(judge(found)) == [("remove", (0, 1, 2), "remnant")]


def test_a_directory_that_does_not_fit_in_memory_is_listed_in_order(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(tree, "NAMES_AT_ONCE", 8)
    names = sorted(f"{number}" for number in range(100))
    for name in names:
        (tmp_path / name).touch()
    with tree.opened(root := os.open(tmp_path, os.O_RDONLY), b".") as directory:
        assert directory is not None
        assert [name for name, _, _ in tree.sorted_names(directory, names[9])] == names[10:]
    os.close(root)
