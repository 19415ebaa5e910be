"""The output of the Raft core: messages to send, and instructions that voter.py carries out."""

from typing import NamedTuple

import msgspec

from gd2raft.store.raft.log import Log
from gd2raft.store.raft.messages import Message


class Out(msgspec.Struct, frozen=True, gc=False):
    """A message that may be sent once the log change with the number `gate` is durable."""

    peer: str
    message: Message
    gate: int


class Outbox:
    """The outgoing messages, in order.

    Some Raft messages are promises: a vote, an acknowledgement, or a candidate's vote for itself. A
    promise must be on disk before it is sent, so that a crash cannot erase it (Raft, figure 2:
    "persistent state, updated on stable storage before responding to RPCs").
    """

    def __init__(self, log: Log) -> None:
        self._log = log
        self.messages: list[Out] = []

    def send(self, peer: str, message: Message) -> None:
        """Queue a message that promises nothing and can be sent immediately."""
        self.messages.append(Out(peer, message, 0))

    def send_when_term_is_durable(self, peer: str, message: Message) -> None:
        """Queue a message that depends on the current term, but not on new entries."""
        self.messages.append(Out(peer, message, self._log.hard_number))

    def send_when_durable(self, peer: str, message: Message) -> None:
        """Queue a message that depends on the current log, term and vote."""
        self.messages.append(Out(peer, message, self._log.change_number))


class ReadDone(NamedTuple):
    """The answer to a read index request.

    A state that is applied up to `index` is at least as new as the request. `index` is None if
    leadership was lost.
    """

    ticket: int
    index: int | None  # type: ignore[assignment]


class WantSnapshot(NamedTuple):
    """A peer needs compacted entries. The shell reads the snapshot and calls snapshot_ready()."""

    peer: str


class Forgetful(NamedTuple):
    """A peer had acknowledged the entries up to `had`, but now has them only up to `has`.

    Its disk has lost them or was restored from an old copy.
    """

    peer: str
    had: int
    has: int


class Install(NamedTuple):
    """A complete log snapshot. The shell verifies and installs it, then calls installed()."""

    index: int  # type: ignore[assignment]
    last_term: int
    data: bytes


class Conflict(NamedTuple):
    """A message that was dropped, because it cannot belong to the history that this peer has."""

    peer: str
    why: str


Instruction = ReadDone | WantSnapshot | Forgetful | Install | Conflict
