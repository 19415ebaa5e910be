"""Bugs to plant in the store, one at a time. The simulator must find each of them."""

import inspect
import textwrap
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from gd2raft.store.raft import messages as m
from gd2raft.store.raft.client import Request
from gd2raft.store.raft.forwarding import LeaderClock
from gd2raft.store.raft.instructions import Outbox
from gd2raft.store.raft.log import Log
from gd2raft.store.raft.proposer import Proposer
from gd2raft.store.raft.pysyncobj_kernel import CANDIDATE
from gd2raft.store.raft.raft_core import RaftCore
from gd2raft.store.raft.raft_store import RaftStore


@contextmanager
def _replaced(owner: Any, name: str, value: Any) -> Iterator[None]:
    original = getattr(owner, name)
    setattr(owner, name, value)
    try:
        yield
    finally:
        setattr(owner, name, original)


def edit(monkeypatch: Any, function: Any, right: str, wrong: str) -> None:
    """Replace a piece of a function's source until the test ends."""
    source = textwrap.dedent(inspect.getsource(function))
    assert source.count(right) == 1, f"{function.__qualname__} no longer contains {right!r} once"
    edited: dict[str, Any] = {}
    exec(source.replace(right, wrong), function.__globals__, edited)
    monkeypatch.setattr(function, "__code__", edited[function.__name__].__code__)


def acknowledge_before_fsync() -> Any:
    return _replaced(Outbox, "send_when_durable", Outbox.send)


def commit_before_own_fsync() -> Any:
    """The leader counts itself before its disk has the entry."""
    original = Log.append

    def append(self: Log, entry: Any) -> None:
        original(self, entry)
        self.durable_index = entry.index

    return _replaced(Log, "append", append)


def forget_the_vote() -> Any:
    """The hard state does not survive a crash."""
    original = Log.take_changes

    def take_changes(self: Log) -> list[Any]:
        return [change for change in original(self) if not hasattr(change, "vote")]

    return _replaced(Log, "take_changes", take_changes)


def vote_twice() -> Any:
    """A voter grants its vote to every candidate of a term, so that the term gets two leaders."""
    original = RaftCore._handlers[m.Vote]

    def on_vote(self: RaftCore, peer: str, message: Any, now: float) -> None:
        original(self, peer, message, now)
        if message.term == self.term and self.log.hard.vote not in ("", peer):
            self.outbox.send_when_durable(peer, m.VoteReply(self.term))

    return _replaced_handler(m.Vote, on_vote)


def deadline_from_arrival() -> Any:
    """The deadline of a forwarded write is counted from its arrival, which ignores its transit
    time.
    """

    def request(
        self: LeaderClock, leader: str, operation: bytes, deadline: float, now: float
    ) -> Request:
        return Request(operation, deadline - now)

    return _replaced(LeaderClock, "request", request)


def stale_read() -> Any:
    """A leader answers reads without confirming that it is still the leader."""
    return _replaced(RaftCore, "_confirmed_round", lambda self: self._round)


def count_acknowledgements_of_old_terms() -> Any:
    """D3: an acknowledgement from an earlier term is counted."""
    original = RaftCore._on_append_reply

    def on_append_reply(self: RaftCore, peer: str, message: Any, now: float) -> None:
        original(
            self, peer, m.AppendReply(self.term, message.round, message.match, message.next), now
        )

    return _replaced_handler(m.AppendReply, on_append_reply)


def cut_what_matches() -> Any:
    """D2: every message truncates the log after its own entries, as the unguarded kernel does."""
    original = RaftCore._match

    def match(self: RaftCore, peer: str, message: Any, now: float) -> None:
        last = message.prev_index + len(message.entries)
        if message.entries and self.log.base_index < last < self.log.last_index:
            self.log.truncate(last + 1)
        original(self, peer, message, now)

    return _replaced(RaftCore, "_match", match)


def propose_after_the_deadline() -> Any:
    """D21: a write stays queued after leadership is lost, but is reported as not proposed."""
    original = Proposer._next_bunch

    def next_bunch(self: Proposer, now: float) -> Any:
        bunch = original(self, now)
        for waiting in bunch[1:]:
            waiting.answer.set_exception(not_proposed())
        return bunch

    return _replaced(Proposer, "_next_bunch", next_bunch)


def not_proposed() -> Exception:
    from gd2raft.store.interface import NoLeader

    return NoLeader("planted")


def apply_twice() -> Any:
    """Sessions are ignored, so a repeated operation is applied again."""
    from gd2raft.core.kv import KeyValueState

    def apply_into(self: KeyValueState, events: Any, operation: Any) -> Any:
        return self._commit(operation.commit or _EMPTY, events)

    return _replaced(KeyValueState, "apply_into", apply_into)


from gd2raft.core.kv import Commit  # noqa: E402

_EMPTY = Commit()


def two_votes() -> Any:
    """D16: a duplicated vote is counted each time. Leader stickiness is also removed (D15)."""

    def on_vote_reply(self: RaftCore, peer: str, message: Any, now: float) -> None:
        if self.kernel.state == CANDIDATE and message.term == self.term:
            for _ in range(2):
                self.kernel.receive(peer, {"type": "response_vote", "term": message.term}, now)

    return _replaced_handler(m.VoteReply, on_vote_reply)


def two_changes_at_once() -> Any:
    """D12: voters are changed while an earlier change is not committed."""

    def propose_config(self: RaftCore, voters: tuple[str, ...], now: float) -> Any:
        from gd2raft.store.raft.log import config_command

        return self.propose(config_command(voters), now)

    return _replaced(RaftCore, "propose_config", propose_config)


def answer_before_applied_here() -> Any:
    async def wait_revision(self: RaftStore, revision: int, *, timeout_s: float = 1.0) -> None:
        return

    return _replaced(RaftStore, "wait_revision", wait_revision)


@contextmanager
def _replaced_handler(kind: type[m.Message], handler: Callable[..., None]) -> Iterator[None]:
    original = RaftCore._handlers[kind]
    RaftCore._handlers[kind] = handler
    try:
        yield
    finally:
        RaftCore._handlers[kind] = original


BUGS: dict[str, Callable[[], Any]] = {
    bug.__name__: bug
    for bug in (
        acknowledge_before_fsync,
        commit_before_own_fsync,
        forget_the_vote,
        vote_twice,
        deadline_from_arrival,
        stale_read,
        count_acknowledgements_of_old_terms,
        cut_what_matches,
        propose_after_the_deadline,
        apply_twice,
        two_votes,
        two_changes_at_once,
        answer_before_applied_here,
    )
}

RARE = {"count_acknowledgements_of_old_terms"}
"""The simulator triggers this bug once in about 700 seeds (267), too rarely for a limit of 200.

test_raft_core.py plants it in a scripted scenario instead.
"""
