"""After a crash, a name is removed only with proof, and only the crashed bricks are changed."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pytest
from copies_kit import (
    ARBITER,
    DATA,
    DIRECTORY,
    EC42,
    FILE,
    LINK_FILE,
    PAIR,
    REPLICA,
    Brick,
    Copy,
    evidence,
    flipped,
    in_set,
    other_file,
    outcome,
    sound,
)
from msgspec.structs import replace

from gd2raft.core.copies import plan
from gd2raft.core.copies.entries import MOVING
from gd2raft.core.copies.judge import Judgement, judge
from gd2raft.core.copies.sites import Site

pytestmark = pytest.mark.fast

OLD, NEW = Copy(), other_file(b"the new version")


def after_crash(
    bricks: Sequence[Brick],
    crashed: Sequence[int] = (0,),
    changed_ns: Sequence[int] = (1, 2, 2),
    returned: tuple[str, ...] = (),
) -> Judgement:
    found = in_set(REPLICA if len(bricks) == 3 else PAIR, bricks)
    looks = {at: replace(k, parent_changed_ns=changed_ns[at]) for at, k in found.looks.items()}
    found = replace(found, looks=looks, crashed=frozenset(crashed), returned=returned)
    return judge(evidence(found))


def test_a_deleted_or_replaced_file_that_has_returned_is_set_aside() -> None:
    assert outcome(after_crash([OLD, None, None])) == [("remove", (0,), "file")]
    assert outcome(after_crash([OLD, NEW, NEW])) == [("remove", (0,), "file"), ("create", (0,))]


@pytest.mark.parametrize(
    ("bricks", "facts"),
    [
        pytest.param([OLD, None, None], {"crashed": ()}, id="no crash"),
        pytest.param([OLD, None, None], {"crashed": (1,)}, id="another brick crashed"),
        pytest.param([OLD, None, None], {"crashed": (0, 1)}, id="two bricks crashed"),
        pytest.param([OLD, None, None], {"changed_ns": (1, 1, 1)}, id="removed on the bricks"),
        pytest.param([OLD, None, None], {"changed_ns": (0, 2, 2)}, id="no recorded time"),
        pytest.param([OLD, None], {}, id="one witness"),
        pytest.param([OLD, NEW, None], {}, id="the witnesses disagree"),
        pytest.param([OLD, OLD.but(named=False), None], {}, id="a witness has lost the name"),
        pytest.param([other_file(b"put there", ""), None, None], {}, id="written to the brick"),
    ],
)
def test_a_file_stays_without_proof_of_its_deletion(bricks: Any, facts: dict[str, Any]) -> None:
    assert "remove" not in {action.remedy for action in after_crash(bricks, **facts).actions}


def test_the_proof_outlasts_a_change_of_the_directory_but_holds_for_no_other_file() -> None:
    site = Site(place="/f", path="/f", actions=after_crash([OLD, None, None]).actions)
    assert after_crash([OLD, None, None], (), (3, 3, 3), site.returned).actions == site.actions
    assert after_crash([NEW, None, None], (), (3, 3, 3), site.returned).is_open


def test_the_automatic_repair_changes_no_brick_that_kept_running() -> None:
    cases = {"/returned": [OLD, None, None], "/lost": [None, OLD, OLD], "/other": [OLD, OLD, None]}
    sites = [Site(place=p, path=p, actions=after_crash(b).actions) for p, b in cases.items()]

    def repaired(wish: plan.Wish) -> set[str]:
        return {step.site.path for step in plan.make(sites, wish).steps}

    first, everyone = frozenset({0}), frozenset({0, 1, 2})
    assert repaired(plan.Wish(crashed=first, outvoted=first)) == {"/returned", "/lost"}
    assert repaired(plan.Wish(crashed=everyone)) == {"/lost", "/other"}
    assert repaired(plan.Wish(crashed=frozenset())) == set()
    assert repaired(plan.Wish(proven_only=True)) == {"/lost", "/other"}


def with_arbiter(first: Copy, second: Copy, arbiter: Copy = Copy(b""), **facts: Any) -> Judgement:
    return judge(evidence(replace(in_set(ARBITER, [first, second, arbiter]), **facts)))


@pytest.mark.parametrize("crashed", [{0}, {0, 1, 2}])
@pytest.mark.parametrize("kept", [0, 700])
def test_appends_that_a_crash_has_undone_are_copied_from_the_other_data_brick(
    crashed: set[int], kept: int
) -> None:
    first = with_arbiter(Copy(DATA[:kept]), OLD, crashed=frozenset(crashed))
    assert outcome(first) == [("data", (0,))]
    behind = Site(place="/f", path="/f", actions=first.actions).behind(0, 3)
    assert with_arbiter(Copy(DATA[:kept]), OLD, behind=behind).actions == first.actions
    assert with_arbiter(OLD, Copy(DATA[:kept]), behind=behind).is_open


@pytest.mark.parametrize(
    ("copy", "crashed"),
    [
        pytest.param(Copy(DATA[:700]), set(), id="no crash"),
        pytest.param(Copy(DATA[:700]), {1}, id="the longer copy crashed"),
        pytest.param(Copy(flipped(DATA[:700])), {0}, id="the beginning differs"),
        pytest.param(Copy(flipped(DATA)), {0}, id="the same size"),
    ],
)
def test_a_crash_explains_no_other_difference_between_two_copies(
    copy: Copy, crashed: set[int]
) -> None:
    assert with_arbiter(copy, OLD, crashed=frozenset(crashed)).is_open


def test_the_size_of_a_sharded_file_follows_the_two_bricks_that_kept_running() -> None:
    bricks = OLD.but(length=3000), OLD.but(length=9000), Copy(b"", length=9000)
    assert outcome(with_arbiter(*bricks, crashed=frozenset({0}))) == [("attributes", (0,))]
    assert with_arbiter(*bricks).is_open
    assert with_arbiter(*bricks, crashed=frozenset({0, 2})).is_open


def moved(source: Sequence[Brick], target: Sequence[Brick], **more: Any) -> Judgement:
    """Judge a file that was moving from the first set to the second. `more` describes each copy."""
    sets = [in_set(REPLICA, source), in_set(REPLICA, target)]
    for number, found in enumerate(sets):
        files = (
            replace(file, copies={at: replace(k, **more) for at, k in file.copies.items()})
            for file in found.files
        )
        sets[number] = replace(found, files=tuple(files))
    return judge(evidence(*sets))


@pytest.mark.parametrize(("crashed", "rebuilt"), [({0, 3}, True), ({0}, False), ({0, 1, 3}, False)])
def test_fragments_that_a_crash_has_cut_short_are_rebuilt_from_the_others(
    crashed: set[int], rebuilt: bool
) -> None:
    bricks = [c.but(data=b"") if at in (0, 3) else c for at, c in enumerate(sound(EC42))]
    actions = judge(evidence(replace(in_set(EC42, bricks), crashed=frozenset(crashed)))).actions
    wish = plan.Wish(crashed=frozenset(crashed), outvoted=frozenset(crashed))
    assert wish.permits(actions) == rebuilt
    assert [(action.bad, action.loss) for action in actions] == [((0, 3), "")] * rebuilt
    behind = Site(place="/f", path="/f", actions=actions).behind(0, 6)
    assert judge(evidence(replace(in_set(EC42, bricks), behind=behind))).actions == actions


EMPTIED = Copy(b"", mode=LINK_FILE, placement="s1")
FLAGGED, ARRIVED = OLD.but(mode=FILE | MOVING, placement="s1"), OLD.but(placement="s0")


def test_a_link_file_that_clients_bypass_does_not_mean_that_a_file_is_lost() -> None:
    assert outcome(moved([EMPTIED] * 3, [None] * 3, bypassed=True)) == []
    assert outcome(moved([EMPTIED, None, None], [None] * 3, bypassed=True)) == [("remove", (0,))]
    assert outcome(moved([EMPTIED] * 3, [None] * 3))[0] == "lost"
    assert moved([EMPTIED.but(data=DATA)] * 3, [None] * 3, bypassed=True).is_open


@pytest.mark.parametrize("bypassed", [True, False])
def test_an_automatic_repair_finishes_the_removal_of_an_unused_link_file(bypassed: bool) -> None:
    actions = moved([EMPTIED, None, None], [OLD] * 3, bypassed=bypassed).actions
    assert [(action.remedy, action.bad) for action in actions] == [("remove", (0,))]
    assert plan.Wish(crashed=frozenset({1, 4})).permits(actions) == bypassed


@pytest.mark.parametrize("crashed_copy", [ARRIVED, ARRIVED.but(mode=LINK_FILE)])
def test_the_source_of_a_move_that_was_cut_off_at_its_end_is_set_aside(crashed_copy: Copy) -> None:
    actions = moved([FLAGGED] * 3, [crashed_copy, ARRIVED, ARRIVED], visible="same").actions
    assert [a.bad for a in actions if a.remedy == "remove" and not a.loss] == [(0, 1, 2)]
    assert plan.Wish(crashed=frozenset({0, 3})).permits(actions)


@pytest.mark.parametrize(
    "target",
    [
        pytest.param(ARRIVED.but(data=flipped(DATA)), id="other data"),
        pytest.param(ARRIVED.but(mode=FILE | 0o111), id="another mode"),
        pytest.param(ARRIVED.but(gfid="h", linked_as="h"), id="another file"),
        pytest.param(FLAGGED.but(placement="s0"), id="both are flagged"),
    ],
)
def test_the_source_of_a_move_stays_unless_the_target_has_all_of_it(target: Copy) -> None:
    assert moved([FLAGGED] * 3, [target] * 3, visible="same").is_open


def test_the_automatic_repair_corrects_the_counts_of_quota_on_any_brick() -> None:
    directory = in_set(REPLICA, [Copy(mode=DIRECTORY)] * 3)
    actions = judge(evidence(directory, miscounted={2: "1 file too many"})).actions
    assert [(action.remedy, action.bad) for action in actions] == [("recount", (2,))]
    assert plan.Wish(crashed=frozenset()).permits(actions)


def old_name(shape: Any, own: dict[str, Any], other: dict[str, Any]) -> Judgement:
    """Judge a name that only brick 0 has, of a file that all bricks have."""
    first, *rest = sound(shape)
    found = in_set(shape, [first, *(copy.but(named=False) for copy in rest)])
    [file] = found.files
    copies = {at: replace(look, **(other if at else own)) for at, look in file.copies.items()}
    looks = found.looks | {0: copies[0]}
    return judge(evidence(replace(found, looks=looks, files=(replace(file, copies=copies),))))


@pytest.mark.parametrize("shape", [PAIR, REPLICA, ARBITER])
def test_any_automatic_repair_removes_a_name_that_its_own_brick_has_erased(shape: Any) -> None:
    judgement = old_name(shape, {"names": 2, "unrecorded": True}, {"names": 1})
    assert outcome(judgement) == [("remove", (0,))]
    assert plan.Wish(crashed=frozenset()).permits(judgement.verdicts)


@pytest.mark.parametrize(
    ("own", "other"),
    [
        pytest.param({}, {"names": 1}, id="the name is on record"),
        pytest.param({"unrecorded": True}, {"names": 0}, id="the partner has no name for it"),
        pytest.param({"unrecorded": True}, {"names": 2, "unrecorded": True}, id="records lack"),
    ],
)
def test_a_name_of_a_hard_linked_file_stays_without_that_proof(own: Any, other: Any) -> None:
    assert "remove" not in str(outcome(old_name(PAIR, {"names": 2, **own}, other)))
