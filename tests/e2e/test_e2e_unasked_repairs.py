"""What the daemon repairs on its own never costs a name that glusterd would have kept."""

import os
import stat
from pathlib import Path

import pytest
from kit import stale_copies as copies
from kit.backups import findings
from kit.crashes import automatic_result, crash, follow_advice, is_settled, repair_events
from kit.pool import MakePool, Pool
from kit.repair import tree

from bench.rig.waiting import until
from gd2raft.brick.tree import gfid_of
from gd2raft.core.volumes.brick_layout import handle_of

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]


def lose(brick: Path, name: str) -> None:
    (brick / handle_of(gfid_of(os.fsencode(brick / name)))).unlink()
    (brick / name).unlink()


def settled(pool: Pool) -> list[Path]:
    bricks = [peer.brick_directory("v") for peer in pool.peers]
    until(lambda: all(map(is_settled, bricks)), "no mark is left", 120)
    return bricks


def test_bricks_that_were_still_being_filled_do_not_outvote_their_crashed_source(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    source, *new = pool.peers
    wanted = tree(copies.filled(pool, "v", peers=[0]))
    pool.mounts[0].detach()
    source.gd2_done("volume", "add-brick", "v", "replica", 3, *(p.brick("v") for p in new), "force")
    until(
        lambda: all((p.brick_directory("v") / "dir/changed").exists() for p in new), "it is copied"
    )
    settled(pool)
    crash(source)
    for brick in (peer.brick_directory("v") for peer in new):  # The crash has undone their marks.
        lose(brick, "dir/changed")
        (brick / "dir").chmod(0o700)
    source.start().ready()

    problems = automatic_result(new[0], "v")["problems"]
    assert {problem["path"] for problem in problems} == {"/dir", "/dir/changed"}
    assert all(f"--source {source.brick('v')}" in problem["plan"] for problem in problems)
    assert not repair_events(new[0], "v")
    source.gd2_done("-y", "volume", "repair", "v", "/", "--source", source.brick("v"), "--wait")
    root = pool.mount("v").path
    assert tree(root) == wanted and stat.S_IMODE((root / "dir").stat().st_mode) == 0o755


def test_a_fresh_mount_opens_renamed_files_by_name_after_a_crash_took_their_link_files(
    make_pool: MakePool,
) -> None:
    pool = make_pool(4).start().form()
    root = copies.filled(pool, "v", peers=[0, 1, 2, 3], replica=2)
    (root / "new").mkdir()
    for name in (names := [f"new/{n}" for n in range(48)]):
        (root / f"dir/{name[4:]}.tmp").write_text(name)
        (root / f"dir/{name[4:]}.tmp").rename(root / name)
    one, other = settled(pool)[2:]
    pool.mounts[0].detach()
    links = (n for n in names if (one / n).exists() and (one / n).stat().st_mode & stat.S_ISVTX)
    halved, gone, *_ = links
    crash(pool[2])
    crash(pool[3])
    for brick, name in ((one, halved), (one, gone), (other, gone)):
        lose(brick, name)
    pool[2].start()
    pool[3].start().ready()

    problems = automatic_result(pool[0], "v")["problems"]
    assert [problem["path"] for problem in problems] == [f"/{halved}"] and (other / halved).exists()
    assert f"/{gone} (link file" in repair_events(pool[0], "v")[0]
    follow_advice(pool[0], "v")
    assert pool[0].get("/v1/volumes/v/check")["result"] == "consistent"
    fresh = pool.mount("v").path
    assert [(fresh / name).read_text() for name in names] == names


def test_an_option_makes_the_automatic_check_only_report(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    copies.filled(pool, "v", {"user.automatic-repair": "off"}, replica=3)
    brick = settled(pool)[1]
    pool.mounts[0].detach()
    crash(pool[1])
    lose(brick, "dir/changed")
    pool[1].start().ready()

    (problem,) = automatic_result(pool[0], "v")["problems"]
    assert problem["repairable"] and not (brick / "dir/changed").exists()
    assert "VOLUME_DAMAGED" in findings(pool[0])
