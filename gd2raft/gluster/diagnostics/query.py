"""A query fetches facts that only a certain peer has. An action changes something on that peer.

Call `send` on either to run it (gd2raft/queries/kind.py). The annotations of its `answer`
function declare the types of its arguments and its reply.
"""

import functools
import typing
from collections.abc import Awaitable, Callable
from typing import Any, ClassVar

import msgspec

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.queries.kind import QueryKind, Sendable

Answer = dict[str, Any]
"""A JSON object, for a query that declares no type."""


class QueryFailed(Exception):
    """This peer cannot answer. The text tells a person why, and `hint` what to do."""

    def __init__(self, text: str, hint: str = "") -> None:
        super().__init__(text)
        self.hint = hint


class Query[A, R](msgspec.Struct, Sendable[A, R], frozen=True):
    """Peers of different versions exchange queries, so only ever add fields, with defaults."""

    name: str
    answer: Callable[[FeatureContext, model.Volume, A], Awaitable[R]]
    """Receives the volume and the arguments on the queried peer. Raises QueryFailed."""
    arguments: Any = Answer
    """The type into which the arguments are decoded."""
    members_only: bool = False
    """Only peers of the pool may send it. Set this if it is costly or reveals users' files."""
    relayed: bool = False
    """It changes nothing and may be sent twice, so a large pool can relay it through other peers."""

    @classmethod
    def of(
        cls,
        kind: QueryKind[A, R],
        answer: Callable[[FeatureContext, model.Volume, A], Awaitable[R]],
        **flags: bool,
    ) -> Query[A, R]:
        """Return the implementation of a query that is declared elsewhere."""
        return cls(kind.name, answer, kind.arguments, **flags)

    def _declaration(self) -> tuple[str, Any]:
        return self.name, _reply_of(self.answer)


class PeerQuery[A, R](msgspec.Struct, Sendable[A, R], frozen=True):
    """A query that concerns no volume. Only members may send it."""

    name: str
    answer: Callable[[FeatureContext, A], Awaitable[R]]
    arguments: Any = Answer
    relayed: bool = False
    """See `Query.relayed`."""
    members_only: ClassVar[bool] = True

    def _declaration(self) -> tuple[str, Any]:
        return self.name, _reply_of(self.answer)


class DiskQuery[A, R](msgspec.Struct, Sendable[A, R], frozen=True):
    """A query about a directory that need not be a brick yet. Only members may send it."""

    name: str
    answer: Callable[[A], Awaitable[R]]
    arguments: Any
    relayed: ClassVar[bool] = False
    members_only: ClassVar[bool] = True

    def _declaration(self) -> tuple[str, Any]:
        return self.name, _reply_of(self.answer)


class VolumeAction[A, R](Query[A, R], frozen=True):
    """Changes something of a volume on the peers that receive it. Only members may send it."""

    members_only: bool = True


class PeerAction[A, R](PeerQuery[A, R], frozen=True):
    """An action that concerns no volume."""


class DiskAction[A, R](DiskQuery[A, R], frozen=True):
    """An action on a directory that need not be a brick yet."""


AnyQuery = Query[Any, Any] | PeerQuery[Any, Any]


@functools.cache
def _reply_of(answer: Callable[..., object]) -> Any:
    return typing.get_type_hints(answer).get("return", Answer)
