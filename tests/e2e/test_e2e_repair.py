"""A lost brick is repaired on real data, with the volume mounted and written to: replace-brick and
reset-brick.
"""

import os
import shutil
import signal

import pytest
from kit.pool import MakePool, Mount, Pool
from kit.repair import HEAL_S, fill, healed, kill_machine, tree

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def replace(pool: Pool, by: int, volume: str, source: str, target: str) -> None:
    pool[by].gd2_done("volume", "replace-brick", volume, source, target, "commit", "force")


def test_a_brick_of_a_dead_peer_is_replaced_and_filled_while_a_client_writes(
    make_pool: MakePool,
) -> None:
    pool = make_pool(4).start().form()
    pool.made("v1", peers=(0, 1, 2), replica=3)
    pool.online("v1")
    mount = pool.mount("v1")
    fill(mount.path, "before")
    kill_machine(pool[2])
    fill(mount.path, "while-dead", directories=1)
    until(
        lambda: (
            pool[2].address
            not in [p["peer-addresses"][0].split(":")[0] for p in pool[0].peers() if p["online"]]
        ),
        "the peer is seen as down",
    )
    replace(pool, 1, "v1", pool[2].brick("v1"), pool[3].brick("new"))
    fill(mount.path, "after", directories=1)
    info = pool[0].volumes()["v1"]
    bricks = [f"{b['host']}:{b['path']}" for b in info["subvols"][0]["bricks"]]
    assert bricks == [pool[0].brick("v1"), pool[1].brick("v1"), pool[3].brick("new")]
    healed(pool[3].brick_directory("new"), mount)
    until(lambda: "v1-client-2" in mount.xlators(), "the client's index is unchanged")
    pool[2].start().ready()
    until(
        lambda: pool[2].volumes()["v1"]["subvols"] == pool[0].volumes()["v1"]["subvols"],
        "the dead peer returns and learns of it",
    )
    until(lambda: not pool[2].brick_pids(), "the replaced brick does not run")


def test_bricks_are_repaired_with_all_peers_up(make_pool: MakePool) -> None:
    """The parts share one pool. Each part but the last leaves a healthy volume."""
    pool = make_pool(4).start().form()
    pool.made("v1", peers=(0, 1, 2), replica=3)
    # Bricks are stopped below, and the self-heal daemon may hold a lock while it waits for one of
    # them.
    pool.made(
        "ec",
        peers=(1, 2, 3),
        disperse=3,
        disperse_redundancy=1,
        options={"network.ping-timeout": "10"},
    )
    pool.online("v1")
    mount, ec = pool.mount("v1"), pool.mount("ec", 1)
    fill(mount.path, "before")
    fill(ec.path, "before")
    a_replacement_that_is_not_empty_is_refused_and_nothing_changes(pool)
    a_reset_brick_comes_back_with_what_it_had_and_what_it_missed(pool, mount)
    a_reset_brick_comes_back_on_an_empty_disk(pool, mount)
    a_brick_is_not_replaced_when_no_other_copy_serves(pool, mount)
    a_brick_of_an_erasure_coded_volume_is_replaced(pool, ec)
    a_brick_that_serves_is_replaced_and_filled_so_that_another_can_fail(pool, mount)


def a_replacement_that_is_not_empty_is_refused_and_nothing_changes(pool: Pool) -> None:
    full = pool[3].brick_directory("full")
    full.mkdir()
    (full / "somebody's").write_text("x")
    before = pool[0].volumes()["v1"], pool.online("v1")
    refused = pool[0].gd2(
        "volume",
        "replace-brick",
        "v1",
        pool[2].brick("v1"),
        pool[3].brick("full"),
        "commit",
        "force",
    )
    assert refused.code == 1, refused.out
    assert "is not empty" in refused.err
    assert os.listdir(full) == ["somebody's"]
    assert (pool[0].volumes()["v1"], pool.online("v1")) == before, (
        "a refused replacement disturbed the brick"
    )


def a_reset_brick_comes_back_with_what_it_had_and_what_it_missed(pool: Pool, mount: Mount) -> None:
    brick = pool[1].brick("v1")
    pool[0].gd2_done("volume", "reset-brick", "v1", brick, "start")
    until(
        lambda: [b["online"] for b in pool.brick_status("v1")] == [True, False, True],
        "the brick is offline",
    )
    pool[0].gd2_done("volume", "start", "v1", "force")
    assert [b["online"] for b in pool.brick_status("v1")] == [True, False, True], (
        "start force brought a reset brick back"
    )
    fill(mount.path, "missed", directories=1)
    refused = pool[0].gd2("volume", "reset-brick", "v1", brick, brick, "commit")
    assert refused.code == 1, refused.out
    assert "is not empty" in refused.err
    pool[2].gd2_done("volume", "reset-brick", "v1", brick, brick, "commit", "force")
    pool.online("v1")
    healed(pool[1].brick_directory("v1"), mount)


def a_reset_brick_comes_back_on_an_empty_disk(pool: Pool, mount: Mount) -> None:
    brick, directory = pool[1].brick("v1"), pool[1].brick_directory("v1")
    pool[1].gd2_done("volume", "reset-brick", "v1", brick, "start")
    until(
        lambda: (
            not [
                b
                for b in pool.brick_status("v1")
                if b["online"] and b["info"]["path"] == str(directory)
            ]
        ),
        "the brick is offline",
    )
    shutil.rmtree(directory)
    directory.mkdir()
    pool[0].gd2_done("volume", "reset-brick", "v1", brick, brick, "commit", "force")
    pool.online("v1")
    healed(directory, mount)


def a_brick_is_not_replaced_when_no_other_copy_serves(pool: Pool, mount: Mount) -> None:
    """Data that only the old brick has would be lost."""
    for peer in (pool[1], pool[2]):
        peer.must(
            "POST",
            "/v1/volumes/v1/resetbrick/start",
            {"peerid": peer.address, "path": str(peer.brick_directory("v1"))},
        )
    refused = pool[0].gd2(
        "volume",
        "replace-brick",
        "v1",
        pool[0].brick("v1"),
        pool[3].brick("other"),
        "commit",
        "force",
    )
    assert refused.code == 1, refused.out
    assert "cannot be healed" in refused.err
    last = pool[0].call(
        "POST",
        "/v1/volumes/v1/resetbrick/start",
        {"peerid": pool[0].address, "path": str(pool[0].brick_directory("v1"))},
    )
    assert (last.status, last.code) == (400, "not-redundant"), last.message
    for peer in (pool[1], pool[2]):
        brick = peer.brick("v1")
        pool[0].gd2_done("volume", "reset-brick", "v1", brick, brick, "commit", "force")
    pool.online("v1")
    until(
        lambda: tree(pool[1].brick_directory("v1")) == tree(pool[0].brick_directory("v1")),
        "all copies are equal",
        HEAL_S,
        every=0.5,
    )


def a_brick_of_an_erasure_coded_volume_is_replaced(pool: Pool, mount: Mount) -> None:
    old = [
        pid
        for pid, argv in pool[3].machine.gluster_processes().items()
        if str(pool[3].brick_directory("ec")) in argv
    ]
    # Listed before the heal: GlusterFS fails a listing with EBADFD when the directory comes to
    # the new brick between its opendir and readdir.
    wanted = tree(mount.path)
    pool[3].kill_process(old[0], signal.SIGSTOP)  # a brick that hangs
    replace(pool, 0, "ec", pool[3].brick("ec"), pool[0].brick("ec-new"))
    new = pool[0].brick_directory("ec-new")
    sizes = {
        name: os.stat(pool[1].brick_directory("ec") / name).st_size
        for name, what in wanted.items()
        if what != "folder" and "link" not in name
    }
    until(
        lambda: sizes == {name: os.stat(new / name).st_size for name in sizes},
        "every fragment is on the new brick",
        HEAL_S,
        every=0.5,
    )
    versions = {
        name: os.getxattr(pool[1].brick_directory("ec") / name, "trusted.ec.version")
        for name in sizes
    }
    until(
        lambda: versions == {name: os.getxattr(new / name, "trusted.ec.version") for name in sizes},
        "every fragment is whole",
        HEAL_S,
        every=0.5,
    )
    pids = pool.online("ec")
    [first] = [pid for brick, pid in pids.items() if brick == pool[1].brick("ec")]
    # the data must now come from the new brick and one old one
    pool[1].kill_process(first, signal.SIGSTOP)
    try:
        fresh = pool.mount("ec", 0)
        assert tree(fresh.path) == wanted
    finally:
        pool[1].kill_process(first, signal.SIGKILL)


def a_brick_that_serves_is_replaced_and_filled_so_that_another_can_fail(
    pool: Pool, mount: Mount
) -> None:
    """The self-heal daemons start out connected to the old brick.

    Afterwards, only the new brick has the data of the brick that fails.
    """
    replace(pool, 0, "v1", pool[2].brick("v1"), pool[1].brick("new"))
    healed(pool[1].brick_directory("new"), mount)
    wanted = tree(mount.path)
    victim = pool.online("v1")[pool[0].brick("v1")]
    pool[0].kill()  # or it would start the brick again
    pool[0].kill_process(victim)
    assert tree(mount.path) == wanted
    (mount.path / "after").write_text("x")
