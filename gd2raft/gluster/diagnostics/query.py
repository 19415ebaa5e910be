"""A query fetches facts about a volume that only a certain peer has, or acts on that peer."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, ClassVar

import msgspec

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext

Answer = dict[str, Any]
"""A JSON object. A query about bricks maps each brick id to its facts or to {"error": reason}."""


class QueryFailed(Exception):
    """This peer cannot answer. The text tells a person why, and `hint` what to do."""

    def __init__(self, text: str, hint: str = "") -> None:
        super().__init__(text)
        self.hint = hint


class Query(msgspec.Struct, frozen=True):
    """Peers of different versions exchange queries, so only ever add fields, with defaults."""

    name: str
    answer: Callable[[FeatureContext, model.Volume, Any], Awaitable[msgspec.Struct | Answer]]
    """Receives the volume and the arguments on the queried peer. Raises QueryFailed."""
    arguments: Any = Answer
    """The type into which the arguments are decoded."""
    members_only: bool = False
    """Only peers of the pool may send it. Set this if the query changes anything."""


class PeerQuery(msgspec.Struct, frozen=True):
    """A query that concerns no volume. Only members may send it."""

    name: str
    answer: Callable[[FeatureContext, Any], Awaitable[msgspec.Struct | Answer]]
    arguments: Any = Answer
    members_only: ClassVar[bool] = True


class DiskQuery(msgspec.Struct, frozen=True):
    """A query about a directory that need not be a brick yet. Only members may send it."""

    name: str
    answer: Callable[[Any], Awaitable[msgspec.Struct | Answer]]
    arguments: Any
    members_only: ClassVar[bool] = True
