"""Runs the controllers: wake-up, leadership, back-off and shutdown.

extension/controller.py states what a controller can rely on.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence

import structlog

from gd2raft.core.changes import Listener
from gd2raft.core.kv import Event
from gd2raft.core.plan import BadExtension, OutcomeUnknown, Unavailable
from gd2raft.daemon.controllers.keyed import Keys
from gd2raft.extension.controller import AnyController, Controller, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.store.interface import StoreError
from gd2raft.tasks import Worker, cancel_tasks, supervised, wait_event, wait_until

UNAVAILABLE_RETRY_S = 2.0

log = structlog.get_logger("controller")


class ControllerRunner:
    """Runs each controller in its own task. Raises BadExtension if two have the same name."""

    def __init__(self, context: FeatureContext, controllers: Iterable[AnyController]) -> None:
        self._loops: dict[str, _Loop] = {}
        for controller in controllers:
            if controller.name in self._loops:
                raise BadExtension(
                    f"two controllers are named {controller.name!r}. Rename one, or uninstall its package."
                )
            self._loops[controller.name] = (
                _KeyedLoop(context, controller)
                if isinstance(controller, KeyedController)
                else _PlainLoop(context, controller)
            )

    def listeners(self) -> list[Listener]:
        """Return the listeners that must be notified of changes of the state."""
        return [Listener.of(loop.on_events, *loop.watches) for loop in self._loops.values()]

    def own_volume_listeners(self) -> list[Callable[[Sequence[Event] | None], None]]:
        """Return the listeners for the volumes that have a brick on this peer."""
        return [loop.on_events for loop in self._loops.values() if loop.watches_own_volumes]

    def role_changed(self) -> None:
        """Start or cancel the controllers that only run on the leader."""
        for loop in self._loops.values():
            loop.role_changed.set()

    def wake(self, name: str, subject: str | None = None) -> None:
        """Call a controller soon, for a reason that is not in the state."""
        self._loops[name].wake(subject)

    def start(self) -> None:
        for loop in self._loops.values():
            loop.start()

    async def close(self) -> None:
        await asyncio.gather(*(loop.close() for loop in self._loops.values()))


class _Loop(Worker):
    """Decides when a controller is active and due. A subclass supplies the work."""

    def __init__(self, context: FeatureContext, controller: AnyController) -> None:
        self.task_name = controller.name
        self.watches = controller.watches
        self.watches_own_volumes = controller.watches_own_volumes
        self.due = asyncio.Event()
        self.role_changed = asyncio.Event()
        self._context = context
        self._controller = controller
        self._active = False

    def wake(self, subject: str | None = None) -> None:
        self.due.set()

    def _notice(self, events: Sequence[Event]) -> None:
        raise NotImplementedError

    async def _work(self) -> float | None:
        raise NotImplementedError

    async def _stop(self) -> None:
        raise NotImplementedError

    def on_events(self, events: Sequence[Event] | None) -> None:
        try:
            if events is None:
                self.role_changed.set()  # This peer may have caught up, or joined another pool.
                self.wake()
            elif self._active:
                self._notice(events)
        except Exception:
            # The listeners after this one must still be notified.
            log.exception(
                "internal error in the change filter of a background controller; please "
                "report this bug (see `gd2 support-bundle --help`)",
                controller=self.task_name,
            )
            self.wake()

    def _may_run(self) -> bool:
        if self._controller.needs_current_state and not self._context.current:
            return False
        return not self._controller.leader_only or self._context.leads()

    async def _run(self) -> None:
        while True:
            await wait_until(self._may_run, self.role_changed, None)
            self._active = True
            reconciling = asyncio.create_task(self._keep_reconciling(), name=self.task_name)
            try:
                await wait_until(lambda: not self._may_run(), self.role_changed, None)
            finally:
                self._active = False
                await cancel_tasks(reconciling)
                await self._stop()

    async def _keep_reconciling(self) -> None:
        while True:
            await wait_event(self.due, await supervised(self.task_name, self._reconcile))
            await asyncio.sleep(0)  # A controller that wakes itself must not block the event loop.

    async def _reconcile(self) -> float | None:
        self.due.clear()
        return await self._delay_after(self._work())

    async def _delay_after(self, call: Awaitable[float | None]) -> float | None:
        try:
            delay_s = await call
        except (StoreError, Unavailable, OutcomeUnknown) as error:
            log.info(
                "a background controller is waiting until the pool's state can be changed again",
                controller=self.task_name,
                why=str(error),
            )
            return UNAVAILABLE_RETRY_S
        # A wrong return value must fail here, where the failure is reported.
        return None if delay_s is None else float(delay_s)


class _PlainLoop(_Loop):
    _controller: Controller

    def _notice(self, events: Sequence[Event]) -> None:
        is_relevant = self._controller.is_relevant
        if self.due.is_set():
            return
        if is_relevant is None or any(is_relevant(self._context, event) for event in events):
            self.wake()

    async def _work(self) -> float | None:
        return await self._controller.reconcile(self._context)

    async def _stop(self) -> None:
        if self._controller.stop is not None:
            await self._controller.stop(self._context)


class _KeyedLoop(_Loop):
    def __init__(self, context: FeatureContext, controller: KeyedController) -> None:
        super().__init__(context, controller)
        self._keys = Keys(
            context, controller, lambda key: self._delay_after(controller.reconcile(context, key))
        )

    def wake(self, subject: str | None = None) -> None:
        self._keys.note(subject)
        super().wake()

    def _notice(self, events: Sequence[Event]) -> None:
        for event in events:
            for subject in self._keys.subjects_of(event):
                self.wake(subject)

    async def _work(self) -> None:
        await self._keys.update()

    async def _stop(self) -> None:
        await self._keys.close()
