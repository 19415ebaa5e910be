"""With default settings, adding and removing bricks and changing the name hash lose nothing."""

import fcntl
import os
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.rebalance import JOB_S, data_files, job_of, over
from kit.volfile import volfile

from bench.rig.waiting import until
from gd2raft.brick.marks import AFR_DIRTY

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

AT_ONCE = "from gd2raft.gluster.rebalance import tracker; tracker.CLIENTS_LEARN_S = 1.0"
OLD_HASH = "from gd2raft.brick import name_hash; name_hash.char_is_signed = lambda: False"
USER = 4321
ENTRIES = (1, 7, -1), (2, 7, USER), (4, 5, -1), (16, 7, -1), (32, 5, -1)
USER_MAY_WRITE = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *e) for e in ENTRIES)
TOP = {
    "system.posix_acl_access": USER_MAY_WRITE,
    "system.posix_acl_default": USER_MAY_WRITE,
    "user.note": b"kept",
}
CREATE = f"""
import os
os.setgid({USER}); os.setuid({USER})
for number in range(20):
    open(f"file{{number}}", "x").close()
"""
SHAPES = [
    pytest.param(1, {}, id="distribute"),
    pytest.param(2, {"replica": 2}, id="replica", marks=pytest.mark.long),
    pytest.param(3, {"disperse": 3}, id="disperse", marks=pytest.mark.long),
]


@pytest.fixture
def pool(make_pool: MakePool) -> Pool:
    made = make_pool(1)
    made[0].altered(AT_ONCE, after_imports=True)
    return made.start()


@pytest.mark.parametrize(("width", "shape"), SHAPES)
def test_a_new_set_has_the_top_directory_and_leaves_only_while_it_is_empty(pool, width, shape):
    peer = pool[0]
    pool.made("v", peers=[0] * width, options=NO_SPINNING, **shape)
    root = pool.mount("v", acl=True).path
    os.chown(root, 77, 88)
    for key, value in TOP.items():
        os.setxattr(root, key, value)

    def add_set(prefix):
        names = [f"{prefix}{number}" for number in range(width)]
        peer.gd2_done("volume", "add-brick", "v", *map(peer.brick, names), "force")
        for brick in map(peer.brick_directory, names):
            status = brick.stat()
            assert (status.st_uid, status.st_gid, status.st_mode & 0o7777) == (77, 88, 0o775)
            assert {key: os.getxattr(brick, key) for key in TOP} == TOP
        return "volume", "remove-brick", "v", *map(peer.brick, names), "force"

    forced = add_set("used")
    root = pool.mount("v", acl=True).path
    subprocess.run([sys.executable, "-c", CREATE], cwd=root, check=True)
    on_new_set = data_files(peer.brick_directory("used0"))
    assert on_new_set
    for refused in (peer.gd2(*forced), peer.gluster(*forced)):
        assert refused.code and "holds files" in refused.prose and "accept-loss" in refused.prose
    peer.gd2_done(*add_set("empty"))
    assert len(os.listdir(pool.mount("v").path)) == 20
    peer.gd2_done(*forced, "accept-loss")
    assert len(os.listdir(pool.mount("v").path)) == 20 - len(on_new_set)


def test_files_are_found_after_the_name_hash_has_changed(pool):
    for volume in ("v", "arm"):
        pool.made(volume, peers=[0, 0], options=NO_SPINNING)
    mount, names = pool.mount("v"), [f"file{number}.tmp" for number in range(20)]
    for name in names:
        (mount.path / name).write_text(name)
    pool[0].gd2_done("volume", "set", "v", "cluster.extra-hash-regex", "^(.+)[.]tmp$")
    root = pool.mount("v").path
    assert [(root / name).read_text() for name in names] == names

    def searches_all_sets() -> bool:
        return b"option lookup-optimize off" in volfile(pool[0], "arm")

    assert not searches_all_sets()
    pool[0].altered(OLD_HASH, after_imports=True)
    pool[0].restart().ready()
    until(searches_all_sets, "the pool knows of the old hash")
    pool[0].altered(AT_ONCE, after_imports=True)
    pool[0].restart().ready()
    assert searches_all_sets(), "the files stay where they are after an upgrade"


def test_a_held_lock_and_an_interrupted_write_survive_the_graph_with_locks(pool):
    peer = pool[0]
    pool.made("v", peers=[0], options=NO_SPINNING)
    mount = pool.mount("v")
    assert "v-brick-client-0" not in mount.xlators()
    (mount.path / "dirty").write_text("data")
    os.setxattr(peer.brick_directory("v") / "dirty", AFR_DIRTY, struct.pack(">iii", 1, 0, 0))
    with (mount.path / "locked").open("ab", buffering=0) as locked:
        fcntl.lockf(locked, fcntl.LOCK_EX)
        locked.write(b"one ")
        peer.gd2_done("volume", "add-brick", "v", peer.brick("new"), "force")
        until(lambda: "v-client-1" in mount.xlators(), "the mount has the new brick")
        peer.gd2_done("volume", "rebalance", "v", "start", "--wait")
        until(lambda: "v-brick-client-1" in mount.xlators(), "the mount has the new graph")
        locked.write(b"two")
        with (pool.mount("v").path / "locked").open("ab") as other, pytest.raises(BlockingIOError):
            fcntl.lockf(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
    removal = "volume", "remove-brick", "v", peer.brick("v")
    assert "mover: careful" in peer.gd2_done(*removal, "start", "--wait").out
    peer.gd2_done(*removal, "commit")
    root = pool.mount("v").path
    assert [(root / name).read_text() for name in ("dirty", "locked")] == ["data", "one two"]


def test_a_grown_volume_without_redundancy_finds_a_directory_without_a_gfid(pool):
    """A disk's lost+found has none. Below a replicate xlator with one child, its lookup hangs."""
    peer = pool[0]
    pool.made("v", peers=[0], options=NO_SPINNING)
    peer.gd2_done("volume", "add-brick", "v", peer.brick("new"), "force")
    for brick in ("v", "new"):
        (peer.brick_directory(brick) / "lost+found").mkdir()
    mount = pool.mount("v")
    assert "v-brick-client-0" not in mount.xlators()
    until((mount.path / "lost+found").is_dir, "the directory is old enough to get a gfid")


@pytest.mark.long
def test_no_file_moves_without_redundancy_while_the_graph_with_locks_is_withheld(pool):
    peer = pool[0]
    pool.made("v", peers=[0, 0], options=NO_SPINNING)
    mount = pool.mount("v")
    for number in range(20):
        (mount.path / f"file{number}").write_text("data")
    leaving = data_files(peer.brick_directory("v-1"))
    database = mount.path / data_files(peer.brick_directory("v"))[0]
    removal = "volume", "remove-brick", "v", peer.brick("v-1")
    with database.open("r+b", buffering=0) as file:
        file.write(b"data")
        peer.gd2_done(*removal, "start", "accept-open-files")

        def is_waiting() -> bool:
            return "is withheld" in job_of(peer, "v", "remove-brick")["parts"][0]["note"]

        until(is_waiting, "the job waits for the graph", JOB_S, every=0.5)
        assert "v-brick-client-0" not in mount.xlators()
        assert data_files(peer.brick_directory("v-1")) == leaving
    assert over(peer, "v", "remove-brick")["files"] == len(leaving)
    assert "v-brick-client-0" in mount.xlators()


@pytest.mark.long
def test_a_chmod_during_a_move_is_kept_without_redundancy(pool):
    """Each of five shrinks has a new volume, so its job brings the locks."""
    peer = pool[0]

    def shrink(volume: str) -> None:
        root = pool.mount(volume).path
        for number in range(40):
            (root / f"file{number}").write_bytes(bytes([number]) * (256 << 10))
        staying, leaving = (peer.brick_directory(name) for name in (volume, f"{volume}-1"))
        moving = data_files(leaving)
        waiting = set(moving)

        def change_those_that_move() -> bool:
            for name in sorted(waiting):
                if (staying / name).exists() and (staying / name).stat().st_size:
                    (root / name).chmod(0o604)
                    waiting.remove(name)
            return not waiting

        removal = "volume", "remove-brick", volume, peer.brick(f"{volume}-1")
        with ThreadPoolExecutor(1) as thread:
            changes = thread.submit(until, change_those_that_move, "all move", JOB_S, every=0.002)
            peer.gd2_done(*removal, "start")
            changes.result()
        assert over(peer, volume, "remove-brick")["careful"]
        peer.gd2_done(*removal, "commit")
        root = pool.mount(volume).path
        assert {(root / name).stat().st_mode & 0o7777 for name in moving} == {0o604}
        for number in range(40):
            assert (root / f"file{number}").read_bytes() == bytes([number]) * (256 << 10)

    for number in range(5):
        pool.made(f"v{number}", peers=[0, 0], options=NO_SPINNING)
        shrink(f"v{number}")
        pool.remove(f"v{number}")
