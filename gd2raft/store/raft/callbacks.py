"""The callbacks through which a RaftStore reaches other peers and notifies the daemon."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

import msgspec

from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.log import Entry
from gd2raft.store.raft.mirror import Partner

Forward = Callable[[str, bytes, float], Awaitable[bytes]]


class Links(msgspec.Struct):
    """The callbacks that the daemon passes to a RaftStore.

    `send` sends a message without waiting for a reply. `forward` and `forward_read` make an RPC to
    the leader and take (peer, request, timeout_s).

    `on_kept` is called when more of the log is in the local file (see Storage.kept_index).

    `on_forgetful(peer, had, has)` is called on the leader when a voter has lost entries. The voter
    had acknowledged the entries up to index `had`, but now has them only up to `has`.

    `on_conflict(peer, why)` is called when a leader contradicts what is committed here. One of the
    two was restored from a backup or recovered by force. See history.py.

    `partner` returns the state of the other peer in a pool of two. See mirror.py.

    `on_late` is called when a caller waits for entries that the feed has not delivered promptly.

    `keep_committed(pool, index, term)` durably records that this entry of the local log is committed.
    """

    send: Callable[[str, bytes], None]
    forward: Forward
    forward_read: Forward
    on_committed: Callable[[Sequence[Entry]], None] = lambda _entries: None
    on_fatal: Callable[[StorageError], None] = lambda _error: None
    on_change: Callable[[], None] = lambda: None
    on_forgetful: Callable[[str, int, int], None] = lambda _peer, _had, _has: None
    on_kept: Callable[[], None] = lambda: None
    on_conflict: Callable[[str, str], None] = lambda _peer, _why: None
    partner: Callable[[], Partner] = lambda: Partner.NONE
    on_late: Callable[[], None] = lambda: None
    keep_committed: Callable[[str, int, int], Awaitable[None]] = lambda *_: asyncio.sleep(0)
