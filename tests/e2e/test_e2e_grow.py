"""Volumes with data grow and shrink while a client writes and daemons are killed."""

import os
import shutil
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.rebalance import FILES, GLUSTERFS_MOVES, JOB_S, data_files, job_of, over
from kit.traffic import writing

from bench.rig.rest import RestResponse
from bench.rig.waiting import pause, until
from gd2raft.steps.directories_claim import LAYOUT, MARK

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

NO_WAITS = """
from gd2raft.gluster.rebalance import own_part, tracker
tracker.CLIENTS_LEARN_S, own_part.FAILED_RUNS_MAX = 0.0, 3
"""


@pytest.fixture
def unmounted(make_pool: MakePool) -> Pool:
    """Return a peer whose jobs do not wait for clients and time out sooner."""
    pool = make_pool(1)
    pool[0].altered(NO_WAITS, after_imports=True)
    return pool.start()


def left_the_volume(pool: Pool, volume: str, brick: str) -> None:
    """Commit the remove-brick.

    About once in a few dozen runs, GlusterFS leaves behind a file that it was moving when
    everything was killed. The commit is then refused, and following its hint must help.
    """
    path, bricks = f"/v1/volumes/{volume}/remove-brick", {"bricks": [brick]}

    def commit() -> RestResponse:
        return pool[1].call("POST", f"{path}/commit", bricks)

    try:
        until(lambda: commit().status == 200, "the commit is done", 10.0, every=1.0)
    except AssertionError:
        refusal = commit()
        assert "still holds files" in refusal.message and "start it again" in refusal.message, (
            refusal
        )
        pool[1].must("POST", f"{path}/stop", bricks)
        pool[1].must("POST", f"{path}/start", bricks)
        over(pool[1], volume, "remove-brick", writer_on=pool)
        until(lambda: commit().status == 200, "the commit is done")


def test_a_volume_grows_and_shrinks_under_a_writer_while_daemons_are_killed(
    make_pool: MakePool,
) -> None:
    pool = make_pool(4, "namespaces").start().form()
    pool.made("v", peers=[0, 1], options=NO_SPINNING)
    pool.online("v")
    with writing(pool.mount("v", peer=3).path, every_s=0.3, files=FILES) as one:
        pool[0].must(
            "POST",
            "/v1/volumes/v/expand",
            {"bricks": [pool[2].brick("v"), pool[3].brick("v")], "force": True},
        )
        pool.online("v")
        started = pool[0].must("POST", "/v1/volumes/v/rebalance/start")
        assert [p["status"] for p in started["parts"]] == ["in progress"] * 4
        for peer in (pool.leader(), pool[1]):
            peer.kill()
            pause(0.3)
        for peer in pool.peers:
            if not peer.alive:
                peer.start()
                peer.ready()
        assert over(pool[2], "v", writer_on=pool)["id"] == started["id"]
        assert data_files(pool[2].brick_directory("v")) and data_files(
            pool[3].brick_directory("v")
        ), "nothing was moved"

        pids = pool.online("v")
        leaving = pool[0].brick("v")
        pool[1].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": [leaving]})
        for peer in pool.peers:
            peer.kill()
        for peer in pool.peers:
            peer.start()
        for peer in pool.peers:
            peer.ready()
        over(pool[1], "v", "remove-brick", writer_on=pool)
        left_the_volume(pool, "v", leaving)
    one.check([peer.brick_directory("v") for peer in pool.peers])
    assert data_files(pool[0].brick_directory("v")) == []
    left = pool.online("v")
    assert left == {name: pid for name, pid in pids.items() if name != leaving}, (
        "a brick that stays was restarted"
    )
    assert pids[leaving] not in pool[0].machine.gluster_processes()
    assert pool[3].get("/v1/jobs")[0]["status"] == "committed"
    volume = pool.settled()["v"]
    assert [b["path"] for s in volume["subvols"] for b in s["bricks"]] == [
        str(pool[i].brick_directory("v")) for i in (1, 2, 3)
    ]


def test_two_sets_are_emptied_at_once_while_clients_come_and_go(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    pool.made("v", peers=[0, 1, 0, 1], options=NO_SPINNING)
    pool.online("v")
    with writing(pool.mount("v").path, every_s=0.2, files=FILES) as one:
        leaving = [pool[1].brick("v"), pool[1].brick("v-3")]
        started = pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": leaving})
        pool.mount("v", peer=1)
        assert over(pool[0], "v", "remove-brick", writer_on=pool)["id"] == started["id"]
        pool[0].must("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": leaving})
    one.check([pool[0].brick_directory(name) for name in ("v", "v-2")])
    assert len(pool.online("v")) == 2


def test_a_commit_is_refused_while_a_file_is_left_on_the_brick(unmounted: Pool) -> None:
    pool = unmounted
    pool.made("v", peers=[0, 0, 0], options=NO_SPINNING)
    pool.online("v")
    third = pool[0].brick("v-2")
    pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": [third]})
    over(pool[0], "v", "remove-brick")
    mount = pool.mount("v").path
    forgotten = pool[0].brick_directory("v-2") / "forgotten"
    forgotten.write_bytes(b"precious")
    refused = pool[0].call("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": [third]})
    assert refused.status == 400 and "forgotten" in refused.message, refused.message
    assert len(pool.online("v")) == 3
    forgotten.unlink()
    # A killed rebalance process leaves the source of a move, or a link file with a size.
    for name, mode in (("source", 0o3644), ("link", 0o1000), ("not-arrived", 0o3644)):
        (mount / name).write_bytes(b"moved")
        (new,) = [p for b in ("v", "v-1") if (p := pool[0].brick_directory(b) / name).exists()]
        left = Path(shutil.copy2(new, forgotten.parent))
        os.setxattr(left, "trusted.glusterfs.dht.linkto", b"v-client-0\0")
        left.chmod(mode)
    os.setxattr(new, "trusted.glusterfs.dht.linkto", b"v-client-2\0")
    new.chmod(0o1000)
    refused = pool[0].call("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": [third]})
    assert refused.status == 400 and "not-arrived" in refused.message, refused.message
    new.chmod(0o644)
    pool[0].must("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": [third]})
    assert len(pool.online("v")) == 2


def test_files_with_two_names_keep_their_modes_when_a_removal_is_repeated(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0], options=NO_SPINNING | GLUSTERFS_MOVES)
    pool.online("v")
    remove = ("volume", "remove-brick", "v", pool[0].brick("v-1"))
    pool[0].gd2_done(*remove, "start", "--wait")
    pool[0].gd2_done(*remove, "stop")
    pool[0].gd2_done("volume", "rebalance", "v", "fix-layout", "start")
    over(pool[0], "v")
    mount, data = pool.mount("v").path, os.urandom(2 << 20)
    for number in range(20):
        (file := mount / f"f{number}").write_bytes(data)
        file.chmod(0o640)
        os.link(file, mount / f"f{number}-too")
    for file in pool[0].brick_directory("v-1").glob("f*"):
        if file.stat().st_size:  # The mark that a run leaves if it has seen only one name.
            os.setxattr(file, "trusted.glusterfs.dht.linkto", b"v-client-0\0")
    pool[0].gd2_done(*remove, "start", "--wait")
    pool[0].gd2_done(*remove, "commit")
    files = list(pool.mount("v").path.glob("f*"))
    assert [f"{file.stat().st_mode:o}" for file in files] == ["100640"] * 40
    assert all(file.read_bytes() == data for file in files)


def test_with_a_brick_down_nothing_is_drained_and_a_rebalance_waits(
    unmounted: Pool,
) -> None:
    pool = unmounted
    pool.made("v", peers=[0, 0], options=NO_SPINNING)
    pids = pool.online("v")
    second = pool[0].brick("v-1")
    directory = pool[0].brick_directory("v-1")
    directory.rename(directory.with_name("away"))  # This prevents an automatic restart.
    pool[0].kill_process(pids[second])
    until(lambda: not all(b["online"] for b in pool.brick_status("v")), "the brick is down")
    refused = pool[0].call("POST", "/v1/volumes/v/remove-brick/start", {"bricks": [second]})
    assert refused.status == 400 and "is down" in refused.message, refused.message
    assert pool[0].get("/v1/jobs") == []
    for _ in range(2):  # A paused job can be stopped, so that the brick can be replaced.
        pool[0].must("POST", "/v1/volumes/v/rebalance/start")
        paused = f"it is paused until these bricks are online: {second}"
        until(lambda p=paused: job_of(pool[0], "v")["parts"][0]["note"] == p, "it pauses", JOB_S)
        assert pool[0].must("POST", "/v1/volumes/v/rebalance/stop")["status"] == "stopped"
    directory.with_name("away").rename(directory)


def test_gd2_shows_every_stage_of_growing_and_shrinking(make_pool: MakePool) -> None:
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0], options=NO_SPINNING)
    pool.online("v")
    peer, more = pool[0], pool[0].brick("more")
    assert "success" in peer.gd2_done("volume", "add-brick", "v", more, "force").out
    assert "in progress" in peer.gd2_done("volume", "rebalance", "v", "start").out
    over(peer, "v")
    assert "completed" in peer.gd2_done("volume", "rebalance", "v", "status").out.splitlines()[0]
    assert peer.gd2("volume", "rebalance", "v", "stop").code == 1
    assert "not decommissioned" in peer.gd2("volume", "remove-brick", "v", more, "commit").err
    assert f"removing: {more}" in peer.gd2_done("volume", "remove-brick", "v", more, "start").out
    assert peer.gd2("volume", "rebalance", "v", "start").code == 5
    assert peer.gd2("volume", "remove-brick", "v", peer.brick("v"), "status").code == 1
    over(peer, "v", "remove-brick")
    shown = peer.gd2_done("volume", "remove-brick", "v", more, "status").out
    assert "completed" in shown.splitlines()[0]
    assert "success" in peer.gd2_done("volume", "remove-brick", "v", more, "commit").out
    assert "committed" in peer.gd2_done("job", "list").out
    assert peer.gd2("volume", "rebalance", "v").code == 2
    peer.kill(signal.SIGTERM)


@pytest.mark.long
@pytest.mark.parametrize(
    ("width", "layout"), [(1, {}), (2, {"replica": 2}), (3, {"disperse": 3})], ids=str
)
def test_directories_made_while_the_second_set_arrives_keep_their_mode(make_pool, width, layout):
    pool = make_pool(1).start()
    pool.made("v", peers=[0] * width, **layout)
    pool.online("v")
    mount, stop, made = pool.mount("v").path, threading.Event(), []

    def make_directories():
        while not stop.wait(0.02):
            path = mount / f"d{len(made)}"
            path.mkdir(0o750)
            made.append(path)
            (path / "file").write_text("x")
            for recent in made[-5:]:
                recent.stat()

    with ThreadPoolExecutor() as threads:
        client = threads.submit(make_directories)
        try:
            until(lambda: len(made) > 10, "the client is at work")
            added = [pool[0].brick(f"new{i}") for i in range(width)]
            pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": added, "force": True})
            new_brick = pool[0].brick_directory("new0")
            until(lambda: len(list(new_brick.glob("d*"))) > 30, "the client uses the new set", 60)
        finally:
            stop.set()
        client.result()
    for _ in range(3):  # GlusterFS does the damage in a later look-up.
        pause(1.1)
        assert {path.stat().st_mode & 0o777 for path in made} == {0o750}


def test_a_file_that_every_migration_skips_moves_with_force_migration(unmounted: Pool) -> None:
    """A write during an earlier migration can leave its mark on the file for good."""
    peer = unmounted[0]
    bricks = [peer.brick_directory(name) for name in ("staying", "leaving")]
    names = [f"{peer.address}:{brick}" for brick in bricks]
    peer.gd2("volume", "create", "v", *names, "force")
    peer.gd2("volume", "set", "v", "user.careful-migration", "off")
    peer.gd2("volume", "start", "v")
    root = unmounted.mount("v").path
    for number in range(30):
        (root / f"file{number}").write_text("data")
    marked = data_files(bricks[1])[0]
    os.setxattr(bricks[1] / marked, "trusted.glusterfs.protect.writes", b"1")

    def files_left() -> list[str]:
        peer.gd2("-y", "volume", "remove-brick", "v", names[1], "start")
        until(lambda: job_of(peer, "v", "remove-brick")["status"] == "completed", "it ends", JOB_S)
        return data_files(bricks[1])

    for _ in range(2):
        assert files_left() == [marked]
        peer.gd2("volume", "remove-brick", "v", names[1], "stop")
    peer.gd2("volume", "set", "v", "cluster.force-migration", "on")
    assert files_left() == []
    peer.gd2("-y", "volume", "remove-brick", "v", names[1], "commit")
    assert (unmounted.mount("v").path / marked).read_text() == "data"


def test_new_directories_are_not_claimed_once_the_second_set_is_leaving(make_pool):
    """A restart ends one peer's marking, and fragments with different marks can block a heal."""
    pool = make_pool(1).start()
    pool.made("v", peers=[0])
    pool.online("v")
    bricks = [pool[0].brick_directory(name) for name in ("v", "new")]

    def marks_of_new_directories(prefix: str) -> set[int]:
        root, names = pool.mount("v").path, [f"{prefix}{number}" for number in range(20)]
        for name in names:
            (root / name).mkdir()
        time.sleep(0.5)  # Give the daemon the time to set a wrong mark.
        copies = [[brick / name for brick in bricks if (brick / name).exists()] for name in names]
        return {sum(MARK in os.listxattr(path) for path in paths) for paths in copies}

    (pool.mount("v").path / "before").mkdir()
    pool[0].gd2_done("volume", "add-brick", "v", pool[0].brick("new"), "force")
    assert MARK in os.listxattr(bricks[0] / "before")
    (pool.mount("v").path / "spread").mkdir()
    layouts = {brick: os.getxattr(brick / "spread", LAYOUT) for brick in bricks}
    removal = ("volume", "remove-brick", "v", pool[0].brick("new"))
    pool[0].gd2_done(*removal, "start", "--wait")
    for brick, layout in layouts.items():  # This is a directory that the job has not reached.
        os.setxattr(brick / "spread", LAYOUT, layout)
    assert marks_of_new_directories("spread/during") == {1}
    pool[0].gd2_done("-y", *removal, "commit")
    assert marks_of_new_directories("after") == {0}
