"""The exceptions of the peer RPC.

    RpcError
      RpcRefusal        A handler refuses a call. It is sent as an ERROR frame (code, message,
                        fields).
      RemoteError       The caller received an ERROR frame.
      HelloRefused      The handshake failed: wrong key, pool or version, or the join was refused.
      RpcFailed         A timeout or a network failure.
        RpcTimeout, RpcClosed, DialFailed, ListenFailed, BadReply, Overloaded
      FrameError        The received bytes are not a valid frame. The connection is closed.
      FrameTooLarge     An outgoing message does not fit into a frame.

Programming errors, such as calling a one-way method or registering a number twice, raise
AssertionError, TypeError or ValueError. This module does not depend on sockets, asyncio or methods.
"""

from collections.abc import Mapping

UNKNOWN_METHOD = "unknown-method"
BAD_REQUEST = "bad-request"
INTERNAL = "internal"
DEADLINE = "deadline"
BUSY = "busy"
JOIN_ONLY = "join-only"
NO_MEMBER = "no-member"
OLD_DAEMON = "old-daemon"
TOO_LARGE = "too-large"


class RpcError(Exception):
    """The base class of the peer RPC's exceptions.

    After a failed dial, `cause` holds the reason without the address and the hint.
    """

    cause = ""


class RpcRefusal(RpcError):
    """Raised by a handler when the state forbids a request. The caller receives a RemoteError."""

    def __init__(self, code: str, message: str, fields: Mapping[str, str] | None = None) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code
        self.message = message
        self.fields = dict(fields or {})


class RemoteError(RpcError):
    """The other peer answered with an error. `peer` and `method` identify the call."""

    def __init__(
        self,
        code: str,
        message: str,
        fields: Mapping[str, str] | None = None,
        *,
        peer: str = "",
        method: str = "",
    ) -> None:
        super().__init__(f"{method or 'call'} on {peer or 'the other peer'}: {code}: {message}")
        self.code = code
        self.message = message
        self.fields = dict(fields or {})
        self.peer = peer
        self.method = method


class HelloRefused(RpcError):
    """The handshake failed. `code` is an H_* value from hello.py or a code of the daemon."""

    def __init__(self, code: str, message: str, last_words: bytes = b"") -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        # The bytes to send before closing, so that the other end can report the reason.
        self.last_words = last_words


class RpcFailed(RpcError):
    """The call failed for an external reason, so a retry may help.

    The request may have run, unless the subclass says otherwise.
    """


class RpcTimeout(RpcFailed):
    """No reply before the deadline. The request may have run."""


class RpcClosed(RpcFailed):
    """The connection is closed or was lost before the reply. The request may have run."""


class DialFailed(RpcFailed):
    """No connection could be made. The request was never sent."""


class ListenFailed(RpcFailed):
    """The server cannot listen on its address."""


class BadReply(RpcFailed):
    """The reply does not have the declared type. The two daemons disagree about the method."""


class Overloaded(RpcFailed):
    """Too many calls are waiting on this connection. The request was never sent."""


class FrameError(RpcError):
    """The received bytes are too long, are not CBOR, or do not have the shape of a frame."""


class FrameTooLarge(RpcError):
    """An outgoing message does not fit into a frame. Nothing was sent.

    Split it, or raise frame_bytes_max on every peer.
    """
