"""After a crash, the daemon only brings crashed bricks up to date from those that kept running."""

import itertools
from collections.abc import Sequence
from typing import Any

import pytest
from copies_kit import (
    ARBITER,
    DATA,
    DIRECTORY,
    EC21,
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

from gd2raft.core.copies.entries import MOVING
from gd2raft.features.check.rules import names, plan
from gd2raft.features.check.rules.evidence import Evidence
from gd2raft.features.check.rules.gate import clearance, losses
from gd2raft.features.check.rules.judge import Judgement, judge
from gd2raft.features.check.rules.sites import options_of
from gd2raft.features.check.rules.suggestions import suggest
from gd2raft.features.check.rules.verdicts import Choice, verdict

pytestmark = pytest.mark.fast

OLD, NEW = Copy(), other_file(b"the new version")


def after_crash(
    bricks: Sequence[Brick], crashed: Any = (0,), unfilled: Any = (), shape: Any = None
) -> Evidence:
    found = in_set(shape or (REPLICA if len(bricks) == 3 else PAIR), bricks)
    return evidence(replace(found, crashed=frozenset(crashed), unfilled=frozenset(unfilled)))


def is_automatic(judgement: Judgement) -> bool:
    return bool(judgement.actions) and plan.Wish(unasked=True).permits(judgement.actions)


def suggested(found: Evidence) -> int | None:
    suggestion = suggest(found, options_of(found))
    return suggestion.brick if suggestion else None


@pytest.mark.parametrize("other", [None, NEW])
def test_a_file_that_only_a_crashed_brick_has_needs_a_choice(other: Brick) -> None:
    found = after_crash([OLD, other, other])
    assert judge(found).is_open and not judge(found).actions
    assert suggested(found) == 1


@pytest.mark.parametrize(
    ("bricks", "facts", "brick"),
    [
        pytest.param([OLD, None, None], {"unfilled": (1, 2)}, 0, id="the others are new"),
        pytest.param([OLD, None, None], {"unfilled": (1,)}, None, id="one other is new"),
        pytest.param([OLD, None, None], {"crashed": (0, 1)}, None, id="two bricks crashed"),
        pytest.param([OLD, None, None], {"crashed": ()}, None, id="no crash"),
        pytest.param([OLD, NEW, None], {}, None, id="the witnesses disagree"),
        pytest.param([OLD, None], {}, None, id="one witness lacks it"),
        pytest.param([None, OLD], {}, 1, id="one witness has it"),
    ],
)
def test_only_a_majority_of_witnesses_suggests_giving_a_file_up(
    bricks: Any, facts: Any, brick: Any
) -> None:
    assert suggested(after_crash(bricks, **facts)) == brick


STATES = [None, OLD, NEW, Copy(DATA[:700]), Copy(flipped(DATA)), OLD.but(mode=FILE ^ 0o044)]


def test_an_automatic_repair_only_gives_crashed_bricks_what_all_witnesses_have() -> None:
    roles, automatic = list(itertools.combinations_with_replacement("wcu", 3)), 0
    for bricks in itertools.product(STATES, repeat=3):
        found = in_set(REPLICA, bricks)
        for role in roles:
            witnesses, crashed, unfilled = (
                frozenset(at for at in range(3) if role[at] == r) for r in "wcu"
            )
            judgement = judge(evidence(replace(found, crashed=crashed, unfilled=unfilled)))
            for action in judgement.actions if is_automatic(judgement) else ():
                automatic += 1
                (agreed,) = {bricks[at] for at in witnesses}
                assert agreed and crashed.issuperset(action.bad) and action.remedy != "remove"
                appends = action.remedy == "data" and agreed.data.startswith(
                    bricks[action.bad[0]].data
                )
                assert len(witnesses) > 1 or action.remedy == "create" or appends
    assert automatic > 10


@pytest.mark.parametrize(
    "facts", [{"crashed": (0, 1, 2)}, {"crashed": (1, 2)}, {"unfilled": (1, 2)}]
)
@pytest.mark.parametrize("newest", [OLD.but(mode=FILE ^ 0o044), Copy(flipped(DATA))])
def test_a_majority_without_a_witness_needs_a_choice_to_undo_a_change(
    newest: Copy, facts: Any
) -> None:
    found = after_crash([newest, OLD, OLD], **facts)
    assert outcome(judge(found))[1] == losses.UNWITNESSED
    assert [action.bad for action in judge(found, Choice(frozenset({0}))).actions] == [(1, 2)]


def test_the_gate_stops_a_rule_that_is_wrong(monkeypatch: pytest.MonkeyPatch) -> None:
    found = after_crash([OLD, None, None])
    for kind in ("missing", "shard", "link-file", "duplicate"):
        removal = verdict(kind, "", [0], "remove", proof="any", loss="remnant", gfid="g")
        assert [each.remedy for each in clearance.clear(found, [removal])] == [""]
    monkeypatch.setattr(names, "decide_by_proof", lambda found, around: names.Naming(None, "any"))
    assert not judge(found).actions


def test_two_duplicates_cannot_each_be_the_reason_to_remove_the_other() -> None:
    found = evidence(in_set(PAIR, [OLD] * 2), in_set(PAIR, [OLD] * 2))
    both = [verdict("duplicate", "", bad, "remove", gfid="g") for bad in ((0, 1), (2, 3))]
    assert clearance.clear(found, both[:1])[0].cleared
    assert not any(each.remedy for each in clearance.clear(found, both))


@pytest.mark.parametrize(("shape", "stale"), [(EC21, (1,)), (EC42, (1, 4))])
def test_stale_fragments_of_a_crashed_peer_need_a_repair_but_no_choice(
    shape: Any, stale: Any
) -> None:
    bricks = [sound(shape, 3 if at in stale else 2)[at] for at in range(len(shape.clients))]
    judgement = judge(after_crash(bricks, stale, shape=shape))
    assert outcome(judgement) == [("data", stale)] and not is_automatic(judgement)
    assert judge(after_crash(bricks, (0, *stale), shape=shape)).is_open
    assert judge(after_crash(bricks, stale, unfilled=(0,), shape=shape)).is_open


def with_arbiter(first: Copy, second: Copy, arbiter: Copy = Copy(b""), **facts: Any) -> Judgement:
    return judge(evidence(replace(in_set(ARBITER, [first, second, arbiter]), **facts)))


@pytest.mark.parametrize("crashed", [{0}, {0, 1, 2}])
@pytest.mark.parametrize("kept", [0, 700])
def test_appends_that_a_crash_has_undone_are_copied_from_the_other_data_brick(
    crashed: set[int], kept: int
) -> None:
    first = with_arbiter(Copy(DATA[:kept]), OLD, crashed=frozenset(crashed))
    assert outcome(first) == [("data", (0,))]
    assert is_automatic(first) == (crashed == {0})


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
    assert is_automatic(Judgement(actions)) == rebuilt
    assert [(action.bad, action.loss) for action in actions] == [((0, 3), "")] * rebuilt


EMPTIED = Copy(b"", mode=LINK_FILE, placement="s1")
FLAGGED, ARRIVED = OLD.but(mode=FILE | MOVING, placement="s1"), OLD.but(placement="s0")


def test_a_link_file_that_clients_bypass_does_not_mean_that_a_file_is_lost() -> None:
    assert outcome(moved([EMPTIED] * 3, [None] * 3, bypassed=True)) == []
    assert outcome(moved([EMPTIED, None, None], [None] * 3, bypassed=True)) == [("remove", (0,))]
    assert outcome(moved([EMPTIED] * 3, [None] * 3))[0] == "lost"
    assert moved([EMPTIED.but(data=DATA)] * 3, [None] * 3, bypassed=True).is_open


def test_an_automatic_repair_finishes_the_removal_of_an_unused_link_file() -> None:
    judgement = moved([EMPTIED, None, None], [OLD] * 3, bypassed=True)
    assert outcome(judgement) == [("remove", (0,))] and is_automatic(judgement)


def test_a_link_file_that_clients_need_stays_without_a_majority() -> None:
    assert outcome(moved([EMPTIED, None, None], [OLD] * 3)) == [("create", (1, 2))]
    assert not moved([EMPTIED, None, None], [OLD, None, None]).actions


@pytest.mark.parametrize(
    ("sought", "missing"), [((True, False), True), ((False, True), False), ((None, None), False)]
)
def test_a_link_file_is_missing_only_if_clients_look_nowhere_else(
    sought: Any, missing: bool
) -> None:
    sets = in_set(PAIR, [None] * 2, sought=sought[0]), in_set(PAIR, [OLD] * 2, sought=sought[1])
    judgement = judge(evidence(*sets))
    assert outcome(judgement) == [("spread", (0, 1))] * missing
    assert is_automatic(judgement) == missing


@pytest.mark.parametrize("other_processor", [True, False])
def test_a_missing_link_file_is_blamed_on_the_processor_only_if_the_other_hash_fits(
    other_processor: bool,
) -> None:
    holder = in_set(PAIR, [OLD] * 2, sought=False, other_processor=other_processor)
    (action,) = judge(evidence(in_set(PAIR, [None] * 2, sought=True), holder)).actions
    assert action.remedy == "spread" and ("ARM" in action.detail) == other_processor


@pytest.mark.parametrize("crashed_copy", [ARRIVED, ARRIVED.but(mode=LINK_FILE)])
def test_the_source_of_a_move_that_was_cut_off_at_its_end_is_set_aside(crashed_copy: Copy) -> None:
    actions = moved([FLAGGED] * 3, [crashed_copy, ARRIVED, ARRIVED], visible="same").actions
    assert [a.bad for a in actions if a.remedy == "remove" and not a.loss] == [(0, 1, 2)]
    assert is_automatic(Judgement(actions)) == (crashed_copy == ARRIVED)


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
    assert is_automatic(Judgement(actions))


def old_name(shape: Any, own: dict[str, Any], other: dict[str, Any]) -> Evidence:
    """Describe a name that only brick 0 has, of a file that all bricks have."""
    first, *rest = sound(shape)
    found = in_set(shape, [first, *(copy.but(named=False) for copy in rest)])
    [file] = found.files
    copies = {at: replace(look, **(other if at else own)) for at, look in file.copies.items()}
    looks = found.looks | {0: copies[0]}
    return evidence(replace(found, looks=looks, files=(replace(file, copies=copies),)))


@pytest.mark.parametrize("shape", [PAIR, REPLICA, ARBITER])
def test_the_removal_of_a_name_that_its_own_brick_has_erased_is_only_suggested(shape: Any) -> None:
    found = old_name(shape, {"names": 2, "unrecorded": True}, {"names": 1})
    assert not judge(found).actions and suggested(found) == 1


@pytest.mark.parametrize(
    ("own", "other"),
    [
        pytest.param({}, {"names": 1}, id="the name is on record"),
        pytest.param({"unrecorded": True}, {"names": 0}, id="the partner has no name for it"),
        pytest.param({"unrecorded": True}, {"names": 2, "unrecorded": True}, id="records lack"),
    ],
)
def test_nothing_is_suggested_for_another_name_of_a_hard_linked_file(own: Any, other: Any) -> None:
    assert suggested(old_name(PAIR, {"names": 2, **own}, other)) is None
