"""The write-ahead log: after any damage it is either read as a valid log or clearly refused."""

import asyncio
import os
from collections.abc import Sequence
from pathlib import Path

import pytest

from gd2raft.store.raft import wal
from gd2raft.store.raft.disk import AHEAD_BYTES, PIECES_MAX, AppendFile, RealDisk
from gd2raft.store.raft.errors import StorageError, WalCorrupt
from gd2raft.store.raft.log import (
    OPERATIONS,
    Config,
    Entry,
    HardState,
    Log,
    command,
    config_command,
)

pytestmark = pytest.mark.fast

NONCE = b"12345678"
IDENTITY = wal.Identity("pool", "peer")


def entry(index: int, term: int, text: str = "x") -> Entry:
    return Entry(command(OPERATIONS, text.encode()), index, term)


def empty_log() -> Log:
    return Log(0, 0, Config(0, ("peer",)))


class Written:
    """A file written in groups.

    `sizes` holds the end offset of each group, and `states` the log after it.
    """

    def __init__(self) -> None:
        self.log = empty_log()
        self.data = b""
        self.group_start = 0
        content, seal_at = wal.encode_file(IDENTITY, NONCE, self.log)
        self.data = content
        self.group_start = seal_at
        self.states = [shape(self.log)]

    def group(self, *, seal: bool = True) -> None:
        """Write the log's changes to the file, as Storage does."""
        self.data += b"".join(
            wal.encode_group(NONCE, len(self.data), self.group_start, self.log.take_changes())
        )
        self.states.append(shape(self.log))
        if seal:
            self.group_start = len(self.data)
            self.data += wal.encode_seal(NONCE, len(self.data))


def shape(log: Log) -> tuple[object, ...]:
    return (tuple(log.entries), log.hard, log.config)


def sample(*, seal_last: bool = True) -> Written:
    written = Written()
    log = written.log
    log.set_hard(HardState(1, "peer"))
    log.append(entry(1, 1))
    written.group()
    log.append(entry(2, 1))
    log.append(entry(3, 1))
    written.group()
    log.set_hard(HardState(2, ""))
    log.truncate(3)
    log.append(Entry(config_command(["peer", "other"]), 3, 2))
    written.group()
    log.append(entry(4, 2, "the last one"))
    log.append(entry(5, 2, "the very last one"))
    written.group(seal=seal_last)
    return written


def recover(data: bytes) -> wal.Recovered:
    return wal.recover("raft.wal", data, "peer")


def test_a_log_survives_a_round_trip() -> None:
    written = sample()
    recovered = recover(written.data)
    assert shape(recovered.log) == written.states[-1] and recovered.torn == 0
    assert recovered.log.durable_index == 5 and recovered.log.changes == []


def test_every_truncated_file_gives_a_prefix_of_what_was_written_or_a_refusal() -> None:
    """A crash may truncate the last group.

    If the file opens, it must match a prefix of the records.
    """
    written = sample()
    prefixes = {shape(recover(written.data[:end]).log) for end in record_ends(written.data)}
    for size in range(len(written.data)):
        try:
            recovered = recover(written.data[:size])
        except WalCorrupt:
            assert size < header_size(written.data), "only a file without its header is refused"
            continue
        assert shape(recovered.log) in prefixes
        assert recovered.size + recovered.torn == size


@pytest.mark.parametrize("flip", [0x01, 0x80, 0xFF])
def test_every_flipped_byte_of_a_synced_file_is_detected(flip: int) -> None:
    """All groups were fsynced and sealed.

    Only damage to the last seal, which holds no data, may pass.
    """
    written = sample()
    last_seal = len(written.data) - len(wal.encode_seal(NONCE, 0))
    for at in range(len(written.data)):
        damaged = bytearray(written.data)
        damaged[at] ^= flip
        if at < last_seal:
            with pytest.raises(WalCorrupt) as caught:
                recover(bytes(damaged))
            assert "raft.wal" in str(caught.value) and "move the state directory" in str(
                caught.value
            )
        else:
            assert shape(recover(bytes(damaged)).log) == written.states[-1]


@pytest.mark.parametrize("flip", [0x01, 0x80, 0xFF])
def test_a_flipped_byte_in_the_unsynced_tail_discards_only_the_tail(flip: int) -> None:
    written = sample(seal_last=False)
    tail = len(written.data) - len(sample_tail(written))
    allowed = {
        written.states[-2],
        shape(recover(written.data[: record_ends(written.data)[-2]]).log),
    }
    for at in range(tail, len(written.data)):
        damaged = bytearray(written.data)
        damaged[at] ^= flip
        assert shape(recover(bytes(damaged)).log) in allowed


def test_a_tail_whose_first_part_never_reached_the_disk_is_discarded_entirely() -> None:
    """A disk can reorder writes, so an unsynced group may have its second record but not its first."""
    written = sample(seal_last=False)
    tail = len(written.data) - len(sample_tail(written))
    damaged = written.data[:tail] + bytes(10) + written.data[tail + 10 :]
    recovered = recover(damaged)
    assert shape(recovered.log) == written.states[-2] and recovered.torn > 0


def test_a_record_moved_to_another_offset_is_invalid() -> None:
    written = sample()
    ends = record_ends(written.data)
    moved = written.data + written.data[ends[0] : ends[1]]
    recovered = recover(moved)
    assert shape(recovered.log) == written.states[-1] and recovered.torn > 0


def test_a_log_of_another_peer_is_refused() -> None:
    with pytest.raises(WalCorrupt, match="belongs to the peer peer, but this is the peer impostor"):
        wal.recover("raft.wal", sample().data, "impostor")


@pytest.mark.parametrize("data", [b"", b"x", b"gd2raft-wal\n", bytes(4096), b"garbage" * 1000])
def test_a_file_that_is_not_a_log_is_refused(data: bytes) -> None:
    with pytest.raises(WalCorrupt):
        recover(data)


def test_a_newer_kind_of_record_is_refused_and_not_skipped() -> None:
    written = Written()
    written.data += b"".join(
        wal.encode_record(NONCE, len(written.data), written.group_start, 77, b"")
    )
    with pytest.raises(WalCorrupt, match="newer daemon"):
        recover(written.data)


def test_two_daemons_cannot_share_a_directory(tmp_path: Path) -> None:
    disk = RealDisk(tmp_path)
    with pytest.raises(StorageError, match="another daemon"):
        RealDisk(tmp_path)
    disk.close()
    RealDisk(tmp_path).close()


def test_a_replaced_file_is_the_old_or_the_new_one(tmp_path: Path) -> None:
    async def body() -> None:
        disk = RealDisk(tmp_path)
        await disk.replace("f", [b"old"])

        def broken() -> object:
            yield b"half"
            raise OSError(5, "Input/output error")

        with pytest.raises(OSError, match="Input/output"):
            await disk.replace("f", broken())  # type: ignore[arg-type]
        assert disk.read("f") == b"old" and [p.name for p in tmp_path.glob("*.tmp")] == []
        disk.close()

    asyncio.run(body())


def header_size(data: bytes) -> int:
    length = int.from_bytes(data[len(wal.MAGIC) : len(wal.MAGIC) + 4], "little")
    return len(wal.MAGIC) + 8 + length


def record_ends(data: bytes) -> list[int]:
    """Return the offsets after the header and after each record."""
    ends = [header_size(data)]
    while ends[-1] < len(data):
        record = wal._read_record(NONCE, data, ends[-1])
        assert record is not None
        ends.append(ends[-1] + record[2])
    return ends


def sample_tail(written: Written) -> bytes:
    """Return the bytes of the last group, without the preceding seal."""
    return written.data[record_ends(written.data)[-3] :]


def test_preallocated_zeros_are_not_a_torn_tail_and_are_overwritten_by_new_records(
    tmp_path: Path,
) -> None:
    async def body() -> None:
        disk = RealDisk(tmp_path)
        await disk.replace("log", [b"begin"])
        ended: list[int | Exception] = []
        file = await disk.open_append("log", 5)
        for word in (b"one", b"two"):
            ended.append(await appended(file, word))
        data = disk.read("log") or b""
        assert (
            ended == [9, 13]
            and data[:13] == b"beginone!two!"
            and len(data) > 13
            and not data[13:].strip(b"\0")
        )
        file.close()
        disk.close()

    asyncio.run(body())


async def appended(
    file: AppendFile, data: bytes, seal: bytes = b"!", *, sync: bool = True
) -> int | Exception:
    outcome: asyncio.Future[int | Exception] = asyncio.get_running_loop().create_future()
    file.append([data], seal, sync=sync, done=outcome.set_result)
    return await asyncio.wait_for(outcome, 10)


def test_many_buffers_are_written_in_order_despite_partial_writes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pieces, real, sizes = (
        [b"%d," % number for number in range(2 * PIECES_MAX + 1)],
        os.pwritev,
        iter((5, 0)),
    )

    def short(descriptor: int, buffers: Sequence[bytes], offset: int) -> int:
        size = next(sizes, None)
        return (
            real(descriptor, buffers, offset)
            if size is None
            else os.pwrite(descriptor, b"".join(buffers)[:size], offset)
        )

    async def body() -> int | Exception:
        disk = RealDisk(tmp_path)
        await disk.replace("log", [b"begin"])
        file = await disk.open_append("log", 5)
        outcome: asyncio.Future[int | Exception] = asyncio.get_running_loop().create_future()
        file.append(pieces, b"", sync=False, done=outcome.set_result)
        file.close()
        disk.close()
        return await outcome

    monkeypatch.setattr(os, "pwritev", short)
    written = asyncio.run(body())
    assert (tmp_path / "log").read_bytes() == b"begin" + b"".join(pieces) and written == 5 + sum(
        map(len, pieces)
    )


def test_a_log_followed_by_zeros_is_intact() -> None:
    log = Log(0, 0, Config(0, ("peer",)))
    content, _ = wal.encode_file(wal.Identity("pool", "peer"), b"12345678", log)
    recovered = wal.recover("raft.wal", content + bytes(1000), "peer")
    assert (recovered.size, recovered.torn) == (len(content), 0)


def test_a_run_is_written_verbatim_and_read_back_as_entries() -> None:
    log = Log(0, 0, Config(0, ("peer",)), HardState(2, ""))
    came = [entry(1, 1), entry(2, 1), Entry(config_command(["peer", "other"]), 3, 1), entry(4, 1)]
    run = wal.unpack(wal.pack(came))
    assert list(run) == came
    log.extend(run)
    log.append(entry(5, 2))
    header = wal.encode_header(wal.Identity("pool", "peer"), NONCE, log, 0)
    records = wal.encode_group(NONCE, len(header), len(header), log.take_changes())
    assert run.packed in records
    recovered = wal.recover("raft.wal", header + b"".join(records), "peer").log
    assert recovered.entries == log.entries and recovered.config == log.config
    recovered.check()


@pytest.mark.parametrize(
    "data",
    [
        b"",
        bytes(16),
        bytes(16) + b"\x92\xc4\x01a",
        bytes(16) + b"\x91\x01",
        bytes(16) + b"\x90more",
    ],
)
def test_an_invalid_run_is_refused(data: bytes) -> None:
    with pytest.raises(ValueError, match="cannot decode the packed entries"):
        wal.unpack(data)


def test_batched_entries_are_as_durable_as_single_entries() -> None:
    one_by_one, at_once = (Log(0, 0, Config(0, ("peer",)), HardState(2, "")) for _ in range(2))
    came = [entry(1, 1), entry(2, 1), Entry(config_command(["peer", "other"]), 3, 1), entry(4, 1)]
    for one in came:
        one_by_one.append(one)
    at_once.extend(came)
    assert shape(at_once) == shape(one_by_one) and at_once.bytes == one_by_one.bytes
    assert at_once.take_changes() == one_by_one.take_changes() == came
    for log in (one_by_one, at_once):
        log.check()
        log.truncate(3)
        log.append(entry(3, 2))
        log.synced(4)
        assert log.durable_index == 2, "the first two stayed, the third was written again"
        log.synced(log.change_number)
        assert (log.durable_index, log.config.voters) == (3, ("peer",))


@pytest.mark.parametrize(
    "came", [[entry(1, 1), entry(3, 1)], [entry(2, 1)], [entry(1, 2), entry(2, 1)]]
)
def test_a_log_with_a_gap_or_a_decreasing_index_is_not_created(came: list[Entry]) -> None:
    log = empty_log()
    with pytest.raises(AssertionError, match="after"):
        log.extend(came)
    assert (log.last_index, log.changes) == (0, [])


def test_zeros_are_preallocated_only_during_consecutive_fsyncs(tmp_path: Path) -> None:
    async def sizes() -> list[int]:
        disk, found = RealDisk(tmp_path), []
        await disk.replace("log", [b""])
        file = await disk.open_append("log", 0)
        for sync in (False, False, True, False, True, True):
            await appended(file, b"12345678", b"", sync=sync)
            found.append((tmp_path / "log").stat().st_size)
        file.close()
        disk.close()
        return found

    *rare, often = asyncio.run(sizes())
    assert rare == [8, 16, 24, 32, 40]
    assert often == 48 + AHEAD_BYTES
