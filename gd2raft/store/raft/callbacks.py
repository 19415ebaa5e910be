"""The callbacks through which a RaftStore reaches other peers and notifies the daemon."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

import msgspec

from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.log import Entry

Forward = Callable[[str, bytes, float], Awaitable[bytes]]


class Links(msgspec.Struct):
    """The callbacks that the daemon passes to a RaftStore.

    `send` sends a message without waiting for a reply. `forward` and `forward_read` make an RPC to
    the leader and take (peer, request, timeout_s).

    `on_kept` is called when more of the log is in the local file (see Storage.kept_index).

    `on_forgetful(peer, had, has)` is called on the leader when a voter has lost entries. The voter
    had acknowledged the entries up to index `had`, but now has them only up to `has`.
    """

    send: Callable[[str, bytes], None]
    forward: Forward
    forward_read: Forward
    on_committed: Callable[[Sequence[Entry]], None] = lambda _entries: None
    on_fatal: Callable[[StorageError], None] = lambda _error: None
    on_change: Callable[[], None] = lambda: None
    on_forgetful: Callable[[str, int, int], None] = lambda _peer, _had, _has: None
    on_kept: Callable[[], None] = lambda: None
