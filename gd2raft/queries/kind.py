"""Sends a query to several peers, and returns their replies as the type that the query declares."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import Failed

QUERY_S = 15.0
UNSUPPORTED = "unsupported"
"""The `kind` in the value of an error from a daemon that does not know a query."""


class Answered(msgspec.Struct, frozen=True, kw_only=True):
    """A peer's reply to a query as it was received, or the reason why there was no reply.

    `disconnected` means that there is no connection to the peer's daemon, as opposed to a slow one.
    """

    value: dict[str, Any] = {}
    error: str = ""
    disconnected: bool = False

    @property
    def unsupported(self) -> bool:
        """Whether the peer's daemon is too old for the query."""
        return bool(self.error) and self.value.get("kind") == UNSUPPORTED

    def read[T](self, type_: type[T]) -> T:
        """Return the answer as the struct that the query returned. Check `error` first."""
        return msgspec.convert(self.value, type_)

    def hint(self, volume: str) -> str:
        """Return the peer's advice for `error`, or by default the command that shows the bricks."""
        return str(self.value.get("hint") or f"gd2 volume status {volume}")


class Sender(Protocol):
    """What can send a query: a FeatureContext, or a request to the REST API or from `gluster`."""

    async def query_peers(
        self,
        volume: model.Volume | None,
        query: str,
        arguments: Mapping[str, Any],
        /,
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]: ...


@dataclass(frozen=True)
class Replies[R]:
    """The outcome of a query. Each of `peers` is a key of either `values` or `failures`."""

    peers: tuple[str, ...]
    values: dict[str, R]
    failures: dict[str, Answered]

    @property
    def errors(self) -> dict[str, str]:
        """Why each peer in `failures` has not replied."""
        return {peer_id: failure.error for peer_id, failure in self.failures.items()}

    def merged[T](self: Replies[dict[str, T]]) -> dict[str, T]:
        """Combine replies that map the ids of each peer's bricks to their facts."""
        return {key: value for reply in self.values.values() for key, value in reply.items()}

    def only(self, volume: model.Volume, code: str) -> R:
        """Return the reply of the one peer that was queried, or raise Failed with `code`."""
        for failure in self.failures.values():
            raise Failed(failure.error, hint=failure.hint(volume.name), code=code)
        (value,) = self.values.values()
        return value


class Sendable[A, R]:
    """A query that takes arguments of type A, and to which each peer replies with an R."""

    __slots__ = ()

    def _declaration(self) -> tuple[str, Any]:
        """Return the query's name and the type of its reply."""
        raise NotImplementedError

    async def send(
        self,
        sender: Sender,
        volume: model.Volume | None,
        arguments: A,
        *,
        peers: Sequence[str] | None = None,
        timeout_s: float = QUERY_S,
    ) -> Replies[R]:
        """Query the peers, which default to those of the volume. A failure is never raised."""
        if peers is None:
            assert volume is not None, "a query without a volume must name its peers"
            peers = volume.peer_ids()
        name, encoded = self._declaration()[0], msgspec.to_builtins(arguments)
        answers = await sender.query_peers(volume, name, encoded, peers=peers, timeout_s=timeout_s)
        return self.decode(answers)

    def decode(self, answers: Mapping[str, Answered]) -> Replies[R]:
        name, reply = self._declaration()
        values, failures = {}, {peer: answer for peer, answer in answers.items() if answer.error}
        for peer_id in (peer_id for peer_id in answers if peer_id not in failures):
            try:
                values[peer_id] = msgspec.convert(answers[peer_id].value, reply)
            except msgspec.ValidationError as error:
                failures[peer_id] = Answered(
                    error=f"the reply to the query {name!r} is malformed: {error}; check that all "
                    "peers run the same version"
                )
        return Replies(tuple(answers), values, failures)


@dataclass(frozen=True)
class QueryKind[A, R](Sendable[A, R]):
    """Declares a query for code that cannot import its implementation. See `Query.of`."""

    name: str
    arguments: type[A]
    reply: type[R]

    def _declaration(self) -> tuple[str, Any]:
        return self.name, self.reply
