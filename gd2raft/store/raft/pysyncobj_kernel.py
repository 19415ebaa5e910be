"""Wraps PySyncObj 0.3.17 as a kernel for a few rules of Raft's figure 2. No other file imports it.

The kernel changes terms and roles, grants and counts votes, and counts the copies of a leader's
entries. It also truncates and extends the log where raft_core.py has found a difference.
__init__.py names the function that implements each rule.

A `Kernel` is one SyncObj without its own threads, sockets, files, timers or randomness. It works on
our `Log` and takes the time as an argument. It acts only when `receive`, `tick`, `campaign` or
`propose` is called, and it returns the messages that it wants to send. docs/design/consensus.md
lists which of PySyncObj's defects are fixed here and which in raft_core.py.

These parts of PySyncObj are deliberately unused: its sender (progress.py sends instead, with
windows and limits), queue, forwarding, compaction, serializer, membership, journal, transport and
pickles.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import pysyncobj.syncobj
from pysyncobj.transport import Transport
from pysyncobj.version import VERSION

from gd2raft.store.raft.log import KERNEL_PREFIX, Entry, HardState, Log, first_command

module: Any = pysyncobj.syncobj  # The library is untyped. This file types the parts in use.
SyncObj: Any = module.SyncObj
SyncObjConf: Any = module.SyncObjConf
Node: Any = module.Node

assert VERSION == "0.3.17", (
    f"this daemon needs pysyncobj 0.3.17 (it relies on its private names), found {VERSION}"
)

FOLLOWER, CANDIDATE, LEADER = 0, 1, 2

NEVER = 1e15
"""A timeout in seconds that never expires. The Raft core handles pre-vote and check-quorum."""

_COUNTERWEIGHT = "\0"
"""A voter that never answers. The kernel always counts its own vote and its own copy of an entry.

On a peer that is not a voter, this cancels them out: 1 + k of n + 2 is a majority exactly if k of n
is one.
"""

_MINE = "_SyncObj__"
"""Prefix of the private names below, which are used because 0.3.17 offers no alternative:

    raftElectionDeadline              to start an election when the pre-vote has succeeded
    raftLastApplied                   it must start at our applied index; 1 is hard-coded
    raftState, raftLeader, setState   to step down in the same term, when the disk is full or a
                                      majority is offline
    raftCommitIndex                   to skip past an installed log snapshot
    otherNodes, raftNextIndex,        to follow the configuration of our own log (D12, D13)
    raftMatchIndex, lastResponseTime
    raftCurrentTerm, raftCommitIndex, to read them after each call, because the public properties
    raftLeader                        cost more than the call itself
"""

_Peer: Any = type(
    "_Peer", (str, Node), {"__init__": lambda self, _id: None, "id": property(str.__str__)}
)
"""A Node that is also its id string.

The kernel constantly looks nodes up in tables. A Node is hashed and compared in Python, but a
string is hashed and compared in C.
"""


_clock = [0.0]
"""The time that every kernel in this process sees. It is set before each call into a kernel."""


def _no_journal(_name: object) -> Any:
    raise AssertionError("internal error: a SyncObj was created outside of the Kernel class")


# The module uses global functions to read the time and to create its journal. It has no hook for
# either.
module.monotonicTime = partial(_clock.__getitem__, 0)  # It is called a dozen times per tick.
module.createJournal = _no_journal


class _Journal:
    """Presents our `Log` as the kernel's journal. Positions are relative to the log's base."""

    def __init__(
        self, log: Log, commit_index: int, first_command: Callable[[], bytes | None]
    ) -> None:
        self._first_command = first_command
        self._log = log
        self._commit_index = commit_index

    def add(self, command: bytes, index: int, term: int) -> None:
        assert command[:1] == KERNEL_PREFIX, (
            "internal error: a log entry has a type that is reserved for the pysyncobj library"
        )
        if term != self._log.last_term:
            command = self._first_command() or command
        self._log.append(Entry(command, index, term))

    def deleteEntriesFrom(self, position: int) -> None:
        self._log.truncate(self._log.base_index + position)

    def __getitem__(self, item: int | slice) -> Any:
        return self._log.entries[item]

    def __len__(self) -> int:
        return len(self._log.entries)

    def setCurrentTerm(self, term: int, vote: str | None) -> None:
        self._log.set_hard(HardState(term, vote or ""))

    def getCurrentTerm(self) -> int:
        return self._log.hard.term

    def getVotedForNodeId(self) -> str | None:
        return self._log.hard.vote or None

    def getRaftCommitIndex(self) -> int:
        return self._commit_index

    def setRaftCommitIndex(self, index: int) -> None:
        """Do nothing, because the commit index is volatile state (Raft, figure 2).

        It follows from the log and the other voters.
        """

    def onOneSecondTimer(self) -> None: ...

    def _destroy(self) -> None: ...


class _Transport(Transport):
    """Collects the messages that the kernel sends."""

    def __init__(self) -> None:
        super().__init__(None, None, [])  # type: ignore[no-untyped-call]
        self.sent: list[tuple[str, dict[str, Any]]] = []

    def send(self, node: Any, message: dict[str, Any]) -> bool:
        self.sent.append((node.id, message))
        return True

    def deliver(self, peer: str, message: dict[str, Any]) -> None:
        self._onMessageReceived(_Peer(peer), message)  # type: ignore[no-untyped-call]

    def pretend_connection(self) -> None:
        """Report a connection to a dummy node that is not a voter.

        The kernel campaigns only while it has a connection, and sends entries only to connected
        nodes.
        """
        self._onNodeConnected(_Peer(""))  # type: ignore[no-untyped-call]


class _NoPoller:
    def poll(self, _timeout: float) -> None: ...


class Kernel:
    """One SyncObj that is driven by method calls. `now` is a monotonic time in seconds.

    `state`, `leads`, `term`, `leader` and `stirred` are plain attributes because they are read
    constantly. `stirred` is true if a tick has work to do. `commit_index` is the kernel's view,
    which counts this peer's entries even before they are on its disk.
    """

    def __init__(
        self, peer: str, log: Log, commit_index: int, now: float, new_mark: Callable[[], int]
    ) -> None:
        def marked() -> bytes | None:
            """Replace the empty entry with which the kernel starts its own term."""
            return first_command(new_mark()) if self.leads else None

        self.peer = peer
        self.term = log.hard.term
        self.leader = ""
        self.commit_index = commit_index
        self.stirred = True  # An event occurred that a tick may have to process.
        self._others = 0  # The number of voters other than this peer.
        self._transport = _Transport()
        self.state = FOLLOWER
        self.leads = False
        _clock[0] = now
        module.createJournal = lambda _name: _Journal(log, commit_index, marked)
        try:
            self._raft = SyncObj(
                _Peer(peer), [], conf=self._configuration(), transport=self._transport
            )
        finally:
            module.createJournal = _no_journal
        self._raft._poller = _NoPoller()
        self._transport.pretend_connection()
        self._set("raftLastApplied", commit_index)
        self._look()

    def _configuration(self) -> Any:
        return SyncObjConf(
            autoTick=False,
            commandsWaitLeader=False,  # D21: nothing stays queued
            dynamicMembershipChange=False,  # D12, D13, D18: raft_core.py handles membership
            raftMinTimeout=NEVER,
            raftMaxTimeout=2 * NEVER,
            connectionTimeout=3 * NEVER,
            leaderFallbackTimeout=NEVER,
            logCompactionMinEntries=2**62,  # D4, D5, D6: it never compacts
            logCompactionMinTime=NEVER,
            appendEntriesUseBatch=True,  # otherwise it opens a pipe
            onStateChanged=self._state_changed,
        )

    def _state_changed(self, _old: int, new: int) -> None:
        self.state = new
        self.leads = new == LEADER

    def _get(self, name: str) -> Any:
        return getattr(self._raft, _MINE + name)

    def _set(self, name: str, value: object) -> None:
        setattr(self._raft, _MINE + name, value)

    def _look(self) -> None:
        """Copy the kernel's term, commit index and leader after a call into it."""
        raft = self._raft
        self.term = raft._SyncObj__raftCurrentTerm
        self.commit_index = raft._SyncObj__raftCommitIndex
        leader = raft._SyncObj__raftLeader
        self.leader = "" if leader is None else leader.id

    # Input to the kernel

    def receive(
        self, peer: str, message: dict[str, Any], now: float
    ) -> list[tuple[str, dict[str, Any]]]:
        _clock[0] = now
        self._transport.deliver(peer, message)
        return self._take()

    def append(
        self,
        peer: str,
        term: int,
        prev: tuple[int, int] | None,
        entries: list[Entry],
        commit: int,
        now: float,
    ) -> list[tuple[str, dict[str, Any]]]:
        """Truncate the log after `prev` (index, term) and append `entries` (append_entries).

        The kernel truncates even if there is no conflict, so `entries` must begin with the first
        entry that this peer lacks (rules A3 and A4). Without `prev`, the call is a heartbeat and
        leaves the log alone.
        """
        message: dict[str, Any] = {
            "type": "append_entries",
            "term": term,
            "commit_index": commit,
            "entries": entries,
        }
        if prev is not None:
            message["prevLogIdx"], message["prevLogTerm"] = prev
        return self.receive(peer, message, now)

    def acknowledge(self, peer: str, match: int, now: float) -> None:
        """Record that another voter has the leader's entries up to `match`.

        A tick counts the acknowledgements once a majority is past the commit index.
        """
        stirred = self.stirred
        self.receive(
            peer,
            {"type": "next_node_idx", "next_node_idx": match + 1, "reset": False, "success": True},
            now,
        )
        have = sum([index > self.commit_index for index in self._get("raftMatchIndex").values()])
        self.stirred = stirred or 2 * have >= self._others  # With this peer, that is a majority.

    def tick(self, now: float) -> list[tuple[str, dict[str, Any]]]:
        """Let the kernel campaign or count acknowledgements (SyncObj._onTick).

        A leader commits up to the highest entry of its own term that a majority has (rule L5). The
        kernel has no time-based work, so the tick is skipped if no event has occurred.
        """
        if not self.stirred:
            return []
        state, _clock[0] = self.state, now
        self._raft._SyncObj__raftLastApplied = self.commit_index  # The kernel must not apply.
        self._raft.doTick(0)
        sent = self._take()
        self.stirred = self.state != state  # A new leader has its first entry to commit.
        return sent

    def campaign(self, now: float) -> list[tuple[str, dict[str, Any]]]:
        """Start an election immediately."""
        self._set("raftElectionDeadline", now - 1)
        self.stirred = True
        return self.tick(now)

    def observe_term(self, term: int, now: float) -> None:
        """Make the kernel adopt a higher term, by sending it a vote request that cannot win."""
        self.receive(
            "",
            {"type": "request_vote", "term": term, "last_log_index": -1, "last_log_term": -1},
            now,
        )

    def step_down(self) -> None:
        """Stop leading (or campaigning) in this term."""
        self._get("setState")(FOLLOWER)
        self._set("raftLeader", None)
        self._look()
        self.stirred = True

    def propose(self, command: bytes, now: float) -> None:
        """Append an entry. Call this only on the leader."""
        assert self.state == LEADER, (
            "internal error: a change was proposed on a peer that is not the leader"
        )
        _clock[0] = now
        self._raft._applyCommand(command, None)
        self._raft._checkCommandsToApply()
        # Unless this is the only voter, there is nothing to count until another one has the entry.
        self.stirred = self.stirred or not self._others

    def set_voters(self, voters: Sequence[str], now: float) -> None:
        """Set the voters, which need not include this peer."""
        nodes = [_Peer(peer) for peer in sorted(voters) if peer != self.peer]
        if self.peer not in voters:
            nodes.append(_Peer(_COUNTERWEIGHT))
        self._others = len(nodes)
        match, heard = self._get("raftMatchIndex"), self._get("lastResponseTime")
        following = self._get("raftNextIndex")
        self._set("otherNodes", set(nodes))
        for gone in [node for node in match if node not in nodes]:
            for table in (match, heard, following):
                table.pop(gone, None)
        for node in nodes:
            match.setdefault(node, 0)
            following.setdefault(node, 0)
            heard.setdefault(node, now)
        self.stirred = True

    def skip_to(self, index: int) -> None:
        """Mark the entries up to `index`, which a snapshot covers, as committed and applied."""
        self._set("raftCommitIndex", max(self.commit_index, index))
        self._set("raftLastApplied", max(int(self._raft.raftLastApplied), index))
        self._look()
        self.stirred = True

    def match_index(self, peer: str) -> int:
        return int(self._get("raftMatchIndex").get(peer, 0))

    def forget_match(self, peer: str, index: int) -> None:
        """Lower a voter's match index to `index` after it has lost acknowledged entries."""
        match = self._get("raftMatchIndex")
        if peer in match:
            match[peer] = min(match[peer], index)

    def _take(self) -> list[tuple[str, dict[str, Any]]]:
        """Return the messages that the kernel sent while it handled an event."""
        self._look()
        self.stirred = self.state != FOLLOWER  # A follower has nothing to count.
        if not self._transport.sent:
            return []
        sent, self._transport.sent = self._transport.sent, []
        # The kernel iterates over a set, so sort to make the order deterministic.
        real = [item for item in sent if item[0] != _COUNTERWEIGHT]
        return sorted(real, key=lambda item: item[0])
