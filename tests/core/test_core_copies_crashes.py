"""After a crash, a name is removed only with proof, and only the crashed bricks are changed."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pytest
from copies_kit import PAIR, REPLICA, Brick, Copy, evidence, in_set, other_file, outcome
from msgspec.structs import replace

from gd2raft.core.copies import plan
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

    assert repaired(plan.Wish(crashed=frozenset({0}))) == {"/returned", "/lost"}
    assert repaired(plan.Wish(crashed=frozenset())) == set()
    assert repaired(plan.Wish(proven_only=True)) == {"/lost", "/other"}
