"""The mover decides which files move in which pass, and never leaves one behind without saying so."""

import contextlib
import errno
import stat
import threading
import time
import uuid
from collections.abc import Iterator
from dataclasses import replace
from types import SimpleNamespace

import msgspec
import pytest
from memory_volume_kit import (
    FILE_MODE,
    Inode,
    Killed,
    MemoryFile,
    MemoryLocalCopy,
    MemorySet,
    MemoryVolume,
    SilentReporter,
)

from gd2raft.brick import marks
from gd2raft.brick.marks import LINK_TO
from gd2raft.core.volumes.jobs import How
from gd2raft.migration import lane, lanes, layouts, mover
from gd2raft.migration.brick_walk import BrickDirectory, BrickFile
from gd2raft.migration.copies import LINK_MODE, Name
from gd2raft.migration.layouts import HASHES, NONE
from gd2raft.migration.messages import journals
from gd2raft.migration.mover import POLITE_PASSES, SHRINK_PASSES, Mover
from gd2raft.migration.name_patterns import NameHasher

pytestmark = pytest.mark.fast

FILE = Inode(FILE_MODE, b"data", (12, 34), 5)
FIFO = Inode(stat.S_IFIFO | 0o666, b"", (12, 34), 5)
EVERYTHING = range(HASHES)
MIB = 1 << 20
MARKED = b"\0\0\0\1"


class Job:
    """Runs the mover over one directory, whose names all belong to the target.

    `walked` gets the index of a brick each time that the mover walks it.
    """

    def __init__(self, volume: MemoryVolume, patch: pytest.MonkeyPatch) -> None:
        self.volume = volume
        self.directory = volume.add_directory(b"d", [NONE, EVERYTHING])
        self.name = Name(self.directory, b"file")
        self.age_s = 60.0
        self.used_bytes = 0
        self.walked: list[int] = []
        self.after_walk = lambda: None
        self.reporter = SilentReporter()
        self._added = 0
        patch.setattr(lanes, "hang_limit", contextlib.nullcontext)
        patch.setattr(mover, "walk", self._walk)
        patch.setattr(lane, "LINK_S", 0)
        patch.setattr(MemoryFile, "look_up", self._create_link_file)

    def add(self, inode: Inode, *names: bytes) -> str:
        """Put a file on the source. Successive files belong to the shares of successive bricks."""
        gfid = str(uuid.UUID(int=600 + self._added))
        self._added += 1
        self.volume.source.put(gfid, inode, *(Name(self.directory, name) for name in names))
        return gfid

    def set_layout(self, *layout: range) -> None:
        for each, hashes in zip(self.volume.sets, layout, strict=True):
            each.change(self.directory, values={layouts.ATTRIBUTE: layouts.encode(hashes)})

    def run(self, *, leaving=-1, local=(0,), arbiter=None, how=How.FORCE, options=None, **more):
        """Return the counts. `leaving` is a set's index, and `local` has this peer's bricks."""
        connection = self.volume.connect(options, leaving=leaving, how=how, **more)
        for brick_set in connection.sets:
            for position, info in enumerate(brick_set.infos):
                brick_set.infos[position] = msgspec.structs.replace(
                    info,
                    path=str(info.login.port) if info.login.port in local else "",
                    is_arbiter=position == arbiter,
                )
        self.walked.clear()
        self.reporter = SilentReporter()
        Mover(connection, self.reporter).run()
        return {key: count for key, count in self.reporter.counts.items() if count}

    def moved(self) -> set[bytes]:
        on_source = self.volume.source.bricks[0].names
        return {name.name for name in self.volume.target.bricks[0].names if name not in on_source}

    def _walk(self, brick_path: str) -> Iterator[tuple[BrickFile | BrickDirectory | None, float]]:
        self.walked.append(int(brick_path))
        brick = self.volume.bricks[int(brick_path)]
        yield BrickDirectory(b"/d", self.directory), 0.0
        yield None, 0.0
        for name, gfid in list(brick.names.items()):
            inode = brick.inodes.get(gfid)
            if inode is None or name.parent != self.directory or LINK_TO in inode.values:
                continue
            status = SimpleNamespace(
                st_mode=inode.mode,
                st_nlink=1 + list(brick.names.values()).count(gfid),
                st_ctime=time.time() - self.age_s,
                st_blocks=self.used_bytes // 512,
                st_size=len(inode.data),
            )
            yield BrickFile(b"/d/" + name.name, name, gfid, status), 0.5
        self.after_walk()

    def _create_link_file(self, file_name: bytes) -> MemoryFile:
        """Do what DHT does when it looks up a name that its hashed set lacks."""
        source = self.volume.source
        name = Name(self.directory, file_name)
        gfid = source.bricks[0].names[name]
        self.volume.looked_up.append(file_name)
        if not any(name in brick.names for brick in self.volume.target.bricks):
            self.volume.target.put(gfid, Inode(LINK_MODE, values={LINK_TO: source.address}), name)
        return source.file(gfid)


@pytest.fixture
def make_job(tmp_path, monkeypatch):
    return lambda **shape: Job(MemoryVolume(tmp_path, monkeypatch, **shape), monkeypatch)


@pytest.fixture
def job(make_job) -> Job:
    return make_job(width=1)


def test_a_rebalance_moves_a_file_only_if_its_name_belongs_to_another_set(job):
    job.add(FILE, b"file")
    job.add(FILE, b"other")
    job.set_layout(EVERYTHING, NONE)
    assert job.run() == {"lookups": 2}
    job.set_layout(NONE, EVERYTHING)
    assert job.run() == {"lookups": 2, "files": 2, "size": 8}
    assert job.volume.real_files(job.name) == [FILE] and job.moved() == {b"file", b"other"}
    assert (job.walked, job.reporter.note, job.reporter.fraction_done) == ([0], "", 1.0)


def test_the_bricks_with_data_share_the_files_of_their_set(make_job):
    job = make_job(width=3)
    for name in (b"a", b"b", b"c"):
        job.add(FILE, name)
    job.run(local=(1, 2), arbiter=2)
    assert (job.walked, job.moved()) == ([1], {b"b"})
    job.run(local=(0,), arbiter=2)
    assert job.moved() == {b"a", b"b", b"c"}


def test_a_shrink_walks_only_leaving_bricks_and_never_takes_one_for_a_files_place(job):
    job.add(FILE, b"file")
    job.set_layout(EVERYTHING, NONE)
    assert job.run(leaving=0, local=(0, 1)) == {"lookups": 1, "failures": 1}
    assert job.walked == [0] * SHRINK_PASSES
    job.run(leaving=1, local=(0, 1))
    assert job.walked == [1]


def test_a_later_pass_reads_the_layout_again(job):
    job.add(FILE, b"file")
    job.set_layout(NONE, NONE)
    job.after_walk = lambda: job.set_layout(NONE, EVERYTHING)
    assert job.run() == {"lookups": 1, "files": 1, "size": 4}
    assert job.reporter.note == ""


def test_a_shrink_ends_only_after_a_pass_that_has_moved_nothing(job):
    job.add(FILE, b"file")
    renamed = [b"renamed behind the walk"]
    job.after_walk = lambda: renamed and job.add(FILE, renamed.pop())
    assert job.run(leaving=0)["files"] == 2
    assert len(job.walked) == 3


@pytest.mark.parametrize("use", ["written", "open"])
@pytest.mark.parametrize("insisting", [{"leaving": 0}, {"how": How.FORCE}], ids=["shrink", "force"])
def test_a_file_in_use_moves_last_and_only_in_a_shrink_or_with_force(
    job, monkeypatch, use, insisting
):
    monkeypatch.setattr(mover, "QUIET_S", 30)
    gfid = job.add(FILE, b"file")
    if use == "written":
        job.age_s = 0.001
    else:
        job.volume.bricks[0].descriptors[gfid] = 1
    assert job.run(how=How.PLAIN) == {"lookups": 1, "skipped": 1, "files_in_use": 1}
    assert (len(job.walked), job.reporter.note) == (POLITE_PASSES, "")
    assert job.reporter.slept_s == (POLITE_PASSES - 1) * mover.QUIET_S
    assert job.run(**insisting) == {"lookups": 1, "files": 1, "size": 4}
    assert len(job.walked) == POLITE_PASSES + (2 if "leaving" in insisting else 1)


def test_a_change_time_in_the_future_does_not_hold_a_file_back(job):
    job.add(FILE, b"file")
    job.age_s = -60
    assert job.run()["files"] == 1


@pytest.mark.parametrize(("inode", "names"), [(FILE, [b"file", b"link"]), (FIFO, [b"file"])])
def test_only_a_shrink_moves_hard_links_and_special_files(job, inode, names):
    job.add(inode, *names)
    assert job.run() == {"lookups": len(names), "skipped": len(names)}
    assert len(job.walked) == 1
    counts = job.run(leaving=0)
    assert (counts["files"], counts.get("size", 0)) == (1, len(inode.data))
    assert job.moved() == set(names) and job.volume.real_files(job.name) == [inode]


@pytest.mark.parametrize(
    ("source_mib", "target_mib", "how", "min_free", "moves"),
    [
        (0, 70, How.FORCE, "10%", True),
        (0, 71, How.FORCE, "10%", False),
        (0, 71, How.FORCE, "5%", True),
        (50, 30, How.PLAIN, "10%", True),
        (50, 30.5, How.PLAIN, "10%", True),
        (50, 32, How.PLAIN, "10%", False),
    ],
)
def test_a_file_moves_only_to_a_set_with_enough_free_space(
    make_job, source_mib, target_mib, how, min_free, moves
):
    """Each brick has 100 MiB, and each fragment takes 20 MiB. The table has the used space."""
    job = make_job(width=3, fragments=2)
    for each, used_mib in ((job.volume.source, source_mib), (job.volume.target, target_mib)):
        for brick in each.bricks:
            brick.total_bytes = 100 * MIB
        each.bricks[1].used_bytes = round(used_mib * MIB)
    job.used_bytes = 20 * MIB
    job.add(FILE, b"file")
    counts = job.run(how=how, options={"cluster.min-free-disk": min_free})
    assert ("files" in counts, "skipped" in counts) == (moves, not moves)


def test_a_shrink_names_the_first_files_that_it_has_left(job):
    job.used_bytes = 1 << 40
    for number in range(mover.NAMED_FILES_MAX + 2):
        job.add(FILE, b"%d" % number)
    assert job.run(leaving=0)["failures"] == mover.NAMED_FILES_MAX + 2
    assert job.reporter.note == "not moved: '/d/0', '/d/1', '/d/2', '/d/3', '/d/4' and 2 more"
    assert len(job.walked) == 1 and not job.reporter.waits_for_heal


def test_an_interrupted_write_keeps_no_file_on_a_brick_without_redundancy(job):
    job.add(replace(FILE, values={marks.AFR_DIRTY: MARKED}), b"file")
    assert job.run()["files"] == 1


def test_a_file_that_needs_healing_stays_and_the_mover_asks_for_self_heal(make_job):
    job = make_job(width=2)
    job.add(replace(FILE, values={marks.AFR_DIRTY: MARKED}), b"file")
    assert job.run() == {"lookups": 1, "skipped": 1}
    assert job.reporter.waits_for_heal


def fail_at(job: Job, call: str, error: Exception) -> None:
    def fail(name: str) -> None:
        if name == call:
            raise error

    job.volume.on_call = fail


def test_an_error_of_one_file_is_a_failure_and_a_lost_brick_ends_the_job(job):
    job.add(FILE, b"file")
    fail_at(job, "write", OSError(errno.ENOSPC, "No space left on device"))
    assert job.run() == {"lookups": 1, "failures": 1}
    assert job.reporter.note == "not moved: '/d/file'"
    fail_at(job, "write", ConnectionError())
    with pytest.raises(ConnectionError):
        job.run()


def test_a_directory_that_cannot_be_examined_is_a_failure_of_a_shrink(job):
    fail_at(job, "status", OSError(errno.EIO, "Input/output error"))
    assert job.run(leaving=0) == {"failures": 1}
    fail_at(job, "status", TimeoutError())
    with pytest.raises(TimeoutError):
        job.run(leaving=0)


def test_a_move_that_fails_halfway_is_settled_before_the_next_overwrites_the_journal(job):
    job.add(FILE, b"file")
    job.add(FILE, b"other")

    def fail_the_first_unlink(call: str) -> None:
        if call == "unlink" and job.volume.calls.count(call) == 1:
            raise OSError(errno.EIO, "Input/output error")

    job.volume.on_call = fail_the_first_unlink
    assert "failures" not in job.run()
    assert job.moved() == {b"file", b"other"} and job.volume.target.get(job.name) == FILE


def interrupt_a_move(job: Job) -> str:
    """Kill the worker when both sets have the file, and return its gfid."""
    gfid = job.add(FILE, b"file")

    def die_after_the_publication(call: str) -> None:
        if (copy := job.volume.target.get(job.name)) and copy.mode == FILE_MODE:
            raise Killed

    job.volume.on_call = die_after_the_publication
    with pytest.raises(Killed):
        job.run()
    job.volume.on_call = lambda call: None
    return gfid


def test_an_interrupted_move_is_finished_as_soon_as_its_file_is_healed(make_job, monkeypatch):
    job = make_job(width=2)
    values = job.volume.target.inodes(interrupt_a_move(job))[0].values
    values[marks.AFR_DIRTY] = MARKED
    monkeypatch.setattr(SilentReporter, "sleep", lambda *_: values.pop(marks.AFR_DIRTY, None))
    assert job.run() == {}
    assert job.reporter.waits_for_heal and job.volume.real_files(job.name) == [FILE]


def test_an_interrupted_move_that_cannot_be_finished_remains_a_failure(make_job, monkeypatch):
    job = make_job(width=2)
    job.volume.target.change(interrupt_a_move(job), values={marks.AFR_DIRTY: MARKED})
    monkeypatch.setattr(mover, "SETTLE_S", -1)
    assert job.run() == {"failures": 1}


def test_the_journal_outlasts_the_loss_of_a_brick(job, monkeypatch):
    interrupt_a_move(job)
    monkeypatch.setattr(mover, "SETTLE_S", -1)
    fail_at(job, "status", ConnectionError())
    with pytest.raises(ConnectionError):
        job.run()
    assert job.volume.journal.exists()


def test_a_sound_link_file_is_used_and_a_damaged_one_is_replaced(make_job):
    job = make_job(width=2)
    link = Inode(LINK_MODE, values={LINK_TO: job.volume.source.address})
    job.volume.target.put(job.add(FILE, b"sound"), link, Name(job.directory, b"sound"))
    damaged = job.add(FILE, b"file")
    job.volume.target.put(damaged, link, job.name)
    job.volume.target.inodes(damaged)[1].data = b"da"
    assert job.run(local=(0, 1))["files"] == 2
    assert job.volume.looked_up == [b"file"] and job.volume.real_files(job.name) == [FILE]


def test_the_target_is_not_removed_if_the_source_has_become_a_link_file(make_job):
    job = make_job(width=2)
    gfid = job.add(FILE, b"file")
    copy = replace(FILE, mode=LINK_MODE, values={LINK_TO: job.volume.source.address})
    job.volume.target.put(gfid, copy, job.name)
    job.volume.target.inodes(gfid)[0].values[marks.AFR_DIRTY] = MARKED
    retired = {"mode": LINK_MODE, "values": {LINK_TO: job.volume.target.address}}
    job.volume.on_call = lambda call: job.volume.source.change(gfid, **retired)
    job.run()
    assert [inode.data for inode in job.volume.target.inodes(gfid)] == [FILE.data] * 2


def test_a_reader_does_not_hold_back_a_dispersed_file_that_has_not_changed_lately(make_job):
    job = make_job(width=3, fragments=2)
    gfid = job.add(replace(FILE, data=b"two parts!"), b"file")

    def read_meanwhile(call: str) -> None:
        if call == "write":
            job.volume.source.request_lock(gfid)
            job.volume.on_call = lambda call: None

    job.volume.on_call = read_meanwhile
    assert job.run()["files"] == 1 and len(job.walked) == 1


def test_a_directory_that_a_client_has_just_deleted_is_no_failure(job):
    del job.volume.bricks[0].inodes[job.directory]
    assert job.run(leaving=0) == {}


def test_a_widened_shrink_walks_the_remaining_sets_and_only_skips_their_files(job):
    locked = job.add(FILE, b"locked")
    job.volume.bricks[0].posix_locks[locked] = 1
    job.add(FILE, b"file")
    job.volume.sets.append(leaving := MemorySet(job.volume, "v-set-02", 1))
    job.volume.bricks += leaving.bricks
    assert job.run(leaving=2) == {}
    assert job.run(leaving=2, is_widened=True) == {
        "lookups": 2,
        "files": 1,
        "size": 4,
        "skipped": 1,
    }
    assert job.reporter.note == "not moved: '/d/locked'"


@pytest.mark.parametrize(("names_at_home", "moves"), [(1, 0), (0, 1)])
def test_a_hard_linked_file_leaves_a_remaining_set_only_if_none_of_its_names_belongs_there(
    job, monkeypatch, names_at_home, moves
):
    first, second = sorted((b"file", b"link"), key=NameHasher({}).hash)
    border = NameHasher({}).hash((first, second)[names_at_home])
    job.set_layout(range(border), range(border, HASHES))
    job.add(FILE, first, second)
    job.volume.sets.append(leaving := MemorySet(job.volume, "v-set-02", 1))
    job.volume.bricks += leaving.bricks

    def local_copy(path: str, gfid: str) -> MemoryLocalCopy:
        return MemoryLocalCopy(job.volume.bricks[int(path)], gfid)

    monkeypatch.setattr(mover, "LocalCopy", local_copy)
    counts = job.run(leaving=2, is_widened=True)
    assert counts.get("files", 0) == moves and "skipped" not in counts
    assert job.moved() == ({first, second} if moves else set())


def test_a_shrink_tells_the_files_in_use_from_its_other_failures(job):
    locked = job.add(FILE, b"locked")
    job.volume.bricks[0].posix_locks[locked] = 1
    job.add(replace(FILE, values={"trusted.bit-rot.bad-file": MARKED}), b"damaged")
    assert job.run(leaving=0) == {"lookups": 2, "failures": 2, "files_in_use": 1}


def meet_at_first_write(job: Job, count: int, then: Exception | None = None) -> list[int]:
    """Let `count` moves wait for each other. Return a list that gets the number of journals."""
    seen: list[int] = []
    barrier = threading.Barrier(count, lambda: seen.append(len(journals(job.volume.journal))), 60)

    def meet(call: str) -> None:
        if call == "write" and not seen:
            barrier.wait()
        if seen and then:
            raise then

    job.volume.on_call = meet
    return seen


def test_small_files_move_at_once_and_each_has_its_own_journal(job):
    names = {b"%d" % number for number in range(3)}
    for name in names:
        job.add(FILE, name)
    journal_counts = meet_at_first_write(job, 3)
    assert job.run(lanes=3) == {"lookups": 3, "files": 3, "size": 12}
    assert (journal_counts, job.moved()) == ([3], names)


def test_the_next_worker_settles_the_journals_of_all_lanes(job):
    names = [Name(job.directory, b"%d" % number) for number in range(3)]
    for name in names:
        job.add(FILE, name.name)
    meet_at_first_write(job, 3, then=Killed())
    with pytest.raises(Killed):
        job.run(lanes=3)
    assert len(journals(job.volume.journal)) == 3
    assert job.volume.recover() == 0
    assert [job.volume.real_files(name) for name in names] == [[FILE]] * 3


@pytest.mark.parametrize("kind", ["large", "linked", "open"])
def test_other_files_move_alone(job, monkeypatch, kind):
    if kind == "large":
        monkeypatch.setattr(lanes, "SMALL_BYTES", len(FILE.data) - 1)
    gfid = job.add(FILE, *([b"file", b"link"] if kind == "linked" else [b"file"]))
    job.volume.bricks[0].descriptors[gfid] = int(kind == "open")
    writers = set()
    job.volume.on_call = lambda call: call == "write" and writers.add(threading.current_thread())
    assert job.run(leaving=0, lanes=3)["files"] == 1
    assert writers == {threading.current_thread()}
