"""Makes glibc return freed memory to the system."""

import asyncio
import ctypes

M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_ARENA_MAX = -1, -3, -8  # <malloc.h>
KEPT_FREE_BYTES = 256 * 1024
QUIET_S = 8.0

_libc = ctypes.CDLL(None)


def limit_free_memory() -> None:
    """Limit how much free memory glibc keeps.

    By default, freeing one large block makes glibc keep that much forever, in each thread's arena.
    """
    _libc.mallopt(M_ARENA_MAX, 1)
    _libc.mallopt(M_TRIM_THRESHOLD, KEPT_FREE_BYTES)
    _libc.mallopt(M_MMAP_THRESHOLD, KEPT_FREE_BYTES)


class Trim:
    """Returns free memory from the middle of the heap, where joins and snapshots leave holes.

    Without this, glibc only returns memory at the end of the heap.
    """

    def __init__(self) -> None:
        self._timer: asyncio.TimerHandle | None = None

    def later(self, _: object = None) -> None:
        """Schedule a single trim for QUIET_S after the last call."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(QUIET_S, _libc.malloc_trim, 0)
