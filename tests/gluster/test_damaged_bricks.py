"""Known damage, combined with other faults and with what happens to a set after the check."""

import asyncio
from collections.abc import Sequence

import pytest
from memory_store import MemoryStore
from msgspec.structs import replace

from gd2raft.commands import brick_change
from gd2raft.core import model, plan
from gd2raft.core.copies import removal
from gd2raft.core.copies.check_results import CheckProblem, CheckProgress
from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.findings import brick_name
from gd2raft.core.kv import Commit, Put
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.restored_bricks.generations import Generation, Rollback
from gd2raft.core.volumes import known_damage
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.daemon.registry import registry
from gd2raft.features.check import damaged_bricks, records
from gd2raft.features.check.cases import Finding
from gd2raft.features.check.records import Run

pytestmark = pytest.mark.fast

LAYOUTS = {"replica2": "ab", "replica3": "abc", "arbiter": "abc", "disperse42": "abcdef"}


class Set:
    """A volume of one set, whose bricks and peers are named by letters."""

    def __init__(self, kind: str) -> None:
        registry()
        self.store, self.clock, self.findings = MemoryStore(), 100.0, list[Finding]()
        bricks = [
            model.Brick(id=name, peer_id=name, path="/v", index=index)
            for index, name in enumerate(LAYOUTS[kind])
        ]
        if kind == "arbiter":
            bricks[2] = replace(bricks[2], type=model.BrickType.ARBITER)
        subvol = model.Subvolume(type=model.SubvolumeType.REPLICATE, bricks=tuple(bricks))
        if kind == "disperse42":
            dispersed = model.SubvolumeType.DISPERSE
            subvol = replace(subvol, type=dispersed, disperse_count=6, redundancy_count=2)
        started = model.VolumeState.STARTED
        self.volume = model.Volume(
            id="v", name="v", state=started, username="", password="", subvols=(subvol,)
        )
        self.put(model.volume_key("v"), self.volume)

    @property
    def view(self) -> model.View:
        return model.View(self.store)

    @property
    def run(self) -> Run:
        run = records.run_of(self.view, "v")
        assert run is not None
        return run

    def put(self, key: str, record: model.Record) -> None:
        asyncio.run(self.store.commit(Commit(put=(Put(key, model.dump(record)),)), timeout_s=1))

    def finding(self, kind: str, bad: str) -> Finding:
        names = tuple(brick_name(self.view, b) for b in self.volume.bricks() if b.id in bad)
        damaged = [b.id for b in self.volume.bricks() if (b.id in bad) != (kind == "foreign")]
        problem = CheckProblem(kind=kind, path=f"/{kind}-{bad}", bricks=names)
        return Finding(problem.path, problem, damaged=tuple(damaged) * (kind != "metadata"))

    def begin(self) -> Run:
        self.clock += 1
        old = records.run_of(self.view, "v")
        run = Run(
            volume="v", id=str(self.clock), peer_id="a", layout="",
            progress=CheckProgress(started=self.clock), earlier=old.as_earlier() if old else None,
        )  # fmt: skip
        self.put(records.RUNS + "v", run)
        return run

    def check(self, *found: Finding, keep: bool = False, end: bool = True) -> None:
        """Store a run as the runner does. With `keep`, it takes the earlier findings over."""
        run, earlier = self.begin(), self.findings
        tally = damaged_bricks.Tally(self.view, self.volume, run, earlier)
        self.findings = [*found, *(earlier if keep else ())]
        progress = run.progress.with_problems(finding.problem for finding in self.findings)
        run = replace(run, progress=progress)
        if end:
            progress = replace(progress, ended=self.clock, deep=not keep)
            run = replace(run, progress=progress, earlier=None, checked=self.clock)
        self.put(records.RUNS + "v", tally.summarized(run, self.findings))

    def fill(self, old: str, new: str) -> None:
        """Replace a brick, or empty it if both ids are the same."""
        self.clock += 1
        self.volume = self.volume.with_bricks(lambda b: replace(b, id=new) if b.id == old else b)
        self.put(model.volume_key("v"), self.volume)
        (peer,) = (brick.peer_id for brick in self.volume.bricks() if brick.id == new)
        claim = model.BrickClaim(volume="v", brick=new, emptied_at=self.clock)
        self.put(model.brick_key(peer, "/v"), claim)

    def damaged(self) -> str:
        return "".join(sorted(known_damage.of_volume(self.view, self.volume)))

    def may_leave(self, *, lost: str = "", behind: str = "") -> str:
        """Return the data bricks that could be removed, each on its own."""

        def marks(brick: str) -> Marks:
            versions = {ROOT_GFID: (1 if brick in behind else 2, 1)}
            return Marks(lost=True) if brick in lost else Marks(False, [*behind], versions)

        (subvol,) = self.volume.subvols
        found = {brick.id: marks(brick.id) for brick in subvol.bricks}
        return "".join(
            b.id
            for b in subvol.bricks
            if b.type is model.BrickType.BRICK
            and not removal.need_for(self.view, self.volume, subvol, [b.id], (found, found)).behind
        )


@pytest.mark.parametrize(
    ("kind", "problems", "lost", "behind", "allowed"),
    [
        ("replica2", ["missing b"], "", "", "b"),
        ("replica2", ["metadata b"], "", "", "ab"),
        ("replica2", ["contents ab"], "", "", ""),
        ("replica2", ["missing a", "bitrot b"], "", "", ""),
        ("replica2", ["foreign b"], "", "", "a"),
        ("replica2", ["missing b"], "a", "", ""),
        ("replica2", ["missing b"], "", "a", ""),
        ("arbiter", ["missing c"], "", "", "ab"),
        ("replica3", ["missing b"], "", "", "abc"),
        ("replica3", ["missing b", "missing c"], "", "", "bc"),
        ("replica3", ["missing b"], "c", "", "bc"),
        ("replica3", ["missing b"], "", "c", "bc"),
        ("replica3", ["contents b"], "", "", "b"),
        ("replica3", ["contents b"], "a", "", "ab"),
        ("disperse42", ["missing b"], "", "", "abcdef"),
        ("disperse42", ["missing b", "missing c"], "", "", "bc"),
        ("disperse42", ["missing b"], "c", "", "bc"),
        ("disperse42", ["missing b"], "", "c", "bc"),
        ("disperse42", ["fragment b"], "", "", "b"),
    ],
)
@pytest.mark.parametrize("summary", [True, False])
def test_a_brick_may_leave_only_if_no_fault_of_the_others_needs_it(
    kind: str, problems: Sequence[str], lost: str, behind: str, allowed: str, summary: bool
) -> None:
    bricks = Set(kind)
    bricks.check(*(bricks.finding(*problem.split()) for problem in problems))
    if not summary:  # Release 0.9.0 has stored the run.
        bricks.put(records.RUNS + "v", replace(bricks.run, damage=None))
    assert bricks.may_leave(lost=lost, behind=behind) == allowed


def test_damage_beyond_the_stored_problems_is_known() -> None:
    bricks = Set("replica2")
    bricks.check(*[bricks.finding("metadata", "a")] * 100, bricks.finding("missing", "b"))
    assert len(bricks.run.progress.problems) == 100
    assert bricks.damaged() == "b"


def test_earlier_damage_stands_until_a_run_has_ended_without_it() -> None:
    bricks = Set("replica3")
    bricks.check(*[bricks.finding("missing", "b")] * 2)
    bricks.check(bricks.finding("missing", "c"), end=False)
    assert bricks.damaged() == "bc"
    bricks.begin()  # The previous run was cut off, and only one of the two lists is passed on.
    assert bricks.damaged() == "bc"
    bricks.findings = []  # The peer that has that list is offline.
    bricks.check(keep=True)
    assert bricks.damaged() == "bc"
    bricks.check()
    assert bricks.damaged() == ""


def test_a_summary_that_an_older_daemon_has_copied_to_another_run_is_ignored() -> None:
    bricks = Set("replica2")
    bricks.check(bricks.finding("missing", "b"))
    progress = CheckProgress(ended=1).with_problems([bricks.finding("missing", "a").problem])
    bricks.put(records.RUNS + "v", replace(bricks.run, id="later", progress=progress))
    assert bricks.damaged() == "a"


@pytest.mark.parametrize(
    ("bad", "changes", "damaged"),
    [
        ("b", ["bx"], ""),
        ("b", ["bb"], ""),
        ("b", ["bx", "ay", "cz"], ""),
        ("b", ["ax"], "bx"),
        ("b", ["aa"], "ab"),
        ("b", ["ax", "by"], "xy"),
        ("bc", ["bx", "cy"], "xy"),
    ],
)
def test_damage_leaves_with_its_brick_unless_self_heal_may_have_copied_it(
    bad: str, changes: Sequence[str], damaged: str
) -> None:
    bricks = Set("replica3")
    bricks.check(*(bricks.finding("missing", brick) for brick in bad))
    for old, new in map(tuple, changes):
        bricks.fill(old, new)
    assert bricks.damaged() == damaged
    assert bool(damaged_bricks.problem_count(bricks.view, bricks.run)) == bool(damaged)
    bricks.check(keep=True)
    assert bricks.damaged() == damaged


def test_new_damage_of_an_emptied_brick_is_not_taken_for_the_old_one() -> None:
    bricks = Set("replica2")
    bricks.check(bricks.finding("missing", "b"))
    bricks.fill("b", "b")
    bricks.check(bricks.finding("bitrot", "b"), keep=True)
    bricks.check(keep=True)
    assert bricks.damaged() == "b"


def test_a_brick_that_was_found_empty_is_refilled_despite_damage_elsewhere() -> None:
    bricks = Set("replica2")
    bricks.check(bricks.finding("missing", "b"))
    rollback = Rollback(lacks=Generation(), held=True, empty=True)
    suspects = {"a": restored_copies.RestoredCopy(volume="v", rollback=rollback)}
    bricks.put(restored_copies.key_of("a"), restored_copies.RestoredCopies(bricks=suspects))
    assert bricks.may_leave(lost="a") == "a"


@pytest.mark.parametrize(("problem", "guarded"), [("foreign c", True), ("contents ab", False)])
def test_an_arbiter_is_guarded_only_if_a_file_was_written_into_it(
    problem: str, guarded: bool
) -> None:
    bricks = Set("arbiter")
    bricks.check(bricks.finding(*problem.split()))
    view = plan.View(bricks.store, online=frozenset("abc"))
    arbiter = bricks.volume.subvols[0].bricks[2]
    assert bool(brick_change.nothing_lost(view, bricks.volume, [arbiter])) == guarded


@pytest.mark.parametrize("kind", ["replica3", "disperse42"])
def test_self_heal_spares_fragments_while_a_check_runs_and_until_short_ones_are_gone(
    kind: str,
) -> None:
    made, dispersed = Set(kind), kind == "disperse42"
    assert not known_damage.doubts_fragments(made.view, made.volume)
    made.begin()
    assert known_damage.doubts_fragments(made.view, made.volume) == dispersed
    made.check(made.finding("metadata", "b"))
    assert not known_damage.doubts_fragments(made.view, made.volume)
    made.check(made.finding("size", "b"))
    assert known_damage.doubts_fragments(made.view, made.volume) == dispersed
    made.fill("b", "new")
    assert not known_damage.doubts_fragments(made.view, made.volume)
