"""What geo-replication's workers create and delete on the secondary (see georep_workers_kit.py)."""

import errno
import json
import os
import stat
from collections.abc import Iterator
from pathlib import Path

import pytest
from georep_workers_kit import Server, Sites, two_sites

from gd2raft.features.georep.programs import batch, expunged, hints, unhealed
from gd2raft.features.georep.programs.brick_files import BY_GFID, ROOT, gfid_of
from gd2raft.features.georep.programs.session_files import session_file

pytestmark = [pytest.mark.fast, pytest.mark.filterwarnings("ignore::DeprecationWarning:primary")]

A, B, C = (f"{ROOT}/{name}" for name in "abc")


@pytest.fixture
def sites(tmp_path: Path) -> Iterator[Sites]:
    with two_sites(tmp_path) as made:
        yield made


def assert_equal(sites: Sites) -> None:
    assert sites.tree(sites.secondary) == sites.tree(sites.primary)
    assert [worker.skipped() for worker in sites.workers] == ["", ""]


def test_a_file_keeps_its_first_name_if_a_correction_has_created_its_second(sites: Sites) -> None:
    sites.create(A, 0)
    sites.rename(A, B)
    sites.create(C, 1)
    sites.link(C, A)
    sites.catch_up()
    assert_equal(sites)


def test_a_late_worker_does_not_bring_back_a_replaced_name_of_a_linked_file(sites: Sites) -> None:
    sites.create(A, 0)
    sites.link(A, B)
    sites.create(C, 1)
    sites.rename(C, A)
    sites.rename(A, C)
    for worker in reversed(sites.workers):
        worker.crawl()
    assert_equal(sites)


def test_the_removal_of_another_bricks_pointer_deletes_nothing(sites: Sites) -> None:
    gfid = sites.create(A, 0)
    sites.workers[1].open.append(f"E {gfid} UNLINK {A}")
    sites.catch_up()
    assert_equal(sites)


@pytest.mark.parametrize("doubt", ["", "offline set", "unreadable name", "ignore-deletes"])
def test_a_name_whose_fate_no_changelog_records_is_deleted_only_if_it_is_surely_gone(
    sites: Sites, doubt: str
) -> None:
    sites.create(A, 0)
    sites.rename(A, B)
    sites.create(C, 1)
    sites.rename(C, B)
    sites.delete(B)
    sites.workers[1].crawl()
    sites.is_complete = doubt != "offline set"
    sites.unreadable = {B} if doubt == "unreadable name" else set()
    sites.settings["ignore-deletes"] = doubt == "ignore-deletes"
    sites.workers[0].crawl()
    assert (B in sites.tree(sites.secondary)) == bool(doubt)


def test_a_file_that_loses_a_name_to_a_rename_is_compared(sites: Sites) -> None:
    sites.create(A, 0)
    sites.link(A, B)
    sites.catch_up()
    Path(BY_GFID + B).write_text("a change without a record, such as a punched hole")
    sites.create(C, 1)
    sites.rename(C, B)
    sites.catch_up()
    assert_equal(sites)


def test_a_written_file_that_the_secondary_lacks_is_created(sites: Sites) -> None:
    sites.create(A, 0)
    sites.workers[0].open.clear()
    sites.write(A)
    sites.catch_up()
    assert_equal(sites)


def test_a_name_that_cannot_be_created_is_reported_and_stops_no_other(sites: Sites) -> None:
    sites.immutable.add(BY_GFID + A)
    sites.create(A, 0)
    sites.create(B, 0)
    sites.catch_up()
    assert sites.tree(sites.secondary) == {B: sites.tree(sites.primary)[B]}
    assert "/a (Operation not permitted)" in sites.workers[0].skipped()


def test_a_renamed_directory_that_a_later_changelog_removes_is_not_reported(sites: Sites) -> None:
    gfid, worker = sites.directory(), sites.workers[0]
    os.rmdir(BY_GFID + gfid)
    sites.make(sites.secondary, gfid, A, stat.S_IFDIR)
    for line in (f"E {gfid} RENAME {A} {B}", f"E {gfid} RMDIR {B}"):
        worker.open.append(line)
        worker.crawl()
    assert_equal(sites)


def with_a_damaged_copy(sites: Sites) -> str:
    gfid = sites.create(A, 0)
    sites.link(A, B)
    sites.catch_up()
    sites.damaged.add(gfid)
    sites.write(A)
    return gfid


def test_a_damaged_copy_is_replaced_under_all_its_names(sites: Sites) -> None:
    with_a_damaged_copy(sites)
    sites.catch_up()
    assert_equal(sites)
    assert not sites.workers[0].notes.state.removed


def test_with_tarssh_a_damaged_copy_is_kept_and_reported(tmp_path: Path) -> None:
    with two_sites(tmp_path, sync_method="tarssh") as sites:
        gfid, worker = with_a_damaged_copy(sites), sites.workers[0]
        sites.catch_up()
        assert sites.tree(sites.secondary) == dict.fromkeys((A, B), (gfid, gfid.encode()))
        assert len(worker.skipped().splitlines()) == 1


@pytest.mark.parametrize("catches_up", [False, True])
def test_a_worker_that_dies_after_removing_a_damaged_copy_creates_it_again(
    sites: Sites, catches_up: bool
) -> None:
    with_a_damaged_copy(sites)

    def die_once_it_is_removed() -> None:
        if not sites.tree(sites.secondary):
            raise SystemExit

    sites.pause = die_once_it_is_removed
    with pytest.raises(SystemExit):
        sites.catch_up()
    sites.pause = lambda: None
    (worker := sites.workers[0]).start()
    if catches_up:
        worker.crawler.process(list(worker.closed))
    else:
        sites.catch_up()
    assert_equal(sites)
    assert not json.loads(sites.workers[0].notes.path.read_text())["removed"]


def test_a_batch_is_not_given_up_while_even_a_new_copy_fails(sites: Sites) -> None:
    with_a_damaged_copy(sites)
    sites.is_full = True
    with pytest.raises(OSError, match="Input/output error"):
        sites.catch_up()
    sites.is_full = False
    sites.workers[0].start()
    sites.catch_up()
    assert_equal(sites)


def test_the_copies_that_another_brick_left_unfinished_are_sent_once(sites: Sites) -> None:
    gfid, worker = sites.create(A, 0), sites.workers[0]
    sites.link(A, B)
    worker.open.clear()
    turn = {"unfinished": [{"failed_ns": 7, "removed": [gfid], "rewrite": []}]}
    session_file("turn", worker.brick.path, ".json").write_text(json.dumps(turn))
    worker.crawl()
    assert_equal(sites)
    worker.crawl()
    assert json.loads(worker.notes.path.read_text())["finished"] == [7]


@pytest.mark.parametrize("is_complete", [True, False])
def test_a_repair_sends_missing_files_and_deletes_only_those_that_are_surely_gone(
    sites: Sites, is_complete: bool
) -> None:
    worker = sites.workers[0]
    sites.create(B, 0)
    worker.crawl()
    sites.create(A, 0)
    sites.delete(B)
    worker.open.clear()
    (requests := session_file("resend", worker.brick.path)).mkdir()
    work = {"paths": [BY_GFID + A, BY_GFID + B], "since": 0}
    (requests / "1.json").write_text(json.dumps(work))
    sites.is_complete = is_complete
    worker.crawl()
    there = sites.tree(sites.secondary)
    assert (there[A], B in there) == (sites.tree(sites.primary)[A], not is_complete)
    assert not list(requests.iterdir())


@pytest.mark.parametrize("doubt", ["", "moved file", "moved directory", "offline set", "setting"])
def test_a_directory_that_self_heal_has_deleted_stays_while_it_may_be_needed(
    sites: Sites, monkeypatch: pytest.MonkeyPatch, doubt: str
) -> None:
    gfid, hidden, worker = sites.directory(), sites.directory(), sites.workers[0]
    monkeypatch.setattr(hints, "heal_directories", lambda _: {hidden})
    monkeypatch.setattr(expunged, "PAUSE_S", 0)
    sites.make(sites.secondary, gfid, A, stat.S_IFDIR)
    sites.create(file := f"{gfid}/file", 1)
    sites.catch_up()
    if doubt == "moved directory":
        sites.make(sites.secondary, sites.directory(), f"{gfid}/below", stat.S_IFDIR)
    if doubt == "moved file":
        sites.link(file, B)
    sites.delete(file)
    sites.workers[1].open.pop()  # Self-heal does not record what was in the directory.
    os.rmdir(BY_GFID + gfid)
    sites.is_complete = doubt != "offline set"
    sites.settings["ignore-deletes"] = doubt == "setting"

    def left() -> set[bool]:
        return {os.path.exists(f"{sites.secondary}/{BY_GFID}{name}") for name in (A, file)}

    for record in (f"RENAME {A}", "RMDIR"):
        assert left() == {True}
        worker.open.append(f"E {gfid} {record} {hidden}/{gfid}")
        worker.crawl()
        worker.start()  # A new process continues.
    assert left() == {bool(doubt)}
    if doubt in ("moved file", "offline set"):
        sites.is_complete = True
        sites.workers[1].crawl()
        worker.crawl()
        assert left() == {False}
        assert_equal(sites)


@pytest.mark.parametrize("case", ["left", "healed", "sent", "undone", "ignored", "active"])
def test_a_passive_brick_keeps_the_deletion_of_a_directory_that_was_not_sent(
    sites: Sites, monkeypatch: pytest.MonkeyPatch, case: str
) -> None:
    gfid = sites.directory()
    hidden = sites.directory()
    worker = sites.workers[0]
    monkeypatch.setattr(hints, "heal_directories", lambda _: {hidden})
    if case != "sent":
        sites.make(sites.secondary, gfid, A, stat.S_IFDIR)
    if case != "undone":
        os.rmdir(BY_GFID + gfid)
    lines = [f"E {gfid} RMDIR {A}"]
    if case == "healed":
        lines = [f"E {gfid} {record} {hidden}/{gfid}" for record in (f"RENAME {A}", "RMDIR")]
    monkeypatch.setattr(batch, "read_mark", lambda *_: 1000)
    monkeypatch.setattr(batch, "lines_between", lambda *_: map(str.encode, lines))
    if case != "active":
        session_file("passive", worker.brick.path).touch()
    sites.settings["ignore-deletes"] = case == "ignored"

    worker.crawler.sendmark(".", (1003, 0))
    is_kept = session_file("expunged", worker.brick.path, ".json").exists()
    assert is_kept == (case in ("left", "healed"))
    copy = Path(sites.secondary, BY_GFID + A)
    assert copy.exists() == (case != "sent"), "a passive worker deletes nothing"

    sites.settings["ignore-deletes"] = False
    worker.start()
    worker.crawl()
    assert copy.exists() == (case in ("undone", "ignored", "active"))


@pytest.mark.parametrize("case", ["missed", "healed", "sent"])
def test_a_brick_that_becomes_active_sends_the_skipped_changes_that_await_self_heal(
    sites: Sites, monkeypatch: pytest.MonkeyPatch, case: str
) -> None:
    worker = sites.workers[0]
    sites.create(A, 0)
    sites.rename(A, B)
    changelog = (1001, [line.encode() for line in worker.open])
    if case == "sent":  # The old rename must not replace this newer file.
        sites.create(A, 0)
        sites.rename(A, B)
        worker.crawl()
    worker.open.clear()
    monkeypatch.setattr(batch, "read_mark", lambda *_: 1000)
    monkeypatch.setattr(unhealed, "changelogs_between", lambda *_: [changelog])
    pending = Path(worker.brick.path, unhealed.HEAL_INDEX, ROOT)
    pending.parent.mkdir(parents=True)
    pending.touch()
    session_file("passive", worker.brick.path).touch()
    worker.crawler.sendmark(".", (1003, 0))
    if case == "healed":
        pending.unlink()
    worker.crawler.sendmark(".", (1006, 0))
    note = session_file("unhealed", worker.brick.path, ".json")
    assert note.exists() == (case != "healed")

    session_file("passive", worker.brick.path).unlink()
    worker.start()
    worker.crawl()
    assert sites.tree(sites.secondary) == ({} if case == "healed" else sites.tree(sites.primary))
    assert not note.exists()


def test_a_large_directory_that_self_heal_has_deleted_is_removed_in_parts(sites, monkeypatch):
    gfid, hidden, worker = sites.directory(), sites.directory(), sites.workers[0]
    monkeypatch.setattr(hints, "heal_directories", lambda _: {hidden})
    monkeypatch.setattr(expunged, "PAUSE_S", 0)
    monkeypatch.setattr(expunged, "NAMES_MAX", 2)
    sites.make(sites.secondary, gfid, A, stat.S_IFDIR)
    files = [f"{gfid}/{number}" for number in range(5)]
    for file in files:
        sites.create(file, 1)
    sites.catch_up()
    for file in files:
        sites.delete(file)
    sites.workers[1].open.clear()
    os.rmdir(BY_GFID + gfid)
    worker.open += [f"E {gfid} {record} {hidden}/{gfid}" for record in (f"RENAME {A}", "RMDIR")]
    for left in (4, 2, 0):
        worker.crawl()
        assert sum(os.path.exists(f"{sites.secondary}/{BY_GFID}{n}") for n in (A, *files)) == left


def test_names_are_flushed_before_the_data_and_the_data_before_the_changelog_is_done(
    sites: Sites, monkeypatch: pytest.MonkeyPatch
) -> None:
    worker, flushed = sites.workers[0], []

    def flush(_server: Server, gfids: list[str]) -> None:
        flushed.append((gfids, sites.tree(sites.secondary), bool(worker.closed)))

    monkeypatch.setattr(Server, "flush", flush, raising=False)
    gfid = sites.create(A, 0)
    worker.crawl()
    assert flushed[-2] == ([], {A: (gfid, b"")}, True)
    assert flushed[-1] == ([gfid], sites.tree(sites.primary), True)


def test_a_changelog_is_repeated_if_the_secondary_cannot_flush_it(
    sites: Sites, monkeypatch: pytest.MonkeyPatch
) -> None:
    worker = sites.workers[0]
    sites.create(A, 0)
    with monkeypatch.context() as patch:
        patch.setattr(Server, "flush", lambda *_: [("/a", errno.ENOTCONN)], raising=False)
        with pytest.raises(OSError, match="not connected"):
            worker.crawl()
    assert worker.closed and "cannot write the changes to disk" in worker.notes.state.cause
    worker.start()
    assert worker.notes.state.attempts
    worker.crawl()
    assert_equal(sites)
    assert not (worker.notes.state.attempts or worker.notes.state.cause)


@pytest.mark.parametrize("renames_made", range(4))
@pytest.mark.parametrize("catches_up", [False, True])
def test_a_new_worker_first_finishes_an_interrupted_swap_of_two_directories(
    sites: Sites, renames_made: int, catches_up: bool
) -> None:
    """A worker that catches up processes old changelogs without a crawl."""
    one, other, worker = sites.directory(), sites.directory(), sites.workers[0]
    temporary = f"{ROOT}/.gd2-georep-moving-{one}"
    stages = [(A, B), (temporary, B), (temporary, A), (B, A)]
    for gfid, name in zip((one, other), stages[renames_made], strict=True):
        sites.make(sites.secondary, gfid, name, stat.S_IFDIR)
    for gfid, name in ((one, B), (other, A)):
        sites.make(sites.primary, gfid, name, stat.S_IFDIR)
    worker.notes.update(swap=(one, other, BY_GFID + A, BY_GFID + B))
    worker.start()
    if catches_up:
        sites.create(f"{one}/file", 0)
        worker.roll_over()
        worker.crawler.process(list(worker.closed))
    else:
        worker.crawl()
    with sites.on_secondary(""):
        assert [gfid_of(BY_GFID + name) for name in (B, A, temporary)] == [one, other, ""]
    assert not worker.notes.state.swap


def test_skipped_changes_are_sent_before_the_changelogs_of_a_worker_that_catches_up(
    sites: Sites, monkeypatch: pytest.MonkeyPatch
) -> None:
    worker = sites.workers[0]
    sites.create(A, 0)
    changelog = (1001, [line.encode() for line in worker.open])
    worker.open.clear()
    monkeypatch.setattr(unhealed, "changelogs_between", lambda *_: [changelog])
    pending = Path(worker.brick.path, unhealed.HEAL_INDEX, ROOT)
    pending.parent.mkdir(parents=True)
    pending.touch()
    session_file("unhealed", worker.brick.path, ".json").write_text('{"start": 1000, "end": 1003}')
    worker.start()
    sites.create(B, 0)
    worker.roll_over()
    seen = []
    sites.pause = lambda: seen.append(set(sites.tree(sites.secondary)))
    worker.crawler.process(list(worker.closed))
    assert {A} in seen and {B} not in seen
    assert_equal(sites)


def test_the_progress_mark_reaches_the_secondary(
    sites: Sites, monkeypatch: pytest.MonkeyPatch
) -> None:
    worker, marks = sites.workers[0], []
    monkeypatch.setattr(Server, "set_stime", lambda *words: marks.append(words[-1]), raising=False)
    worker.start()
    worker.crawler.sendmark(".", (1003, 0))
    assert marks == [(1003, 0)]


@pytest.mark.parametrize("catches_up", [False, True])
def test_a_restarted_worker_has_recovered_after_an_idle_look_or_an_old_changelog(
    sites: Sites, catches_up: bool
) -> None:
    (worker := sites.workers[0]).start()
    assert worker.notes.state.attempts
    if catches_up:
        sites.create(A, 0)
        worker.roll_over()
        worker.crawler.process(list(worker.closed))
    else:
        worker.crawl()
    assert not worker.notes.state.attempts
