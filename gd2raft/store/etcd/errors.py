"""Errors of calls to etcd, classified by whether the change may have taken effect.

All of them derive from `EtcdError`. The store converts them into the errors of `interface`. This
module does not depend on keys or commits.
"""

from __future__ import annotations


class EtcdError(Exception):
    """A call to etcd failed."""


class NotSent(EtcdError):
    """No endpoint was reachable, or etcd did not start the request. Nothing has changed."""


class Lost(EtcdError):
    """The call was sent, but its answer is missing or inconclusive. It may have taken effect."""


class Rejected(EtcdError):
    """etcd refused the call. Nothing has changed, and the same call would be refused again.

    `code` is the gRPC status (3 invalid, 5 not found, 8 exhausted, 11 out of range, ...). `text` is
    etcd's message.
    """

    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code
        self.text = text


NOT_BEGUN = (
    "etcdserver: no leader",
    "etcdserver: not leader",
    "etcdserver: too many requests",
    "etcdserver: server stopped",
)
"""etcd's messages (rpctypes/error.go) which mean that the request was not proposed.

Other messages with the same gRPC code leave the outcome unknown.
"""

OPEN_CODES = frozenset({1, 2, 4, 10, 13, 14, 15})
"""The gRPC codes that leave the outcome unknown.

They are cancelled, unknown, deadline exceeded, aborted, internal, unavailable and data loss.
"""


def of_answer(code: int, text: str) -> EtcdError:
    """Convert etcd's error answer into an exception.

    >>> type(of_answer(14, "etcdserver: no leader")).__name__
    'NotSent'
    >>> type(of_answer(14, "etcdserver: request timed out")).__name__
    'Lost'
    """
    if text.startswith(NOT_BEGUN):
        return NotSent(text)
    return Lost(text) if code in OPEN_CODES else Rejected(code, text)
