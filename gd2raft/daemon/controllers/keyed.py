"""Tracks the keys of a KeyedController, so that a change costs only the work of its own subject."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.tasks import KeyedQueue

SUBJECTS_PER_TURN = 50
"""After this many subjects, the event loop serves other tasks."""


class Keys:
    """Collects the subjects that have changed, and calls `work` for their keys in `update`."""

    def __init__(
        self,
        context: FeatureContext,
        controller: KeyedController,
        work: Callable[[Key], Awaitable[float | None]],
    ) -> None:
        self._context, self._controller, self._work = context, controller, work
        self._known: dict[str, dict[Key, None]] = {}
        self._changed: set[str] = set()
        self._all_changed = True
        self._queue = KeyedQueue(controller.name, self._call)
        self._failed_subjects = KeyedQueue(controller.name, self._wake)

    def note(self, subject: str | None) -> None:
        """Include a subject in the next update. None stands for all subjects."""
        if subject is None:
            self._all_changed = True
        else:
            self._changed.add(subject)

    def subjects_of(self, event: Event) -> Iterable[str]:
        if self._controller.subjects_of is not None:
            return self._controller.subjects_of(self._context, event)
        prefix = next(filter(event.key.startswith, self._controller.watches), model.VOLUMES)
        return (event.key.removeprefix(prefix),)

    async def update(self) -> None:
        if self._all_changed:
            self._changed.update(self._known, self._subjects())
            self._all_changed = False
        subjects, self._changed = sorted(self._changed), set()
        for number, subject in enumerate(subjects, 1):
            try:
                await self._wake(subject)
            except Exception:
                self._failed_subjects.wake(subject)  # Its own task reports the error and retries.
            if number % SUBJECTS_PER_TURN == 0:
                await asyncio.sleep(0)

    async def close(self) -> None:
        await self._failed_subjects.close()
        await self._queue.close()
        known, self._known, self._all_changed = self._known, {}, True
        for keys in known.values():
            self._forget(keys)

    def _subjects(self) -> Iterator[str]:
        controller, view = self._controller, self._context.view()
        if controller.subjects is not None:
            yield from controller.subjects(self._context)
            return
        for prefix in controller.watches:
            yield from (key.removeprefix(prefix) for key, _ in view.reader.list(prefix))
        if controller.watches_own_volumes:
            yield from view.bricks_of(self._context.peer_id).volumes

    async def _wake(self, subject: str) -> None:
        for key in self._refresh(subject):
            self._queue.wake(key)

    async def _call(self, key: Key) -> float | None:
        return await self._work(key) if key in self._refresh(key.subject) else None

    def _refresh(self, subject: str) -> dict[Key, None]:
        """Start the subject's new keys, cancel those that it has lost, and return its keys."""
        keys = dict.fromkeys(self._controller.keys(self._context, subject))
        if any(key.subject != subject for key in keys):
            raise ValueError(f"`keys` returned a key whose subject is not {subject!r}")
        before = self._known.pop(subject, {})
        if keys:
            self._known[subject] = keys
        for key in (lost := [key for key in before if key not in keys]):
            self._queue.drop(key)
        for key in keys:
            if key not in before:
                self._queue.wake(key)
        self._forget(lost)
        return keys

    def _forget(self, keys: Iterable[Key]) -> None:
        if self._controller.forget is not None:
            for key in keys:
                self._controller.forget(self._context, key)
