"""The Raft implementation of `Store`.

Raft keeps one ordered log of changes that is identical on all peers of a pool, even when peers are
killed or partitioned.

Read this overview first, then the files in the order below. Section numbers refer to "In Search of
an Understandable Consensus Algorithm (Extended Version)" by Ongaro and Ousterhout ("Raft") and to
Ongaro's thesis "Consensus: Bridging Theory and Practice" ("thesis").

The model
---------
Time is divided into *terms*. A term has at most one *leader*, and the other voters are its
*followers*. A change to the state is an *entry* in the log, identified by its index and the term in
which a leader wrote it. The leader appends the entry and sends it to the other voters. Once a
majority has it on disk, the entry is *committed*: it keeps its index forever, and each peer
*applies* it to its state machine. A voter that receives nothing from a leader for a while becomes a
*candidate* and requests votes in a new term.

These properties always hold (Raft, figure 3). Each item says how this package ensures it.

* Election safety: a term has at most one leader. A voter votes once per term, and it writes the
  term and the vote to disk before it sends the reply (instructions.py, Outbox).
* Leader append-only: a leader changes its own log only by appending to it (log.py).
* Log matching: if two logs have an entry with the same index and term, they are identical up to
  that entry. A follower accepts entries only if it has the preceding one (A2 to A4 below).
* Leader completeness: a leader has every committed entry. A voter votes only for a candidate whose
  log is at least as new as its own (V3), and a leader counts copies only of the entries of its own
  term (L5).
* State machine safety: no two peers apply different entries at the same index. A voter applies only
  entries that are committed and on its own disk (raft_core.py, _settle).

From the network to the state
-----------------------------
    voters' messages -> voter.py -> RaftCore -> Log -> storage.py, wal.py -> disk
                           ^           |                     |
                           +-- Outbox -+     commit index ---+--> state_machine.py -> Store

`RaftCore` does no I/O. It receives events together with the current time, and it produces messages
and a commit index, much like `Ready` in etcd's Raft library. `voter.py` wraps it, runs the timers,
and holds each message back until the data that the message promises is on disk. The whole package
can therefore also run on a simulated clock, network and disk (`./dev bench sim`).

Figure 2, rule by rule
----------------------
`SyncObj` is PySyncObj's class (pysyncobj/syncobj.py, 0.3.17). Only `Kernel` calls it. `on TYPE`
means the branch of its `__onMessageReceived` for that message type. "a -> b" means that a passes
the work to b.

        rule                                    implemented by
    State
    S1  term, vote and log are on the disk      Outbox.send_when_durable, RaftCore._reply_append;
        before an answer relies on them         Voter._let_out holds the answer back
    S2  commit index and applied index are in   RaftCore.commit_index; state_machine.py
        memory
    S3  a new leader resets, for each voter,    RaftCore._begin_leading (Progress: for sending);
        what to send next and what it has       SyncObj.__onBecomeLeader (for counting)
    On a vote request (messages.Vote)
    V1  refuse an older term                    Election.on_vote (answers Stale)
    V2  one vote a term                         SyncObj on request_vote; Log.set_hard asserts it
    V3  only for a log at least as new: by the  SyncObj on request_vote; for a pre-vote
        last entry's term, then by its index    Log.is_up_to_date
    On new entries (messages.Append)
    A1  refuse an older term                    RaftCore._on_append (answers Stale)
    A2  refuse unless we have the entry before  RaftCore._match; SyncObj on append_entries checks
        them, with the same term                it again
    A3  cut the log at the first entry whose    RaftCore._match drops what we have already ->
        term differs, and nowhere else          SyncObj on append_entries cuts behind the last equal
                                                entry (__deleteEntriesFrom) -> Log.truncate
    A4  append what we lack                     RaftCore._take_entries -> SyncObj on append_entries
                                                -> Log.append
    A5  adopt the leader's commit index, up to  RaftCore._match limits it -> SyncObj on
        the last entry that was compared        append_entries raises its own
    Every voter
    E1  apply committed entries in order        RaftCore._settle sets the limit;
                                                LocalLog.apply_until
    E2  at a higher term: adopt it, follow      SyncObj on request_vote, on append_entries; for
                                                replies Election.observe_term -> on request_vote
    Follower
    F1  answer leaders and candidates           RaftCore.receive
    F2  campaign after a timeout without a      RaftCore.tick -> Election.ask_for_pre_votes ->
        leader's message or a granted vote      campaign; Election.postpone restarts the timeout
    Candidate
    C1  next term, own vote, ask the others     Election.campaign -> SyncObj._onTick
    C2  lead with the votes of a majority       Election.on_vote_reply (each voter once) -> SyncObj
                                                on response_vote -> __onBecomeLeader
    C3  follow a leader that makes contact      RaftCore._hear_leader -> SyncObj on append_entries
    C4  try again after a timeout               as F2
    Leader
    L1  heartbeats, at once and while idle      RaftCore._begin_leading, _tick_leader
    L2  append a client's command, answer when  Proposer.pump -> RaftCore.propose ->
        it is applied                           SyncObj._checkCommandsToApply; Proposer.applied
    L3  send each voter what it lacks, note     Sender.replicate; RaftCore._on_append_reply ->
        what it acknowledges                    Progress.acknowledged, SyncObj on next_node_idx
    L4  after a refusal, send from further back RaftCore._on_append_reply -> Progress.reset; the
                                                follower suggests the index (first_suspect)
    L5  commit the highest entry that is of its SyncObj._onTick; RaftCore._settle limits it to what
        own term and that a majority has        is on our own disk

The files
---------
The protocol, without I/O:

    log.py                entries, term and vote, configurations        Raft 5.3, figure 2
    messages.py           messages between voters, and their encoding   Raft, figures 2 and 13
    pysyncobj_kernel.py   Kernel: SyncObj's part of the table above     Raft, figure 2
    election.py           pre-votes, votes, stickiness, check-quorum    Raft 5.2;
                                                                        thesis 4.2.3, 6.2, 9.6
    raft_core.py          replication, commit, reads, voter changes     Raft 5.3, 5.4.2;
                                                                        thesis 3.10, 4, 6.4
    stalls.py             no election after a stall that voters share
    progress.py           each follower's progress; Sender, pipelining  Raft 5.3; thesis 10.2.1
    log_matching.py       where a follower's log differs                Raft 5.3
    timelines.py          random marks that identify a history
    history.py            compares two peers' histories after a restore
    instructions.py       Outbox and the core's other output

The shell that performs the I/O:

    voter.py              timers; holds messages until data is on disk
    local_log.py          a peer's log: applying, compacting, feeding   Raft 7
    state_machine.py      the state and the applied index
    voter_changes.py      lets a peer catch up before it votes          thesis 4.2.1
    mirror.py             a pool of two answers when both have an entry
    raft_store.py         RaftStore: the store of a voter or learner
    voting_mode.py        starts and stops the Raft core as the peer becomes a voter or a learner

From a client to the log:

    routing.py            sends each commit and read to whoever leads
    client.py             exactly once: sessions and sequence numbers   Raft 8; thesis 6.3
    forwarding.py         commits and reads forwarded to the leader     thesis 6.2
    forward_batches.py    many forwarded commits in one request
    proposer.py           the leader's queue and its waiting callers
    batch.py              many operations in one entry
    read_index.py         linearizable reads from any peer              Raft 8; thesis 6.4

On disk:

    storage.py            writes the log and log snapshots in order
    writer.py             the thread that keeps writes off the loop
    pace.py               notices a disk that is slow or hangs
    wal.py                the log's file format (docs/design/wal.md)
    snapshot.py           log snapshots, which replace old entries      Raft 7; thesis 5
    commit_index_file.py  saves the commit index for the next start
    opening.py            restores the log and the state at the start
    adoption.py           replaces the log with another peer's state
    offline_log.py        opens a log without a daemon, for recovery

A RaftStore's dependencies are defined in disk.py, clock.py, callbacks.py and settings.py. Its
exceptions are defined in errors.py.

What differs from the paper
---------------------------
* *Learners.* Only a few peers vote. The others receive committed entries from each other
  (log_shipping/) and keep the same log in the same files, but they are not part of any majority. A
  peer switches between learner and voter according to the configuration in its log (voting_mode.py).
* *A kernel.* PySyncObj on its own loses acknowledged writes. docs/design/consensus.md lists its
  defects (D1, D2, ...) and the fix for each.
* *A voter denies a vote by not replying.* This also applies to a candidate that asks a second time
  in the same term.
* *The commit index* is sent with the next entries under load, and immediately otherwise.
* *Spare voters.* Under load, only a majority receives each entry immediately (raft_core.py,
  _choose_spares).
* *A failed assertion stops the peer.* It indicates a bug or a broken assumption, and continuing
  would spread the damage.
"""
