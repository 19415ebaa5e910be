"""The careful mover leaves a volume as usable as GlusterFS's process does."""

import contextlib
import fcntl
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.disks import shell
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.rebalance import JOB_S, data_files, job_of, over

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

AT_ONCE = "from gd2raft.gluster.rebalance import tracker; tracker.CLIENTS_LEARN_S = 1.0"
MIB = 1 << 20
SHAPES = {"replica": {"replica": 2}, "disperse": {"disperse": 3}}


def formed(make_pool: MakePool, peers: int = 1, *setting: str) -> Pool:
    pool = make_pool(peers, *setting)
    for peer in pool.peers:
        peer.altered(AT_ONCE, after_imports=True)
    pool.start()
    if peers > 1:
        pool.form()
    return pool


def create(pool: Pool, bricks: list[str], options: dict[str, str], **shape: int) -> Path:
    request = {"name": "v", "bricks": bricks, "force": True, "allow-advanced-options": True}
    pool[0].must("POST", "/v1/volumes", request | shape | {"options": NO_SPINNING | options})
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")
    return pool.mount("v").path


def sets_on_one_peer(pool: Pool, count: int, width: int) -> list[list[str]]:
    return [[pool[0].brick(f"s{n}b{b}") for b in range(width)] for n in range(count)]


def files_of_set(pool: Pool, number: int) -> set[str]:
    return set(data_files(pool[0].brick_directory(f"s{number}b0")))


def ended(pool: Pool, what: str) -> dict:
    return until(
        lambda: (job := job_of(pool[0], "v", what))["status"] != "in progress" and job,
        f"the {what} ends",
        2 * JOB_S,
        every=0.5,
    )


def rebalanced(pool: Pool, option: str = "force") -> dict:
    pool[0].must("POST", "/v1/volumes/v/rebalance/start", {"option": option}, accept="open-files")
    return over(pool[0], "v")


@pytest.mark.parametrize(
    ("shape", "last_mover"),
    [
        ("replica", "on"),
        pytest.param("replica", "off", marks=pytest.mark.long),
        pytest.param("disperse", "on", marks=pytest.mark.long),
    ],
)
def test_an_open_file_that_leaves_and_returns_loses_no_write_and_can_be_locked(
    make_pool: MakePool, shape: str, last_mover: str
):
    pool = formed(make_pool)
    staying, leaving = sets_on_one_peer(pool, 2, *SHAPES[shape].values())
    root = create(pool, staying + leaving, {}, **SHAPES[shape])
    # In some directories, the set gets the other half of the names when it is used again.
    names = [f"d{number % 8}/file{number}" for number in range(32)]
    for number in range(8):
        (root / f"d{number}").mkdir()
    with contextlib.ExitStack() as program:
        files = {name: program.enter_context((root / name).open("wb", 0)) for name in names}
        for file in files.values():
            file.write(b"first")
            os.fsync(file.fileno())
        moved = files_of_set(pool, 1)
        pool[0].must(
            "POST", "/v1/volumes/v/remove-brick/start", {"bricks": leaving}, accept="open-files"
        )
        assert over(pool[0], "v", "remove-brick")["files"] == len(moved)
        pool[0].must("POST", "/v1/volumes/v/remove-brick/stop", {"bricks": leaving})
        job = rebalanced(pool)
        assert job["files-in-use"] == job["skipped"] > 0
        assert not moved & files_of_set(pool, 1)
        for file in files.values():
            file.write(b" second")
            os.fsync(file.fileno())
    pool[0].gd2_done("volume", "set", "v", "user.careful-migration", last_mover)
    assert rebalanced(pool)["skipped"] == 0
    assert moved & files_of_set(pool, 1)
    root = pool.mount("v").path
    for name in names:
        with (root / name).open("r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            assert file.read() == b"first second"


@pytest.mark.parametrize("shape", ["replica", pytest.param("disperse", marks=pytest.mark.long)])
def test_a_rebalance_counts_what_is_in_use_and_force_moves_the_open_files(
    make_pool: MakePool, shape: str
):
    pool = formed(make_pool, 1, "namespaces")
    (width,) = SHAPES[shape].values()
    shell(pool[0], f"mkdir {pool[0].bricks}/old; mount -t tmpfs none {pool[0].bricks}/old")
    old_disk = pool[0].machine.seen(pool[0].bricks / "old")
    old = [pool[0].brick(f"old/b{number}") for number in range(width)]
    root = create(pool, old, {"cluster.weighted-rebalance": "off"}, **SHAPES[shape])
    data = os.urandom(MIB)
    for directory in ("files", "held"):
        (root / directory).mkdir()
    for number in range(12):
        (root / f"files/{number}").write_bytes(data)
    new = [pool[0].brick(f"new{number}") for number in range(width)]
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": new, "force": True})
    root = pool.mount("v").path
    with contextlib.ExitStack() as program:
        program.callback(os.close, os.open(root / "held", os.O_RDONLY))
        files = [program.enter_context((root / f"files/{n}").open("r+b", 0)) for n in range(12)]
        for file in files:
            file.write(data[:1])
            os.fsync(file.fileno())
        pool[0].gd2_done("volume", "set", "v", "cluster.min-free-disk", "1%")
        job = rebalanced(pool)
        assert job["files"] and job["careful"]
        assert (job["skipped"], job["files-in-use"], job["directories-in-use"]) == (1, 0, 1)
        status = pool[0].gd2_done("volume", "rebalance", "v", "status", "--wait").out
        assert "directories in use: 1" in status and "user.careful-migration off" in status
        # The old disk must not keep the space of the copies that the program still has open.
        space = os.statvfs(old_disk)
        used_mib = (space.f_blocks - space.f_bfree) * space.f_frsize / MIB
        mib_for_each_file = 2 if shape == "replica" else 1.5
        assert used_mib / mib_for_each_file == pytest.approx(12 - job["files"], abs=0.5)
        other_root = pool.mount("v").path
        for number, file in enumerate(files):
            fcntl.lockf(file, fcntl.LOCK_EX)
            with (
                (other_root / f"files/{number}").open("r+b") as other,
                pytest.raises(BlockingIOError),
            ):
                fcntl.lockf(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert file.read() == data[1:]
            file.write(b"more")
    root = pool.mount("v").path
    assert all((root / f"files/{n}").read_bytes() == data + b"more" for n in range(12))
    pool[0].gd2_done("volume", "heal", "v", "--wait")


@pytest.mark.long
@pytest.mark.parametrize("is_sparse", [False, True], ids=["full", "sparse"])
def test_the_movers_of_three_peers_together_keep_min_free_disk(make_pool: MakePool, is_sparse):
    pool = formed(make_pool, 3, "namespaces")
    disk_mib = 200
    for peer in pool.peers:
        for name in ("leaving", "full"):
            path = peer.bricks / name
            shell(peer, f"mkdir {path}; mount -t tmpfs -o size={disk_mib}m none {path}")
    leaving = [peer.brick("leaving/brick") for peer in pool.peers]
    options = {
        "user.careful-migration": "on",
        "debug.delay-gen": "posix",
        "delay-gen.delay-percentage": "100",
        "delay-gen.delay-duration": "1",
        "delay-gen.enable": "write",
    }
    root = create(pool, leaving, options, replica=3)
    data = os.urandom(12 * MIB)
    offset = 500 * MIB if is_sparse else 0
    for number in range(10):
        with (root / f"file{number}").open("wb") as file:
            file.seek(offset)
            file.write(data)
    # A running brick ignores a change of the delay, so only the new ones are slow.
    pool[0].gd2_done("volume", "set", "v", "delay-gen.delay-duration", "200000")
    full = [peer.brick("full/brick") for peer in pool.peers]
    pool[0].must("POST", "/v1/volumes/v/expand", {"bricks": full, "force": True})
    for peer in pool.peers:
        peer.machine.seen(peer.bricks / "full/filler").write_bytes(bytes(164 * MIB))
    disk = pool[0].machine.seen(pool[0].bricks / "full")
    done = threading.Event()

    def free_mib() -> float:
        space = os.statvfs(disk)
        return space.f_bavail * space.f_frsize / MIB

    def least_free_mib() -> float:
        least = free_mib()
        while not done.wait(0.02):
            least = min(least, free_mib())
        return least

    with ThreadPoolExecutor(1) as thread:
        least = thread.submit(least_free_mib)
        try:
            request = {"bricks": leaving, "force": True}
            pool[0].must("POST", "/v1/volumes/v/remove-brick/start", request)
            job = ended(pool, "remove-brick")
        finally:
            done.set()
    assert (job["files"], job["failures"]) == (1, 9)
    assert free_mib() >= disk_mib / 10
    assert least.result() >= disk_mib / 10 - len(pool.peers)  # Each mover notices after one part.
    root = pool.mount("v").path
    for number in range(10):
        with (root / f"file{number}").open("rb") as file:
            file.seek(offset)
            assert file.read() == data


@pytest.mark.long
def test_glusterfs_gets_only_the_files_that_the_status_counts(make_pool: MakePool):
    """The third peer has no leaving brick, but it has a share of the remaining sets' files."""
    pool = formed(make_pool, 3)
    bricks = [pool[number % 3].brick(f"b{number}") for number in range(6)]
    root = create(pool, bricks, {}, replica=2)
    files = {f"d{number % 10}/file{number}": os.urandom(100) for number in range(90)}
    for name, data in files.items():
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_bytes(data)
    on_first_set = set(data_files(pool[0].brick_directory("b0")))
    left = sorted(data_files(pool[1].brick_directory("b4")))[0]
    (root / left).chmod(0o1000)  # Only GlusterFS's process moves such a file.
    request = {"bricks": bricks[4:], "accept-loss": True}
    pool[0].must("POST", "/v1/volumes/v/remove-brick/start", request)
    job = ended(pool, "remove-brick")
    notes = [part["note"] for part in job["parts"] if part["note"]]
    assert notes == [
        f"GlusterFS's process took over after the careful mover (not moved: '/{left}')"
    ]
    assert on_first_set - set(data_files(pool[0].brick_directory("b0")))
    logs = "".join((peer.directory / "log/v-rebalance.log").read_text() for peer in pool.peers)
    assert logs.count("completed migration of") == logs.count(f"completed migration of /{left} ")
    root = pool.mount("v").path
    assert {name: (root / name).read_bytes() for name in files} == files


@pytest.mark.parametrize(
    "options",
    [
        {"cluster.lookup-optimize": "on"},
        pytest.param({"cluster.lookup-unhashed": "auto"}, marks=pytest.mark.long),
    ],
    ids=["optimize", "unhashed"],
)
def test_a_client_with_an_old_layout_finds_every_file(make_pool: MakePool, options):
    pool = formed(make_pool)
    sets = sets_on_one_peer(pool, 3, 2)
    root = create(pool, [brick for bricks in sets for brick in bricks], options, replica=2)
    names = [f"file{number}" for number in range(24)]
    (root / "work").mkdir()
    for name in names:
        (root / "work" / name).write_bytes(name.encode())
    with contextlib.ExitStack() as program:
        working_directory = os.open(pool.mount("v").path / "work", os.O_PATH)
        program.callback(os.close, working_directory)
        pool[0].must("POST", "/v1/volumes/v/remove-brick/start", {"bricks": sets[2]})
        assert over(pool[0], "v", "remove-brick")["files"]
        for name in names:
            with open(os.open(name, os.O_RDONLY, dir_fd=working_directory), "rb") as file:
                assert file.read() == name.encode()
    commit_hash = os.getxattr(pool[0].brick_directory("s0b0"), "trusted.glusterfs.dht.commithash")
    assert int(commit_hash.rstrip(b"\0")) > 1
    name, value = options.popitem()
    pool[0].gd2_done("volume", "reset", "v", name)
    assert "stays o" in pool[0].gd2_done("volume", "set", "v", name, value).prose
