"""Waits briefly for a revision, because a message often arrives just before its state does."""

from __future__ import annotations

import contextlib
from collections.abc import Callable

from gd2raft.store.interface import Store

ON_ITS_WAY_S = 0.01


async def expected(store: Store, revision: int, expedite: Callable[[], None]) -> None:
    """Wait briefly for the revision, and call `expedite` if it does not arrive.

    A late revision is being batched upstream or is waiting on a busy machine. The caller continues
    to wait for it with its own timeout.
    """
    with contextlib.suppress(TimeoutError):
        await store.wait_revision(revision, timeout_s=ON_ITS_WAY_S)
        return
    expedite()
