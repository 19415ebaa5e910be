"""A leader repeats a large message only once it is known to be lost."""

from typing import Any

import pytest

from gd2raft.store.raft import messages as m
from gd2raft.store.raft.log import OPERATIONS, Config, Entry, HardState, Log, command
from gd2raft.store.raft.progress import CHUNK_BYTES, Progress, Sender
from gd2raft.store.raft.settings import Settings

pytestmark = pytest.mark.fast


class Leader:
    """Has compacted its log up to entry 10, and sends to a peer that has the entries to `has`."""

    def __init__(self, has: int) -> None:
        log = Log(10, 1, Config(0, ("a", "b")), HardState(1, ""))
        for index in range(11, 21):
            log.append(Entry(command(OPERATIONS, b"x"), index, 1))
        self.now = 0.0
        self.sent: list[Any] = []
        self.progress = Progress(has, self.now)
        self.sender = Sender(log, Settings(), lambda _, m: self.sent.append(m), lambda _: None)
        self.sender.replicate("b", self.progress, self.now)

    def beat(self, times: int) -> None:
        for _ in range(times):
            self.now += Settings().heartbeat_s
            self.sender.round += 1
            self.sender.heartbeat("b", self.progress, self.now)

    def offsets(self) -> list[int]:
        return [each.offset for each in self.sent if isinstance(each, m.SnapshotChunk)]

    def probes(self) -> int:
        return sum(isinstance(each, m.Append) and bool(each.entries) for each in self.sent)


def test_a_chunk_is_repeated_only_after_a_later_heartbeat_was_answered() -> None:
    leader = Leader(has=3)
    leader.sender.snapshot_ready("b", leader.progress, 10, 1, bytes(3 * CHUNK_BYTES), leader.now)
    leader.beat(20)
    leader.sender.snapshot_acknowledged("b", leader.progress, 10, CHUNK_BYTES, leader.now)
    leader.progress.round = leader.sender.round  # These heartbeats came before the second chunk.
    leader.beat(20)
    assert leader.offsets() == [0, CHUNK_BYTES]
    leader.progress.round = leader.sender.round
    leader.beat(20)
    assert leader.offsets() == [0, CHUNK_BYTES, CHUNK_BYTES]


def test_the_entries_of_a_probe_are_repeated_only_after_a_later_heartbeat_was_answered() -> None:
    leader = Leader(has=12)
    leader.beat(20)
    assert leader.probes() == 1 and len(leader.sent) == 21
    leader.progress.round = leader.sender.round
    leader.beat(20)
    assert leader.probes() == 2


def test_rejections_of_older_heartbeats_do_not_repeat_the_probe() -> None:
    leader = Leader(has=20)
    leader.beat(5)
    for asked in range(5):
        leader.progress.reset(13, 20, now=leader.sender.round, asked=asked)
        leader.sender.replicate("b", leader.progress, leader.now)
    assert leader.probes() == 1
