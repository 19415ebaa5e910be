"""The tuning parameters of the Raft store. Times are in seconds and sizes are in bytes."""

import msgspec


class Settings(msgspec.Struct, frozen=True):
    """The defaults suit a local network and a possibly busy machine. Tests use shorter times.

    heartbeat_s             Interval between the leader's heartbeats, the only traffic when idle.
    election_min_s, _max_s  A follower starts a pre-vote after a random silence in this range.
    leader_wait_s           How long a commit waits for a leader while a quorum is online.
    flush_max_s             A write to the log that takes longer is overdue. Its peer then takes no
                            part in elections, and hands over its leadership if others can commit.
    batch_*                 Limits for one log entry.
    window_*                Limits for the unacknowledged messages to one voter.
    compact_*               The log is compacted at one to two times either limit, and each peer
                            picks a different point. With a small state, the entry limit is
                            `compact_entries_least` plus the number of items, because writing the
                            state costs less than applying the entries again at the next start.
    keep_*                  How much of the log a compaction keeps for slightly lagging followers.
    learner_keep_*          How much of its log a learner keeps in memory for such followers. It
                            may hold twice as much, because it drops entries in bulk.
    events_*                Limits for the history from which a watch can resume.
    commits_max             Maximum number of this peer's commits in flight.
    commit_notice_s         Under load, the commit index is sent with the next entries or after
                            this delay. Otherwise, or if a peer waits for it, it is sent at once.
    spare_delay_s           Under heavy load, the interval at which entries are sent to the voters
                            that the majority does not need.
    learner_write_s         A learner writes its log after one to two times this delay. It does not
                            fsync unless a command waits, because no commit depends on its copy.
    """

    heartbeat_s: float = 0.2
    election_min_s: float = 1.0
    election_max_s: float = 2.0
    leader_wait_s: float = 3.0
    flush_max_s: float = 6.0
    batch_operations_max: int = 512
    batch_bytes_max: int = 256 * 1024
    message_bytes_max: int = 256 * 1024
    window_messages_max: int = 64
    window_bytes_max: int = 4 * 1024 * 1024
    compact_entries: int = 5_000
    compact_entries_least: int = 1_000
    compact_bytes: int = 3 * 1024 * 1024
    keep_entries: int = 1_000
    keep_bytes: int = 1024 * 1024
    learner_keep_entries: int = 500
    learner_keep_bytes: int = 256 * 1024
    events_max: int = 5_000
    events_bytes_max: int = 2 * 1024 * 1024
    commits_max: int = 1024
    commit_notice_s: float = 0.05
    spare_delay_s: float = 0.01
    learner_write_s: float = 5.0
    snapshot_bytes_max: int = 512 * 1024 * 1024

    def times(self, multiplier: int) -> Settings:
        """Return longer timeouts. The heartbeat stays, because other voters may not wait longer."""
        return msgspec.structs.replace(
            self,
            election_min_s=self.election_min_s * multiplier,
            election_max_s=self.election_max_s * multiplier,
            leader_wait_s=self.leader_wait_s * multiplier,
            flush_max_s=self.flush_max_s * multiplier,
        )
