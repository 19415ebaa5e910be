"""The log snapshot format: round trips, damaged files, and files from other releases."""

from typing import Any

import cbor2
import pytest

from gd2raft.core.kv import Commit, Frozen, KeyValueState, Operation, Put
from gd2raft.store.raft import snapshot
from gd2raft.store.raft.errors import SnapshotCorrupt
from gd2raft.store.raft.log import Config

pytestmark = pytest.mark.fast

OF_FORMAT_1 = bytes.fromhex(
    "676432726166742d6c6f672d736e617073686f740a0f0000004a1bdc948901617003018200816161010302020f000000d6d81a0f8284616141310101846162413201"
    "010f0000007a0a1529846173020081840164646f6e650180060000008cd1861d846174030080010000008def02d204"
)
"""The state of small(), written by a daemon of 23 December 2026."""


def small() -> Frozen:
    state = KeyValueState()
    for operation in (
        Operation("s"),
        Operation("s", 1, 0, Commit(put=(Put("a", b"1"), Put("b", b"2")))),
        Operation("t"),
    ):
        state.apply(operation)
    return state.freeze()


def large() -> Frozen:
    """Return a state with more items and sessions than fit in one chunk."""
    state = KeyValueState()
    for number in range(snapshot.ITEMS_PER_CHUNK * 2 + 1):
        state.apply(Operation(f"s{number}"))
        state.apply(
            Operation(f"s{number}", 1, 0, Commit(put=(Put(f"key{number}", bytes(number)),)))
        )
    return state.freeze()


def written(frozen: Frozen) -> bytes:
    return b"".join(
        snapshot.encode(snapshot.make_meta("p", 3, 1, Config(0, ("a",)), frozen), frozen)
    )


@pytest.mark.parametrize(
    "frozen", [KeyValueState().freeze(), small(), large()], ids=["empty", "small", "large"]
)
def test_a_log_snapshot_survives_a_round_trip(frozen: Frozen) -> None:
    meta, found = snapshot.decode("file", written(frozen))
    assert (meta.pool, meta.index, meta.term, meta.config) == ("p", 3, 1, Config(0, ("a",)))
    assert found == frozen


def test_a_log_snapshot_from_an_older_daemon_is_read() -> None:
    assert snapshot.decode("file", OF_FORMAT_1)[1] == small()


@pytest.mark.parametrize("data", [written(small()), OF_FORMAT_1], ids=["now", "format 1"])
def test_any_damage_is_refused(data: bytes) -> None:
    for position in range(len(data)):
        damaged = bytearray(data)
        damaged[position] ^= 0x10
        with pytest.raises(SnapshotCorrupt):
            snapshot.decode("file", bytes(damaged))
        with pytest.raises(SnapshotCorrupt):
            snapshot.decode("file", data[:position])


def test_a_log_snapshot_from_a_newer_daemon_is_refused_with_its_format_number(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(snapshot, "FORMAT", 7)
    data = written(small())
    monkeypatch.undo()
    with pytest.raises(SnapshotCorrupt, match=r"format 7.*up to 2"):
        snapshot.decode("file", data)


def test_columns_of_different_lengths_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    """The checksums are correct, so the file was written that way."""
    dumps = cbor2.dumps

    def without_a_value(chunk: Any) -> bytes:
        if isinstance(chunk, list) and chunk[0] == ["a", "b"]:
            del chunk[1][-1]
        return dumps(chunk)

    monkeypatch.setattr(cbor2, "dumps", without_a_value)
    data = written(small())
    monkeypatch.undo()
    with pytest.raises(SnapshotCorrupt, match="can't be read"):
        snapshot.decode("file", data)
