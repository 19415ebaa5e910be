"""One mount for all who need it within a short time. To mount a volume costs ten times what is
done with it then, and nobody has to wait until it is unmounted.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from pathlib import Path


class SharedMount:
    """`open`: it takes new users: for `open_s`, or until one of them has failed. It is unmounted
    when the last one is done after that; then `ended` is called.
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
        """The root. Raises what mounting has raised."""
        self._users += 1
        self._unused.clear()
        try:
            root = await asyncio.shield(self._root)
            if isinstance(root, Exception):
                raise root
            yield root
        except BaseException:
            self.open = False  # it may hang, or lack a brick that a new one would find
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
            except Exception as error:  # its users raise it
                self._root.set_result(error)
                return
            await asyncio.sleep(open_s)
            self.open = False
            await self._unused.wait()
