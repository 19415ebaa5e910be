"""The preparation of a job and our own mover, on real bricks. `bench moves` adds races and faults."""

import contextlib
import fcntl
import os
import stat
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.pool import NO_SPINNING, MakePool
from kit.rebalance import JOB_S, data_files, job_of, over
from kit.volfile import volfile

from bench.rig.waiting import until
from gd2raft.brick.marks import LINK_TO
from gd2raft.brick.name_hash import hash_of
from gd2raft.migration import layouts

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

AT_ONCE = "from gd2raft.gluster.rebalance import tracker; tracker.CLIENTS_LEARN_S = 1.0"
CAREFUL = {**NO_SPINNING, "user.careful-migration": "on"}
ENTRIES = (1, 6, -1), (2, 7, 1234), (4, 4, -1), (16, 5, -1), (32, 0, -1)
ACL = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in ENTRIES)


@pytest.fixture
def pool(make_pool: MakePool):
    made = make_pool(1)
    made[0].altered(AT_ONCE, after_imports=True)
    return made.start()


def started(pool, count, options=NO_SPINNING, tls=False, **shape):
    bricks = [pool[0].brick(f"b{number}") for number in range(count)]
    request = {"name": "v", "bricks": bricks, "force": True, "options": options, **shape}
    pool[0].must("POST", "/v1/volumes", request)
    if tls:
        pool[0].must("POST", "/v1/volumes/v/tls", {"tls": "on"})
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")
    return bricks


def layout_of(pool, path, bricks):
    places = (pool[0].brick_directory(f"b{number}") / path for number in range(bricks))
    return [layouts.decode(os.getxattr(place, layouts.ATTRIBUTE)) for place in places]


def caches_for(peer, seconds):
    upper_cache = volfile(peer, "v").partition(b"volume v-md-cache\n")[2]
    return b"option md-cache-timeout %d\n" % seconds in upper_cache


def test_glusterfs_keeps_our_layouts_and_no_old_link_file_blocks_a_rename(pool):
    bricks, paths = started(pool, 5), [f"d{number}" for number in range(30)]
    root = pool.mount("v").path
    for path in paths:
        (root / path).mkdir()

    def save(root, turn):
        for number in range(40):
            (draft := root / f"d{number % 4}/draft-{turn}-{number}").write_text(str(turn))
            draft.rename(draft.with_name(f"document{number}"))

    save(root, 0)
    leaving = [number == 1 for number in range(5)]
    wanted = [
        layouts.choose(hash_of(f"/{p}".encode()), layout_of(pool, p, 5), [1] * 5, leaving, 5)
        for p in paths
    ]
    pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": bricks[1:2]})
    assert over(pool[0], "v", "remove-brick")["parts"][0]["note"] == ""
    assert [layout_of(pool, path, 5) for path in paths] == wanted
    assert not caches_for(pool[0], 0)
    for turn in range(1, 4):
        save(root, turn)


def test_a_killed_daemon_leaves_no_lock_and_a_stopped_job_no_cache_setting(pool):
    bricks = started(pool, 2, {**NO_SPINNING, "performance.md-cache-timeout": "2"})
    peer, mount = pool[0], pool.mount("v")
    answer = peer.gd2_done("volume", "remove-brick", "v", bricks[1], "start")
    assert "mounts get a new graph" in answer.err and caches_for(peer, 0)
    until(lambda: not layout_of(pool, "", 2)[1], "the layout has changed", JOB_S, every=0.02)

    def has_new_graph():
        os.statvfs(mount.path)
        return mount.log.read_text().count("switched to graph") == 2

    # The locks are still held then. A graph that is only connecting would need the daemon.
    until(has_new_graph, "the mount has its new graph", every=0.02)
    peer.kill()
    (mount.path / "needs the lock").mkdir()
    peer.start().ready()
    peer.gd2_done("volume", "remove-brick", "v", bricks[1], "stop")
    assert caches_for(peer, 2)


def test_a_mount_caches_again_while_a_job_waits_for_a_killed_daemon(make_pool: MakePool):
    pool = make_pool(3)
    pool[1].altered(AT_ONCE.replace("1.0", "1000.0"), after_imports=True)
    pool.start().form()
    bricks, options = [pool[at].brick("b") for at in (0, 1)], {"performance.md-cache-timeout": "2"}
    request = {"name": "v", "bricks": bricks, "force": True, "options": options}
    pool[0].must("POST", "/v1/volumes", request)
    pool[0].must("POST", "/v1/volumes/v/start")
    log = pool.mount("v").log

    @contextlib.contextmanager
    def then_caches_for(seconds):
        before = log.read_text().count("Volume file changed")
        yield
        until(lambda: log.read_text().count("Volume file changed") > before, "the mount reloads")
        shown = pool[0].gd2_done("volume", "get", "v", "performance.md-cache-timeout").out
        assert str(seconds) in shown.split()

    with then_caches_for(0):
        pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": bricks[1:]})
    with then_caches_for(2):
        pool[1].kill()
    with then_caches_for(0):
        pool[1].start().ready()


def test_a_careful_rebalance_leaves_the_layout_of_an_open_directory(pool):
    started(pool, 2, CAREFUL, replica=2)
    peer, root = pool[0], pool.mount("v").path
    for name in ("open", "closed"):
        (root / name).mkdir()
    new = [peer.brick(f"b{number}") for number in (2, 3)]
    peer.must("POST", "/v1/volumes/v/expand", {"bricks": new, "force": True})
    with os.scandir(root / "open"):
        peer.gd2_done("volume", "rebalance", "v", "start")
        until(lambda: job_of(peer, "v", "rebalance")["status"] == "completed", "it ends", JOB_S)
    assert all(layout_of(pool, "closed", 4)) and layout_of(pool, "open", 1) == [range(1 << 32)]
    assert "directories were skipped: 1" in peer.gd2_done("volume", "rebalance", "v", "status").out


def fill(root: Path) -> None:
    root.mkdir()
    (root / "plain").write_bytes(os.urandom((1 << 20) + 77))
    (root / os.fsdecode(b"empty \xff\n")).touch()
    with (root / "sparse").open("wb") as file:
        os.pwrite(file.fileno(), b"middle", (2 << 20) + 5)
        file.truncate(5 << 20)
    for name in ("acl", "setuid"):
        (root / name).write_text(name)
        os.chown(root / name, 12, 34)
    os.setxattr(root / "acl", "system.posix_acl_access", ACL)
    os.setxattr(root / "acl", "user.note", b"\0binary\xff")
    (root / "setuid").chmod(0o4751)
    (root / "below").mkdir()
    os.link(root / "plain", root / "below/second name")
    (root / "symbolic").symlink_to("plain")
    os.mkfifo(root / "fifo", 0o640)
    os.mknod(root / "device", stat.S_IFCHR | 0o600, os.makedev(1, 3))
    for file in root.iterdir():
        os.utime(file, (10**9, 10**9 + 5), follow_symlinks=False)
    os.setxattr(root, "system.posix_acl_default", ACL)  # No moved file may inherit this.


def described(root: Path):
    found = {}
    for file in (file for file in root.rglob("*") if not file.is_dir()):
        s = file.lstat()
        found[file.name] = [
            s.st_mode,
            s.st_ino,
            s.st_nlink,
            s.st_uid,
            s.st_gid,
            s.st_mtime,
            s.st_rdev,
        ]
        if file.is_symlink():
            found[file.name].append(file.readlink())
        elif file.is_file():
            values = {key: os.getxattr(file, key) for key in os.listxattr(file)}
            found[file.name] += [hash(file.read_bytes()), values]
    return found


@pytest.mark.parametrize(
    "shape", [{"replica": 2}, {"disperse": 3}], ids=lambda shape: next(iter(shape))
)
def test_our_mover_keeps_every_property_of_every_kind_of_file(pool, shape):
    (width,), peer = shape.values(), pool[0]
    old = started(pool, width, CAREFUL, **shape)
    fill(pool.mount("v", acl=True).path / "top")
    before = described(pool.mount("v", acl=True).path)
    new = [peer.brick(f"new{number}") for number in range(width)]
    peer.must("POST", "/v1/volumes/v/expand", {"bricks": new, "force": True})
    peer.must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": old})
    assert over(peer, "v", "remove-brick")["files"] == len(before) - 1
    peer.must("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": old})
    assert described(pool.mount("v", acl=True).path) == before
    assert os.getxattr(peer.brick_directory("new0") / "top", "system.posix_acl_default") == ACL
    assert (peer.brick_directory("new0") / "top/sparse").stat().st_blocks * 512 < 256 << 10
    assert not (peer.directory / "log/v-rebalance.log").exists()


def test_no_link_file_of_a_hard_link_points_to_the_set_that_it_has_left(pool):
    old, peer = started(pool, 2, CAREFUL, replica=2), pool[0]
    root, names = pool.mount("v").path, [f"name{number}" for number in range(40)]
    (root / "file").write_text("data")
    new = [peer.brick(f"b{number}") for number in range(2, 6)]
    peer.must("POST", "/v1/volumes/v/expand", {"bricks": new, "force": True})
    peer.gd2_done("volume", "rebalance", "v", "fix-layout", "start")
    over(peer, "v", "rebalance")
    root = pool.mount("v").path
    for name in names:
        os.link(root / "file", root / name)
    peer.must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": old})
    over(peer, "v", "remove-brick")
    (other,) = (n for n in (2, 4) if not data_files(peer.brick_directory(f"b{n}")))
    links = peer.brick_directory(f"b{other}").glob("name*")
    assert {os.getxattr(link, LINK_TO) for link in links} == {
        b"v-replicate-%d\0" % (3 - other // 2)
    }


@contextlib.contextmanager
def appending(path):
    lines, done = [], threading.Event()

    def append():
        with path.open("ab", buffering=0) as file:
            while not done.wait(0.2):
                lines.append(b"%d\n" % len(lines))
                file.write(lines[-1])

    with ThreadPoolExecutor(1) as thread:
        writer = thread.submit(append)
        try:
            yield lines
        finally:
            done.set()
    writer.result()


def test_a_shrink_moves_a_busy_file_and_leaves_a_locked_one(pool):
    old, peer = started(pool, 2, CAREFUL, tls=True, replica=2), pool[0]
    root = pool.mount("v").path
    for name in ("locked", "busy"):
        (root / name).touch()
    new = [peer.brick(f"new{number}") for number in range(2)]
    peer.must("POST", "/v1/volumes/v/expand", {"bricks": new, "force": True})
    root = pool.mount("v").path
    with (root / "locked").open("r+") as file, appending(root / "busy") as lines:
        fcntl.flock(file, fcntl.LOCK_EX)
        peer.must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": old}, accept="open-files")
        until(
            lambda: job_of(peer, "v", "remove-brick")["status"] == "completed",
            "it ends",
            JOB_S,
            every=0.5,
        )
    assert data_files(peer.brick_directory("b0")) == ["locked"]
    assert (pool.mount("v").path / "busy").read_bytes() == b"".join(lines)
    assert "have not moved: 1" in peer.gd2_done("volume", "remove-brick", "v", *old, "status").out
    assert "v-migration.log" in peer.gd2("volume", "remove-brick", "v", *old, "commit").err
    assert (
        "'/locked': was not moved: a program has locked it"
        in (peer.directory / "log/v-migration.log").read_text()
    )
