"""A crash, an outage and a rebalance can leave a name on only some bricks, so a check follows."""

import itertools
import json
import os
import signal
import stat
import sys
from pathlib import Path

import pytest
from kit import stale_copies as copies
from kit.backups import findings, power_off
from kit.crashes import automatic_result, crash, follow_advice, is_settled, repair_events
from kit.disks import shell
from kit.pool import MakePool
from kit.repair import tree

from bench.rig.waiting import until
from gd2raft.brick import name_hash
from gd2raft.brick.marks import LINK_TO
from gd2raft.brick.tree import gfid_of
from gd2raft.core.copies.entries import MOVING
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.gluster import crash_note

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def test_a_name_that_a_power_cut_took_from_one_of_two_bricks_is_reported(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2).start().form()
    other, peer = pool[0], pool[1]
    copies.filled(pool, "v", replica=2)
    pool.mounts[0].detach()
    note = peer.state / crash_note.FILE
    until(note.exists, "the daemon has noted the machine's boot")
    peer.kill(signal.SIGTERM)
    assert json.loads(note.read_text())["boot"] == "", "a clean stop must cause no check"

    crash(peer)
    lost = peer.brick_directory("v") / "dir/changed"
    (peer.brick_directory("v") / handle_of(gfid_of(os.fsencode(lost)))).unlink()
    lost.unlink()
    peer.start().ready()

    until(lambda: "VOLUME_DAMAGED" in findings(other), "the check has found the missing name")
    until(lambda: "CHECK_PENDING" not in findings(other), "the check has ended")
    status = json.loads(other.gd2("--json", "volume", "check", "v", "status").out)
    assert (status["action"], status["cause"]) == ("check", "crash")
    assert "/dir/changed" in {problem["path"] for problem in status["problems"]}


@pytest.mark.parametrize(
    "layout",
    [
        pytest.param({"replica": 3}, id="replica3"),
        pytest.param({"replica": 3, "arbiter": 1}, id="arbiter", marks=pytest.mark.long),
        pytest.param({"disperse": 3}, id="disperse21", marks=pytest.mark.long),
    ],
)
def test_a_crashed_brick_gets_the_names_that_it_lost_and_keeps_others_until_a_command(
    make_pool: MakePool, layout: dict[str, int]
) -> None:
    pool = make_pool(3).start().form()
    peer, brick = pool[1], pool[1].brick_directory("v")
    root = copies.filled(pool, "v", **layout)
    for name in ("db-journal", "master", "master.lock"):
        (root / "dir" / name).write_text(name)
    until(lambda: is_settled(brick), "the client has finished its writes")
    shell(peer, f"cp -a {brick} {brick}.synced")
    (root / "dir/db-journal").unlink()
    (root / "dir/master.lock").rename(root / "dir/master")
    (root / "dir/new").write_text("new")
    wanted = tree(root)
    until(lambda: all(is_settled(p.brick_directory("v")) for p in pool.peers), "no mark is left")
    pool.mounts[0].detach()

    crash(peer)
    lost = f"{brick}/* {brick}/.glusterfs/??"
    shell(peer, f"rm -r {lost}; cd {brick}.synced; cp -a --parents * .glusterfs/?? {brick}")
    until(lambda: "PEER_OFFLINE" in findings(pool[0]), "the pool has noticed the crash")
    peer.start()
    until(lambda: "CHECK_PENDING" in findings(pool[0]), "a check is pending")
    report = automatic_result(pool[0], "v")
    if "replica" in layout:
        left = {problem["path"] for problem in report["problems"]}
        assert left == {"/dir/db-journal", "/dir/master", "/dir/master.lock"}
        assert "VOLUME_DAMAGED" in findings(pool[0]) and (brick / "dir/new").read_text() == "new"
        (event,) = repair_events(pool[0], "v")
        assert "automatic repair" in event and "1 change: /dir/new (copy created on" in event
    pool[0].gd2_done("-y", "volume", "repair", "v", "/", "--source", pool[0].brick("v"), "--wait")
    until(lambda: pool[0].get("/v1/health")["healthy"], "the pool is healthy")
    assert sorted(os.listdir(brick / "dir")) == ["changed", "deleted", "master", "new"]
    if "replica" in layout:  # The fragments of a directory have versions, which self-heal follows.
        assert "/dir/db-journal" in pool[0].gd2_done("volume", "kept", "v", "list").out
    power_off(pool[0])
    assert tree(pool.mount("v", peer=1).path) == wanted


def test_a_check_follows_an_outage_during_which_files_have_changed(make_pool: MakePool) -> None:
    pool = make_pool(1)
    soon = "from gd2raft.features.check import due_checks; due_checks.QUIET_S = 1.0"
    pool[0].altered(soon, after_imports=True)
    root = copies.filled(pool.start(), "v", peers=[0, 0, 0], replica=3)
    for number in range(30):
        (root / "dir" / f"untouched{number}").touch()
    until(lambda: is_settled(pool[0].brick_directory("v")), "the client has finished")
    pool[0].kill_process(list(pool.online("v").values())[-1], signal.SIGTERM)
    until(lambda: "BRICK_OFFLINE" in findings(pool[0]), "the brick is offline")
    copies.change(root)
    until(lambda: pool[0].get("/v1/volumes/v/check")["due"] == "outage", "a check is due")
    assert "CHECK_PENDING" not in findings(pool[0])
    pool[0].gd2_done("volume", "start", "v", "force")
    until(lambda: not pool[0].get("/v1/volumes/v/check")["due"], "the check has ended", 120)
    status = pool[0].gd2_done("volume", "check", "v", "status", "--wait").out
    assert "This run started automatically after the outage." in status
    report = pool[0].get("/v1/volumes/v/check")
    assert 0 < report["files"] < 15 and report["checked"] is None, report


@pytest.mark.parametrize(
    "layout",
    [
        pytest.param({"replica": 2}, id="replica2"),
        pytest.param({"replica": 3, "arbiter": 1}, id="arbiter", marks=pytest.mark.long),
    ],
)
def test_an_old_name_that_self_heal_leaves_of_a_hard_linked_file_is_reported_with_its_remedy(
    make_pool: MakePool, layout: dict[str, int]
) -> None:
    pool = make_pool(1)
    soon = "from gd2raft.features.check import due_checks; due_checks.QUIET_S = 1.0"
    peer = pool[0]
    peer.altered(soon, after_imports=True)
    root = copies.filled(pool.start(), "v", peers=[0] * layout["replica"], **layout)
    (root / "dir/a").write_text("one file")
    for name in ("b", "c", "stays"):
        os.link(root / "dir/a", root / "dir" / name)
    peer.kill_process(list(pool.online("v").values())[-1], signal.SIGTERM)
    until(lambda: "BRICK_OFFLINE" in findings(peer), "the brick is offline")
    (root / "dir/a").rename(root / "dir/renamed")
    (root / "dir/b").unlink()
    (root / "dir/c").rename(root / "moved")
    wanted = tree(root)
    pool.mounts[0].detach()
    until(lambda: peer.get("/v1/volumes/v/check")["due"] == "outage", "a check is due")

    peer.gd2_done("volume", "start", "v", "force")
    until(lambda: not peer.get("/v1/volumes/v/check")["due"], "the check has ended", 120)
    report = peer.get("/v1/volumes/v/check")
    assert (report["action"], report["result"]) == ("check", "inconsistent"), report
    follow_advice(peer, "v")
    for brick in (path.parent for path in peer.bricks.glob("**/.glusterfs")):
        assert sorted(os.listdir(brick / "dir")) == ["changed", "deleted", "renamed", "stays"]
    assert tree(pool.mount("v").path) == wanted


@pytest.mark.long
@pytest.mark.parametrize("program", ["git", "sqlite"])
def test_a_commit_survives_the_shutdown_of_one_file_system_that_lacks_wsync(
    make_pool: MakePool, program: str
) -> None:
    pool = make_pool(3, "namespaces")
    peer, image = pool[0], pool[0].directory / "image"
    mount = f"mount --mkdir -o loop,nouuid {image} {peer.bricks}"
    shell(peer, f"truncate -s 320M {image}; mkfs.xfs -q {image}; {mount}")
    pool.start().form().made("v", replica=3)
    pool.online("v")
    git = "git -c core.fsync=all -c user.name=n -c user.email=n@example.org"
    sql = f"{sys.executable} -c 'import sqlite3, sys; sqlite3.connect(\"db\").executescript(sys.argv[1])'"
    commit, verify = {
        "git": (
            f"git init --template=; touch f; {git} add f; {git} commit -m one",
            f"git fsck; git show HEAD:f; {git} commit --allow-empty -m two",
        ),
        "sqlite": (f"{sql} 'create table s (n); create table t (n)'", f"{sql} 'select * from t'"),
    }[program]
    cut = f"xfs_io -x -c shutdown {peer.bricks}"
    shell(peer, f"cd {pool.mount('v').target}; {commit}; {cut}")
    crash(peer)
    pool.mounts[0].detach()
    until(lambda: not peer.machine.run(["umount", str(peer.bricks)]).returncode, "it is unmounted")
    shell(peer, mount)
    until(lambda: "PEER_OFFLINE" in findings(pool[1]), "the pool has noticed the crash")
    peer.start()
    print(automatic_result(pool[1], "v"))
    follow_advice(pool[1], "v")
    until(lambda: pool[1].get("/v1/health")["healthy"], "the pool is healthy", 120, every=0.2)
    assert "without wsync" in findings(pool[1])["NAMES_NOT_DURABLE"]["what"]
    shell(peer, f"cd {pool.mount('v').target}; {verify}")


def test_what_a_move_that_was_cut_off_has_left_is_no_lost_file_and_is_cleared(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0])
    pool.online("v")
    root, peer = pool.mount("v").path, pool[0]
    bricks = sorted(path.parent for path in peer.bricks.glob("**/.glusterfs"))
    names = [f"{'é' * (n % 3)}{'x' * n}-{n}" for n in range(40)] + [".a.rsync", ".b.rsync"]
    for name in names:
        (root / name).write_text(name)
    for brick, name in itertools.product(bricks, names):
        layout = os.getxattr(brick, "trusted.glusterfs.dht")
        assert name_hash.is_elsewhere(name.encode(), layout) != (brick / name).exists()

    def leave_source(name: str, *, emptied: bool) -> Path:
        number = int((bricks[1] / name).exists())
        target, source = bricks[number] / name, bricks[1 - number] / name
        gfid = gfid_of(os.fsencode(target))
        handle = bricks[1 - number] / handle_of(gfid)
        shell(
            peer, f"cp -a '{target}' '{source}'; mkdir -p {handle.parent}; ln '{source}' {handle}"
        )
        os.setxattr(source, LINK_TO, f"v-client-{number}\0".encode())
        source.chmod(stat.S_ISVTX if emptied else source.stat().st_mode | MOVING)
        if emptied:
            os.truncate(source, 0)
        else:
            os.setxattr(target, LINK_TO, f"v-client-{1 - number}\0".encode())
        return source

    emptied, whole = leave_source(names[1], emptied=True), leave_source(names[2], emptied=False)
    (root / names[1]).unlink()
    assert emptied.exists(), "the client did not see it"
    peer.gd2_done("volume", "check", "v")
    until(
        lambda: peer.get("/v1/volumes/v/check")["result"] == "inconsistent", "the check has ended"
    )
    problems = peer.get("/v1/volumes/v/check")["problems"]
    assert [(p["path"], p["repairable"]) for p in problems] == [(f"/{names[2]}", True)]
    peer.gd2_done("-y", "volume", "repair", "v", "--wait")
    assert not whole.exists()
    fresh = pool.mount("v").path
    assert sorted(p.read_text() for p in fresh.iterdir()) == sorted({*names} - {names[1]})
