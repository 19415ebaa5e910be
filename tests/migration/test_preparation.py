"""Which layouts the preparation writes on sets in memory, and how long it holds their locks."""

import errno
import functools
import stat
import uuid
from types import SimpleNamespace

import pytest
from memory_volume_kit import FILE_MODE, Inode, MemoryFile, MemoryVolume, SilentReporter

from gd2raft.brick import marks
from gd2raft.brick.name_hash import hash_of
from gd2raft.core.volumes.jobs import How
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration import layout_writer, layouts, link_files, preparation
from gd2raft.migration.copies import LINK_MODE, Name
from gd2raft.migration.layouts import HASHES, NONE
from gd2raft.migration.messages import Need
from gd2raft.migration.preparation import MustNotMove, Preparation
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_locks import Rejected

pytestmark = pytest.mark.fast

ALL_ON_FIRST = [range(HASHES), NONE]
HALVES = [range(HASHES // 2 - 1), range(HASHES // 2 - 1, HASHES)]


class Clock:
    """Time passes only while the worker sleeps."""

    def __init__(self) -> None:
        self.now = 0.0

    def sleep(self, seconds: float) -> None:
        self.now += seconds


@pytest.fixture
def clock(monkeypatch) -> Clock:
    clock = Clock()
    fake = SimpleNamespace(monotonic=lambda: clock.now, sleep=clock.sleep)
    monkeypatch.setattr(layout_writer, "time", fake)
    return clock


@pytest.fixture
def volume(tmp_path, monkeypatch, clock) -> MemoryVolume:
    return MemoryVolume(tmp_path, monkeypatch)


def prepare(volume, options=None, **job) -> SilentReporter:
    reporter = SilentReporter()
    Preparation(volume.connect(options, **job), reporter).run()
    assert not reporter.counts["failures"]
    assert not any(brick.held for brick in volume.bricks)
    return reporter


def name_in(hashes: range) -> bytes:
    return next(name for number in range(99) if hash_of(name := b"f%d" % number) in hashes)


def test_a_new_set_gets_its_share_and_a_leaving_one_none(volume):
    directory = volume.add_directory(b"d", ALL_ON_FIRST)
    prepare(volume)
    assert sorted(map(len, volume.layout(directory))) == sorted(map(len, HALVES))
    prepare(volume, leaving=0)
    assert volume.layout(directory) == [NONE, range(HASHES)]


def test_a_layout_that_was_set_by_hand_stays(volume):
    directory = volume.add_directory(b"d", ALL_ON_FIRST)
    for inode in volume.source.inodes(directory):
        stored = inode.values[layouts.ATTRIBUTE]
        inode.values[layouts.ATTRIBUTE] = stored[:7] + b"\1" + stored[8:]
    prepare(volume)
    assert volume.layout(directory) == ALL_ON_FIRST


def test_a_changed_layout_stays_locked_until_the_kernels_have_forgotten_it(volume, clock):
    lock = Lock("dht.layout.heal", volume.add_directory(b"d", ALL_ON_FIRST))
    released_at = []
    volume.after_unlock = lambda _, locks: lock in locks and released_at.append(clock.now)
    prepare(volume)
    assert released_at == [layout_writer.HOLD_S] * len(volume.bricks)


def test_misplaced_files_are_looked_up_and_link_files_of_the_old_layout_go(volume):
    directory = volume.add_directory(b"d", HALVES)
    placed = Name(directory, name_in(HALVES[0]))
    misplaced = Name(directory, name_in(HALVES[1]))
    for name in (placed, misplaced):
        volume.add_file(Inode(FILE_MODE, b"data"), name)
    prepare(volume)
    assert volume.looked_up == [b"d", misplaced.name]
    assert volume.target.get(placed) is None
    assert volume.target.get(misplaced) and volume.source.get(placed)


@pytest.mark.parametrize("is_reversed", [False, True])
def test_a_weighted_layout_stays_in_either_order(volume, is_reversed):
    for brick in volume.target.bricks:
        brick.total_bytes *= 3
    layout = layouts.choose(int(is_reversed), ALL_ON_FIRST, [1, 3], [False, False], 2)
    directory = volume.add_directory(b"renamed", layout)
    even = volume.add_directory(b"even", HALVES)
    prepare(volume)
    assert volume.layout(directory) == layout
    assert len(volume.layout(even)[0]) == pytest.approx(HASHES / 4, abs=2)


def test_a_replica_that_has_missed_a_layout_gets_that_of_the_others(volume):
    layout = HALVES[::-1]
    directory = volume.add_directory(b"d", layout)
    for each, hashes in zip(volume.sets, ALL_ON_FIRST, strict=True):
        each.inodes(directory)[0].values[layouts.ATTRIBUTE] = layouts.encode(hashes)
    prepare(volume)
    assert volume.layout(directory) == layout


@pytest.mark.parametrize("sets", [2, 12])
def test_the_waits_do_not_grow_with_the_bricks(tmp_path, monkeypatch, clock, sets):
    monkeypatch.setattr(layout_writer, "GROUP_LOCKS", 24)
    volume = MemoryVolume(tmp_path, monkeypatch, sets=sets)
    old = [range(HASHES), *[NONE] * (sets - 1)]
    directories = [volume.add_directory(b"d%d" % number, old) for number in range(12)]
    prepare(volume)
    assert all(all(volume.layout(directory)) for directory in directories)
    assert clock.now == layout_writer.HOLD_S


def test_slow_writes_neither_shorten_nor_add_up_the_time_under_lock(volume, clock, monkeypatch):
    monkeypatch.setattr(layout_writer, "GROUP_LOCKS", len(volume.bricks))
    directories = [volume.add_directory(b"d%d" % number, ALL_ON_FIRST) for number in range(10)]
    brick = volume.bricks[0]
    written_at = {}
    held_s = []

    async def write_slowly(gfid, values):
        clock.sleep(1.0)
        written_at[gfid] = clock.now

    def record(unlocked, locks):
        if unlocked is brick:
            held_s.extend(clock.now - written_at[lock.gfid] for lock in locks)

    brick.set_attributes = write_slowly
    volume.after_unlock = record
    prepare(volume)
    assert held_s == [layout_writer.HOLD_S] * (len(directories) + 1)


@pytest.mark.parametrize(("open_s", "is_spared"), [(4, False), (600, True)])
def test_only_a_directory_that_stays_open_keeps_its_layout(volume, clock, open_s, is_spared):
    directory = volume.add_directory(b"d", ALL_ON_FIRST)
    descriptors = volume.bricks[1].descriptors

    def keep_open(call):
        descriptors[directory] = int(clock.now < open_s)

    volume.on_call = keep_open
    reporter = prepare(volume, careful=True)
    assert (volume.layout(directory) == ALL_ON_FIRST) == is_spared
    assert reporter.counts["skipped"] == int(is_spared)


def test_a_directory_keeps_its_layout_if_a_subdirectory_may_be_missing_from_a_set(
    volume, monkeypatch
):
    def fail(directory, name):
        raise OSError(errno.EIO, "Input/output error")

    volume.add_directory(b"d", HALVES)
    before = layouts.encode(range(HASHES))
    for inode in volume.source.inodes(ROOT_GFID):
        inode.values[layouts.ATTRIBUTE] = before
    monkeypatch.setattr(MemoryFile, "look_up", fail)
    reporter = SilentReporter()
    Preparation(volume.connect(), reporter).run()
    assert volume.source.inodes(ROOT_GFID)[0].values[layouts.ATTRIBUTE] == before
    assert reporter.counts["failures"] == 1


def test_a_directory_that_a_client_has_locked_is_changed_later(volume):
    busy = volume.add_directory(b"busy", ALL_ON_FIRST)
    brick = volume.bricks[1]
    take_lock = brick.lock
    timeouts = [TimeoutError()]

    async def time_out_once(lock):
        if lock.gfid == busy and timeouts:
            raise timeouts.pop()
        await take_lock(lock)

    async def note_close():
        closed_after_timeout.append(not timeouts)
        brick.held.clear()

    closed_after_timeout = []
    brick.lock = time_out_once
    brick.close = note_close
    prepare(volume)
    assert any(closed_after_timeout)  # Nothing else withdraws the request.
    assert all(volume.layout(busy))


@pytest.mark.parametrize(
    ("holes", "data", "endangered"),
    [
        ([{1}, set(), set()], b"012345", 1),
        ([{1}, set(), set()], b"01\0\x0045", 0),
        ([{1}, {1}, set()], b"01\0\x0045", 0),
        ([set(), set(), set()], b"012345", 0),
    ],
)
def test_data_in_the_hole_of_one_fragment_is_reported(
    tmp_path, monkeypatch, clock, holes, data, endangered
):
    volume = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=2)
    for brick, offsets in zip(volume.source.bricks, holes, strict=True):
        brick.holes = offsets
    volume.add_file(Inode(FILE_MODE, data), Name(volume.add_directory(b"d", HALVES), b"file"))
    assert prepare(volume, leaving=0).endangered_files == endangered


def test_no_file_may_move_off_a_brick_that_still_compresses(volume):
    volume.add_file(Inode(FILE_MODE, b"data"), Name(volume.add_directory(b"d", HALVES), b"file"))
    volume.source.bricks[1].compresses = True
    with pytest.raises(MustNotMove, match="stop and start the volume"):
        prepare(volume, leaving=0)


@pytest.mark.parametrize(
    ("fragments", "deltas"),
    [
        (1, {marks.against("v-client-2"): [0, 1, 0]}),
        (2, {marks.EC_VERSION: [0, 1], marks.EC_DIRTY: [0, 1]}),
    ],
)
def test_a_brick_that_fails_to_store_a_layout_is_marked_for_self_heal(
    tmp_path, monkeypatch, clock, fragments, deltas
):
    volume = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=fragments)
    directory = volume.add_directory(b"d", ALL_ON_FIRST)
    marked = {}

    async def fail(gfid, values):
        raise OSError(errno.ENOSPC, "No space left on device")

    async def record(brick_index, gfid, deltas, *, wide):
        if gfid == directory:
            marked[brick_index] = deltas, wide

    for brick_index, brick in enumerate(volume.bricks):
        brick.add_to_counters = functools.partial(record, brick_index)
    volume.bricks[2].set_attributes = fail
    reporter = SilentReporter()
    Preparation(volume.connect(), reporter).run()
    assert marked == dict.fromkeys((0, 1), (deltas, fragments > 1))
    assert reporter.counts["failures"]


@pytest.mark.parametrize("job", [{"careful": True, "leaving": 0}, {"careful": False}])
def test_an_open_directory_is_spared_only_by_a_careful_rebalance(volume, job):
    directory = volume.add_directory(b"d", ALL_ON_FIRST)
    volume.bricks[0].descriptors[directory] = 1
    prepare(volume, **job)
    assert volume.layout(directory)[1]


def test_sets_get_equal_ranges_if_weighting_is_off(volume):
    for brick in volume.target.bricks:
        brick.total_bytes *= 3
    directory = volume.add_directory(b"d", ALL_ON_FIRST)
    prepare(volume, {"cluster.weighted-rebalance": "off"})
    assert sorted(map(len, volume.layout(directory))) == sorted(map(len, HALVES))


@pytest.mark.parametrize("by_gfid", ["on", "off"])
def test_the_path_or_the_gfid_decides_which_set_gets_the_first_range(volume, by_gfid):
    gfids = {b"/d%d" % n: volume.add_directory(b"d%d" % n, [NONE, NONE]) for n in range(8)}
    prepare(volume, {"cluster.randomize-hash-range-by-gfid": by_gfid})
    for path, gfid in gfids.items():
        key = gfid.encode() if by_gfid == "on" else path
        assert volume.layout(gfid)[hash_of(key) % 2].start == 0


def test_every_misplaced_file_is_found_among_directories_and_old_link_files(volume):
    directory = volume.add_directory(b"d", HALVES)
    subdirectory = str(uuid.UUID(int=1000))
    for each in volume.sets:
        each.put(subdirectory, Inode(stat.S_IFDIR), Name(directory, b"below"))
    old_link = Inode(LINK_MODE, values={marks.LINK_TO: volume.target.address})
    volume.source.put(str(uuid.UUID(int=1001)), old_link, Name(directory, name_in(HALVES[1])))
    names = [b".trashcan", *(b"file%d" % number for number in range(8))]
    for name in names:
        volume.add_file(Inode(FILE_MODE, b"data"), Name(directory, name))
    volume.add_file(Inode(FILE_MODE, b"data"), Name(ROOT_GFID, b".glusterfs"))
    prepare(volume, leaving=0)
    assert sorted(volume.looked_up) == sorted([b"d", b"below", *names])


def test_an_old_link_file_stays_while_a_rename_holds_its_name(volume, monkeypatch):
    monkeypatch.setattr(link_files, "LOCK_S", 0)
    name = Name(volume.add_directory(b"d", HALVES), name_in(HALVES[0]))
    volume.add_file(Inode(FILE_MODE, b"data"), name)
    volume.source.bricks[0].held_by_clients.add(Lock(link_files.RENAME_DOMAIN, *name))
    prepare(volume)
    assert volume.target.get(name)


def test_a_file_too_small_to_be_compressed_does_not_clear_its_brick(volume):
    directory = volume.add_directory(b"d", HALVES)
    volume.add_file(Inode(FILE_MODE, b"x"), Name(directory, b"small"))
    large = volume.add_file(Inode(FILE_MODE, b"data"), Name(directory, b"large"))

    async def compresses_only_large(gfid, size):
        return gfid == large

    volume.source.bricks[0].compresses_reads = compresses_only_large
    with pytest.raises(MustNotMove):
        prepare(volume, {"network.compression.min-size": "4"}, leaving=0)


def test_a_brick_that_did_not_answer_is_asked_again_whether_it_compresses(volume):
    directory = volume.add_directory(b"d", HALVES)
    first = volume.add_file(Inode(FILE_MODE, b"data"), Name(directory, b"first"))
    volume.add_file(Inode(FILE_MODE, b"x"), Name(directory, b"second"))

    async def fail_once(gfid, size):
        if gfid == first:
            raise OSError(errno.EIO, "Input/output error")
        return True

    volume.source.bricks[0].compresses_reads = fail_once
    with pytest.raises(MustNotMove):
        prepare(volume, leaving=0)


def test_holes_do_not_stop_the_careful_mover(tmp_path, monkeypatch, clock):
    volume = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=2)
    volume.source.bricks[0].holes = {1}
    volume.add_file(Inode(FILE_MODE, b"012345"), Name(volume.add_directory(b"d", HALVES), b"file"))
    assert prepare(volume, leaving=0, careful=True).endangered_files == 0


@pytest.mark.parametrize(("number", "is_prepared"), [(errno.ENOENT, True), (errno.EIO, False)])
def test_only_a_brick_that_lacks_a_directory_may_fail_to_list_it(volume, number, is_prepared):
    directory = volume.add_directory(b"d", ALL_ON_FIRST)

    async def fail(gfid, offset):
        raise Rejected(number, "")

    volume.bricks[1].entries = fail
    Preparation(volume.connect(), SilentReporter()).run()
    assert all(volume.layout(directory)) == is_prepared


def test_the_root_gets_the_commit_hash_of_the_job(volume):
    prepare(volume, commit_hash=77)
    hashes = {b.inodes[ROOT_GFID].values[f"{layouts.ATTRIBUTE}.commithash"] for b in volume.bricks}
    assert hashes == {b"77\0"}


def test_a_file_that_glusterfs_is_to_bring_back_can_be_locked_on_its_former_set(volume):
    directory = volume.add_directory(b"d", HALVES)
    gfid = volume.add_file(Inode(FILE_MODE), Name(directory, name_in(HALVES[1])))
    for brick in volume.target.bricks:
        brick.departed.add(gfid)
    prepare(volume)
    assert not any(brick.departed for brick in volume.bricks)


def test_fix_layout_gives_misplaced_files_their_link_files(volume):
    name = Name(volume.add_directory(b"d", HALVES), name_in(HALVES[1]))
    volume.add_file(Inode(FILE_MODE, b"data"), name)
    volume.source.bricks[1].compresses = True  # That endangers only files that move.
    prepare(volume, how=How.FIX_LAYOUT)
    assert volume.target.get(name) and volume.source.get(name)


def needs_of_preparation(volume, on_need=lambda need, patience_s: None) -> list[Need]:
    needs = []

    def ask(need, patience_s=0.0):
        needs.append(need)
        on_need(need, patience_s)

    reporter = SilentReporter()
    reporter.ask = ask
    Preparation(volume.connect(renews_graph=True), reporter).run()
    assert not any(brick.held for brick in volume.bricks)
    return needs


def test_the_latest_directories_stay_locked_for_the_one_graph(volume, monkeypatch):
    monkeypatch.setattr(preparation, "LAST_DIRECTORIES", 2)
    directories = [volume.add_directory(b"d%d" % number, ALL_ON_FIRST) for number in range(5)]
    changed_ns = dict(zip(directories, (5, 9, 1, 8, 2), strict=True))
    for brick in volume.bricks:

        async def dated(gfid, name=b"", status=brick.status):
            found = await status(gfid, name)
            return found and found._replace(mtime_ns=changed_ns.get(gfid, 0))

        brick.status = dated
    seen = []

    def note(need, patience_s):
        changed = sum(all(volume.layout(directory)) for directory in directories)
        seen.append((changed, {lock.gfid for lock in volume.bricks[0].held}))

    needs = needs_of_preparation(volume, note)
    assert needs == [Need.RECORD_CHANGE, Need.RECORD_CHANGE, Need.NEW_GRAPH]
    assert seen == [(0, set()), (3, set()), (5, {directories[1], directories[3]})]


def test_a_graph_that_never_arrives_holds_the_locks_for_ten_seconds(volume, clock):
    volume.add_directory(b"d", ALL_ON_FIRST)
    needs_of_preparation(volume, lambda need, patience_s: clock.sleep(patience_s))
    assert clock.now == 10


def test_a_preparation_that_changes_no_layout_asks_for_no_graph(volume):
    volume.add_directory(b"d", ALL_ON_FIRST)
    assert Need.NEW_GRAPH in needs_of_preparation(volume)
    assert needs_of_preparation(volume) == []
