"""Tracks each follower's progress and decides what the leader sends next. It does no I/O.

A follower is in one of three states, as in the literature on pipelined Raft:

* PROBE: its log is unknown, so the leader sends one message at a time.
* REPLICATE: the leader pipelines messages within a window.
* SNAPSHOT: it needs entries that were compacted, so the leader sends a log snapshot.

See Raft 5.3 (nextIndex and matchIndex) and thesis 10.2 (batching and pipelining).
"""

from collections import deque
from collections.abc import Callable
from enum import Enum

from gd2raft.store.raft.log import Log
from gd2raft.store.raft.messages import Append, Message, SnapshotChunk
from gd2raft.store.raft.settings import Settings

CHUNK_BYTES = 256 * 1024


class State(Enum):
    PROBE = 1
    REPLICATE = 2
    SNAPSHOT = 3


class Progress:
    """The leader's knowledge of one other peer. Invariant: match < next."""

    def __init__(self, last_index: int, now: float) -> None:
        self.match = 0
        self.next = last_index + 1
        self.state = State.PROBE
        self.probing = False  # A probe is in flight.
        self.probed_in = 0  # The round in which that probe was sent.
        self.round = 0  # The latest round that the peer has answered.
        self.commit_sent = 0  # The commit index that was last sent to the peer.
        self.heard = now
        self.had = 0  # The value of `match` when the last heartbeat was due.
        # (last index, bytes) of each message in flight.
        self.flying: deque[tuple[int, int]] = deque()
        self.flying_bytes = 0
        self.snapshot: Transfer | None = None
        self.leaving_since: float | None = None  # Set until a removed voter has been notified.
        # The round in which the peer rejected entries that it had acknowledged. See reset().
        self.doubted: int | None = None

    def acknowledged(self, match: int) -> bool:
        """Record that the peer has every entry up to `match`, and return whether that is new."""
        while self.flying and self.flying[0][0] <= match:
            self.flying_bytes -= self.flying.popleft()[1]
        if news := match > self.match:
            self.match = match
        if self.next <= match:
            self.next = match + 1
        if self.state is State.PROBE or (self.state is State.SNAPSHOT and news):
            self.state = State.REPLICATE
            self.snapshot = None
        self.probing = False
        self.doubted = None
        return news

    def reset(self, following: int, last_index: int, *, now: int, asked: int) -> bool:
        """Rewind to `following`, and return whether the peer has lost acknowledged entries.

        A request for acknowledged entries is not proof of a loss. It may be a delayed reply, or it
        may name the start of a term from which the peer has more entries. The leader therefore
        first probes at the acknowledged index. If the peer also rejects a message from a later
        round, the loss is certain. `asked` is the round of the rejected message, and `now` is the
        leader's current round.
        """
        denied = following <= self.match
        lost = denied and self.doubted is not None and asked > self.doubted
        if lost:
            self.match = following - 1
            self.doubted = None
        elif denied:
            if self.doubted is not None:
                return False
            following, self.doubted = self.match + 1, now
        else:
            self.doubted = None
        following = min(following, last_index + 1)
        if self.probing and following == self.next and asked < self.probed_in:
            return lost  # The peer has rejected an older message. The probe is still on its way.
        self.next = following
        if self.state is not State.SNAPSHOT:
            self.state = State.PROBE
            self.probing = False
        self.flying.clear()
        self.flying_bytes = 0
        return lost

    def has_answered(self) -> bool:
        """Return whether the peer acknowledged entries since the last call and none are in flight.

        A heartbeat is then unnecessary.
        """
        had, self.had = self.had, self.match
        return self.match > had and not self.flying

    def check(self) -> None:
        assert self.match < self.next, (
            "internal error: the next Raft log entry to send was already acknowledged"
        )


class Transfer:
    """A log snapshot that the leader is sending. `data` is None while it is being read."""

    def __init__(self) -> None:
        self.index = self.last_term = 0
        self.data: bytes | None = None
        self.acknowledged = 0
        self.sent_at = 0.0
        self.sent_in = 0  # The round in which the current chunk was sent.


class Incoming:
    """The part of a log snapshot that a follower has received so far."""

    def __init__(self, chunk: SnapshotChunk, leader: str) -> None:
        self.key = (leader, chunk.term, chunk.index, chunk.last_term, chunk.total)
        self.data = bytearray()


class Sender:
    """Sends entries, heartbeats and log snapshots for a leader.

    `send(peer, message)` queues a message. `want_snapshot(peer)` asks the shell to read the log
    snapshot and call snapshot_ready().
    """

    def __init__(
        self,
        log: Log,
        settings: Settings,
        send: Callable[[str, Message], None],
        want_snapshot: Callable[[str], None],
    ) -> None:
        self._log = log
        self._settings = settings
        self._send = send
        self._want_snapshot = want_snapshot
        self.term = 0
        self.commit = 0
        self.round = 0
        self.quorum = True
        # The last message is cached, because other peers usually need the same entries.
        self._made: tuple[tuple[int, ...], Append] | None = None

    def replicate(self, peer: str, progress: Progress, now: float) -> None:
        """Send the entries that the peer lacks, as far as its window allows."""
        if progress.state is State.SNAPSHOT:
            return
        log, settings = self._log, self._settings
        if progress.next <= log.base_index:
            self._begin_snapshot(peer, progress)
            return
        # Entries are sent before they are on the leader's own disk, except for a configuration. A
        # leader that crashed would restart without that configuration and wait for the vote of a
        # peer that considers itself removed.
        last = log.last_index if log.config.index <= log.durable_index else log.config.index - 1
        if progress.state is State.PROBE:
            if not progress.probing:
                progress.probing = True
                progress.probed_in = self.round
                self._append(peer, progress, last, advance=False)
            return
        while (
            progress.next <= last
            and len(progress.flying) < settings.window_messages_max
            and progress.flying_bytes < settings.window_bytes_max
        ):
            self._append(peer, progress, last, advance=True)

    def _append(self, peer: str, progress: Progress, last: int, *, advance: bool) -> None:
        progress.commit_sent = self.commit
        message = self._message(progress.next - 1, last)
        self._send(peer, message)
        if advance and message.entries:
            size = sum([len(command) for command, _, _ in message.entries])
            end = message.entries[-1][1]
            progress.next = end + 1
            progress.flying.append((end, size))
            progress.flying_bytes += size

    def _message(self, prev: int, last: int) -> Append:
        """Build a message with as many of the entries after `prev`, up to `last`, as fit.

        The next peer that needs the same entries gets the same object, so it is encoded only once.
        """
        key = (self.term, prev, last, self.commit, self.round, self.quorum)
        if self._made is None or self._made[0] != key:
            prev_term = self._log.term_at(prev)
            assert prev_term is not None, f"internal error: entry {prev} is not in the Raft log"
            entries = (
                tuple(self._log.after(prev, self._settings.message_bytes_max, last))
                if last > prev
                else ()
            )
            self._made = (
                key,
                Append(
                    self.term,
                    prev,
                    prev_term,
                    entries,
                    self.commit,
                    self.round,
                    self.quorum,
                    self._log.mark_at(prev),
                ),
            )
        return self._made[1]

    def heartbeat(self, peer: str, progress: Progress, now: float) -> None:
        """Send the peer the current round and commit index, and detect lost messages.

        A connection delivers in order, so a message is lost only if the peer has answered a later
        round. A copy that is sent on a timer would only delay the original on a slow link.
        """
        has_previous_entry = progress.next > self._log.base_index
        awaits_probe = progress.probing and progress.round <= progress.probed_in
        if progress.state is State.PROBE and not (awaits_probe and has_previous_entry):
            progress.probing = False
            self.replicate(peer, progress, now)
        elif progress.state is not State.SNAPSHOT and has_previous_entry:
            progress.commit_sent = self.commit
            self._send(peer, self._message(progress.next - 1, 0))
        else:
            self._send(peer, Append(self.term, 0, 0, (), 0, self.round, self.quorum))
            self._repeat_chunk(peer, progress, now)

    # Log snapshots

    def _begin_snapshot(self, peer: str, progress: Progress) -> None:
        progress.state, progress.snapshot = State.SNAPSHOT, Transfer()
        progress.flying.clear()
        progress.flying_bytes = 0
        self._want_snapshot(peer)

    def snapshot_ready(
        self, peer: str, progress: Progress, index: int, last_term: int, data: bytes, now: float
    ) -> None:
        if progress.snapshot is None or progress.snapshot.data is not None:
            return
        progress.snapshot.index, progress.snapshot.last_term, progress.snapshot.data = (
            index,
            last_term,
            data,
        )
        self._send_chunk(peer, progress.snapshot, now)

    def snapshot_acknowledged(
        self, peer: str, progress: Progress, index: int, offset: int, now: float
    ) -> None:
        transfer = progress.snapshot
        if (
            transfer is None
            or transfer.data is None
            or transfer.index != index
            or offset > len(transfer.data)
        ):
            return
        if offset != transfer.acknowledged:
            transfer.acknowledged = offset
            self._send_chunk(peer, transfer, now)

    def _send_chunk(self, peer: str, transfer: Transfer, now: float) -> None:
        assert transfer.data is not None
        offset = min(transfer.acknowledged, max(0, len(transfer.data) - 1))
        data = transfer.data[offset : offset + CHUNK_BYTES]
        transfer.sent_at = now
        transfer.sent_in = self.round
        chunk = SnapshotChunk(
            self.term,
            transfer.index,
            transfer.last_term,
            offset,
            len(transfer.data),
            data,
            self.round,
        )
        self._send(peer, chunk)

    def _repeat_chunk(self, peer: str, progress: Progress, now: float) -> None:
        transfer = progress.snapshot
        if (
            transfer is not None
            and transfer.data is not None
            and progress.round > transfer.sent_in
            and now - transfer.sent_at > 2 * self._settings.heartbeat_s
        ):
            self._send_chunk(peer, transfer, now)
