"""No save and no name is lost when layouts change, and no job moves files over known damage."""

import contextlib
import itertools
import os
import signal
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit import damage
from kit.pool import NO_SPINNING, MakePool, Mount, Pool
from kit.rebalance import JOB_S, data_files, job_of, over

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

AT_ONCE = "from gd2raft.gluster.rebalance import tracker; tracker.CLIENTS_LEARN_S = 1.0"
LATE_FINDINGS = """
import asyncio, os
from gd2raft.features.check import runner
def delay(kind):
    save = kind._save
    async def save_later(self, run, *more):
        if run.progress.problem_count:
            open("{flags}/found", "w").close()
            while not os.path.exists("{flags}/report"):
                await asyncio.sleep(0.05)
        return await save(self, run, *more)
    kind._save = save_later
delay(runner.Execution)
"""
"""A check reports its findings only when the test lets it."""
SHAPES = {"distribute": {}, "replica": {"replica": 2}, "disperse": {"disperse": 3}}
DOCUMENTS = 8
SAVES_AFTERWARDS = 3 * DOCUMENTS
LONG = pytest.mark.long


def started(make_pool: MakePool, alteration: str = "") -> Pool:
    pool = make_pool(1)
    pool[0].altered(f"{AT_ONCE}\n{alteration}", after_imports=True)
    return pool.start()


def bricks_of(pool: Pool, shape: str, *sets: int) -> list[str]:
    width = max(SHAPES[shape].values(), default=1)
    return [pool[0].brick(f"s{number}b{at}") for number in sets for at in range(width)]


def create(pool: Pool, shape: str, *sets: int) -> None:
    request = {"name": "v", "bricks": bricks_of(pool, shape, *sets), "force": True}
    pool[0].must("POST", "/v1/volumes", request | SHAPES[shape] | {"options": NO_SPINNING})
    pool[0].must("POST", "/v1/volumes/v/start")
    pool.online("v")


def add_set(pool: Pool, shape: str, number: int) -> None:
    request = {"bricks": bricks_of(pool, shape, number), "force": True}
    pool[0].must("POST", "/v1/volumes/v/expand", request)


def switches(mount: Mount) -> int:
    """Count the mount's graphs. It takes a new one up at its next call."""
    os.statvfs(mount.path)
    return mount.log.read_text().count("switched to graph")


def pid_of(pool: Pool, argument: str) -> int:
    processes = pool[0].machine.gluster_processes()
    (pid,) = (pid for pid, argv in processes.items() if argument in argv)
    return pid


class Editor:
    """Saves files by renaming. Like a working directory, its descriptor is unknown to the bricks."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir()
        self.name = directory.name
        self.descriptor = os.open(directory, os.O_PATH)
        self.saved: dict[str, bytes] = {}
        self.longest_s = 0.0
        self._numbers = itertools.count()
        self.save(DOCUMENTS)

    def save(self, count: int = 1) -> None:
        for number in itertools.islice(self._numbers, count):
            began = time.monotonic()
            draft, name = f"draft{number}", f"document{number % DOCUMENTS}"
            file = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, dir_fd=self.descriptor)
            with open(file, "wb") as opened:
                opened.write(b"%d" % number)
            os.rename(draft, name, src_dir_fd=self.descriptor, dst_dir_fd=self.descriptor)
            self.saved[name] = b"%d" % number
            self.longest_s = max(self.longest_s, time.monotonic() - began)

    @contextlib.contextmanager
    def working(self) -> Iterator[None]:
        done = threading.Event()

        def keep_saving() -> None:
            while not done.wait(0.1):
                self.save()

        with ThreadPoolExecutor(1) as thread:
            saving = thread.submit(keep_saving)
            try:
                yield
            finally:
                done.set()
        saving.result()

    def finish(self, pool: Pool) -> None:
        """Save a few more times, and compare with what a new mount shows."""
        self.save(SAVES_AFTERWARDS)
        os.close(self.descriptor)
        directory = pool.mount("v").path / self.name
        assert sorted(os.listdir(directory)) == sorted(self.saved)
        assert {name: (directory / name).read_bytes() for name in self.saved} == self.saved


def change_layouts(pool: Pool, shape: str, job: str) -> None:
    if job == "shrink":
        pool[0].gd2_done("volume", "remove-brick", "v", *bricks_of(pool, shape, 1), "start")
        until(
            lambda: job_of(pool[0], "v", "remove-brick")["status"] == "completed", "it ends", JOB_S
        )
    else:
        option = "fix-layout" if job == "fix-layout" else ""
        pool[0].must("POST", "/v1/volumes/v/rebalance/start", {"option": option})
        until(lambda: job_of(pool[0], "v")["status"] == "completed", "it ends", JOB_S)


RACES = [
    ("replica", "rebalance"),
    ("replica", "shrink"),
    ("disperse", "rebalance"),
    ("disperse", "shrink"),
    ("distribute", "fix-layout"),
]


@pytest.mark.parametrize(
    ("shape", "job", "turn"),
    [
        ("replica", "fix-layout", 0),
        *(pytest.param(*race, turn, marks=LONG) for race in RACES for turn in range(5)),
    ],
)
def test_saves_in_a_working_directory_survive_new_layouts(make_pool: MakePool, shape, job, turn):
    pool = started(make_pool)
    create(pool, shape, *((0, 1) if job == "shrink" else (0,)))
    mount = pool.mount("v")
    busy, idle = Editor(mount.path / "busy"), Editor(mount.path / "idle")
    if job != "shrink":
        add_set(pool, shape, 1)
    idle.save()
    before = switches(mount)
    with busy.working():
        change_layouts(pool, shape, job)
    assert switches(mount) == before + 1
    busy.finish(pool)
    idle.finish(pool)


@LONG
def test_a_frozen_mount_delays_no_save_for_long_and_gets_its_graph_later(make_pool: MakePool):
    pool = started(make_pool)
    create(pool, "replica", 0)
    awake, frozen = pool.mount("v"), pool.mount("v")
    busy, idle = Editor(awake.path / "busy"), Editor(frozen.path / "idle")
    add_set(pool, "replica", 1)
    idle.save()
    before = switches(frozen)
    pid = pid_of(pool, str(frozen.target))
    os.kill(pid, signal.SIGSTOP)
    try:
        with busy.working():
            change_layouts(pool, "replica", "fix-layout")
    finally:
        os.kill(pid, signal.SIGCONT)
    assert busy.longest_s < 12
    until(lambda: switches(frozen) == before + 1, "the thawed mount has the new graph")
    busy.finish(pool)
    idle.finish(pool)


def test_the_graph_waits_for_a_database_despite_a_standing_consent(make_pool: MakePool):
    pool = started(make_pool)
    peer = pool[0]
    create(pool, "replica", 0, 1)
    mount = pool.mount("v")
    editor = Editor(mount.path / "work")
    before = switches(mount)
    start = ("volume", "remove-brick", "v", *bricks_of(pool, "replica", 1), "start")
    with (mount.path / "database").open("w+b", 0) as database:
        database.write(b"row")
        refused = peer.gd2(*start)
        assert refused.code and "/database" in refused.err and "accept-open-files" in refused.err
        peer.gd2_done("volume", "set", "v", "user.accept", "open-files")
        peer.gd2_done(*start)
        until(
            lambda: "LAYOUTS_STALE" in peer.gd2("health").out, "health reports it", JOB_S, every=1
        )
        report = " ".join(peer.gd2("health").out.split())
        assert "/database" in report and "through the mounts on" in report
        until(lambda: job_of(peer, "v", "remove-brick")["files"], "files move", JOB_S, every=0.5)
        assert switches(mount) == before
    until(lambda: switches(mount) == before + 1, "the graph follows the close", every=0.3)
    assert "LAYOUTS_STALE" not in peer.gd2("health").out
    editor.finish(pool)


@pytest.mark.parametrize(
    ("shape", "old_sets", "job"),
    [
        ("distribute", 1, ""),
        pytest.param("distribute", 2, "", marks=LONG),
        pytest.param("distribute", 1, "fix-layout", marks=LONG),
        pytest.param("replica", 1, "", marks=LONG),
        pytest.param("disperse", 1, "", marks=LONG),
    ],
)
def test_no_name_is_created_again_while_its_set_is_offline(
    make_pool: MakePool, shape, old_sets, job
):
    pool = started(make_pool)
    create(pool, shape, *range(old_sets))
    mount = pool.mount("v")
    names = [f"file{number}" for number in range(12)]
    if job:
        (mount.path / "d").mkdir()
        names += [f"d/{name}" for name in names]
    for name in names:
        (mount.path / name).write_bytes(b"first")
    mount.detach()
    add_set(pool, shape, old_sets)
    if job:
        change_layouts(pool, shape, job)
    root = pool.mount("v").path
    os.listdir(root / "d" if job else root.parent)
    old = [name.partition(":")[2] for name in bricks_of(pool, shape, *range(old_sets))]
    pool[0].kill()  # It would start the bricks again.
    for path in old:
        os.kill(pid_of(pool, path), signal.SIGKILL)
    created = []
    for name in names:
        with contextlib.suppress(OSError), (root / name).open("xb"):
            created.append(name)
    pool[0].start().ready()
    assert created == []


@pytest.mark.parametrize("when", ["before the moves", pytest.param("after the moves", marks=LONG)])
def test_a_shrink_respects_damage_that_is_found_after_its_start(
    make_pool: MakePool, tmp_path, when
):
    pool = started(make_pool, LATE_FINDINGS.format(flags=tmp_path))
    peer = pool[0]
    request = {"name": "v", "replica": 3, "force": True, "options": NO_SPINNING}
    bricks = [peer.brick(f"b{number}") for number in range(6)]
    peer.must("POST", "/v1/volumes", request | {"bricks": bricks})
    peer.must("POST", "/v1/volumes/v/start")
    pool.online("v")
    mount = pool.mount("v")
    files = {f"file{number}": os.urandom(5000) for number in range(12)}
    for name, data in files.items():
        (mount.path / name).write_bytes(data)
    mount.detach()
    peer.gd2_done("volume", "heal", "v", "--wait")
    leaving = sorted(data_files(peer.brick_directory("b3")))
    for name in leaving:
        damage.flip(peer.brick_directory("b3") / name, 100)
    peer.gd2_done("volume", "check", "v", "--deep")
    until((tmp_path / "found").exists, "the check has found damage", JOB_S)
    shrink = ("-y", "volume", "remove-brick", "v", *bricks[3:])
    peer.gd2_done(*shrink, "start")
    if when == "after the moves":
        over(peer, "v", "remove-brick")
        (tmp_path / "report").touch()
        until(lambda: "VOLUME_DAMAGED" in peer.gd2("health").out, "it is known", every=0.5)
        refused = peer.gd2(*shrink, "commit")
        assert refused.code and bricks[3] in refused.err and "accept-loss" in refused.err
        peer.gd2_done(*shrink, "commit", "accept-loss")
        return
    (tmp_path / "report").touch()
    until(lambda: job_of(peer, "v", "remove-brick")["parts"][0]["status"] == "stopped", "it stops")
    assert (
        f"brick {bricks[3]} may have damaged"
        in job_of(peer, "v", "remove-brick")["parts"][0]["note"]
    )
    assert peer.gd2(*shrink, "commit").code
    assert sorted(data_files(peer.brick_directory("b4"))) == leaving
    peer.gd2_done(*shrink, "stop")
    peer.gd2("volume", "check", "v", "--deep", "--wait")
    peer.gd2_done("-y", "volume", "repair", "v", "--wait")
    peer.gd2_done(*shrink, "start", "--wait")
    peer.gd2_done(*shrink, "commit")
    root = pool.mount("v").path
    assert {name: (root / name).read_bytes() for name in files} == files
