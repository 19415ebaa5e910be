"""A repair acts only on real proof. These tests judge the digests of real bytes."""

from typing import Any

import pytest
from copies_kit import (
    ARBITER,
    DATA,
    EC21,
    EC42,
    PAIR,
    REPLICA,
    SIZE,
    Copy,
    evidence,
    flipped,
    fragments,
    in_set,
    judged,
    outcome,
    sound,
    voted,
    zeroed,
)
from msgspec.structs import replace

from gd2raft.core.copies.entries import SetShape
from gd2raft.features.check.damaged_bricks import SPREADING_KINDS
from gd2raft.features.check.rules.contents import Vote
from gd2raft.features.check.rules.data import CONTRADICTED, SPREAD, UNVERIFIED, unproven
from gd2raft.features.check.rules.gate.losses import NEWER, NO_ROOM, SHORTER, ZEROS
from gd2raft.features.check.rules.judge import judge

pytestmark = pytest.mark.fast

OLD = DATA[::-1]


def holding(shape: SetShape, *first: bytes | None, **changes: Any) -> list[Copy | None]:
    """Return sound copies, of which the first ones have other data or are missing."""
    copies = [copy.but(**changes) for copy in sound(shape)]
    changed = [None if d is None else c.but(data=d) for c, d in zip(copies, first, strict=False)]
    return [*changed, *copies[len(first) :]]


def result(shape: SetShape, bricks: Any, *chosen: int, **more: Any) -> Any:
    return outcome(judged(shape, bricks, *chosen, **more))


def test_five_fragments_prove_the_sixth_wrong_but_four_prove_nothing() -> None:
    a, b, c, *rest = fragments(EC42)
    assert voted(EC42, [a, b, c, *rest]) == Vote()
    assert voted(EC42, [a, b, flipped(c), *rest]) == Vote(wrong=frozenset({2}))
    assert voted(EC42, [b"", b, flipped(c), *rest]).undecided
    unverified = Vote(wrong=frozenset({0, 1}), unverified=True)
    assert voted(EC42, [b"", b"", flipped(c), *rest]) == unverified


@pytest.mark.parametrize("size", [512, 1000, 1536])
def test_what_remains_of_a_short_fragment_is_evidence(size: int) -> None:
    a, b, c, *_ = fragments(EC42)
    assert result(EC42, holding(EC42, a[:size], b, flipped(c))) == [("data", (0, 2))]
    for chosen in ((), (3,)):
        assert result(EC42, holding(EC42, a[:size], b[:size], flipped(c)), *chosen) == ("size", "")


def test_a_short_fragment_can_contradict_the_only_two_others() -> None:
    a, b, c = fragments(EC21)
    assert voted(EC21, [a[:1024], b, c]) == Vote(wrong=frozenset({0}), unverified=True)
    assert voted(EC21, [a[:1024], flipped(b), c]).undecided
    bricks = holding(EC21, a[:1024], flipped(b))
    assert result(EC21, bricks) == result(EC21, bricks, 2) == ("size", "")
    assert result(EC21, bricks, 1, 2) == [("data", (0,), "version")]


def test_fragments_that_contradict_each_other_need_as_many_chosen_as_a_read_needs() -> None:
    bricks = holding(EC21, flipped(fragments(EC21)[0]))
    assert result(EC21, bricks) == result(EC21, bricks, 1) == ("fragment", "")
    assert result(EC21, bricks, 1, 2) == [("data", (0,), "version")]


@pytest.mark.parametrize("damage", [None, {"data": b""}], ids=str)
def test_unverified_fragments_are_used_only_with_redundancy_1_or_by_choice(damage: Any) -> None:
    def found(shape: SetShape, count: int, *chosen: int, signed: bool = False) -> Any:
        copies = [c.but(signed=c.data if signed else None) for c in sound(shape)]
        bricks = [damage and c.but(**damage) for c in copies[:count]] + copies[count:]
        (verdict,) = judged(shape, bricks, *chosen).verdicts
        return bool(verdict.remedy), verdict.doubt, verdict.is_proven

    assert found(EC21, 1) == (True, UNVERIFIED, False)
    assert found(EC42, 1) == (True, "", True)
    assert found(EC42, 2) == (False, UNVERIFIED, False)
    assert found(EC42, 2, 2) == (True, UNVERIFIED, False)
    assert found(EC42, 2, signed=True) == (True, "", True)


def test_a_fragment_that_is_marked_as_bad_is_a_witness_unless_signatures_verify_the_others() -> (
    None
):
    a, b, c = sound(EC21)
    (verdict,) = judged(EC21, [a.but(marked_bad=True), b, c]).verdicts
    assert verdict.is_proven
    rotten = a.but(data=flipped(a.data), marked_bad=True)
    assert not judged(EC21, [rotten, b, c]).actions
    assert not judged(EC21, [rotten, b, c], 1).actions
    assert judged(EC21, [rotten, b, c], 1, 2).actions
    signed = [rotten.but(signed=a.data), b.but(signed=b.data), c.but(signed=c.data)]
    (verdict,) = judged(EC21, signed).verdicts
    assert verdict.is_proven


def test_a_short_fragment_does_not_replace_a_bad_one_as_a_witness() -> None:
    a, b, c, *rest = sound(EC42)
    bricks = [a.but(marked_bad=True), b.but(data=b""), c.but(data=flipped(c.data)), *rest]
    assert not judged(EC42, bricks, 3).actions


@pytest.mark.parametrize("shape", [EC21, EC42])
def test_a_fragment_that_contradicts_its_signature_is_damage_that_can_spread(shape) -> None:
    """Its bytes are not compared with the others, but self-heal would still read them."""
    first, *others = (copy.but(signed=copy.data) for copy in sound(shape))
    (verdict,) = judged(shape, [first.but(data=flipped(first.data)), *others]).verdicts
    assert (verdict.kind, verdict.bad) == ("fragment", (0,))
    assert verdict.kind in SPREADING_KINDS


def test_signatures_expose_a_wrong_fragment_among_too_few() -> None:
    bricks: list[Any] = [copy.but(signed=copy.data) for copy in sound(EC42)]
    bricks[:3] = None, None, bricks[2].but(data=flipped(bricks[2].data))
    assert not judged(EC42, bricks).actions
    assert not judged(EC42, bricks, 3).actions


def test_a_stale_fragment_is_not_handed_to_self_heal_if_the_others_disagree() -> None:
    bricks: list[Any] = [copy.but(version=2) for copy in sound(EC42)]
    bricks[0] = sound(EC42, seed=3)[0]
    assert result(EC42, bricks) == [("data", (0,))]
    bricks[1] = bricks[1].but(data=flipped(bricks[1].data))
    assert not judged(EC42, bricks).actions


def test_a_fragment_that_records_a_later_write_is_not_outvoted() -> None:
    bricks = [sound(EC21, seed=3)[0].but(version=2), *sound(EC21)[1:]]
    assert not judged(EC21, bricks).actions
    assert result(EC42, [sound(EC42, seed=3)[0].but(version=2), *sound(EC42)[1:]])[1] == NEWER
    assert result(EC21, [sound(EC21)[0].but(version=2), *sound(EC21)[1:]]) == [("data", (0,))]


def test_fragments_with_different_versions_are_aligned_if_their_data_fits() -> None:
    a, b, c = (copy.but(version=at + 1) for at, copy in enumerate(sound(EC21)))
    assert result(EC21, [a, b, c]) == [("align", (0, 1))]
    assert not judged(EC21, [a, b, c.but(data=flipped(c.data))]).actions
    assert not judged(EC21, [a, b, None]).actions
    assert result(EC21, [a, b, None], 0) == [("align", (0,)), ("create", (2,))]


def test_a_fragment_with_a_wrong_gfid_or_no_name_still_verifies_the_others() -> None:
    a, b, c = sound(EC21)
    wrong = b.but(data=flipped(b.data))
    for first in (a.but(gfid="x"), a.but(gfid="x", linked_as=""), a.but(named=False)):
        assert not judged(EC21, [first, b, c]).is_open
        assert judged(EC21, [first, wrong, c]).is_open


def test_a_fragment_is_shortened_only_to_the_recorded_size() -> None:
    assert result(EC42, holding(EC42, fragments(EC42)[0] + DATA)) == [("data", (0,))]
    assert result(EC42, holding(EC42, *[b""] * 5), 0) == ("size", "")


def test_zero_filled_fragments_do_not_outvote_one_with_data() -> None:
    a, *rest = fragments(EC42)
    bricks = holding(EC42, a, *(zeroed(each, 512, 1024) for each in rest))
    assert result(EC42, bricks) == ("fragment", ZEROS)
    assert result(EC42, bricks, 1) == [("data", (0,), "version")]
    assert result(EC42, holding(EC42, zeroed(a, 512, 1024))) == [("data", (0,))]


@pytest.mark.parametrize("size", [0, 1000])
def test_shorter_replicas_do_not_outvote_a_longer_one(size: int) -> None:
    bricks = holding(REPLICA, DATA[:size], DATA[:size])
    assert result(REPLICA, bricks) == ("size", SHORTER)
    assert result(REPLICA, bricks, 2) == [("data", (0, 1), "version")]
    assert result(REPLICA, bricks, 0) == [("data", (2,), "version")]
    assert result(REPLICA, holding(REPLICA, DATA[:size])) == [("data", (0,))]


@pytest.mark.parametrize("damage", [{"marked_bad": True}, {"gfid": "x"}], ids=str)
def test_a_faulty_replica_is_not_replaced_by_empty_ones(damage: dict[str, Any]) -> None:
    bricks = [Copy(b""), Copy(b""), Copy().but(**damage)]
    assert result(REPLICA, bricks)[1] == SHORTER
    assert "version" in [action.loss for action in judged(REPLICA, bricks, 0).actions]


@pytest.mark.parametrize(("start", "end"), [(0, SIZE), (1024, 1536), (SIZE - 10, SIZE)])
def test_zero_filled_replicas_do_not_outvote_one_with_data(start: int, end: int) -> None:
    lost = zeroed(DATA, start, end)
    assert result(REPLICA, holding(REPLICA, lost, lost)) == ("contents", ZEROS)
    assert result(REPLICA, holding(REPLICA, lost)) == [("data", (0,))]


@pytest.mark.parametrize("third", [DATA, None], ids=["proven wrong", "undecided"])
def test_data_that_self_heal_has_spread_since_the_last_check_is_no_majority(third: Any) -> None:
    before = in_set(REPLICA, holding(REPLICA, OLD, DATA, third))
    noted = tuple(unproven(before))
    after = replace(in_set(REPLICA, holding(REPLICA, OLD, DATA, OLD)), unproven=noted)
    assert outcome(judge(evidence(after))) == ("contents", SPREAD)
    assert judge(evidence(replace(before, unproven=noted))) == judge(evidence(before))


def test_zeros_that_all_replicas_have_do_not_prevent_a_repair() -> None:
    sparse = zeroed(DATA, 1024, 1536)
    assert result(REPLICA, holding(REPLICA, flipped(sparse), sparse, sparse)) == [("data", (0,))]


@pytest.mark.parametrize("shape", [PAIR, ARBITER])
def test_a_signature_decides_between_two_copies_only_if_no_write_can_have_bypassed_it(
    shape: SetShape,
) -> None:
    rotten = holding(shape, flipped(DATA), signed=DATA)
    assert result(shape, rotten) == [("data", (0,))]
    assert result(shape, rotten, signatures_hold=False) == ("contents", "")
    assert result(shape, holding(shape, zeroed(DATA, 0, 512), signed=DATA)) == ("contents", "")


@pytest.mark.parametrize("marked", [False, True])
def test_a_signature_that_most_copies_contradict_alike_does_not_outvote_them(marked: bool) -> None:
    current = Copy(signed=OLD, marked_bad=marked)
    bricks = [current, current, Copy(OLD, signed=OLD)]
    assert result(REPLICA, bricks)[1] == CONTRADICTED
    chosen = [("data", (2,), "version"), *[("unmark", (0, 1))] * marked]
    assert result(REPLICA, bricks, 0) == chosen
    outdated = judged(REPLICA, bricks, signatures_hold=False)
    assert outdated.is_open if marked else outcome(outdated) == [("data", (2,))]


@pytest.mark.parametrize(("shape", "stale"), [(REPLICA, (0, 1)), (ARBITER, (0, 2)), (EC21, (0, 1))])
def test_a_majority_does_not_shorten_a_sharded_file(
    shape: SetShape, stale: tuple[int, ...]
) -> None:
    bricks = [c.but(length=5000 if at in stale else 7000) for at, c in enumerate(sound(shape))]
    (complete,) = {0, 1, 2} - set(stale)
    assert result(shape, bricks)[0] == "metadata"
    assert result(shape, bricks, complete) == [("attributes", stale)]


def test_an_arbiter_has_no_vote_on_the_size_of_a_sharded_file() -> None:
    a, b, c = (copy.but(length=5000) for copy in sound(ARBITER))
    assert result(ARBITER, [a, b, c.but(length=7000)]) == [("attributes", (2,))]
    assert result(ARBITER, [a, b.but(length=7000), c.but(length=7000)])[0] == "metadata"


def test_a_repair_needs_room_and_heals_in_place_what_a_brick_cannot_hold_twice() -> None:
    full = Copy(marked_bad=True, free=SIZE - 1)
    assert result(REPLICA, [full.but(free=SIZE), Copy(), Copy()]) == [("rebuild", (0,))]
    assert result(REPLICA, [full, Copy(), Copy()]) == [("unmark", (0,))]
    assert result(REPLICA, [Copy(b"", free=10), Copy(), Copy()]) == ("size", NO_ROOM)


def test_a_copy_that_has_lost_its_gfid_still_has_a_vote_on_the_mode() -> None:
    changed = Copy().but(mode=Copy().mode | 0o111)
    assert result(PAIR, [changed, Copy(gfid="")])[0] == "metadata"
    assert not judged(REPLICA, [Copy(), Copy(), changed.but(gfid="")]).is_open


def test_a_file_that_was_written_into_an_arbiter_can_be_kept_after_a_lookup() -> None:
    assert result(ARBITER, [None, None, Copy()], 2) == [("import", (2,))]
    assert not judged(ARBITER, [None, None, Copy(b"")], 2).actions
