"""The order of RealDisk's writes, syncs and renames, and its answers to a failing disk.

The simulator replaces this class, so none of its tests would notice a missing sync.
"""

import asyncio
import errno
import os
import threading
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from gd2raft import durable_files
from gd2raft.store.raft import disk as module
from gd2raft.store.raft.disk import AppendFile, DiskFull, RealDisk

pytestmark = pytest.mark.fast
NO_ROOM = [errno.ENOSPC, errno.EDQUOT]


class Kernel:
    """`synced` has the name and contents of each synced file, and the listing of each directory."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.synced: list[object] = []
        self._errors: dict[str, Iterator[int]] = {}
        for name in ("fsync", "fdatasync", "pwritev", "open", "ftruncate"):
            monkeypatch.setattr(os, name, partial(self._call, name, getattr(os, name)))

    def fail(self, name: str, *errors: int) -> None:
        """Let the next calls of a function end with these errors, where 0 means success."""
        self._errors[name] = iter(errors)

    def _call(self, name, real, file, *arguments, **named):
        if error := next(self._errors.get(name, iter(())), 0):
            if name == "pwritev" and error in NO_ROOM:
                real(file, [b"half"], arguments[1])
            raise OSError(error, os.strerror(error))
        if name.endswith("sync"):
            path, self.thread = Path(f"/proc/self/fd/{file}").resolve(), threading.current_thread()
            if path.is_dir():
                self.synced.append(set(os.listdir(path)) - {"lock"})
            else:
                self.synced.append((path.name, path.read_bytes().rstrip(b"\0")))
        return real(file, *arguments, **named)


@pytest.fixture
def kernel(monkeypatch: pytest.MonkeyPatch) -> Kernel:
    return Kernel(monkeypatch)


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[RealDisk]:
    (tmp_path / "log").write_bytes(b"old")
    yield (disk := RealDisk(tmp_path))
    disk.close()


@pytest.fixture
def log(disk: RealDisk, kernel: Kernel) -> Iterator[AppendFile]:
    file = asyncio.run(disk.open_append("log", 3))
    kernel.synced.clear()
    yield file
    file.close()


def append(file: AppendFile, data: bytes, *, sync: bool = True) -> int | Exception:
    async def run() -> int | Exception:
        outcome = asyncio.get_running_loop().create_future()
        file.append([data], b"!" if sync else b"", sync=sync, done=outcome.set_result)
        return await outcome

    return asyncio.run(run())


def test_a_new_file_is_synced_whole_before_its_rename_and_the_directory_after(disk, kernel):
    asyncio.run(disk.replace("log", [b"n", b"ew"]))
    assert kernel.synced == [("log.tmp", b"new"), {"log"}]
    assert (disk.read("log"), os.stat(disk.path("log")).st_mode & 0o777) == (b"new", 0o600)


def test_other_durable_files_are_written_in_the_same_order(tmp_path, kernel):
    durable_files.write_durably(tmp_path / "a", b"1")
    durable_files.create_durably(tmp_path / "b", b"2")
    assert kernel.synced == [(f".a.{os.getpid()}.new", b"1"), {"a"}, ("b", b"2"), {"a", "b"}]


@pytest.mark.parametrize("error", [*NO_ROOM, errno.EROFS, errno.EIO])
def test_a_file_that_cannot_be_synced_replaces_nothing(disk, kernel, error):
    kernel.fail("fsync", error)
    with pytest.raises(OSError if error == errno.EIO else DiskFull):
        asyncio.run(disk.replace("log", [b"new"]))
    assert (disk.read("log"), disk.read("log.tmp")) == (b"old", None)


def test_an_unreadable_file_is_not_a_missing_one(disk):
    os.mkdir(disk.path("snapshot"))
    with pytest.raises(IsADirectoryError):
        asyncio.run(disk.read_later("snapshot"))


def test_an_archive_and_a_removal_are_durable_and_can_be_repeated(disk, kernel):
    for _ in range(2):
        asyncio.run(disk.archive(["missing", "log"], "former"))
    assert kernel.synced == [{"log"}, {"log", "former"}] * 2
    for _ in range(2):
        asyncio.run(disk.remove("log"))
    asyncio.run(disk.archive(["log"], "empty"))
    assert (kernel.synced[4:], disk.read("former/log")) == ([{"former"}] * 2, b"old")


def test_records_are_synced_in_a_thread_before_their_seal_and_their_answer(disk, log, kernel):
    assert (append(log, b"1", sync=False), kernel.synced) == (4, [])
    assert (append(log, b"2"), append(log, b"3")) == (6, 8)
    assert kernel.synced == [("log", b"old12"), ("log", b"old12!3")]
    assert kernel.thread is not threading.current_thread()


@pytest.mark.parametrize("call", ["pwrite", "pwritev", "fdatasync"])
def test_a_fast_disk_that_suddenly_hangs_does_not_block_the_event_loop(
    disk, log, monkeypatch, call
):
    real, resumed = getattr(os, call), threading.Event()

    def hang(*arguments):
        assert resumed.wait(30), "the event loop did not run"
        return real(*arguments)

    async def run() -> None:
        outcome = asyncio.get_running_loop().create_future()
        disk.commit_hint.write("pool", 7, 3, peers_revision=1)
        disk.commit_hint.sync_new_peers()
        log.append([b"2"], b"!", sync=True, done=outcome.set_result)
        drained = asyncio.create_task(disk.drain())
        await asyncio.sleep(0)
        assert not outcome.done() and not drained.done()
        resumed.set()
        await drained
        assert (await outcome, disk.commit_hint.read("pool")) == (7, (7, 3))

    append(log, b"1")
    monkeypatch.setattr(os, call, hang)
    asyncio.run(run())


def test_the_directory_stays_locked_until_its_threads_have_ended(tmp_path, monkeypatch):
    earlier, real, running = set(threading.enumerate()), os.close, []
    asyncio.run((disk := RealDisk(tmp_path)).remove("log"))
    own = [each for each in set(threading.enumerate()) - earlier if each.name.startswith("store-")]
    monkeypatch.setattr(os, "close", lambda n: running.extend(t.is_alive() for t in own) or real(n))
    disk.close()
    assert running == [False, False]


def test_a_stalled_sync_is_logged(log, monkeypatch, caplog):
    for limit_s, sync, lines in ((1e9, True, 0), (-1, False, 0), (-1, True, 1)):
        monkeypatch.setattr(module, "STALLED_S", limit_s)
        append(log, b"1", sync=sync)
        assert caplog.text.count("was slow") == lines


@pytest.mark.parametrize("error", [*NO_ROOM, errno.EROFS])
def test_an_append_without_room_leaves_nothing_and_can_be_repeated(disk, log, kernel, error):
    kernel.fail("pwritev", error)
    kernel.fail("ftruncate", error if error == errno.EROFS else 0)
    assert isinstance(append(log, b"1"), DiskFull)
    assert (disk.read("log"), append(log, b"1")) == (b"old", 5)


@pytest.mark.parametrize("error", [errno.ENOSPC, errno.EIO])
def test_a_failed_sync_is_final_and_is_not_sealed(disk, log, kernel, error):
    kernel.fail("fdatasync", error)
    assert (append(log, b"1").errno, disk.read("log")) == (error, b"old1")


@pytest.mark.parametrize("successes", [0, 1, 2], ids=["zeros", "records", "seal"])
def test_an_input_output_error_of_any_write_is_final(log, kernel, successes):
    append(log, b"1")
    kernel.fail("pwritev", *[0] * successes, errno.EIO)
    assert append(log, b"2").errno == errno.EIO


def test_records_do_not_need_room_for_their_seal_or_for_zeros(disk, log, kernel):
    kernel.fail("pwritev", 0, errno.ENOSPC, errno.ENOSPC)
    assert (append(log, b"1"), disk.read("log")) == (4, b"old1")
    assert (append(log, b"2"), disk.read("log")) == (6, b"old12!")
    assert (append(log, b"3"), disk.read("log").rstrip(b"\0")) == (8, b"old12!3!")


def test_a_log_on_a_read_only_disk_counts_as_full(disk, kernel):
    kernel.fail("open", errno.EIO, errno.EROFS)
    with pytest.raises(OSError, match="Input/output"):
        asyncio.run(disk.open_append("log", 3))
    with pytest.raises(DiskFull):
        asyncio.run(disk.open_append("log", 3))


def test_opening_a_directory_drops_drafts_and_hides_keys_and_needs_no_write(tmp_path, kernel):
    RealDisk(directory := tmp_path / "raft/pool").close()
    for name in ("log", "log.tmp"):
        (directory / name).touch(0o644)
    kernel.fail("open", errno.EROFS, 0, errno.EIO)
    RealDisk(directory).close()
    modes = {path.name: path.stat().st_mode & 0o777 for path in (directory, *directory.iterdir())}
    assert modes == {"pool": 0o700, "lock": 0o600, "log": 0o600}
    with pytest.raises(OSError, match="Input/output"):
        RealDisk(directory)
