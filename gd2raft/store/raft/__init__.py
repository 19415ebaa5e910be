"""Raft behind `Store`: one ordered log of changes, the same on all peers of a pool, whatever is killed
or cut off.

Read this first, then the files in the order below. Sections are those of "In Search of an
Understandable Consensus Algorithm (Extended Version)" (Ongaro and Ousterhout: "Raft") and of
Ongaro's thesis "Consensus: Bridging Theory and Practice" ("thesis").

The model
---------
Time is divided into *terms*. A term has at most one *leader*; the other voters are its *followers*.
A change of the state is an *entry* of the log, named by its index and the term in which a leader
wrote it. The leader appends it and sends it to the others; once a majority has it on their disks it
is *committed*: it stays at its index for ever, and each peer *applies* it to its state machine.
Whoever hears no leader for a while becomes a *candidate* and asks for votes in a new term.

What holds at any time (Raft, figure 3), and what makes it hold here:

* Election safety: a term has one leader at most. A voter votes once a term, for which term and vote
  are on its disk before the answer leaves (instructions.py, Outbox).
* Leader append-only: a leader never changes its own log but at the end (log.py).
* Log matching: two logs that have an entry of the same index and term are equal up to there. A
  follower takes entries only behind one that it has too (A2 to A4 below).
* Leader completeness: a leader has every committed entry. Votes go only to candidates whose log is
  at least as new (V3), and a leader counts copies of its own term's entries only (L5).
* State machine safety: no two peers apply different entries at one index. A voter applies only what
  is committed and on its own disk (raft_core.py, _settle).

From the network to the state
-----------------------------
    voters' messages -> voter.py -> RaftCore -> Log -> storage.py, wal.py -> disk
                           ^           |                     |
                           +-- Outbox -+     commit index ---+--> state_machine.py -> Store

`RaftCore` is pure: it is told of events with the time, and leaves messages and a commit index
behind, as etcd's raft does with its `Ready`. `voter.py` around it has the timers, and holds each
message back until the disk has what the message promises. So all of it runs on a simulated clock,
network and disk, too (`./dev bench sim`).

Figure 2, rule by rule
----------------------
`SyncObj` is PySyncObj's class (pysyncobj/syncobj.py, 0.3.17), called only by `Kernel`. `on TYPE` is
the branch for that type of message in its `__onMessageReceived`. "a -> b": a hands the work to b.

        rule                                    who does it
    State
    S1  term, vote and log are on the disk      Outbox.send_when_durable, send_when_term_is_durable;
        before an answer relies on them         Voter._let_out holds the answer back
    S2  commit index and applied index are in   RaftCore.commit_index; state_machine.py
        memory
    S3  a new leader resets, for each voter,    RaftCore._begin_leading (Progress: for sending);
        what to send next and what it has       SyncObj.__onBecomeLeader (for counting)
    Asked for a vote (messages.Vote)
    V1  refuse an older term                    Election.on_vote (answers Stale)
    V2  one vote a term                         SyncObj on request_vote; Log.set_hard asserts it
    V3  only for a log at least as new: by the  SyncObj on request_vote; for a pre-vote
        last entry's term, then by its index    Log.is_up_to_date
    Sent entries (messages.Append)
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
    E1  apply what is committed, in order       RaftCore._settle says how far; LocalLog.apply_until
    E2  at a higher term: adopt it, follow      SyncObj on request_vote, on append_entries; for
                                                replies Election.observe_term -> on request_vote
    Follower
    F1  answer leaders and candidates           RaftCore.receive
    F2  campaign after a time-out with no       RaftCore.tick -> Election.ask_for_pre_votes ->
        leader heard and no vote given          campaign; Election.postpone restarts the time-out
    Candidate
    C1  next term, own vote, ask the others     Election.campaign -> SyncObj._onTick
    C2  lead with the votes of a majority       Election.on_vote_reply (each voter once) -> SyncObj
                                                on response_vote -> __onBecomeLeader
    C3  follow a leader that is heard           RaftCore._hear_leader -> SyncObj on append_entries
    C4  try again after a time-out              as F2
    Leader
    L1  heartbeats, at once and while idle      RaftCore._begin_leading, _tick_leader
    L2  append a client's command, answer when  Proposer.pump -> RaftCore.propose ->
        it is applied                           SyncObj._checkCommandsToApply; Proposer.applied
    L3  send each voter what it lacks, note     Sender.replicate; RaftCore._on_append_reply ->
        what it acknowledges                    Progress.acknowledged, SyncObj on next_node_idx
    L4  after a refusal, send from further back RaftCore._on_append_reply -> Progress.reset; the
                                                follower says from where (_first_suspect)
    L5  commit the highest entry that is of its SyncObj._onTick; RaftCore._settle limits it to what
        own term and that a majority has        is on our own disk

The files
---------
The protocol, without I/O:

    log.py                entries, term and vote, configurations        Raft 5.3, figure 2
    messages.py           what voters say to each other, and its bytes  Raft, figures 2 and 13
    pysyncobj_kernel.py   Kernel: SyncObj's part of the table above     Raft, figure 2
    election.py           pre-votes, votes, stickiness, check-quorum    Raft 5.2; thesis 4.2.3, 6.2, 9.6
    raft_core.py          replication, commit, reads, who votes         Raft 5.3, 5.4.2; thesis 3.10, 4, 6.4
    progress.py           what each follower has; Sender, pipelining    Raft 5.3; thesis 10.2.1
    instructions.py       Outbox, and what else the core wants done

The shell around it:

    voter.py              timers; holds messages back for the disk
    local_log.py          a peer's log: applying, compacting, feeding   Raft 7
    state_machine.py      the state, and how far it is applied
    voter_changes.py      catch up first, then vote                     thesis 4.2.1
    raft_store.py         RaftStore: all of it, as voter or learner

From a client to the log:

    client.py             exactly once: sessions and sequence numbers   Raft 8; thesis 6.3
    forwarding.py         commits and reads sent on to the leader       thesis 6.2
    forward_batches.py    many forwarded commits in one request
    proposer.py           the leader's queue; who waits for which entry
    batch.py              many operations in one entry
    read_index.py         linearizable reads from any peer              Raft 8; thesis 6.4

On the disk:

    storage.py            writes log and log snapshot, in order
    wal.py                the log's file (docs/design/wal.md)
    snapshot.py           the state in place of the log's beginning     Raft 7; thesis 5
    commit_index_file.py  how far the log was committed, for the next start
    offline_log.py        a log folder without a daemon, for recovery

What a RaftStore is handed and raises: disk.py, clock.py, callbacks.py, settings.py, errors.py.

What differs from the paper
---------------------------
* *Learners.* Only a few peers vote. All others get committed entries from each other (replication/)
  and keep the same log in the same files, but no majority counts them. Here a learner becomes a
  voter and back as the configuration in its log says (raft_store.py).
* *A kernel.* PySyncObj alone loses acknowledged writes: docs/design/consensus.md lists its defects
  (D1, D2, ...) and what closes each.
* *A vote is denied by silence*, also to a candidate that asks a second time in the same term.
* *What is committed* is told with the next entries while there are many, else at once.
* *Spare voters.* Under load only a majority gets each entry at once (raft_core.py, _choose_spares).
* *A failed assertion stops the peer.* It is a bug of ours, or proof that the impossible happened;
  to go on would spread it.
"""
