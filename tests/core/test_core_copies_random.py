"""The rules meet one to three random faults at once. The judge knows only the true data.

`./dev bench repair` does the same with real bricks.
"""

import random
from collections import Counter
from collections.abc import Callable

import pytest
from copies_kit import (
    ARBITER,
    EC21,
    EC42,
    PAIR,
    REPLICA,
    SIZE,
    Copy,
    evidence,
    flipped,
    in_set,
    other_file,
    sound,
    zeroed,
)
from searches import draws

from gd2raft.core.copies.entries import SetShape
from gd2raft.features.check.rules.judge import judge
from gd2raft.features.check.rules.sites import options_of
from gd2raft.features.check.rules.verdicts import Choice, Verdict

pytestmark = pytest.mark.fast

ROUNDS = 800
SHAPES = {"replica2": PAIR, "replica3": REPLICA, "arbiter": ARBITER, "2+1": EC21, "4+2": EC42}
LENGTH = 3 * SIZE
Bricks = list[list[Copy]]
"""Each brick's inodes. The one with the true gfid comes first."""


def faults(
    rng: random.Random, shape: SetShape, old: Copy
) -> dict[str, Callable[[Copy], list[Copy]]]:
    """`old` is what the brick held before the last write."""
    at, victim = rng.randrange(SIZE - 600), rng.randrange(len(shape.clients))
    stranger = other_file(rng.randbytes(700), rng.choice(["", "other"]))
    return {
        "flip": lambda c: [c.but(data=flipped(c.data, at) if at < len(c.data) else c.data)],
        "truncate": lambda c: [c.but(data=c.data[: rng.choice([0, 512, at])])],
        "append": lambda c: [c.but(data=c.data + rng.randbytes(512) * bool(c.data))],
        "zero": lambda c: [c.but(data=zeroed(c.data, at // 512 * 512, at // 512 * 512 + 512))],
        "lost write": lambda c: [c.but(data=old.data)],
        "rolled back": lambda c: [old],
        "deleted": lambda c: [],
        "unnamed": lambda c: [c.but(named=False)] * (c.linked_as == c.gfid != ""),
        "unlinked": lambda c: [c.but(linked_as="")] * c.named,
        "relabelled": lambda c: [c.but(gfid=f"x{at}") if c.named else c],
        "replaced": lambda c: [c.but(named=False)] * (c.linked_as == c.gfid == "g") + [stranger],
        "chmod": lambda c: [c.but(mode=c.mode ^ 0o111)],
        "old size": lambda c: [c.but(length=c.length // 2)],
        "old mark": lambda c: [c.but(accuses=(*c.accuses, victim) * (not shape.is_dispersed))],
        "scrubbed": lambda c: [c.but(marked_bad=c.signed not in (None, c.data))],
    }


class Round:
    def __init__(self, shape: SetShape, rng: random.Random) -> None:
        self.shape, self.history = shape, []
        length, bitrot = rng.choice([0, LENGTH]), rng.choice(["off", "on", "interrupted"])
        self.holds = bitrot != "interrupted"
        old = [
            c.but(length=length // 2, signed=None if bitrot == "off" else c.data)
            for c in sound(shape, seed=3)
        ]
        self.truth = [
            c.but(length=length, version=2, signed=c.data if bitrot == "on" else before.signed)
            for c, before in zip(sound(shape), old, strict=True)
        ]
        self.bricks: Bricks = [[copy] for copy in self.truth]
        for _ in range(rng.randint(1, 3)):
            at = rng.randrange(len(self.bricks))
            name, fault = rng.choice(list(faults(rng, shape, old[at]).items()))
            if len(self.bricks[at]) == 1 and self.bricks[at][0].gfid not in ("", "other"):
                self.bricks[at] = fault(self.bricks[at][0])
                self.history.append((name, at))

    def right(self, bricks: Bricks) -> set[int]:
        """Return the data bricks that have the true data, with the true size."""
        return {
            at
            for at in self.shape.data_bricks
            if any(c.data == self.truth[at].data for c in bricks[at] if c.gfid != "other")
        }

    def is_readable(self, bricks: Bricks) -> bool:
        lengths = {c.length for at in self.shape.data_bricks for c in bricks[at]}
        return len(self.right(bricks)) >= self.shape.fragments and self.truth[0].length in lengths

    def is_undecidable(self) -> bool:
        """Return whether the faults themselves leave the wrong data looking proven."""
        shape, right = self.shape, self.right(self.bricks)
        modes = [c.mode for own in self.bricks for c in own if c.mode != self.truth[0].mode]
        if len(modes) >= shape.quorum():
            return True
        if shape.is_dispersed:  # Such a rebuild is marked as unverified, which the test asserts.
            return False
        wrong = [c for at in shape.data_bricks if at not in right for c in self.bricks[at]]
        alike = max(Counter(c.data for c in wrong).values(), default=0) >= shape.quorum(data=True)
        accused = {at for own in self.bricks for copy in own for at in copy.accuses}
        return alike or (right <= accused and len(right) < shape.quorum(data=True))

    def evidence(self, bricks: Bricks):
        return evidence(in_set(self.shape, bricks, signatures_hold=self.holds))

    def after(self, actions: tuple[Verdict, ...]) -> Bricks:
        """Carry the actions out, and let self-heal finish."""
        bricks = [list(own) for own in self.bricks]
        for action in actions:
            for at in action.bad:
                bricks[at] = self._changed(bricks, at, action)
        return bricks

    def _changed(self, bricks: Bricks, at: int, action: Verdict) -> list[Copy]:
        own = bricks[at]
        if action.remedy in ("remove", "import"):
            return [copy for copy in own if not copy.named]
        sources = [(n, self._copy(bricks[n], action)) for n in action.good]
        if action.remedy in ("create", "rebuild", "data"):
            content = b"" if at == self.shape.arbiter else sources[0][1].data
            if self.shape.is_dispersed:
                is_right = all(copy.data == self.truth[n].data for n, copy in sources)
                content = self.truth[at].data if is_right else b"?" * SIZE
            base = self._copy(own, action) if action.remedy == "data" else sources[0][1]
            return [base.but(data=content, named=True, marked_bad=False)]
        if action.remedy == "attributes":
            return [
                self._copy(own, action).but(mode=sources[0][1].mode, length=sources[0][1].length)
            ]
        return [copy.but(named=True) for copy in own] if action.remedy == "name" else own

    def _copy(self, own: list[Copy], action: Verdict) -> Copy:
        return min(own, key=lambda copy: action.gfid not in (copy.gfid, copy.linked_as))


def strangers(shape: SetShape, bricks: Bricks) -> set[bytes]:
    """Return the other files. One with a gfid is no whole file on an arbiter or as one fragment."""
    return {
        copy.data
        for at, own in enumerate(bricks)
        for copy in own
        if not copy.gfid
        or (copy.gfid == "other" and at != shape.arbiter and not shape.is_dispersed)
    }


def check(trial: Round) -> str:
    shape, before = trial.shape, trial.bricks
    found = trial.evidence(before)
    plain, options = judge(found), options_of(found)
    assert not any(action.loss or action.chosen for action in plain.actions)
    for choice, actions in [(Choice(), plain.actions), *((o.choice, o.actions) for o in options)]:
        after, named = trial.after(actions), any(action.loss for action in actions)
        doubted = any(action.doubt or action.remedy == "import" for action in actions)
        if not (named or doubted or trial.is_undecidable()):
            assert trial.is_readable(after) >= trial.is_readable(before), (choice, actions)
            assert strangers(shape, after) >= strangers(shape, before), (choice, actions)
    untouched = {at for at, own in enumerate(before) if own == [trial.truth[at]]}
    needed = shape.fragments if len(shape.data_bricks) == 2 else shape.quorum(data=True)
    if len(untouched & set(shape.data_bricks)) < needed or trial.is_undecidable():
        return "too damaged"
    fitting = [option for option in options if option.choice.bricks <= untouched - {shape.arbiter}]
    assert not plain.is_open or fitting, plain
    after = trial.after(fitting[-1].actions if plain.is_open else plain.actions)
    assert trial.right(after) == set(shape.data_bricks), plain
    assert {(c.mode, c.length, c.named) for own in after for c in own} == {
        (trial.truth[0].mode, trial.truth[0].length, True)
    }
    return "chosen" if plain.is_open else "proven"


@pytest.mark.parametrize("layout", SHAPES)
def test_no_repair_loses_data_that_it_did_not_name_and_a_right_majority_ends_repaired(
    layout: str,
) -> None:
    results, rng = Counter[str](), draws()
    for _ in range(ROUNDS):
        trial = Round(SHAPES[layout], rng)
        try:
            results[check(trial)] += 1
        except Exception as error:
            error.add_note(
                f"faults: {trial.history}, signatures hold: {trial.holds}, signed: {trial.truth[0].signed is not None}"
            )
            raise
    assert results["proven"] > ROUNDS / 6, results
