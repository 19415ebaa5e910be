"""The careful mover finishes a shrink in spite of self-heal, readers and a brick that hangs."""

import fcntl
import os
import signal
import struct
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from kit.disks import shell
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.rebalance import JOB_S, job_of, over, rebalance_errors

from bench.rig.waiting import until
from gd2raft.brick.marks import EC_VERSION

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

AT_ONCE = "from gd2raft.gluster.rebalance import tracker; tracker.CLIENTS_LEARN_S = 1.0"
MIB = 1 << 20
SLOW_WRITES = {
    "debug.delay-gen": "posix",
    "delay-gen.delay-percentage": "100",
    "delay-gen.delay-duration": "1",
    "delay-gen.enable": "write",
}
MOVER_CANNOT_RUN = """
from gd2raft.gluster.rebalance import own_part, tracker, workers
tracker.CLIENTS_LEARN_S = 1.0
own_part.FAILED_RUNS_MAX = 1
def start(self, job, config, real=workers.Workers._start):
    if config.task == "move":
        raise OSError("this machine is not supported")
    return real(self, job, config)
workers.Workers._start = start
"""
ENTRIES = (1, 7, -1), (4, 7, -1), (32, 0, -1)
NOTHING_FOR_OTHERS = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *e) for e in ENTRIES)


@pytest.fixture
def pool(make_pool: MakePool) -> Pool:
    made = make_pool(1)
    made[0].altered(AT_ONCE, after_imports=True)
    return made.start()


def start(pool, width, options, **shape) -> list[str]:
    bricks = [pool[0].brick(f"old{number}") for number in range(width)]
    options = {**NO_SPINNING, "user.careful-migration": "on", **options}
    request = {"name": "v", "bricks": bricks, "force": True, "options": options, **shape}
    pool[0].must("POST", "/v1/volumes", request | {"allow-advanced-options": True})
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")
    return bricks


def add_set(pool, width) -> None:
    new = [pool[0].brick(f"new{number}") for number in range(width)]
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": new, "force": True})


def finish(pool, old) -> None:
    over(pool[0], "v", "remove-brick")
    pool[0].must("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": old})


def migration_log(pool) -> str:
    return (pool[0].directory / "log/v-migration.log").read_text(errors="replace")


def with_slow_file(pool, width, **shape) -> tuple[list[str], bytes]:
    """Create a file whose copy takes at least twelve seconds."""
    heal_interval_s = "60" if "disperse" in shape else "5"  # These are the shortest ones.
    old = start(pool, width, {**SLOW_WRITES, "cluster.heal-timeout": heal_interval_s}, **shape)
    data = os.urandom(12 * MIB)
    (pool.mount("v").path / "large").write_bytes(data)
    # A running brick ignores a change of the delay, so only the new ones are slow.
    pool[0].gd2_done("volume", "set", "v", "delay-gen.delay-duration", "1000000")
    add_set(pool, width)
    return old, data


def until_the_copy_runs(pool, file) -> None:
    """Keep the file's mount in use meanwhile.

    An idle mount switches to the job's graph only at its next request, and waits for every brick then.
    """
    copy = pool[0].brick_directory("new0") / "large"

    def has_begun() -> bool:
        os.fstatvfs(file.fileno())
        return copy.exists() and copy.stat().st_size > 0

    until(has_begun, "the copy has begun", JOB_S, every=0.05)


@pytest.mark.long
def test_an_idle_file_moves_while_self_heal_runs(pool):
    old, data = with_slow_file(pool, 2, replica=2)
    pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": old})
    finish(pool, old)
    assert (pool.mount("v").path / "large").read_bytes() == data
    assert "a client is changing it" not in migration_log(pool)


@pytest.mark.long
def test_a_dispersed_file_moves_while_it_is_read(pool):
    old, data = with_slow_file(pool, 3, disperse=3)
    path = pool.mount("v").path / "large"
    done = threading.Event()

    def keep_reading() -> int:
        offset = 0
        with path.open("rb", buffering=0) as file:
            while not done.wait(1.0):
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                offset = (offset + 5 * MIB) % len(data)
                assert os.pread(file.fileno(), 4096, offset) == data[offset : offset + 4096]
        return offset

    with ThreadPoolExecutor(1) as thread:
        reader = thread.submit(keep_reading)
        try:
            pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": old})
            over(pool[0], "v", "remove-brick")
        finally:
            done.set()
    reader.result()
    finish(pool, old)
    assert (pool.mount("v").path / "large").read_bytes() == data


@pytest.mark.long
def test_a_write_does_not_wait_for_a_frozen_target(pool):
    old, data = with_slow_file(pool, 3, replica=3)
    pool[0].gd2_done("volume", "set", "v", "network.ping-timeout", "1000")
    path = pool.mount("v").path / "large"
    processes = pool[0].machine.gluster_processes()
    brick = str(pool[0].brick_directory("new1"))
    (frozen,) = (pid for pid, argv in processes.items() if brick in argv)
    with path.open("r+b", buffering=0) as file:
        pool[0].must(
            "POST", "/v1/volumes/v/remove-brick/start", {"bricks": old}, accept="open-files"
        )
        until_the_copy_runs(pool, file)
        os.kill(frozen, signal.SIGSTOP)
        try:
            file.write(b"written")
            os.fsync(file.fileno())
            assert "releasing all locks" in migration_log(pool)
        finally:
            os.kill(frozen, signal.SIGCONT)
    finish(pool, old)
    assert (pool.mount("v").path / "large").read_bytes() == b"written" + data[7:]


def test_old_marks_odd_names_and_a_fifo_under_a_default_acl_are_no_dead_ends(pool):
    old = start(pool, 4, {}, replica=2)
    root = pool.mount("v", acl=True).path / "directory"
    root.mkdir()
    files = {os.fsdecode(b".caf\xe9%d.txt.swp" % number): os.urandom(99) for number in range(16)}
    for name, data in files.items():
        (root / name).write_bytes(data)
    fifos = [f"fifo{number}" for number in range(6)]
    for name in fifos:
        os.mkfifo(root / name)
        (root / name).chmod(0o666)
    os.setxattr(root, "system.posix_acl_default", NOTHING_FOR_OTHERS)
    for copy in (pool[0].brick_directory("old0") / "directory").glob(".caf*"):
        # This is what a third replica leaves behind that was removed while it was outdated.
        os.setxattr(copy, "trusted.afr.v-client-77", struct.pack(">III", 3, 0, 0))
    add_set(pool, 2)
    pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": old[:2]})
    finish(pool, old[:2])
    root = pool.mount("v", acl=True).path / "directory"
    assert sorted(os.listdir(root)) == sorted([*files, *fifos])
    assert {name: (root / name).read_bytes() for name in files} == files
    assert {(root / name).stat().st_mode & 0o777 for name in fifos} == {0o666}


def with_default_options(pool) -> tuple[list[str], dict[str, bytes]]:
    """Fill one replicated set, and add another. Return the old bricks and the files."""
    pool.made("v", peers=[0, 0], replica=2, options=NO_SPINNING)
    old = list(pool.online("v"))
    root = pool.mount("v").path
    files = {f"file{number}": os.urandom(8192) for number in range(16)}
    for name, data in files.items():
        (root / name).write_bytes(data)
    add_set(pool, 2)
    return old, files


def test_a_locked_file_ends_a_shrink_without_a_hand_over_and_the_status_names_it(pool):
    pool[0].gd2_done("volume", "set", "all", "cluster.brick-multiplex", "on")
    old, files = with_default_options(pool)
    removal = "volume", "remove-brick", "v", *old
    with (pool.mount("v").path / "file0").open("r+b") as locked:
        fcntl.lockf(locked, fcntl.LOCK_EX)
        pool[0].gd2_done(*removal, "start", "accept-open-files")
        until(
            lambda: job_of(pool[0], "v", "remove-brick")["status"] == "completed",
            "the job ends",
            JOB_S,
            every=0.5,
        )
        waited = pool[0].gd2(*removal, "status", "--wait")
        assert waited.code == 1 and "files in use: 1; stop the programs" in waited.out
    job = job_of(pool[0], "v", "remove-brick")
    assert job["careful"] and job["parts"][0]["note"] == "not moved: '/file0'"
    assert (job["files"], job["files-in-use"]) == (len(files) - 1, 1)
    pool[0].gd2_done(*removal, "stop")
    pool[0].gd2_done(*removal, "start")
    finish(pool, old)
    root = pool.mount("v").path
    assert {name: (root / name).read_bytes() for name in files} == files


def test_files_with_the_mode_of_a_link_file_survive_a_shrink(pool):
    old, files = with_default_options(pool)
    root = pool.mount("v").path
    # The layout of the top directory still puts new files on the old set.
    odd = {"empty": b"", "with data": b"data"}
    for name, data in odd.items():
        (root / name).write_bytes(data)
        (root / name).chmod(0o1000)
        assert (pool[0].brick_directory("v") / name).exists()
    removal = "volume", "remove-brick", "v", *old
    held = pool[0].gd2(*removal, "start", "--wait")
    assert held.code and "the volume is mounted on" in held.prose and "accept-loss" in held.prose
    assert not (pool[0].directory / "log/v-rebalance.log").exists()
    assert "accept-loss" in pool[0].gd2(*removal, "commit").prose
    pool[0].gd2_done(*removal, "stop")
    pool[0].gd2_done(*removal, "start", "accept-loss")
    finish(pool, old)
    root = pool.mount("v").path
    assert {file.name: file.read_bytes() for file in root.iterdir()} == files | odd
    assert {(root / name).stat().st_mode & 0o7777 for name in odd} == {0o1000}


def with_missed_files(pool, **shape) -> tuple[list[str], dict[str, bytes]]:
    """Create files that the first brick lacks, and that it would have to move.

    Self-heal is off, which stands for a backlog that it does not finish in time.
    """
    old = start(pool, 3, {}, **shape)
    pool[0].gd2_done("volume", "reset", "v", "user.careful-migration")
    pool[0].gd2_done("volume", "heal", "v", "disable")
    root = pool.mount("v").path
    (root / "directory").mkdir()
    pool[0].kill_process(pool.online("v")[old[0]])
    files = {}
    while len(files) < 4:
        file = root / f"directory/file{len(files)}"
        file.write_bytes(data := os.urandom(999))
        gfid = os.getxattr(pool[0].brick_directory("old1") / file.relative_to(root), "trusted.gfid")
        if int.from_bytes(gfid) % len(old) == 0:  # It is in the share of the first brick.
            files[file.name] = data
        else:
            file.unlink()
    if "disperse" in shape:  # The client raises the directory's version a second later.
        copies = [pool[0].brick_directory(name) / "directory" for name in ("old1", "old2")]
        until(lambda: all(map(has_versioned_names, copies)), "the directory has a new version")
    pool.mounts[-1].detach()
    pool[0].gd2_done("volume", "start", "v", "force")
    pool.online("v")
    add_set(pool, 3)
    return old, files


def has_versioned_names(directory) -> bool:
    return EC_VERSION in os.listxattr(directory) and any(os.getxattr(directory, EC_VERSION)[:8])


def contents_of_the_directory(pool) -> dict[str, bytes]:
    directory = pool.mount("v").path / "directory"
    return {file.name: file.read_bytes() for file in directory.iterdir()}


@pytest.mark.long
@pytest.mark.parametrize("shape", [{"replica": 3}, {"disperse": 3}], ids=["replica", "disperse"])
def test_a_shrink_moves_the_files_that_one_brick_has_missed(pool, shape):
    old, files = with_missed_files(pool, **shape)
    pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": old})
    finish(pool, old)
    assert contents_of_the_directory(pool) == files


@pytest.mark.long
def test_missed_files_of_a_crashed_client_move_after_self_heal(pool):
    """All bricks have the same version then. By its gfid, GlusterFS may list the outdated copy."""
    old, files = with_missed_files(pool, disperse=3)
    copies = [pool[0].brick_directory(f"old{number}") / "directory" for number in range(3)]
    for copy in copies:
        os.setxattr(copy, EC_VERSION, struct.pack(">QQ", 0, 1))
    pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": old})
    over(pool[0], "v", "remove-brick")
    answer = pool[0].call("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": old})
    if answer.status != 200:
        assert "still holds files" in answer.message and "gd2 volume heal v" in answer.message
        pool[0].gd2_done("volume", "heal", "v", "enable")
        until(lambda: pool[0].gd2("volume", "heal", "v").code == 0, "self-heal runs", every=0.3)
        until(lambda: set(os.listdir(copies[0])) == set(files), "the brick has all names", JOB_S)
        pool[0].must("POST", "/v1/volumes/v/remove-brick/stop", {"bricks": old})
        pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": old})
        finish(pool, old)
    assert contents_of_the_directory(pool) == files


def test_glusterfs_takes_a_rebalance_if_our_mover_cannot_run(make_pool: MakePool):
    pool = make_pool(1)
    pool[0].altered(f"exec({MOVER_CANNOT_RUN!r})", after_imports=True)
    _, files = with_default_options(pool.start())
    pool.mounts[-1].detach()  # Without clients, the hand-over needs no consent.
    assert pool[0].must("POST", "/v1/volumes/v/rebalance/start", {"option": "force"})["careful"]
    job = over(pool[0], "v")
    assert job["files"] and not job["careful"]
    assert "this machine is not supported" in job["parts"][0]["note"]
    root = pool.mount("v").path
    assert {name: (root / name).read_bytes() for name in files} == files


@pytest.mark.long
def test_glusterfs_takes_the_files_that_do_not_fit_on_their_own_set(make_pool: MakePool):
    pool = make_pool(2, "namespaces")
    for peer in pool.peers:
        peer.altered(AT_ONCE, after_imports=True)
    pool.start().form()
    names = "full", "roomy", "leaving"
    for peer in pool.peers:
        for name in names:
            path = peer.bricks / name
            shell(peer, f"mkdir {path}; mount -t tmpfs -o size=40m none {path}")
    bricks = [peer.brick(f"{name}/brick") for name in names for peer in pool.peers]
    request = {"name": "v", "bricks": bricks, "replica": 2, "force": True, "options": NO_SPINNING}
    pool[0].must("POST", "/v1/volumes", request)
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")
    root = pool.mount("v").path
    files = {f"d{number % 8}/file{number}": os.urandom(8192) for number in range(48)}
    for name, data in files.items():
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_bytes(data)
    for peer in pool.peers:
        peer.machine.seen(peer.bricks / "full/filler").write_bytes(bytes(37 * MIB))
    request = {"bricks": bricks[4:], "accept-loss": True}
    pool[0].must("POST", "/v1/volumes/v/remove-brick/start", request)
    job = until(
        lambda: (job := job_of(pool[0], "v", "remove-brick"))["status"] == "completed" and job,
        "the removal ends",
        JOB_S,
        every=0.5,
    )
    # GlusterFS can try to move a file again from the set that it has just chosen for it.
    errors = [line for peer in pool.peers for line in rebalance_errors(peer, "v")]
    failures = [line for line in errors if "migrate-data failed" in line]
    print(*failures, sep="\n")
    assert job["failures"] == sum("No space left" in line for line in failures), errors
    assert "after the careful mover (not moved: '/d" in " ".join(p["note"] for p in job["parts"])
    pool[0].must("POST", "/v1/volumes/v/remove-brick/commit", {"bricks": bricks[4:]})
    root = pool.mount("v").path
    assert {name: (root / name).read_bytes() for name in files} == files
