"""The context in which a heketi operation runs its commands.

Each command gets an idempotency key derived from the operation's id, so a repeated command runs
only once. The operation's request and status are stored in its record (heketi.Operation). A peer
that takes over an operation starts it from the beginning and receives the stored results of the
commands that have already run.
"""

import asyncio
from collections.abc import Awaitable, Callable

from gd2raft.core import model
from gd2raft.core.guards import consent
from gd2raft.core.plan import OutcomeUnknown, Request, Unavailable
from gd2raft.core.transactions import walks
from gd2raft.core.transactions.request_context import RequestContext
from gd2raft.rest.backend import Api, Done
from gd2raft.tasks import loop_time

USER = "heketi"
"""The user of every command. It is fixed because idempotency keys are scoped by user."""
COMMAND_S = 600.0
CATCH_UP_S = 5.0
RETRY_FOR_S = 120.0
RETRY_EVERY_S = 1.0

Operate = Callable[["Work"], Awaitable[str]]
"""Runs an operation and returns the path of what it created, or "". Raises CommandError."""


class Work:
    """One run of an operation. `request` is the operation's request."""

    def __init__(self, api: Api, operation_id: str, request: dict[str, object]) -> None:
        self.api = api
        self.id = operation_id
        self.request = request

    def view(self) -> model.View:
        return self.api.view()

    def text(self, name: str) -> str:
        return str(self.request.get(name, ""))

    async def check(self, *commands: tuple[str, Request]) -> None:
        """Raise CommandError if one of these commands would be refused after those before it."""
        await _retried(lambda: self.api.linearizable(CATCH_UP_S))
        simulation = self.api.simulation()
        for command, request in commands:
            await simulation.run(command, request, consent.NONE)

    async def run(self, command: str, request: Request, about: str = "") -> Done:
        """Run a command. Raises CommandError.

        `about` distinguishes several runs of the same command within one operation.
        """

        async def attempt() -> Done:
            context = RequestContext(
                request_id=f"heketi-{self.id}",
                user=USER,
                timeout_s=COMMAND_S,
                received=loop_time(),
                idempotency_key=f"heketi-{self.id}-{command}{about and '-'}{about}",
            )
            return await self.api.run(command, request, context)

        return await _retried(attempt)


async def _retried[T](attempt: Callable[[], Awaitable[T]]) -> T:
    """Repeat an attempt while the pool has no leader or quorum."""
    until = loop_time() + RETRY_FOR_S
    while True:
        try:
            return await attempt()
        except (Unavailable, OutcomeUnknown) as error:
            if walks.is_unfinished(error):
                until = loop_time() + RETRY_FOR_S
            if loop_time() >= until:
                raise
            await asyncio.sleep(RETRY_EVERY_S)
