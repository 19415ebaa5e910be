"""A new volume on used bricks is refused if their files were written under another shape."""

from typing import Any

import pytest
from copies_kit import EC21, EC42, fragments
from msgspec.structs import replace
from shapes_kit import shaped

from gd2raft.core import model
from gd2raft.core.copies.entries import SetShape
from gd2raft.core.copies.parity import plane_sums
from gd2raft.core.plan import Refused
from gd2raft.core.volumes import reused_bricks
from gd2raft.core.volumes.free_space import sets_of
from gd2raft.core.volumes.reused_bricks import AS_BEFORE, Reused
from gd2raft.core.volumes.stored_format import StoredFile, Traces

pytestmark = pytest.mark.fast
ALL = (0, (1 << 32) - 1)
LOW = (0, 999)
HIGH = (1000, ALL[1])


def holding(
    *gfids: str, hashes: tuple[int, int] | None = ALL, size: int = 9, **more: Any
) -> Traces:
    files = {gfid: StoredFile(size) for gfid in gfids}
    return Traces(has_names=True, hashes=hashes, files=files, **more)


def judge(volume: model.Volume, *traces: Traces) -> list[str]:
    """The bricks are called b1, b2 and so on."""
    sets = [[Reused(b, b.id, traces[b.index]) for b in bricks] for bricks in sets_of(volume)]
    return reused_bricks.judge(volume, sets)


def refusal(volume: model.Volume, *traces: Traces) -> Refused:
    with pytest.raises(Refused) as raised:
        judge(volume, *traces)
    assert raised.value.code == "format-mismatch"
    return raised.value


def encoded(shape: SetShape, *seeds: int) -> list[Traces]:
    """Return the bricks of a dispersed set in their true order, with a file for each seed."""
    width = len(shape.clients)
    found = []
    for position in range(width):
        files = {}
        for seed in seeds:
            sums = plane_sums(memoryview(fragments(shape, seed)[position]))
            files[f"g{seed}"] = StoredFile(9, (width, width - shape.fragments), "v1", sums)
        found.append(Traces(has_names=True, hashes=ALL, files=files))
    return found


def with_file(traces: Traces, gfid: str, **fields: Any) -> Traces:
    return replace(traces, files={**traces.files, gfid: replace(traces.files[gfid], **fields)})


def test_the_former_shape_is_accepted_without_a_warning():
    low = holding("a", hashes=LOW)
    high = holding("b", hashes=HIGH)
    assert judge(shaped(width=2, sets=2), low, low, high, high) == []
    assert judge(shaped("distribute", 2), high, low) == []
    assert judge(shaped(), holding("a"), holding("a"), Traces()) == []
    assert judge(shaped(), Traces(), Traces(), Traces()) == []


def test_whole_files_and_fragments_are_not_mistaken_for_each_other():
    assert "b1 holds fragments" in refusal(shaped(), *encoded(EC21, 2)).message
    whole = (Traces(), Traces(), holding("a"))
    assert "b3 holds whole files" in refusal(shaped("disperse"), *whole).message


def test_former_replicas_are_refused_in_different_sets():
    found = refusal(shaped("distribute", 2), holding("a"), holding("a", "b"))
    assert "b1 and b2 belonged to one set" in found.message


def test_former_sets_are_refused_as_replicas():
    low = holding("a", hashes=LOW)
    found = refusal(shaped(), low, low, holding("b", hashes=HIGH))
    assert "b1 and b3 belonged to different sets" in found.message


def test_a_single_sign_of_another_shape_refuses_nothing():
    judge(shaped("distribute", 2), holding("a"), holding("b"))
    judge(shaped(width=2), holding("a", hashes=LOW), holding("a", hashes=HIGH))
    judge(shaped(width=2), holding("a", hashes=LOW), holding("b", hashes=None))
    assert judge(shaped(width=2), holding("a"), Traces(hashes=HIGH)) == []


@pytest.mark.parametrize(
    "ranges", [(LOW, None), (None, HIGH), (LOW, (1001, ALL[1])), (LOW, (999, ALL[1])), (ALL, ALL)]
)
def test_hash_ranges_with_a_gap_or_an_overlap_warn(ranges):
    traces = holding("a", hashes=ranges[0]), holding("b", hashes=ranges[1])
    (warning,) = judge(shaped("distribute", 2), *traces)
    assert "not exactly the sets of one former volume" in warning


def test_pending_heals_need_the_former_name_of_the_volume():
    source = holding("a", accused=("my-client-data-client-1",))
    found = refusal(shaped(width=2), source, holding("a"))
    assert "b2 holds a stale copy" in found.message and "name my-client-data," in found.message
    assert judge(shaped(width=2, name="my-client-data"), source, holding("a")) == []
    assert judge(shaped(width=2), source, Traces()) == [], "self-heal fills an empty brick"
    assert judge(shaped(width=2), holding("a"), source) == [], "no brick accuses itself"
    assert (
        "b3 holds a stale"
        in refusal(
            shaped(), holding("a", accused=("old-client-2",)), Traces(), holding("a")
        ).message
    )


def test_a_former_arbiter_is_refused_as_a_data_brick():
    full = holding("a")
    names = holding("a", size=0)
    assert judge(shaped(arbiter=True), full, full, names) == []
    assert "b3 has names but no data" in refusal(shaped(), full, full, names).message
    assert "b1 has names but no data" in refusal(shaped(arbiter=True), names, full, full).message


def test_a_brick_that_self_heal_was_filling_is_not_taken_for_an_arbiter():
    source = holding("a", accused=("v-client-2",))
    assert judge(shaped(), source, holding("a"), holding("a", size=0)) == []


def test_empty_files_that_no_other_brick_has_filled_only_warn():
    (warning,) = judge(shaped(width=2), holding("a"), holding("b", size=0))
    assert "b2 are all empty" in warning


def test_fragments_in_their_former_order_are_accepted():
    assert judge(shaped("disperse"), *encoded(EC21, 2)) == []


def test_an_order_whose_reverse_fits_too_warns():
    (warning,) = judge(shaped("disperse", 6), *encoded(EC42, 2))
    assert "or its exact reverse" in warning


def test_fragments_in_another_order_are_refused_with_the_right_order():
    first, second, third = encoded(EC21, 2)
    found = refusal(shaped("disperse"), third, first, second)
    assert "not the former order" in found.message
    assert found.hint.startswith("list the set as b2 b3 b1;")


def test_a_refusal_names_both_orders_that_fit():
    bricks = encoded(EC42, 2)
    found = refusal(shaped("disperse", 6), *bricks[1:], bricks[0])
    assert found.hint.startswith("list the set as b5 b4 b3 b2 b1 b6 or as b6 b1 b2 b3 b4 b5;")


def test_one_damaged_file_only_warns_but_two_refuse():
    first, second, third = encoded(EC21, 2)
    (warning,) = judge(shaped("disperse"), first, second, with_file(third, "g2", sums="1"))
    assert "another order returns wrong bytes" in warning
    first, second, third = encoded(EC21, 2, 3)
    third = with_file(third, "g2", sums="1")
    assert judge(shaped("disperse"), first, second, third) == [], "one sound file proves the order"
    found = refusal(shaped("disperse"), first, second, with_file(third, "g3", sums="1"))
    assert found.hint.startswith(AS_BEFORE)


@pytest.mark.parametrize("fault", ["stale", "unread", "empty", "equal"])
def test_a_file_without_enough_current_and_distinct_fragments_proves_no_order(fault):
    first, second, third = encoded(EC21, 2)
    faults: dict[str, dict[str, Any]] = {
        "stale": {"state": "v0"},
        "unread": {"sums": ""},
        "empty": {"size": 0},
        "equal": {"sums": first.files["g2"].sums},
    }
    third = with_file(third, "g2", **faults[fault])
    for order in ((first, second, third), (second, first, third)):
        (warning,) = judge(shaped("disperse"), *order)
        assert "another order returns wrong bytes" in warning


def test_the_order_of_a_set_with_one_new_brick_is_still_verified():
    bricks = [*encoded(EC42, 2)[:5], Traces()]
    assert "reverse" in judge(shaped("disperse", 6), *bricks)[0]
    refusal(shaped("disperse", 6), bricks[1], bricks[0], *bricks[2:])


def test_the_order_of_bricks_without_data_does_not_matter():
    assert judge(shaped("disperse"), *[holding("a", size=0)] * 3) == []


def test_a_new_brick_at_the_front_of_a_set_does_not_hide_a_wrong_order():
    bricks = encoded(EC42, 2)
    refusal(shaped("disperse", 6), Traces(), bricks[2], bricks[1], *bricks[3:])
