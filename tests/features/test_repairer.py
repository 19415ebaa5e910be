"""A repair does only what its plan showed and its gate has cleared, and keeps what it replaces."""

import contextlib
import errno
import itertools
import json
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from repair_kit import Volume, served

from gd2raft.brick import bitrot, heal_index, marks
from gd2raft.brick.tree import gfid_of
from gd2raft.core.copies.entries import RANGE_BYTES
from gd2raft.core.volumes.brick_layout import KEPT, handle_of
from gd2raft.features.check import repairer
from gd2raft.features.check.repairer import SKIPPED
from gd2raft.features.check.rules.plan import Step
from gd2raft.features.check.rules.sites import Site
from gd2raft.features.check.rules.verdicts import Verdict
from gd2raft.features.check.scan import changes, worker
from gd2raft.features.check.scan.requests import (
    Acquire,
    Change,
    Count,
    Mark,
    Release,
    Reply,
)

pytestmark = pytest.mark.root
GOOD, BAD = b"data", b"dat?"
two_sets = pytest.mark.parametrize("volume", [{"sets": 2}], indirect=True)


@pytest.fixture
def volume(request, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Volume]:
    yield from served(tmp_path, monkeypatch, **getattr(request, "param", {}))


def outvoted(volume: Volume, identity: str = "", good: bytes = GOOD, bad: bytes = BAD):
    """Give brick 0 other data, or with `identity` another file, and return the planned step."""
    volume.put("12", "f", good)
    volume.put("0", "f", bad, identity)
    return volume.plan("/f", 1 if identity else None)


def once_before(volume: Volume, kind: type, event: Callable[[], object]) -> None:
    def before(request: object) -> None:
        if isinstance(request, kind):
            volume.before = lambda request: None
            event()

    volume.before = before


def test_a_repair_lists_a_file_for_self_heal_although_the_brick_does_not(volume: Volume) -> None:
    volume.heals = False
    volume.repair(outvoted(volume))
    listed = [list(heal_index.listed(str(volume.root / brick))) for brick in "12"]
    assert listed == [[gfid_of(bytes(volume.root / "1/f"))]] * 2


def index_of(volume: Volume, brick: str) -> list[dict]:
    (index,) = (volume.root / brick / KEPT).glob("*/index")
    return [json.loads(line) for line in index.read_text().splitlines()]


def test_every_differing_range_is_kept_and_synced_before_it_is_overwritten(volume, monkeypatch):
    same, wrong, events = b"a" * RANGE_BYTES, b"b" * RANGE_BYTES, []
    step = outvoted(volume, good=same + same + GOOD, bad=wrong + same + BAD)
    monkeypatch.setattr(
        os, "fsync", lambda n: events.append(os.readlink(f"/proc/self/fd/{n}")[-6:])
    )
    once_before(volume, Mark, lambda: events.append("mark"))
    assert volume.repair(step) == ""
    assert volume.copies("f") == [same + same + GOOD] * 3
    assert volume.kept("0") == {wrong + bytes(RANGE_BYTES) + BAD}
    assert events == ["ranges", "/index", "ranges", "/index", "mark"]
    assert (volume.repairer.sound, volume.ledger.run.changed) == ({"/f"}, 1)


@pytest.mark.parametrize("identity", ["", "another file"])
def test_nothing_is_replaced_that_cannot_be_kept(volume, identity):
    step = outvoted(volume, identity)
    (volume.root / "0" / KEPT).touch()
    assert (
        volume.repair(step)
        == f"the repair did not succeed (brick node1:/0: {os.strerror(errno.EEXIST)})"
    )
    assert (volume.copies("f"), volume.changes) == ([BAD, GOOD, GOOD], [])


@pytest.mark.parametrize(("crashed", "result", "data"), [("0", "", GOOD), ("1", SKIPPED, BAD)])
def test_an_automatic_repair_changes_only_a_crashed_brick(volume, crashed, result, data):
    volume.after_crash_of(crashed)
    step = outvoted(volume)
    assert (volume.repair(step), volume.copies("f")[0]) == (result, data)


def test_a_requested_repair_also_does_what_an_automatic_one_may(volume):
    volume.after_crash_of("0")
    volume.run = replace(volume.run, cause="")
    assert (volume.repair(outvoted(volume)), volume.copies("f")[0]) == ("", GOOD)


def test_an_automatic_repair_needs_its_clearance_under_the_lock_too(volume):
    volume.after_crash_of("0")
    step = outvoted(volume)
    once_before(volume, Change, lambda: os.chmod(volume.root / "1/f", 0o600))
    assert (volume.repair(step), volume.copies("f")[0]) == (SKIPPED, BAD)


@pytest.mark.parametrize("moment", [object, Acquire, Change], ids=["start", "lock", "last lock"])
@pytest.mark.parametrize(("brick", "data"), [("1", BAD), ("1", b"else"), ("0", b"longer")])
def test_a_file_whose_proof_has_changed_since_the_check_is_skipped(volume, moment, brick, data):
    step = outvoted(volume)
    once_before(volume, moment, lambda: (volume.root / brick / "f").write_bytes(data))
    assert volume.repair(step) == SKIPPED
    assert not any(isinstance(each, Mark) for each in volume.changes)
    assert volume.repairer.sound == set()


def test_a_file_that_has_become_sound_is_left_alone(volume):
    step = outvoted(volume)
    (volume.root / "0/f").write_bytes(GOOD)
    assert (volume.repair(step), volume.changes, volume.repairer.sound) == ("", [], {"/f"})


def test_a_source_that_has_changed_under_the_lock_is_not_copied(volume):
    volume.put("012", "f")
    for brick, mode in zip("012", (0o600, 0o644, 0o644), strict=True):
        os.chmod(volume.root / brick / "f", mode)
    step = volume.plan("/f")
    once_before(volume, Acquire, lambda: os.chmod(volume.root / "1/f", 0o777))
    assert (volume.repair(step), volume.changes) == (SKIPPED, [])
    os.chmod(volume.root / "1/f", 0o644)
    assert (volume.repair(step), index_of(volume, "0")[0]["mode"]) == ("", "0600")


def test_a_chosen_file_replaces_another_which_is_kept_as_a_last_copy(volume):
    assert volume.repair(outvoted(volume, "another file")) == ""
    assert (volume.copies("f"), volume.kept("0")) == ([GOOD] * 3, {BAD})
    assert index_of(volume, "0")[0]["last"]
    order = [getattr(each, "action", "mark") for each in volume.changes]
    assert order == ["remove", "mark", "mark", "create"], "an empty copy must never look complete"


def test_a_choice_does_not_give_up_what_was_written_after_it(volume):
    step = outvoted(volume, "another file")
    (volume.root / "0/f").write_bytes(b"news")
    assert (volume.repair(step), volume.changes) == (SKIPPED, [])


def test_a_file_that_took_the_name_at_the_last_moment_is_not_removed(volume):
    step, file = outvoted(volume, "another file"), volume.root / "0/f"
    once_before(volume, Change, lambda: (file.unlink(), volume.put("0", "f", b"news", "third")))
    assert (volume.repair(step), file.read_bytes()) == (SKIPPED, b"news")


def test_a_file_that_is_opened_while_it_is_set_aside_is_put_back(volume, monkeypatch):
    step, file, opened = outvoted(volume, "another file"), volume.root / "0/f", []
    monkeypatch.setattr(repairer, "ROUNDS", 2)
    monkeypatch.setattr(os, "fsync", lambda _: opened.append(file.open()))
    assert changes.IN_USE in volume.repair(step)
    assert (file.read_bytes(), file.stat().st_nlink, len(opened)) == (BAD, 2, 1)
    opened[0].close()


@pytest.mark.parametrize(("identity", "kind"), [("", Mark), ("another file", Change)])
def test_nothing_changes_after_the_lock_has_expired(volume, monkeypatch, identity, kind):
    def expire(request: object) -> None:
        for each in volume.workers.values() if isinstance(request, kind) else ():
            each.session.deadline -= worker.LOCK_HOLD_S

    step, volume.before = outvoted(volume, identity), expire
    monkeypatch.setattr(repairer, "ROUNDS", 2)
    assert "its lock has expired" in volume.repair(step)
    assert volume.copies("f") == [BAD, GOOD, GOOD]


def test_an_action_without_effect_is_tried_twice_and_reported(volume):
    step = outvoted(volume)
    volume.before = lambda request: Reply() if isinstance(request, Mark) else None
    assert "the damage was still there" in volume.repair(step)
    assert volume.ledger.run.changed == 2


def test_a_file_that_self_heal_does_not_finish_is_not_called_sound(volume):
    volume.heals = False
    assert volume.repair(outvoted(volume)) == ""
    assert (volume.repairer.sound, volume.ledger.run.changed) == (set(), 1)


def test_a_copy_gets_its_link_before_its_data_is_replaced_under_a_new_lock(volume):
    volume.put("12", "f")
    os.unlink(volume.root / "0" / handle_of(volume.put("0", "f", BAD)))
    assert (volume.repair(volume.plan("/f")), volume.copies("f")) == ("", [GOOD] * 3)
    assert [each.action for each in volume.changes[:2]] == ["link", "keep-range"]


def test_a_file_from_outside_is_adopted_and_then_copied(volume):
    (volume.root / "1/f").write_bytes(GOOD)
    assert (volume.repair(volume.plan("/f")), volume.copies("f")) == ("", [GOOD] * 3)


@pytest.mark.parametrize("doubt", ["", "listed", "unlisted", "no room"])
def test_self_heal_fills_a_directory_only_if_all_below_is_sound_and_fits(
    volume, monkeypatch, doubt
):
    volume.put("12", "d", None)
    for name in ("d/first", "d/last"):
        volume.put("12", name)
    step = volume.plan("/d")
    if doubt.endswith("listed"):
        (volume.root / "1/d/first").write_bytes(BAD)
    if doubt == "listed":  # It has its own step, whatever it looks like now.
        volume.plan("/d/first")
        (volume.root / "1/d/first").write_bytes(GOOD)
    if doubt == "no room":
        monkeypatch.setattr(os, "fstatvfs", lambda _: os.statvfs_result([1, 1] + [0] * 8))
    assert volume.repair(step) == ""
    assert bool(marks.read(bytes(volume.root / "1/d"))) == (not doubt)
    assert volume.copies("d/first")[0] is None
    assert volume.copies("d/last")[0] == (GOOD if doubt.endswith("listed") else None)


def test_filling_a_directory_replaces_nothing_that_the_plan_did_not_show(volume):
    volume.put("12", "d", None)
    volume.put("1", "d/f")
    volume.put("2", "d/f", BAD, "another file")
    volume.put("2", "d/only")
    volume.put("12", "d/sub", None)
    volume.put("12", "d/sub/private")
    os.chmod(private := volume.root / "2/d/sub/private", 0o600)
    step = volume.plan("/d")
    volume.repair(replace(step, choice=replace(step.choice, bricks=frozenset({1}))))
    assert (private.stat().st_mode & 0o777, marks.read(bytes(private.parent))) == (0o600, {})
    assert (volume.copies("d/f"), volume.copies("d/only")) == (
        [None, GOOD, BAD],
        [None, None, GOOD],
    )


def test_a_directory_is_removed_only_when_it_is_empty(volume):
    volume.put("0", "d", None)
    step = volume.plan("/d", 1)
    volume.put("0", "d/new")
    assert "not empty" in volume.repair(step) and volume.copies("d/new")[0] == GOOD


def test_a_misnamed_directory_is_moved_with_its_files(volume):
    for bricks, name in (("12", "new"), ("0", "old")):
        volume.put(bricks, name, None, "d")
        volume.put(bricks, f"{name}/f", GOOD, "f")
    step, asked = volume.plan("/new"), []
    volume.before = asked.append
    assert (volume.repair(step), volume.copies("new/f")) == ("", [GOOD] * 3)
    earlier = reversed(asked[: asked.index(volume.changes[0])])
    held = itertools.takewhile(lambda each: not isinstance(each, Release), earlier)
    assert b"new" in {each.lock.name for each in held if isinstance(each, Acquire)}
    assert volume.ledger.run.changed == 1
    assert volume.changes[0].locked and volume.changes[-1].action == "refresh"


@two_sets
@pytest.mark.parametrize("named_again", [False, True])
def test_a_nameless_file_is_set_aside_unless_it_has_a_name_again(volume, named_again):
    gfid, brick = volume.put("4", "f"), volume.root / "4"
    os.unlink(brick / "f")
    step = volume.plan(f"<gfid:{gfid}>")
    if named_again:
        once_before(volume, Change, lambda: os.link(brick / handle_of(gfid), brick / "f"))
    assert volume.repair(step) == ""
    assert volume.kept("4") == (set() if named_again else {GOOD})


def test_a_nameless_file_of_the_majority_is_given_up_only_by_choice(volume):
    gfid = volume.put("01", "f")
    for brick in "01":
        os.unlink(volume.root / brick / "f")
    volume.put("012", "f", BAD, "successor")
    assert (volume.repair(volume.plan(f"<gfid:{gfid}>")), volume.changes) == ("", [])
    assert volume.repair(volume.plan(f"<gfid:{gfid}>", 2)) == ""
    assert volume.kept("1") == {GOOD} and index_of(volume, "1")[0]["last"]


@two_sets
def test_a_file_in_two_sets_is_removed_from_the_other_one_and_then_looked_up(volume):
    volume.put("012", "f")
    volume.put("345", "f", BAD, "another file")
    assert volume.repair(volume.plan("/f", 0)) == ""
    assert (volume.copies("f"), volume.kept("5")) == ([GOOD] * 3 + [None] * 3, {BAD})
    assert "node3:/5" in volume.ledger.run.changes[0] and volume.looked_up == ["/f"]


@two_sets
def test_a_directory_that_a_set_lacks_is_left_to_a_lookup(volume):
    volume.put("012", "d", None)
    volume.repair(volume.plan("/d"))
    assert (set(volume.looked_up), volume.changes) == ({"/d"}, [])


def test_a_file_that_is_written_just_before_the_last_lock_is_not_given_up(volume):
    volume.put("0", "f")
    step = volume.plan("/f", 1)
    once_before(volume, Release, lambda: (volume.root / "0/f").write_bytes(b"news"))
    assert (volume.repair(step), volume.changes) == (SKIPPED, [])


def test_a_source_that_is_found_rotten_just_before_the_lock_is_not_copied(volume):
    volume.put("12", "f")
    step = volume.plan("/f")
    once_before(volume, Acquire, lambda: os.setxattr(volume.root / "1/f", bitrot.BAD_FILE, b"1"))
    assert (volume.repair(step), volume.changes) == (SKIPPED, [])


def test_self_heal_does_not_fill_a_directory_that_could_not_be_read(volume, monkeypatch):
    def walk(*arguments, unreadable, **named):
        unreadable("/d/sub cannot be listed")
        return real(*arguments, unreadable=unreadable, **named)

    volume.put("12", "d", None)
    volume.put("12", "d/f")
    real = repairer.Walk
    monkeypatch.setattr(repairer, "Walk", walk)
    assert (volume.repair(volume.plan("/d")), marks.read(bytes(volume.root / "1/d"))) == ("", {})


def test_self_heal_does_not_fill_a_directory_that_has_replaced_a_file(volume):
    volume.put("12", "d", None)
    volume.put("12", "d/f")
    volume.put("0", "d", BAD, "a file")
    assert (volume.repair(volume.plan("/d", 1)), marks.read(bytes(volume.root / "1/d"))) == ("", {})
    assert (volume.copies("d/f"), volume.kept("0")) == ([GOOD] * 3, {BAD})


@pytest.mark.parametrize("volume", [{"arbiter": 1}], indirect=True)
def test_an_import_is_synced_before_its_original_goes_and_resumes(
    volume, tmp_path_factory, monkeypatch
):
    data, mount, events = b"a" * RANGE_BYTES + GOOD, tmp_path_factory.mktemp("mount"), []
    volume.mounts = SimpleNamespace(mounted=lambda *_, **__: contextlib.nullcontext(mount))
    (volume.root / "2/f").write_bytes(data)
    step = volume.plan("/f")
    monkeypatch.setattr(os, "fsync", lambda file: events.append(os.fstat(file).st_size))
    once_before(volume, Change, lambda: events.extend(mount.iterdir()))
    assert (volume.repair(step), volume.kept("2"), events[0]) == ("", {data}, len(data))
    os.rename(mount / "f", events[1])  # The daemon was killed before the last rename.
    assert (volume.repair(step), (mount / "f").read_bytes()) == ("", data)


def test_quota_is_recounted_from_the_bottom_up_despite_a_failure(volume):
    def step(place: str, remedy: str, brick: int, *, directory: bool = False) -> Step:
        action = Verdict("usage", "", (brick,), remedy, directory=directory)
        return Step(Site(place=place, path=place), (action,))

    asked: list[Count] = []
    volume.before = lambda request: asked.append(request) or Reply(error="busy", busy=True)
    steps = step("/a/f", "create", 0), step("/a/b/c", "create", 1, directory=True)
    volume.recount(*steps, step("/z", "recount", 2))
    assert [each.path for each in asked if each.correct] == ["/z", "/a/b/c", "/a/b", "/a"]
    assert volume.ledger.run.changed == 1
