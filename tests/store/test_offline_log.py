"""Offline access to a log directory: all entries apply, and an existing log is never overwritten."""

import asyncio
from pathlib import Path

import pytest

from gd2raft.core.kv import Commit, Operation, Put
from gd2raft.store.raft import batch, offline_log, snapshot, wal
from gd2raft.store.raft.errors import SnapshotCorrupt, StorageError, WalCorrupt
from gd2raft.store.raft.log import OPERATIONS, Config, Entry, HardState, Log, command
from gd2raft.store.raft.storage import WAL

pytestmark = pytest.mark.fast


def log_directory(tmp_path: Path, keys: int) -> Path:
    """Create the log directory of voter a of three, with no entry known to be committed."""
    log = Log(0, 0, Config(0, ("a", "b", "c")), HardState(3, "b"))
    for index in range(1, keys + 1):
        operation = Operation(commit=Commit(put=(Put(f"k{index}", b"v"),)))
        log.append(
            Entry(command(OPERATIONS, batch.join([batch.encode_operation(operation)])), index, 2)
        )
    directory = tmp_path / "old"
    directory.mkdir()
    (directory / WAL).write_bytes(
        wal.encode_file(wal.Identity("old-pool", "a"), b"12345678", log)[0]
    )
    return directory


def planted(tmp_path: Path) -> Path:
    found = offline_log.read_folder(log_directory(tmp_path, 5), "a")
    asyncio.run(
        offline_log.plant(tmp_path / "new", "new-pool", "a", found.index, found.term, found.frozen)
    )
    return tmp_path / "new"


def test_entries_not_known_to_be_committed_are_applied(tmp_path: Path) -> None:
    found = offline_log.read_folder(log_directory(tmp_path, 5), "a")
    assert (found.pool, found.index, found.term, found.committed, found.voters) == (
        "old-pool",
        5,
        2,
        0,
        ("a", "b", "c"),
    )
    assert sorted(found.frozen.items) == ["k1", "k2", "k3", "k4", "k5"]


def test_the_new_log_has_the_state_and_one_voter(tmp_path: Path) -> None:
    found = offline_log.read_folder(planted(tmp_path), "a")
    assert (found.pool, found.index, found.voters) == ("new-pool", 5, ("a",))
    assert len(found.frozen.items) == 5


def test_an_existing_log_is_not_overwritten(tmp_path: Path) -> None:
    directory = planted(tmp_path)
    before = (directory / WAL).read_bytes()
    with pytest.raises(StorageError, match="the directory is not empty"):
        asyncio.run(
            offline_log.plant(
                directory, "other", "a", 1, 1, offline_log.read_folder(directory, "a").frozen
            )
        )
    assert (directory / WAL).read_bytes() == before


def test_a_directory_without_a_log_or_from_another_peer_is_refused(tmp_path: Path) -> None:
    with pytest.raises(StorageError, match="holds no log"):
        offline_log.read_folder(tmp_path, "a")
    with pytest.raises(WalCorrupt, match="belongs to the peer a"):
        offline_log.read_folder(log_directory(tmp_path, 1), "b")


def test_every_flipped_byte_of_an_exported_file_is_refused_with_file_and_offset(
    tmp_path: Path,
) -> None:
    found = offline_log.read_folder(log_directory(tmp_path, 3), "a")
    data = b"".join(
        snapshot.encode(
            snapshot.make_meta("p", found.index, found.term, Config(0, ("a",)), found.frozen),
            found.frozen,
        )
    )
    file = tmp_path / "export"
    file.write_bytes(data)
    assert offline_log.read_file(file).frozen == found.frozen
    for at in range(len(data)):
        file.write_bytes(data[:at] + bytes([data[at] ^ 0x10]) + data[at + 1 :])
        with pytest.raises(SnapshotCorrupt, match=f"{file}.*at byte"):
            offline_log.read_file(file)


def test_a_revision_of_the_lost_history_is_never_reused(tmp_path: Path) -> None:
    found = offline_log.read_folder(log_directory(tmp_path, 3), "a")
    ahead = offline_log.changed(
        found.frozen, lambda _state: Operation(commit=Commit(put=(Put("k1", b"w"),)))
    )
    assert ahead.revision == found.frozen.revision + offline_log.REVISION_LEAP + 1
    assert ahead.items["k1"].value == b"w"
