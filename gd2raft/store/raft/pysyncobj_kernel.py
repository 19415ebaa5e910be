"""PySyncObj 0.3.17, reduced to a few rules of Raft's figure 2. The only file that knows it.

It changes terms and roles, grants and counts votes, cuts and extends the log where raft_core.py has
found it to differ, and counts a leader's copies. __init__.py names its function for each rule.

One `Kernel` is one SyncObj without threads, sockets, files, timers or randomness of its own: it
works on our `Log`, takes the time from its argument, and does something only when told: `receive`,
`tick`, `campaign`, `propose`. What it wants to send is returned. docs/design/consensus.md says
which of its defects are closed here and which in raft_core.py.

Not used of it, on purpose: its sender (progress.py sends instead, with windows and limits), its
queue and forwarding, its compaction and serializer, its membership, its journal, its transport, its
pickles.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import Any

import pysyncobj.syncobj
from pysyncobj.transport import Transport
from pysyncobj.version import VERSION

from gd2raft.store.raft.log import KERNEL_PREFIX, Entry, HardState, Log

module: Any = pysyncobj.syncobj  # untyped: what we use of it is typed here
SyncObj: Any = module.SyncObj
SyncObjConf: Any = module.SyncObjConf
Node: Any = module.Node

assert VERSION == "0.3.17", (
    f"this daemon needs pysyncobj 0.3.17 (it relies on its private names), found {VERSION}"
)

FOLLOWER, CANDIDATE, LEADER = 0, 1, 2

NEVER = 1e15
"""Seconds: a timeout of the kernel that must not run out by itself, because the Raft core decides
(pre-vote, check-quorum).
"""

_MINE = "_SyncObj__"
"""Prefix of the private names below. Each is touched because 0.3.17 has no other way:

    raftElectionDeadline              to start an election when the pre-vote has succeeded
    raftLastApplied                   it must start at our applied index; 1 is hard-coded
    raftState, raftLeader, setState   to step down in the same term, when the disk is full or a
                                      majority is offline
    raftCommitIndex                   to go past an installed log snapshot
    otherNodes, raftNextIndex,        to follow the configuration of our own log (D12, D13)
    raftMatchIndex, lastResponseTime
    raftCurrentTerm, raftCommitIndex, to know them after each call: its own properties cost more
    raftLeader                        than all that we ask of them
"""

_Peer: Any = type(
    "_Peer", (str, Node), {"__init__": lambda self, _id: None, "id": property(str.__str__)}
)
"""A Node that is its id.

The kernel looks into tables of nodes all the time; those of Node hash and compare in Python, these
in C.
"""


_clock = [0.0]
"""The time that every kernel of this process sees; each call into a kernel sets it before."""


def _no_journal(_name: object) -> Any:
    raise AssertionError("a SyncObj was made outside of Kernel")


# The module reads the time by a global function and makes its journal by another: there is no hook
# for either.
module.monotonicTime = partial(_clock.__getitem__, 0)  # it asks for it a dozen times in each tick
module.createJournal = _no_journal


class _Journal:
    """Our `Log` as the kernel's journal. Positions count from the log's base."""

    def __init__(self, log: Log, commit_index: int) -> None:
        self._log = log
        self._commit_index = commit_index

    def add(self, command: bytes, index: int, term: int) -> None:
        assert command[:1] == KERNEL_PREFIX, "an entry that the kernel would interpret"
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
        """Not stored: what is committed follows from the log and the other voters (Raft, figure 2:
        volatile).
        """

    def onOneSecondTimer(self) -> None: ...

    def _destroy(self) -> None: ...


class _Transport(Transport):
    """Collects what the kernel sends."""

    def __init__(self) -> None:
        super().__init__(None, None, [])  # type: ignore[no-untyped-call]
        self.sent: list[tuple[str, dict[str, Any]]] = []

    def send(self, node: Any, message: dict[str, Any]) -> bool:
        self.sent.append((node.id, message))
        return True

    def deliver(self, peer: str, message: dict[str, Any]) -> None:
        self._onMessageReceived(_Peer(peer), message)  # type: ignore[no-untyped-call]

    def pretend_connection(self) -> None:
        """The kernel campaigns only while connected to someone, and sends entries only to those;
        "someone" is no voter.
        """
        self._onNodeConnected(_Peer(""))  # type: ignore[no-untyped-call]


class _NoPoller:
    def poll(self, _timeout: float) -> None: ...


class Kernel:
    """See the module's docstring. `now` is in seconds of any clock that never goes back.

    `state`, `leads`, `term`, `leader`, `stirred` (a tick has something to do) are attributes: they
    are asked for all the time. `commit_index`: committed as far as the kernel can see, which counts
    our own entries before they are on our disk.
    """

    def __init__(self, peer: str, log: Log, commit_index: int, now: float) -> None:
        self.peer = peer
        self.term = log.hard.term
        self.leader = ""
        self.commit_index = commit_index
        self.stirred = True  # something happened that a tick may have to follow
        self._others = 0  # voters besides ourselves
        self._transport = _Transport()
        self.state = FOLLOWER
        self.leads = False
        _clock[0] = now
        module.createJournal = lambda _name: _Journal(log, commit_index)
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
            dynamicMembershipChange=False,  # D12, D13, D18: membership is ours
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
        """After each call into it: what it knows now."""
        raft = self._raft
        self.term = raft._SyncObj__raftCurrentTerm
        self.commit_index = raft._SyncObj__raftCommitIndex
        leader = raft._SyncObj__raftLeader
        self.leader = "" if leader is None else leader.id

    # what it is told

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
        """An append_entries: cut the log behind `prev` (index, term), and append `entries`.

        It cuts whether they conflict or not, so they must begin at the first that we lack (rules A3
        and A4). Without `prev` it does not look at its log (a heartbeat).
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
        """Another voter has the leader's entries up to `match`: to be counted by a tick, once a
        majority has more than is committed.
        """
        stirred = self.stirred
        self.receive(
            peer,
            {"type": "next_node_idx", "next_node_idx": match + 1, "reset": False, "success": True},
            now,
        )
        have = sum([index > self.commit_index for index in self._get("raftMatchIndex").values()])
        self.stirred = stirred or 2 * have >= self._others  # with ourselves more than half of all

    def tick(self, now: float) -> list[tuple[str, dict[str, Any]]]:
        """Let it campaign or count acknowledgements (SyncObj._onTick).

        A leader commits up to the highest entry of its own term that a majority has (rule L5).
        Time alone brings it nothing to do, so nothing is done when nothing has happened.
        """
        if not self.stirred:
            return []
        state, _clock[0] = self.state, now
        self._raft._SyncObj__raftLastApplied = self.commit_index  # applying is ours
        self._raft.doTick(0)
        sent = self._take()
        self.stirred = self.state != state  # who has just won has its first entry to commit
        return sent

    def campaign(self, now: float) -> list[tuple[str, dict[str, Any]]]:
        """Start an election at once."""
        self._set("raftElectionDeadline", now - 1)
        self.stirred = True
        return self.tick(now)

    def observe_term(self, term: int, now: float) -> None:
        """There is a higher term: forget the old one.

        A request for a vote that nobody can win is how the kernel learns it.
        """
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
        """Append an entry; only while it leads."""
        assert self.state == LEADER, "proposed without leading"
        _clock[0] = now
        self._raft._applyCommand(command, None)
        self._raft._checkCommandsToApply()
        # else there is nothing to count before another voter has it
        self.stirred = self.stirred or not self._others

    def set_voters(self, others: Iterable[str], now: float) -> None:
        """The voters besides ourselves, from now on."""
        nodes = [_Peer(peer) for peer in sorted(others)]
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
        """A log snapshot up to `index` was installed, or the log compacted: nothing below is to be
        applied or committed again.
        """
        self._set("raftCommitIndex", max(self.commit_index, index))
        self._set("raftLastApplied", max(int(self._raft.raftLastApplied), index))
        self._look()
        self.stirred = True

    def match_index(self, peer: str) -> int:
        return int(self._get("raftMatchIndex").get(peer, 0))

    def forget_match(self, peer: str, index: int) -> None:
        """A voter has less than it acknowledged: what lies above `index` doesn't count for it any
        more.
        """
        match = self._get("raftMatchIndex")
        if peer in match:
            match[peer] = min(match[peer], index)

    def _take(self) -> list[tuple[str, dict[str, Any]]]:
        """What it sent, after something happened to it."""
        self._look()
        self.stirred = self.state != FOLLOWER  # a follower counts nothing
        if not self._transport.sent:
            return []
        sent, self._transport.sent = self._transport.sent, []
        # the kernel walks over a set: its order must not matter
        return sorted(sent, key=lambda item: item[0])
