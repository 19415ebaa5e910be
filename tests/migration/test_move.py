"""One file moves between sets in memory, while faults and clients come between its steps."""

import contextlib
import errno
import itertools
import stat
import threading
from dataclasses import replace
from types import SimpleNamespace

import pytest
from memory_volume_kit import FILE_MODE, Inode, Killed, MemoryLocalCopy, MemoryVolume

from gd2raft.brick import marks
from gd2raft.brick.marks import LINK_TO
from gd2raft.core.copies.entries import MOVING
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration import (
    contents,
    link_files,
    move_locks,
    reporter,
    special_files,
    waiting_clients,
)
from gd2raft.migration.connection import InUse, Postponed
from gd2raft.migration.copies import LINK_MODE, Name, Unhealed
from gd2raft.migration.move import Move
from gd2raft.migration.posix_locks import META_LOCK, META_UNLOCK
from gd2raft.migration.volfiles import OWN
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_files import ACL, TIMES

pytestmark = pytest.mark.fast

NAME = Name(ROOT_GFID, b"file")
SECOND_NAME = Name(ROOT_GFID, b"second")
FILE = Inode(FILE_MODE, b"0123456789", (12, 34), 5, {"user.note": b"kept"})
FIFO = Inode(stat.S_IFIFO | 0o666, b"", (12, 34), 5, {"trusted.note": b"kept"})
SYMLINK = Inode(stat.S_IFLNK | 0o777, b"elsewhere", (12, 34), 5)


@pytest.fixture
def volume(tmp_path, monkeypatch) -> MemoryVolume:
    return MemoryVolume(tmp_path, monkeypatch)


def run(volume, gfid, *, insists=False, is_idle=True, **after_steps) -> None:
    """Move the file. Each further argument names a step, and runs after it."""

    def followed(move, step, action):
        def both(*arguments):
            getattr(Move, step)(move, *arguments)
            action()

        return both

    with volume.moving(gfid) as move:
        for step, action in after_steps.items():
            setattr(move, step, followed(move, step, action))
        move.run(NAME, lambda: None, insists=insists, is_idle=is_idle)


def kill_after(volume, gfid, step) -> None:
    with pytest.raises(Killed):
        run(volume, gfid, **{step: lambda: volume.kill_worker_at(0)})


def once_at(volume, call, action) -> None:
    def act(name):
        if name == call and volume.calls.count(call) == 1:
            action()

    volume.on_call = act


def assert_nothing_is_left_on_the_target(volume) -> None:
    link = volume.target.get(NAME)
    assert (link.mode, link.data, link.values) == (LINK_MODE, b"", {LINK_TO: volume.source.address})
    assert volume.target.get(SECOND_NAME) is None


def test_a_moved_file_keeps_its_names_and_properties_and_leaves_no_lock(volume):
    run(volume, volume.add_file(FILE, NAME, SECOND_NAME))
    for name in (NAME, SECOND_NAME):
        assert (volume.source.get(name), volume.target.get(name)) == (None, FILE)
    assert not volume.journal.exists()
    assert not any(brick.held for brick in volume.bricks)


@pytest.mark.parametrize("fault", ["kill", "error", "power-source", "power-target"])
def test_a_fault_at_any_call_leaves_exactly_one_whole_file(tmp_path, monkeypatch, fault):
    for call_count in itertools.count():
        volume = MemoryVolume(tmp_path, monkeypatch, width=1)
        gfid = volume.add_file(FILE, NAME, SECOND_NAME)
        (volume.fail_call if fault == "error" else volume.kill_worker_at)(call_count)
        with contextlib.suppress(Killed, OSError, Postponed):
            run(volume, gfid)
        if len(volume.calls) <= call_count:
            break
        if fault.startswith("power"):
            volume.cut_power(volume.source if fault == "power-source" else volume.target)
        assert volume.recover() == 0
        for name in (NAME, SECOND_NAME):
            (file,) = volume.real_files(name)
            file.values.pop(LINK_TO, None)  # Its removal is not synced, and clients ignore it.
            assert file == FILE, volume.calls[: call_count + 1]
        if fault in ("kill", "error") and volume.source.get(NAME):
            assert_nothing_is_left_on_the_target(volume)
    assert call_count > 30


def test_a_second_power_cut_does_not_bring_back_a_move_that_was_undone(tmp_path, monkeypatch):
    undone = 0
    for call_count in itertools.count():
        volume = MemoryVolume(tmp_path, monkeypatch, width=1)
        gfid = volume.add_file(FILE, NAME)
        volume.kill_worker_at(call_count)
        with contextlib.suppress(Killed):
            run(volume, gfid)
            break
        volume.write_back()
        assert volume.recover() == 0
        if volume.source.get(NAME):
            undone += 1
            volume.cut_power(volume.source)
            volume.cut_power(volume.target)
            assert volume.source.get(NAME) == FILE, volume.calls[: call_count + 1]
            assert_nothing_is_left_on_the_target(volume)
    assert undone > 10


@pytest.mark.parametrize("insists", [False, True])
def test_every_change_happens_under_the_locks_that_clients_take(volume, insists):
    gfid = volume.add_file(FILE, NAME)

    def check_locks(call):
        for each in volume.sets:
            domains = each.name, f"{each.name}:metadata", "dht.file.migrate"
            needed = {Lock(domain, gfid) for domain in domains}
            if call in ("unlink", "set_attribute"):
                needed.add(Lock(each.name, *NAME))
            assert all(needed <= brick.held for brick in each.bricks), call

    volume.on_call = check_locks
    run(volume, gfid, insists=insists)
    assert {"write", "unlink", "set_attribute"} <= set(volume.calls)


def damage_one_copy(volume, gfid):
    volume.target.inodes(gfid)[1].data = b"short"


CHANGES = {
    "a short copy on one brick": damage_one_copy,
    "a short copy": lambda volume, gfid: volume.target.change(gfid, data=b"short"),
    "a new owner": lambda volume, gfid: volume.source.change(gfid, owner=(1, 1)),
    "a new name": lambda volume, gfid: volume.source.file(gfid).link(
        volume.source.file(ROOT_GFID), b"new"
    ),
    "an open": lambda volume, gfid: volume.bricks[1].descriptors.update([gfid]),
    "a POSIX lock": lambda volume, gfid: volume.bricks[1].posix_locks.update([gfid]),
    "a waiting write": lambda volume, gfid: volume.source.request_lock(gfid),
    "a waiting deletion": lambda volume, gfid: volume.target.request_lock(ROOT_GFID),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_copy_is_not_published_after(volume, change):
    gfid = volume.add_file(FILE, NAME, SECOND_NAME)
    with pytest.raises(Postponed):
        run(volume, gfid, flag=lambda: CHANGES[change](volume, gfid), publish=pytest.fail)
    source = volume.source.get(NAME)
    assert (source.mode, source.data, source.values) == (FILE.mode, FILE.data, FILE.values)
    assert_nothing_is_left_on_the_target(volume)


@pytest.mark.parametrize("mark", [marks.against("v-client-1"), marks.AFR_DIRTY, marks.EC_DIRTY])
def test_a_file_that_needs_healing_is_not_read(volume, mark):
    gfid = volume.add_file(FILE, NAME)
    volume.source.inodes(gfid)[0].values[mark] = b"\0\0\0\1"
    with pytest.raises(Unhealed):
        run(volume, gfid)
    assert "read" not in volume.calls


def test_a_file_that_is_open_is_not_read(volume):
    gfid = volume.add_file(FILE, NAME)
    CHANGES["an open"](volume, gfid)
    with pytest.raises(Postponed, match="has it open"):
        run(volume, gfid)
    assert "read" not in volume.calls


def test_a_real_file_on_the_target_is_not_overwritten(volume):
    gfid = volume.add_file(FILE, NAME)
    volume.target.change(gfid, mode=FILE_MODE, data=b"other")
    with pytest.raises(Postponed, match="two sets"):
        run(volume, gfid)
    assert volume.target.get(NAME).data == b"other"


OBSTACLES = {
    "has locked it": CHANGES["a POSIX lock"],
    "mode of a link file": lambda volume, gfid: volume.source.change(gfid, mode=LINK_MODE),
    "two sets": lambda volume, gfid: volume.target.change(gfid, values={LINK_TO: b"third\0"}),
}


@pytest.mark.parametrize("why", OBSTACLES)
def test_even_a_move_that_insists_does_not_begin_with(volume, why):
    gfid = volume.add_file(FILE, NAME)
    OBSTACLES[why](volume, gfid)
    with pytest.raises(Postponed, match=why):
        run(volume, gfid, insists=True)
    assert set(volume.calls) == {"status"}


def test_a_file_stays_if_the_brick_has_not_recorded_one_of_its_names(volume, monkeypatch):
    monkeypatch.setattr(MemoryLocalCopy, "recorded_names", lambda _: [NAME])
    with pytest.raises(Postponed, match="hard links"):
        run(volume, volume.add_file(FILE, NAME, SECOND_NAME))


def test_a_posix_lock_just_before_the_bricks_queue_them_stops_the_move(volume):
    gfid = volume.add_file(replace(FILE, values={}), NAME)
    once_at(volume, "set_attributes", lambda: CHANGES["a POSIX lock"](volume, gfid))
    with pytest.raises(Postponed, match="has locked it"):
        run(volume, gfid, publish=pytest.fail)


def test_the_source_stays_if_the_target_has_not_taken_its_mode(volume):
    gfid = volume.add_file(FILE, NAME)
    volume.on_call = lambda call: volume.target.change(gfid, mode=LINK_MODE)
    with pytest.raises(Postponed, match="mode cannot be set"):
        run(volume, gfid)
    assert volume.real_files(NAME) == [FILE]


@pytest.mark.parametrize(
    ("previous", "step", "side", "fragments"),
    [
        ("write_journal", "copy", "target", 1),
        ("copy", "flag", "source", 2),
        ("copy", "flag", "target", 2),
        ("verify", "publish", "target", 2),
    ],
)
def test_a_step_does_not_end_before_our_graph_has_updated_its_marks(
    tmp_path, monkeypatch, previous, step, side, fragments
):
    volume = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=fragments)
    gfid = volume.add_file(FILE, NAME, SECOND_NAME)
    busy = getattr(volume, side)

    def keep_own_lock():
        busy.bricks[1].held_by_clients.add(Lock(busy.name + OWN, gfid))

    with pytest.raises(TimeoutError):
        run(volume, gfid, **{previous: keep_own_lock, step: pytest.fail})
    assert volume.real_files(NAME) == [FILE]


def test_a_move_keeps_self_heal_and_the_deletion_of_shards_out(volume):
    gfid = volume.add_file(FILE, NAME)
    for each, domain in ((volume.source, "v-shard"), (volume.target, "v-set-01:self-heal")):
        each.bricks[1].held_by_clients = {Lock(domain, gfid)}
        with volume.moving(gfid) as move, pytest.raises(Postponed):
            move.volume.volfile.shards = ["v-shard"]
            move.run(NAME, pytest.fail, insists=False, is_idle=True)
        each.bricks[1].held_by_clients = set()


def test_a_copy_has_the_times_of_its_source_but_no_attribute_that_a_brick_keeps_for_itself(volume):
    values = {**FILE.values, TIMES: b"times"}
    gfid = volume.add_file(replace(FILE, values={**values, "trusted.pgfid.1": b"1"}), NAME)
    label = {"security.selinux": b"label"}
    volume.target.change(gfid, values={LINK_TO: volume.source.address, "user.old": b"1", **label})
    run(volume, gfid)
    assert volume.target.get(NAME).values == values | label


def test_a_long_copy_is_synced_in_parts(volume, monkeypatch):
    monkeypatch.setattr(contents, "SYNC_BYTES", 8)
    run(volume, volume.add_file(replace(FILE, data=b"1234" * 5), NAME))
    calls = [call for call in volume.calls if call in ("write", "sync")]
    assert calls[:11] == (["write"] * 2 + ["sync"] * 2) * 2 + ["write", "sync", "sync"]


def test_a_lock_that_one_brick_refuses_is_released_on_the_others(volume):
    gfid = volume.add_file(FILE, NAME)
    volume.bricks[1].held_by_clients.add(Lock(volume.source.name, gfid))
    with pytest.raises(Postponed, match="a client is changing it"):
        run(volume, gfid)
    assert not any(brick.held for brick in volume.bricks)


@pytest.mark.parametrize(("wait_s", "moves"), [(600, True), (-1, False)])
def test_a_move_that_insists_lets_a_writer_wait_for_a_limited_time(
    volume, monkeypatch, wait_s, moves
):
    monkeypatch.setattr(move_locks, "CLIENTS_WAIT_S", wait_s)
    gfid = volume.add_file(FILE, NAME)
    once_at(volume, "write", lambda: volume.source.request_lock(gfid))
    with contextlib.suppress(Postponed):
        run(volume, gfid, insists=True)
    assert (volume.target if moves else volume.source).get(NAME) == FILE


@pytest.mark.parametrize(
    ("wants_file_too", "wait_s", "moves"),
    [(False, 600, True), (False, -1, False), (True, 600, False)],
)
def test_clients_of_a_dispersed_directory_wait_for_the_switch_of_another_file(
    tmp_path, monkeypatch, wants_file_too, wait_s, moves
):
    monkeypatch.setattr(move_locks, "CLIENTS_WAIT_S", wait_s)
    volume = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=2)
    gfid = volume.add_file(FILE, NAME)

    def request_locks():
        volume.source.request_lock(NAME.parent)
        volume.target.request_lock(NAME.parent)
        if wants_file_too:
            volume.source.request_lock(gfid)

    with contextlib.suppress(Postponed):
        run(volume, gfid, flag=request_locks)
    assert (volume.target if moves else volume.source).get(NAME) == FILE


def test_a_hard_link_that_is_made_after_the_last_check_moves_too(volume):
    gfid = volume.add_file(FILE, NAME)
    run(volume, gfid, publish=lambda: CHANGES["a new name"](volume, gfid))
    assert volume.target.get(Name(ROOT_GFID, b"new")) == FILE
    assert not volume.source.inodes(gfid)


def test_the_link_file_of_a_hard_link_on_a_third_set_follows_the_file(tmp_path, monkeypatch):
    volume = MemoryVolume(tmp_path, monkeypatch, sets=3)
    gfid = volume.add_file(FILE, NAME, SECOND_NAME)
    third = volume.sets[2]
    third.put(gfid, Inode(LINK_MODE, values={LINK_TO: volume.source.address}), SECOND_NAME)
    run(volume, gfid)
    assert third.get(SECOND_NAME) == Inode(LINK_MODE, values={LINK_TO: volume.target.address})


def test_a_late_hard_link_is_synced_on_the_target_before_it_leaves_the_source(volume):
    gfid = volume.add_file(FILE, NAME)
    were_synced = []

    def watch(call):
        if call == "link":
            for brick in volume.target.bricks:
                brick.synced.pop(gfid, None)
        elif call == "unlink" and volume.calls.count("unlink") == 2:
            were_synced.extend(gfid in brick.synced for brick in volume.target.bricks)

    volume.on_call = watch
    run(volume, gfid, publish=lambda: CHANGES["a new name"](volume, gfid))
    assert were_synced == [True, True]


def test_a_client_gets_time_to_repeat_its_late_hard_link_on_the_target(volume, monkeypatch):
    gfid = volume.add_file(FILE, NAME)

    def link_on(side):
        for brick in side.bricks:
            brick.names[SECOND_NAME] = gfid

    monkeypatch.setattr("gd2raft.migration.move.LATE_LINK_S", 600)
    clock = SimpleNamespace(monotonic=lambda: 0, sleep=lambda _: link_on(volume.target))
    monkeypatch.setattr("gd2raft.migration.move.time", clock)
    run(volume, gfid, publish=lambda: link_on(volume.source))
    assert volume.target.get(SECOND_NAME) == FILE
    assert "link" not in volume.calls


def test_a_name_that_the_target_already_has_is_not_linked_again(volume):
    gfid = volume.add_file(FILE, NAME, SECOND_NAME)
    volume.target.put(gfid, volume.target.get(NAME), SECOND_NAME)
    run(volume, gfid)
    assert "link" not in volume.calls


def test_a_moved_file_keeps_its_acl(volume):
    file = replace(FILE, values={ACL: b"acl"})
    run(volume, volume.add_file(file, NAME))
    assert volume.target.get(NAME) == file


def test_the_data_of_an_interrupted_copy_does_not_show_through_holes(volume):
    gfid = volume.add_file(replace(FILE, data=b"\0\0data"), NAME)
    volume.target.change(gfid, data=b"left")
    for brick in volume.source.bricks:
        brick.holes = {0, 1}
    run(volume, gfid)
    assert volume.target.get(NAME).data == b"\0\0data"


def test_a_waiting_writer_stops_the_copy_after_the_current_part(volume):
    gfid = volume.add_file(FILE, NAME)
    once_at(volume, "write", lambda: volume.source.request_lock(gfid))
    with pytest.raises(Postponed, match="a client is changing it"):
        run(volume, gfid)
    assert volume.calls.count("write") == 1
    assert not volume.journal.exists()


def fail_calls(volume, *names) -> None:
    def fail(call):
        if call in names:
            raise OSError(errno.EIO, "Input/output error")

    volume.on_call = fail


@pytest.mark.parametrize("is_reachable", [True, False])
def test_a_failed_publication_is_undone_only_while_the_target_is_locked(volume, is_reachable):
    gfid = volume.add_file(FILE, NAME)
    failing = ["sync"] if is_reachable else ["sync", "look_up", "look_up"]

    def fail_once(call):
        if call in failing:
            failing.remove(call)
            raise OSError(errno.EIO, "Input/output error")

    with pytest.raises(OSError, match="Input/output"):
        run(volume, gfid, verify=lambda: setattr(volume, "on_call", fail_once))
    assert volume.journal.exists() != is_reachable
    assert volume.bricks[0].lock_orders == [{META_LOCK}, {META_UNLOCK}]
    assert volume.target.get(NAME).data == (b"" if is_reachable else FILE.data)


@pytest.mark.parametrize("calls", [("set_attributes", "set_status"), ("sync",)])
def test_the_journal_stays_if_the_flags_cannot_be_removed_for_good(volume, calls):
    gfid = volume.add_file(FILE, NAME)
    with pytest.raises(OSError, match="Input/output"):
        run(volume, gfid, flag=lambda: fail_calls(volume, *calls))
    assert volume.journal.exists()


def test_queued_posix_locks_are_sent_to_the_target_after_the_move(volume):
    run(volume, volume.add_file(FILE, NAME))
    for brick in volume.source.bricks:
        assert brick.lock_orders == [{META_LOCK}, {META_UNLOCK, "status"}]


def test_a_file_that_returns_to_its_former_set_can_be_locked_there(volume):
    gfid = volume.add_file(FILE, NAME)
    for brick in volume.target.bricks:
        brick.departed.add(gfid)
    run(volume, gfid)
    assert [gfid in brick.departed for brick in volume.bricks] == [True, True, False, False]


def test_a_file_does_not_return_to_a_brick_on_which_its_former_copy_is_open(volume):
    gfid = volume.add_file(FILE, NAME)
    volume.target.bricks[1].descriptors[gfid] = 1
    with pytest.raises(InUse, match="kept it open since it left"):
        run(volume, gfid, insists=True)
    assert set(volume.calls) == {"status"}


def test_the_source_of_an_open_file_is_emptied_only_after_it_has_lost_its_names(volume):
    gfid = volume.add_file(FILE, NAME, SECOND_NAME)
    calls_when_unlinked = []
    run(volume, gfid, insists=True, unlink=lambda: calls_when_unlinked.extend(volume.calls))
    assert volume.calls[len(calls_when_unlinked)] == "truncate"
    assert calls_when_unlinked.count("truncate") == 1  # That one gave the target its length.


@pytest.mark.parametrize(
    ("option", "free_bytes", "moves"),
    [
        ("cluster.min-free-disk", 506, True),
        ("cluster.min-free-disk", 505, False),
        ("storage.reserve", 7, True),
        ("storage.reserve", 6, False),
    ],
)
def test_a_copy_ends_as_soon_as_other_writers_leave_no_space_for_its_rest(
    volume, option, free_bytes, moves
):
    """Six bytes remain after the first part. A brick reports its free space without its reserve."""
    gfid = volume.add_file(FILE, NAME)
    full = volume.target.bricks[1]
    once_at(volume, "write", lambda: setattr(full, "used_bytes", full.total_bytes - free_bytes))
    with volume.moving(gfid) as move, contextlib.suppress(Postponed):
        move.volume.config.options.update({"cluster.min-free-disk": "0", "storage.reserve": "0"})
        move.volume.config.options[option] = "500"
        move.run(NAME, lambda: None, insists=False, is_idle=True)
    assert (volume.target if moves else volume.source).get(NAME) == FILE
    if not moves:
        assert volume.calls.count("write") == 1
        assert_nothing_is_left_on_the_target(volume)


def test_a_worker_that_cannot_release_queued_posix_locks_knows_that_it_holds_them(volume):
    with volume.moving(volume.add_file(FILE, NAME)) as move:
        move.run(NAME, lambda: None, insists=False, is_idle=True)
        fail_calls(volume, "set_attributes")
    assert move.volume.may_hold_locks


def test_the_flags_of_another_interrupted_mover_are_not_taken_for_the_mode(volume):
    gfid = volume.add_file(FILE, NAME)
    flags = {**FILE.values, LINK_TO: volume.target.address}
    volume.source.change(gfid, mode=FILE.mode | MOVING, values=flags)
    with pytest.raises(Postponed, match="earlier migration"):
        run(volume, gfid)
    volume.recover()
    assert volume.real_files(NAME) == [FILE]


WRITTEN = {"data": b"written", "mtime_ns": 9}
NEW_MODE = {"mode": stat.S_IFREG | 0o600}


@pytest.mark.parametrize(
    ("on_source", "on_target"),
    [
        (WRITTEN, WRITTEN),
        ({}, WRITTEN),
        (NEW_MODE, {}),
        (NEW_MODE | WRITTEN, {}),
        (NEW_MODE | {"data": b"same size!", "mtime_ns": 9}, {}),
        (NEW_MODE | {"data": b"same time"}, {}),
        (NEW_MODE, WRITTEN),
        ({"owner": (1, 1)}, {}),
    ],
)
def test_the_recovery_keeps_what_clients_have_changed(volume, on_source, on_target):
    gfid = volume.add_file(FILE, NAME)
    kill_after(volume, gfid, "publish")
    volume.source.change(gfid, **on_source)
    volume.target.change(gfid, **on_target)
    assert volume.recover() == 0
    assert volume.real_files(NAME) == [replace(FILE, **on_source | on_target)]


def test_the_recovery_keeps_both_copies_if_both_were_written(volume):
    gfid = volume.add_file(FILE, NAME)
    kill_after(volume, gfid, "publish")
    volume.source.change(gfid, **NEW_MODE, **WRITTEN)
    volume.target.change(gfid, data=b"other", mtime_ns=8)
    assert volume.recover() == 1
    assert [file.data for file in volume.real_files(NAME)] == [b"written", b"other"]


def test_the_recovery_does_not_bring_back_a_file_that_was_saved_over(volume):
    gfid = volume.add_file(FILE, NAME)
    kill_after(volume, gfid, "publish")
    for brick in volume.target.bricks:
        brick.remove(NAME)
    saved = Inode(FILE_MODE, b"saved")
    volume.target.put("00000000-0000-0000-0000-000000000777", saved, NAME)
    volume.recover()
    assert volume.real_files(NAME) == [saved]


def test_the_recovery_moves_a_hard_link_that_the_journal_does_not_name(volume):
    gfid = volume.add_file(FILE, NAME)
    kill_after(volume, gfid, "publish")
    for brick in volume.source.bricks:
        brick.names[SECOND_NAME] = gfid
    assert volume.recover() == 0
    assert volume.target.get(SECOND_NAME) == FILE


@pytest.mark.parametrize("fault", ["marked", "missing"])
def test_the_recovery_keeps_the_source_while_the_target_needs_healing(volume, fault):
    gfid = volume.add_file(FILE, NAME)
    kill_after(volume, gfid, "publish")
    if fault == "marked":
        volume.target.inodes(gfid)[0].values[marks.AFR_DIRTY] = b"\0\0\0\1"
    else:
        volume.target.bricks[1].remove(NAME)
    assert volume.recover() == 1
    assert volume.source.get(NAME).mode == FILE.mode | MOVING


def test_the_recovery_waits_in_line_for_a_file_that_is_written_without_a_pause(volume):
    gfid = volume.add_file(FILE, NAME)
    kill_after(volume, gfid, "publish")
    busy = Lock(volume.source.name, gfid)

    async def refuse_data_lock(locks):
        return [errno.EAGAIN if lock == busy else 0 for lock in locks]

    volume.bricks[0].try_locks = refuse_data_lock
    assert volume.recover() == 0
    assert volume.real_files(NAME) == [FILE]


def recreate(volume, gfid) -> None:
    with volume.moving(gfid) as move:
        special_files.recreate(move, NAME)


@pytest.mark.parametrize("file", [FIFO, SYMLINK])
def test_a_special_file_moves_with_all_its_names(volume, file):
    recreate(volume, volume.add_file(file, NAME, SECOND_NAME))
    for name in (NAME, SECOND_NAME):
        assert (volume.source.get(name), volume.target.get(name)) == (None, file)


def test_a_special_file_is_locked_and_its_new_name_is_synced_before_the_old_one_goes(volume):
    gfid = volume.add_file(FIFO, NAME)
    volume.target.bricks[0].synced.clear()
    unlinks = []

    def check(call):
        if call == "unlink":
            assert {Lock("v-set-00", gfid), Lock("v-set-00", *NAME)} <= volume.bricks[0].held
            unlinks.append(ROOT_GFID in volume.target.bricks[0].synced)

    volume.on_call = check
    recreate(volume, gfid)
    assert unlinks == [False, True] and not volume.journal.exists()


@pytest.mark.parametrize("mode", [FILE_MODE, LINK_MODE])
def test_a_special_file_does_not_remove_another_file_with_its_name(volume, mode):
    gfid = volume.add_file(FIFO, NAME)
    for brick in volume.target.bricks:
        brick.remove(NAME)
    volume.target.put("00000000-0000-0000-0000-000000000777", Inode(mode), NAME)
    fail_calls(volume, "set_attribute")  # No brick creates a name that it already has.
    with pytest.raises(OSError, match="Input/output"):
        recreate(volume, gfid)
    volume.recover()
    assert (volume.source.get(NAME), volume.target.get(NAME)) == (FIFO, Inode(mode))


def test_the_recovery_keeps_no_incomplete_special_file_after_a_client_has_deleted_a_name(volume):
    gfid = volume.add_file(FIFO, NAME, SECOND_NAME)
    once_at(volume, "link", lambda: volume.kill_worker_at(0))
    with pytest.raises(Killed):
        recreate(volume, gfid)
    for brick in volume.source.bricks:
        brick.remove(SECOND_NAME)
    volume.recover()
    assert volume.real_files(NAME) == [FIFO]


@pytest.mark.parametrize(
    ("fields", "stays"), [({}, False), ({"data": b"x"}, True), ({"mode": FILE_MODE}, True)]
)
def test_only_an_empty_link_file_is_removed(volume, fields, stays):
    gfid = volume.add_file(FILE, NAME)
    vars(volume.target.inodes(gfid)[1]).update(fields)
    connection = volume.connect()
    link_files.remove(connection, connection.sets[1], connection.sets[0], NAME)
    assert len(volume.target.inodes(gfid)) == (2 if stays else 0)


@pytest.mark.parametrize(
    ("fragments", "holes", "copied"),
    [
        (1, [{2, 3}, {2, 3}, {2, 3}], b"01\0\x00456789"),
        (1, [{2, 3}, {2, 3}, set()], b"0123456789"),
        (2, [{1, 2}, set(), set()], b"0123456789"),
        (2, [{1, 2}, {2, 3}, {4}], b"0123\0\x006789"),
        (2, [{4}, set(), {4}], b"01234567\0\0"),
    ],
)
def test_only_a_hole_on_enough_bricks_is_skipped(tmp_path, monkeypatch, fragments, holes, copied):
    """The file has data everywhere, so the target shows which parts were skipped."""
    volume = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=fragments)
    for brick, offsets in zip(volume.source.bricks, holes, strict=True):
        brick.holes = offsets
    run(volume, volume.add_file(FILE, NAME))
    assert volume.target.get(NAME).data == copied


def test_a_mark_against_a_removed_brick_does_not_hold_a_file_back(volume):
    gfid = volume.add_file(FILE, NAME)
    volume.source.change(gfid, values={**FILE.values, marks.against("v-client-9"): b"\0\0\0\1"})
    run(volume, gfid)
    assert volume.target.get(NAME) == FILE


def test_self_heal_on_the_target_is_not_taken_for_a_client(volume):
    gfid = volume.add_file(FILE, NAME)

    def heal():
        volume.target.request_lock(gfid, f"{volume.target.name}:self-heal")
        volume.target.request_lock(gfid)

    once_at(volume, "write", heal)
    run(volume, gfid)
    assert volume.target.get(NAME) == FILE


@pytest.mark.parametrize("client", ["reads", "writes", "renames", "has just written"])
def test_a_dispersed_file_moves_past_a_reader_and_nobody_else(tmp_path, monkeypatch, client):
    volume = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=2)
    gfid = volume.add_file(FILE, NAME)
    domain = "dht.file.migrate" if client == "renames" else volume.source.name
    once_at(volume, "write", lambda: volume.source.request_lock(gfid, domain))
    served_after_writes = []

    def serve(brick, locks):
        if brick is volume.bricks[0] and locks == (Lock(domain, gfid),):
            served_after_writes.append(volume.calls.count("write"))
            if client == "writes":
                volume.source.change(gfid, data=b"ABCDEFGHIJ", values={marks.EC_VERSION: b"\1"})

    volume.after_unlock = serve
    with contextlib.suppress(Postponed):
        run(volume, gfid, is_idle=client != "has just written")
    assert served_after_writes == ([1] if client in ("reads", "writes") else [])
    if client == "reads":
        assert volume.target.get(NAME) == FILE
    else:
        assert_nothing_is_left_on_the_target(volume)


@pytest.mark.parametrize(
    ("call", "side"), [("write", "source"), ("sync", "source"), ("unlink", "target")]
)
def test_a_worker_whose_call_hangs_is_killed_for_a_waiting_client(volume, monkeypatch, call, side):
    killed = threading.Event()
    monkeypatch.setattr(reporter, "kill_worker", killed.set)
    monkeypatch.setattr(waiting_clients, "KILL_AFTER_S", 0.0)
    monkeypatch.setattr(waiting_clients, "POLL_S", 0.001)
    gfid = volume.add_file(FILE, NAME)

    def hang():
        getattr(volume, side).request_lock(gfid)
        assert killed.wait(60)
        volume.kill_worker_at(0)
        raise Killed

    once_at(volume, call, hang)
    with pytest.raises(Killed):
        run(volume, gfid, insists=True)
    assert killed.is_set()
    assert volume.recover() == 0
    assert volume.real_files(NAME) == [FILE]


def test_a_special_file_keeps_its_mode_under_a_default_acl(volume):
    volume.denied_by_default_acl = 0o007
    recreate(volume, volume.add_file(FIFO, NAME))
    assert volume.real_files(NAME) == [FIFO]


@pytest.mark.parametrize("fault", ["kill", "error"])
def test_a_fault_at_any_call_leaves_exactly_one_special_file(tmp_path, monkeypatch, fault):
    for call_count in itertools.count():
        volume = MemoryVolume(tmp_path, monkeypatch, width=1)
        gfid = volume.add_file(FIFO, NAME, SECOND_NAME)
        (volume.fail_call if fault == "error" else volume.kill_worker_at)(call_count)
        with contextlib.suppress(Killed, OSError):
            recreate(volume, gfid)
        if len(volume.calls) <= call_count:
            break
        assert volume.recover() == 0
        assert volume.real_files(NAME) == volume.real_files(SECOND_NAME) == [FIFO], call_count
    assert call_count > 15


def awaited_own_locks(volume) -> set[tuple[str, str]]:
    """Return a set that collects the domains and gfids of the graphs' locks that the move awaits."""
    awaited = set()

    def note(brick, locks) -> None:
        awaited.update((lock.domain, lock.gfid) for lock in locks if OWN in lock.domain)

    volume.after_unlock = note
    return awaited


def test_a_move_between_replica_sets_waits_only_for_the_marks_of_its_writes(volume):
    gfid = volume.add_file(FILE, NAME)
    awaited = awaited_own_locks(volume)
    run(volume, gfid)
    assert awaited == {(volume.target.name + OWN, gfid)}


def test_a_move_that_is_given_up_waits_for_all_marks_before_it_admits_clients(volume):
    gfid = volume.add_file(FILE, NAME)
    awaited = awaited_own_locks(volume)
    with pytest.raises(Postponed):
        run(volume, gfid, flag=lambda: volume.source.change(gfid, owner=(1, 1)))
    for side in (volume.source, volume.target):
        assert (f"{side.name}{OWN}:metadata", gfid) in awaited
        assert (side.name + OWN, ROOT_GFID) in awaited


def test_a_move_between_dispersed_sets_waits_for_the_marks_of_every_change(tmp_path, monkeypatch):
    volume = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=2)
    gfid = volume.add_file(FILE, NAME)
    awaited = awaited_own_locks(volume)
    run(volume, gfid)
    for side in (volume.source, volume.target):
        assert {(side.name + OWN, gfid), (side.name + OWN, ROOT_GFID)} <= awaited
