"""Errors of calls to etcd, classified by whether the change may have taken effect.

All of them derive from `EtcdError`. The store converts them into the errors of `interface`. This
module does not depend on keys or commits.
"""


class EtcdError(Exception):
    """A call to etcd failed."""


class NotSent(EtcdError):
    """No endpoint was reachable, or etcd did not start the request. Nothing has changed."""


class Lost(EtcdError):
    """The call was sent, but its answer is missing or inconclusive. It may have taken effect."""


class Rejected(EtcdError):
    """etcd refused the call. The same call would be refused again.

    Nothing has changed, except that the write which fills etcd's database can still be applied.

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
)
"""etcd's messages (rpctypes/error.go) which mean that the request was not proposed.

Other messages with the same gRPC code leave the outcome unknown. That includes "server stopped",
with which a member also answers the requests that it had already proposed.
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
