"""A pool that is left alone deletes what is old, and nothing else."""

import os
import tomllib
from pathlib import Path

import pytest
from kit import kept
from kit.checks import make, run, settle
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

AHEAD = """
import time
time.time = lambda real=time.time: real() + 30 * 86400
"""


@pytest.mark.long
def test_a_start_with_a_wrong_clock_deletes_no_kept_copy(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    vandal, peer, mount = make(pool, "replica3", "v"), pool[1], pool.mount("v")
    (mount.path / "file").write_text("data")
    settle(vandal, mount)
    kept.set_aside(vandal.sets[0], "/file", last=False)
    run(pool, "check", "v")
    peer.altered(AHEAD, after_imports=True)
    peer.kill()
    peer.start()
    until(lambda: "nothing is deleted by age" in peer.log.read_text(), "the clock is doubted", 120)
    copies = (file for brick in vandal.sets[0] for file in (brick / kept.KEPT).glob("*/*/file"))
    assert [file.read_text() for file in copies] == ["data"] * 3


def test_a_deleted_volume_leaves_no_directory_and_its_logs_expire(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    peer, settings = pool[0], tomllib.loads(pool[0].config.read_text())
    rundir, logs = Path(settings["rundir"]), Path(settings["logdir"], "bricks")
    for name in ("gone", "stays"):
        pool.made(name, replica=2)
        until((rundir / "shd" / name).exists, "the self-heal daemon has its directory")
        peer.gd2_done("volume", "stop", name)
    recent, stays = sorted(logs.iterdir())
    (rotated := Path(f"{recent}.2.gz")).touch()
    for file in (rotated, stays):
        os.utime(file, (0, recent.stat().st_mtime - 29 * 86400))
    (rundir / "rebalance/gone").mkdir(parents=True)
    (rundir / "vols/gone/killed-with-the-daemon.pid").touch()
    peer.gd2_done("volume", "delete", "gone")
    until(lambda: "logs of former bricks" in peer.gd2_done("events").prose, "an event records it")
    assert sorted(logs.iterdir()) == [recent, stays]
    until(lambda: not list(rundir.glob("*/gone")), "the directories are removed")
    assert (rundir / "vols/stays").is_dir()
