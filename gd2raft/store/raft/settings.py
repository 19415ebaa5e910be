"""The knobs of the Raft store, in one place. Times are in seconds, sizes in bytes."""

from __future__ import annotations

import msgspec


class Settings(msgspec.Struct, frozen=True):
    """Defaults suit a local network and a machine that may be busy; tests shorten the times.

    heartbeat_s             leader to voters; at rest this is all the traffic there is
    election_min_s, _max_s  a follower that hears nothing for a random time between these asks for
                            a pre-vote
    leader_wait_s           how long a commit waits for a leader while a quorum is online
    batch_*                 one log entry carries at most so much
    window_*                how much may be on its way to one voter before it has answered
    compact_*               the log is compacted past once to twice either limit, each peer at an
                            entry of its own. With a small state, past `compact_entries_least` and
                            as many entries as the state has items: writing it costs less than
                            applying them again at the next start
    keep_*                  so much stays after a compaction, for followers that lag a little
    learner_keep_*          so much of its log a learner has in memory, for followers that lag a
                            little; up to twice that, since it lets go of many at once
    events_*                what a watch can resume from
    commits_max             commits of this peer in flight
    commit_notice_s         while commits follow each other closely, the other voters learn what is
                            committed with the next entries, or after so long; else at once, and
                            where somebody waits for it
    spare_delay_s           while they follow very closely, voters that no majority needs get
                            their entries so often
    learner_write_s         a learner's log is written after so long, or up to twice that, and not
                            fsynced (its acknowledgement counts for nothing)
    """

    heartbeat_s: float = 0.2
    election_min_s: float = 1.0
    election_max_s: float = 2.0
    leader_wait_s: float = 3.0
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
