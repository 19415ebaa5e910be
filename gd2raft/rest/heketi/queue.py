"""/queue: heketi's asynchronous operations, which outlive their requests.

Operations are stored in the pool's state. Any peer can report on them, and a result can be read
more than once.

Each peer runs the operations that it accepted. If that peer goes offline, the leader takes them
over. If it restarts, it resumes them. It is harmless for two peers to run the same operation (see
work.py). The first one to finish records the outcome.
"""

import asyncio
import time
import uuid
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec
from structlog.typing import FilteringBoundLogger as Log

from gd2raft.core.kv import Event
from gd2raft.core.plan import CommandError, Conflict, Moved, OutcomeUnknown, Refused, Unavailable
from gd2raft.core.pool.feature_levels import needs_conversion
from gd2raft.core.storage import heketi
from gd2raft.core.storage.devices import hex_of
from gd2raft.core.storage.heketi import Operation, Outcome
from gd2raft.rest.backend import Api
from gd2raft.rest.call import Call
from gd2raft.rest.heketi.replies import error_text, id_not_found, text_reply
from gd2raft.rest.heketi.work import Operate, Work
from gd2raft.rest.reply import Reply
from gd2raft.tasks import Worker, cancel_tasks

WAITING_MAX = 64
"""Maximum number of unfinished operations per peer. Further ones are refused."""
AT_ONCE_MAX = 8
"""Maximum number of operations that a peer runs concurrently. The others wait."""
LOOK_EVERY_S = 2.0
FORGET_AT_ONCE_MAX = 20


class Queue(Worker):
    """Runs operations. `kinds` maps each kind of operation to the function that performs it."""

    task_name = "resumption of heketi operations"

    def __init__(self, api: Api, log: Log, kinds: Mapping[str, Operate]) -> None:
        self._api = api
        self._log = log
        self._kinds = kinds
        self._working: dict[str, asyncio.Task[None]] = {}
        self._slots = asyncio.Semaphore(AT_ONCE_MAX)
        self._there = asyncio.Event()  # Set while the state may contain operations.
        self._there.set()

    async def close(self) -> None:
        """Stop working. Unfinished operations stay in the state and are resumed from there."""
        await cancel_tasks(*self._working.values(), self._task)

    def on_events(self, events: Sequence[Event] | None) -> None:
        """Handle changes of the state. None means that anything may have changed."""
        if events is None or any(e.key.startswith(heketi.OPERATIONS) for e in events):
            self._there.set()

    # Client requests

    async def submit(self, call: Call, kind: str, request: dict[str, Any]) -> Reply:
        """Store an operation, start it and return 202.

        The same Idempotency-Key identifies the same operation. Raises Refused (429), Conflict or
        Unavailable.
        """
        if len(self._working) >= WAITING_MAX:
            raise Refused("Server busy. Retry operation later.", code="busy", http=429)
        operation = Operation(
            id=hex_of(self.new_uuid(call)),
            kind=kind,
            request=request,
            driver=self._api.peer_id,
            started=time.time(),
        )
        accepted = Reply(
            status=202, headers={"Location": f"/queue/{operation.id}", "X-Pending": "true"}
        )
        try:
            await self._api.keep(heketi.operation_key(operation.id), operation, 0)
        except Moved:
            found = heketi.operation(self._api.view(), operation.id)
            if found is not None and (found.kind, found.request) == (kind, request):
                return accepted
            raise Conflict(
                "the Idempotency-Key belongs to another request", hint="use a new key"
            ) from None
        self._take_up(operation)
        return accepted

    @staticmethod
    def new_uuid(call: Call) -> str:
        """Return a random UUID, or one derived from the Idempotency-Key if there is one."""
        key = call.idempotency_key()
        return str(
            uuid.uuid5(
                uuid.NAMESPACE_URL, f"heketi:{call.user}:{call.method} {call.raw_path}:{key}"
            )
            if key
            else uuid.uuid4()
        )

    async def answer(self, call: Call) -> Reply:
        operation_id = call.fields["id"].lower()
        operation = heketi.operation(call.view(), operation_id)
        if operation is None:  # Another peer may have just accepted it.
            await call.api.linearizable(call.limits.catch_up_s)
            operation = heketi.operation(call.view(), operation_id)
        if operation is None:
            raise id_not_found()
        if operation.outcome is Outcome.PENDING:
            return Reply(headers={"X-Pending": "true"})
        if operation.outcome is Outcome.FAILED:
            return text_reply(500, operation.error)
        if operation.location:
            return Reply(status=303, headers={"Location": operation.location})
        return Reply(status=204)

    # Running operations

    def _take_up(self, operation: Operation) -> None:
        task = asyncio.create_task(self._bring_to_end(operation), name=f"heketi {operation.kind}")
        self._working[operation.id] = task
        task.add_done_callback(lambda _: self._working.pop(operation.id, None))

    async def _bring_to_end(self, operation: Operation) -> None:
        async with self._slots:
            try:
                location = await self._kinds[operation.kind](
                    Work(self._api, operation.id, operation.request)
                )
                ended = msgspec.structs.replace(operation, outcome=Outcome.DONE, location=location)
            except (Unavailable, OutcomeUnknown) as error:
                self._log.warning(
                    "a heketi operation is waiting for the pool to become available; it "
                    "continues automatically, and `gd2 health` shows what the pool lacks",
                    operation=operation.id,
                    kind=operation.kind,
                    cause=error.message,
                )
                return  # The operation stays in the state and is resumed later.
            except CommandError as error:
                ended = msgspec.structs.replace(
                    operation,
                    outcome=Outcome.FAILED,
                    error=error_text(error)[: heketi.ERROR_CHARS_MAX],
                )
            except Exception as error:
                self._log.error(
                    "internal error in a heketi operation; please report this bug with the "
                    "traceback (see `gd2 support-bundle --help`)",
                    operation=operation.id,
                    kind=operation.kind,
                    exc_info=error,
                )
                ended = msgspec.structs.replace(
                    operation,
                    outcome=Outcome.FAILED,
                    error="internal error, the daemon's log has the details",
                )
            await self._write_end(msgspec.structs.replace(ended, ended=time.time()))

    async def _write_end(self, ended: Operation) -> None:
        key = heketi.operation_key(ended.id)
        try:
            item = self._api.view().reader.get(key)
            now = heketi.operation(self._api.view(), ended.id)
            if item is not None and now is not None and now.outcome is Outcome.PENDING:
                await self._api.keep(key, ended, item.modified)
        except CommandError as error:
            self._log.warning(
                "the outcome of a heketi operation can't be stored yet; the daemon retries "
                "automatically",
                operation=ended.id,
                cause=error.message,
            )

    # Resuming and expiring operations

    async def _run(self) -> None:
        while True:
            await self._there.wait()  # Most pools never have an operation.
            await asyncio.sleep(LOOK_EVERY_S)
            try:
                await self._look()
            except CommandError as error:
                self._log.warning(
                    "pending heketi operations can't be resumed yet; the daemon retries "
                    "automatically",
                    cause=error.message,
                )

    async def _look(self) -> None:
        """Resume the operations that no peer is running, and delete long-finished ones."""
        found = heketi.operations(self._api.view())
        if not found:
            self._there.clear()
        if not found or self._api.stale() or needs_conversion(self._api.view()):
            return
        leads = self._api.cluster_status()["leader"] == self._api.peer_id
        online = self._api.online()
        for operation in found:
            if (
                operation.outcome is not Outcome.PENDING
                or operation.id in self._working
                or operation.kind not in self._kinds
            ):
                continue
            if operation.driver == self._api.peer_id:
                self._take_up(operation)
            elif leads and operation.driver not in online:
                await self._take_over(operation)
        if leads:
            for operation in heketi.outlived(found, time.time())[:FORGET_AT_ONCE_MAX]:
                await self._change(operation, None)

    async def _take_over(self, operation: Operation) -> None:
        mine = msgspec.structs.replace(operation, driver=self._api.peer_id)
        await self._change(operation, mine)
        self._log.warning(
            "taking over a heketi operation of an offline peer; no action is needed",
            operation=operation.id,
            kind=operation.kind,
        )
        self._take_up(mine)

    async def _change(self, operation: Operation, to: Operation | None) -> None:
        """Replace or delete an operation's record. Raise Moved if it is changed concurrently."""
        key = heketi.operation_key(operation.id)
        item = self._api.view().reader.get(key)
        if item is not None:
            await self._api.keep(key, to, item.modified)
