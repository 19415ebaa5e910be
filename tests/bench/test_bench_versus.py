"""`bench integrity --versus glusterd`: its verdicts, its clients, and a real network break."""

import json
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest
from msgspec.structs import replace

from bench.common import records, report
from bench.integrity import disks, run
from bench.integrity.versus import documents, space
from bench.integrity.versus.clients import Clients
from bench.integrity.versus.records import BYTES, CALLS, LOCKS, NAMES, SAVES, SPOILED, Attempt, Cell
from bench.integrity.versus.scene import TYPES
from bench.rig.namespaces import Rig
from bench.rig.pool import GD2RAFT, GLUSTERD

VERSUS = ("--versus", "glusterd", "--json")


def attempts(daemon: str, counts: Sequence[int], kind: str = NAMES) -> list[Attempt]:
    clean = Attempt(commit="abc", seed=1, fault="staggered", volume_type="arbiter", daemon=daemon)
    return [replace(clean, harm={kind: count} if count else {}) for count in counts]


@pytest.mark.fast
@pytest.mark.parametrize(
    ("ours", "theirs", "verdict"),
    [
        ([0], [0], "same"),
        ([4], [3], "same"),
        ([0], [1], "better"),
        ([0], [], "undecided"),
        ([50], [1], "undecided"),
        ([1, 0, 0, 0, 0], [0] * 5, "undecided"),
        ([1, 0, 0, 0, 0, 0], [0] * 6, "same"),
        ([1, 0, 0, 0, 0, 1], [0] * 6, "WORSE"),
        ([1, 0, 0, 0, 0, 1], [0, 1, 0, 0, 0, 0], "same"),
        ([1, 1, 1, 1, 1, 0], [0, 9, 0, 0, 0, 0], "WORSE"),
        ([50] * 6, [1] * 6, "WORSE"),
    ],
)
def test_a_suspect_cell_is_decided_by_five_repeats(
    ours: list[int], theirs: list[int], verdict: str
) -> None:
    cell = Cell("", attempts(GD2RAFT, ours) + attempts(GLUSTERD, theirs))
    assert cell.verdict() == verdict
    assert cell.needs(GLUSTERD) == (verdict == "undecided")


@pytest.mark.fast
def test_harm_under_glusterd_excuses_neither_another_kind_nor_a_spoiled_file() -> None:
    other_kind = attempts(GD2RAFT, [1] * 6) + attempts(GLUSTERD, [9] * 6, CALLS)
    spoiled = attempts(GD2RAFT, [1], SPOILED) + attempts(GLUSTERD, [9], SPOILED)
    assert [Cell("", each).verdict() for each in (other_kind, spoiled)] == ["WORSE", "FAILED"]


@pytest.mark.fast
def test_unfinished_attempts_are_shown_and_do_not_pass(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    stored = [replace(each, unfinished="it hung") for each in attempts(GD2RAFT, [0] * 3)]
    assert not Cell("", stored).needs(GD2RAFT)
    records.append(tmp_path / "attempts", stored + attempts(GLUSTERD, [2]))
    assert run.main([*VERSUS, "--render", str(tmp_path / "attempts")]) == 1
    output = capsys.readouterr().out
    assert "gd2raft: harm ? ? ?" in output and "glusterd: lost names 2" in output
    wanted = {"cells": 1, "worse": 0, "better": 0, "undecided": 1, "seed": 1}
    assert wanted.items() <= json.loads(output.splitlines()[-1]).items()


@pytest.mark.root
def test_the_clients_notice_each_kind_of_harm(tmp_path: Path) -> None:
    """A local directory grants a lock twice to one process, unlike two mounts."""
    (root := tmp_path / "root").mkdir()
    documents.create_subdirectory(str(root))
    below = root / documents.SUBDIRECTORY
    clients = Clients([str(root)] * 2, str(below), "1", os.devnull, TYPES["replica2"], old_files=4)
    assert clients.harm(str(root)) == {}
    clients.run(holder=0)
    clients.work(2)
    clients.pause()
    (root / "client0/a/old0").unlink()
    (root / "client1/a/old0").write_bytes(bytes(5000))
    (root / "contest/ledger").write_bytes(b"")
    (below / "document0").write_bytes(b"line")
    before_last_save = (below / "last-saved").read_bytes()
    clients.write_last_draft()
    clients.change_names()
    (below / "last-saved").write_bytes(before_last_save)
    assert len(space.still_used([root])) == 1
    clients.delete_ballast(str(root))
    assert not space.still_used([root])
    (root / "sparse").write_bytes(bytes(len(space.SPARSE)))
    assert space.still_used([root])
    harm = clients.harm(str(root))
    counts = [len(harm[kind]) for kind in (NAMES, BYTES, SPOILED, SAVES)]
    assert counts == [1, 4, 2, 1] and harm[LOCKS]


@pytest.mark.real
@pytest.mark.parametrize("file_system", [disks.XFS_WITHOUT_WSYNC, disks.BTRFS])
def test_a_cut_undoes_exactly_what_follows_the_chosen_moment_whoever_syncs(
    file_system: str,
) -> None:
    with Rig(1) as rig:
        (host,) = rig.hosts
        disk = disks.Disk(host, str(host.directory / "bricks"), file_system)
        disk.create()
        top = host.path(disk.mount_point)
        (top / "unsynced").touch()
        disk.stop_storing()
        (top / "unsynced").rename(top / "renamed")
        host.run(["sync", "--file-system", disk.mount_point])
        disk.cut_power()
        disk.remount()
        assert (top / "unsynced").exists() and not (top / "renamed").exists()


@pytest.mark.real
@pytest.mark.long
@pytest.mark.timeout(900)
def test_both_daemons_meet_the_same_cut_during_a_first_heal(tmp_path: Path) -> None:
    options = ["--seed", "1", "--rounds", "1", "--records", str(tmp_path / "attempts")]
    run.main([*VERSUS, "first-heal/replica2", *options])
    one, other = records.load(tmp_path / "attempts", Attempt)
    assert one.notes[0].startswith("the cut undid") and "undid 0 " not in one.notes[0]
    assert (one.changes, one.notes[:2]) == (other.changes, other.notes[:2])


@pytest.mark.real
@pytest.mark.timeout(600)
def test_a_network_break_only_pauses_two_copies(tmp_path: Path) -> None:
    options = ["--seed", "1", "--rounds", "1", "--records", str(tmp_path / "attempts")]
    run.main([*VERSUS, "break-all/replica2", *options])
    (ours,) = (
        each for each in records.load(tmp_path / "attempts", Attempt) if each.daemon == GD2RAFT
    )
    assert ours.changes and not ours.harm, ours


WITH_SHORT_TIMEOUTS = """
import sys
from bench.integrity.pool import Pool
from bench.integrity.versus import attempt
from gd2raft.core.options.tcp_timeouts import OPTIONS

def create(self, kind, sets, real=Pool.create):
    real(self, kind, sets)
    for name, value in OPTIONS.items():  # Their group is refused for two copies.
        self.gd2("volume", "set", kind.name, name, value, "accept-split-brain")

Pool.create = create
attempt.main(*sys.argv[1:])
"""


@pytest.mark.real
@pytest.mark.long
@pytest.mark.timeout(600)
def test_the_same_break_is_seen_to_harm_two_copies_with_short_timeouts(tmp_path: Path) -> None:
    arguments = [tmp_path, GD2RAFT, "1", "break-all", "replica2"]
    done = subprocess.run(
        [sys.executable, "-c", WITH_SHORT_TIMEOUTS, *arguments],
        cwd=report.ROOT,
        capture_output=True,
        text=True,
    )
    assert done.stdout and json.loads(done.stdout)["harm"], done
