"""Lets the tasks that work on several files at once share each expensive step."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from gd2raft.tasks import cancel_tasks


class Batches[Item, Result]:
    """Passes all items that are waiting to one call of `handle`. Calls never overlap.

    `handle` returns the results of the first items, and receives the others again. If it raises,
    all items of that call fail.
    """

    def __init__(self, handle: Callable[[list[Item]], Awaitable[Sequence[Result]]]) -> None:
        self._handle = handle
        self._waiting: list[tuple[Item, asyncio.Future[Result]]] = []
        self._task: asyncio.Task[None] | None = None

    def submit(self, item: Item) -> asyncio.Future[Result]:
        future: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
        self._waiting.append((item, future))
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._drain())
        return future

    async def close(self) -> None:
        await cancel_tasks(self._task)

    async def _drain(self) -> None:
        while batch := [(item, future) for item, future in self._waiting if not future.done()]:
            self._waiting = batch.copy()
            try:
                results = await self._handle([item for item, _ in batch])
            except Exception as error:
                for _, future in batch:
                    if not future.done():
                        future.set_exception(error)
            else:
                for (_, future), result in zip(batch, results, strict=False):
                    if not future.done():
                        future.set_result(result)
        self._waiting = []
