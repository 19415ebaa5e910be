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
  follower takes entries only behind one that it has too (raft_core.py, _match).
* Leader completeness: a leader has every committed entry. Votes go only to candidates whose log is
  at least as new, and a leader counts copies of its own term's entries only (election.py;
  raft_core.py, _begin_leading).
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

What is of the paper, and where
-------------------------------
    log.py                   entries, term and vote, configurations       Raft 5.3, figure 2
    election.py              votes, pre-votes, stickiness, check-quorum   Raft 5.2, 5.4.1; thesis 4.2.3, 6.2, 9.6
    raft_core.py             replication, commit rule, reads, who votes   Raft 5.3, 5.4.2; thesis 3.10, 4, 6.4
    progress.py              what each follower has, pipelining           Raft 5.3; thesis 10.2.1
    pysyncobj_kernel.py      roles, and counting of votes and copies        Raft, figure 2
    snapshot.py              the state in place of the log's beginning    Raft 7; thesis 5
    client.py, forwarding.py exactly once: sessions and sequence numbers  Raft 8; thesis 6.3
    read_index.py            linearizable reads from any peer             Raft 8; thesis 6.4
    voter_changes.py         catch up first, then vote                    thesis 4.2.1

What differs from the paper
---------------------------
* *Learners.* Only a few peers vote. All others get committed entries from each other (replication/)
  and keep the same log in the same files, but no majority counts them. Here a learner becomes a
  voter and back as the configuration in its log says (raft_store.py).
* *A kernel.* PySyncObj changes roles and counts votes and copies. Alone it loses acknowledged
  writes: docs/design/consensus.md lists its defects (D1, D2, ...) and what closes each.
* *What is committed* is told with the next entries while there are many, else at once.
* *Spare voters.* Under load only a majority gets each entry at once (raft_core.py, _choose_spares).
* *A failed assertion stops the peer.* It is a bug of ours, or proof that the impossible happened;
  to go on would spread it.
"""
