"""Shares one mount among all users that need it within a short time.

Mounting a volume costs ten times as much as the work done on it. Users also do not have to wait for
the unmount.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from pathlib import Path


class SharedMount:
    """A mount with several users.

    It is `open` to new users for `open_s`, or until a user fails. After that, it is unmounted when
    the last user has finished, and `ended` is called.
    """

    def __init__(
        self,
        mount: contextlib.AbstractAsyncContextManager[Path],
        open_s: float,
        ended: Callable[[SharedMount], object],
    ) -> None:
        self.open = True
        self._users = 0
        self._unused = asyncio.Event()
        self._root: asyncio.Future[Path | Exception] = asyncio.get_running_loop().create_future()
        self._task = asyncio.create_task(self._hold(mount, open_s), name="shared mount")
        self._task.add_done_callback(lambda _: ended(self))

    @contextlib.asynccontextmanager
    async def used(self) -> AsyncIterator[Path]:
        """Yield the mount's root, or raise the error that mounting raised."""
        self._users += 1
        self._unused.clear()
        try:
            root = await asyncio.shield(self._root)
            if isinstance(root, Exception):
                raise root
            yield root
        except BaseException:
            self.open = False  # It may be hung, or lack a brick that a new mount would find.
            raise
        finally:
            self._users -= 1
            if not self._users:
                self._unused.set()

    async def _hold(
        self, mount: contextlib.AbstractAsyncContextManager[Path], open_s: float
    ) -> None:
        async with contextlib.AsyncExitStack() as stack:
            try:
                self._root.set_result(await stack.enter_async_context(mount))
            except Exception as error:  # Its users raise the error.
                self._root.set_result(error)
                return
            await asyncio.sleep(open_s)
            self.open = False
            await self._unused.wait()
