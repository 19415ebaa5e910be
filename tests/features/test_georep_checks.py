"""How the two sites are compared, and how changelogs are completed, without any daemon."""

import os
import struct
import subprocess
import uuid
from pathlib import Path

import pytest
from msgspec.structs import replace

from gd2raft.core.copies.check_results import CheckProblem, CheckProgress
from gd2raft.features.georep import (
    comparison,
    differences,
    progress,
    records,
    site_check,
    tools,
    workers,
)
from gd2raft.features.georep.programs import attributes, brick_files, unlogged
from gd2raft.features.georep.programs.session_files import WorkerNotes

NAMES = (
    "plain",
    "a [b]*?",
    "back\\slash",
    "both\\*",
    "line\nbreak",
    os.fsdecode(b"caf\xe9"),
    "x => y",
    "\\#012",
)


def dry_run(top: Path, paths: list[str] | None) -> dict[str, str]:
    command = [*comparison.RSYNC, "--checksum", f"{top}/here/", f"{top}/there"]
    output = subprocess.check_output(
        command, input=differences.rules(paths), env={"PATH": tools.PATH}
    )
    items = filter(None, map(differences.parse, output.split(b"\n")))
    return {item.path: item.kind for item in items if item.kind}


@pytest.mark.real
def test_rsync_reports_each_kind_of_difference_for_any_name(tmp_path: Path) -> None:
    here, there = tmp_path / "here/d", tmp_path / "there/d"
    for site, text in ((here, "1"), (there, "2")):
        site.mkdir(parents=True)
        for name in (*NAMES, "mode", "linked", "link"):
            (site / name).write_text(text if name in NAMES else "same")
            os.utime(site / name, (1, 1))
    (here / "link").unlink()
    os.link(here / "linked", here / "link")
    (here / "mode").chmod(0o600)
    (there / "extra").mkdir()
    found = dry_run(tmp_path, None)
    assert {found.pop("d/link", ""), found.pop("d/linked", "")} == {"", "link"}
    expected = {f"d/{name}": "contents" for name in NAMES} | {
        "d/mode": "metadata",
        "d/extra": "extra",
    }
    assert found == expected
    for path, kind in expected.items():
        assert dry_run(tmp_path, [path]) == {path: kind}


def test_a_quick_check_does_not_clear_what_only_a_deep_one_can_see() -> None:
    quick = CheckProgress(started=1.0, ended=2.0)
    deep = replace(quick, deep=True)
    known = records.SiteCheck(session_id="s", volume="v")
    for run, differs in (
        (deep.with_problems([CheckProblem(kind="contents", path="/f")]), True),
        (quick, True),
        (deep.with_gap("it was stopped"), True),
        (deep, False),
    ):
        known = replace(known, **site_check.conclusions(known, run, 0))
        assert (bool(known.differences), bool(known.equal_at)) == (differs, not differs)


def test_a_merge_owes_a_check_until_a_deep_one_has_finished() -> None:
    quick = CheckProgress(started=1.0, ended=2.0)
    deep = replace(quick, deep=True)
    known = records.SiteCheck(session_id="s", volume="v", owes_check=True, owes_repair=True)
    for run, owes in ((quick, True), (deep.with_gap("it was stopped"), True), (deep, False)):
        known = replace(known, **site_check.conclusions(known, run, 0))
        assert (known.owes_check, known.owes_repair) == (owes, True)


def test_skipped_files_are_named_until_a_later_check_has_verified_all_contents(
    tmp_path: Path,
) -> None:
    (tmp_path / "skipped_b").write_text('100\n200 "/a (Input/output error)"\n')
    assert progress.skipped(tmp_path, "b", 0) == (2, ("/a (Input/output error)",))
    assert progress.skipped(tmp_path, "b", 201) == (0, ())


def test_a_restarted_worker_is_faulty_until_it_makes_progress() -> None:
    def state(attempts: int) -> str:
        seen = workers.Observation(
            worker=progress.WorkerStatus(worker_status="Active"),
            notes=WorkerNotes(pid=1, registered=1, attempts=attempts),
            alive=True,
            synced=1,
            oldest=5,
            journal=progress.Journal(),
            skipped=0,
            skipped_paths=(),
            turn=workers.turns.Turn(),
        )
        return workers.worker_state(seen)

    assert [state(1), state(2), state(0)] == ["Active", "Faulty", "Active"]


def brick_file(brick: Path, name: str, *, on_disk: int, for_clients: int) -> str:
    """Create a file as a brick stores it, with its two modification times. Return its gfid."""
    gfid, path = uuid.uuid4(), brick / name
    handle = Path(brick_files.Brick(str(brick)).place(str(gfid)))
    handle.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("contents")
    os.link(path, handle)
    os.setxattr(path, "trusted.gfid", gfid.bytes)
    os.setxattr(path, brick_files.TIMES, struct.pack("!BQ6q", 1, 0, 1, 0, for_clients, 0, 2, 0))
    os.utime(path, (on_disk, on_disk))
    return str(gfid)


@pytest.mark.real
def test_a_failover_finds_a_hole_in_a_directory_that_is_not_marked(tmp_path: Path) -> None:
    (tmp_path / "d").mkdir()
    punched = brick_file(tmp_path, "d/punched", on_disk=300, for_clients=100)
    brick_file(tmp_path, "d/written", on_disk=300, for_clients=300)
    brick_file(tmp_path, "d/verified", on_disk=150, for_clients=100)
    assert list(unlogged.hidden_changes(brick_files.Brick(str(tmp_path)), 200)) == [punched]


@pytest.mark.real
def test_a_paused_search_reports_the_period_that_it_has_not_covered(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(unlogged, "PAUSE_FACTOR", 1e12)
    notes: dict[str, int] = {}
    search = unlogged.Unlogged(brick_files.Brick(str(tmp_path)), "trusted.a.b", notes.update)
    search.records(100, 103, set())
    assert notes == {"unsearched": 0}
    search.records(103, 106, set())
    assert notes == {"unsearched": 103}


@pytest.mark.real
def test_a_new_worker_finds_the_holes_that_its_predecessor_may_have_missed(tmp_path: Path) -> None:
    brick = brick_files.Brick(str(tmp_path))
    os.setxattr(tmp_path, "trusted.a.xtime", struct.pack("!II", 995, 0))
    punched = brick_file(tmp_path, "punched", on_disk=995, for_clients=100)
    brick_file(tmp_path, "before the failover", on_disk=980, for_clients=100)
    search = unlogged.Unlogged(brick, "trusted.a.b", lambda **_: None, since=990)
    assert search.records(1000, 1003, set()) == [punched]


@pytest.mark.real
def test_a_period_counts_as_searched_only_after_its_changes_were_sent(tmp_path: Path) -> None:
    os.setxattr(tmp_path, "trusted.a.xtime", struct.pack("!II", 995, 0))
    punched, notes = brick_file(tmp_path, "punched", on_disk=995, for_clients=100), {}
    search = unlogged.Unlogged(brick_files.Brick(str(tmp_path)), "trusted.a.b", notes.update, 990)
    assert search.records(1000, 1003, set()) == [punched]
    assert notes["unsearched"] == 990
    assert search.records(1003, 1003, set()) == []
    assert notes["unsearched"] == 0


@pytest.mark.real
def test_a_file_whose_name_has_changed_is_compared_only_if_it_may_hide_a_hole(
    tmp_path: Path,
) -> None:
    recent = brick_file(tmp_path, "recent", on_disk=995, for_clients=995)
    punched = brick_file(tmp_path, "punched long ago", on_disk=500, for_clients=400)
    written = brick_file(tmp_path, "written long ago", on_disk=500, for_clients=500)
    older = brick_file(tmp_path, "before the failover", on_disk=200, for_clients=100)
    logged = brick_file(tmp_path, "in this batch", on_disk=1001, for_clients=1001)
    search = unlogged.Unlogged(brick_files.Brick(str(tmp_path)), "t.a.b", lambda **_: None, 300)
    assert search.records(1000, 1003, {logged}) == []
    deleted = str(uuid.uuid4())
    assert search.among([recent, punched, written, older, logged, deleted], 1000) == [
        recent,
        punched,
    ]


@pytest.mark.real
def test_an_arbiter_finds_a_hole_by_the_markers_time(tmp_path: Path) -> None:
    punched = brick_file(tmp_path, "punched", on_disk=100, for_clients=100)
    os.truncate(tmp_path / "punched", 0)
    for path in (tmp_path, tmp_path / "punched"):
        os.setxattr(path, "trusted.a.xtime", struct.pack("!II", 1001, 0))
    search = unlogged.Unlogged(brick_files.Brick(str(tmp_path)), "trusted.a.b", lambda **_: None)
    assert search.records(1000, 1003, set()) == [punched]


@pytest.mark.real
def test_an_empty_file_that_a_rebalance_has_brought_is_compared(tmp_path: Path) -> None:
    moved = brick_file(tmp_path, "moved", on_disk=100, for_clients=100)
    os.truncate(tmp_path / "moved", 0)
    search = unlogged.Unlogged(brick_files.Brick(str(tmp_path)), "trusted.a.b", lambda **_: None)
    assert search.records(1000, 1003, set(), moves=True) == [moved]


def test_the_receiver_sets_no_attribute_that_glusterfs_takes_for_a_command() -> None:
    assert all(map(attributes.is_copied, ("security.NTACL", "system.posix_acl_default")))
    assert not any(
        map(attributes.is_copied, ("trusted.io-stats-dump", "trusted.gfid", "security.selinux"))
    )


@pytest.mark.real
def test_a_gsyncd_that_lacks_a_patched_name_is_reported(tmp_path: Path) -> None:
    copy = tmp_path / "syncdaemon"
    subprocess.run(["cp", "-r", tools.syncdaemon(), copy], check=True)
    (copy / "primary.py").write_text(
        (copy / "primary.py").read_text().replace("is_sticky", "other")
    )
    command = [tools.PYTHON, tools.SHIM, "monitor", "-c", tmp_path / "gsyncd.conf"]
    done = subprocess.run(
        command, env={"GD2_SYNCDAEMON": str(copy)}, capture_output=True, text=True
    )
    assert done.returncode == 1
    assert "lacks primary.GPrimaryXsyncMixin.is_sticky" in (tmp_path / "unsupported").read_text()


def test_a_time_that_a_repair_cannot_correct_gets_the_remedy_for_split_fragments() -> None:
    only_time = differences.parse(b">f..t......//5//d/f//")
    with_mode = differences.parse(b">f..tp.....//5//d/f//")
    assert "touch -r" in differences.problem(only_time, "v", "repair").plan
    assert "touch -r" not in differences.problem(only_time, "v", "check").plan
    assert "touch -r" not in differences.problem(with_mode, "v", "repair").plan
