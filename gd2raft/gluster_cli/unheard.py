"""Tracks commands that keep running after their user gave up, so that a retry runs them once."""

import asyncio
from collections.abc import Awaitable, Callable

import msgspec

from gd2raft.gluster_cli.wire import GlusterReply, Values
from gd2raft.sunrpc.backend import Caller

KEPT_S = 600.0

Command = tuple[int, tuple[tuple[str, str], ...]]


class _Run(msgspec.Struct):
    """One run of a command. `key` is the Idempotency-Key by which the leader detects a repeat."""

    key: str
    task: asyncio.Task[GlusterReply]
    callers: list[Caller]
    ended: float | None = None

    def given_up(self) -> bool:
        return all(caller.gone() for caller in self.callers)


class Unheard:
    """Remembers each command from its start until a caller has received its answer."""

    def __init__(self, new_key: Callable[[], str], clock: Callable[[], float]) -> None:
        self._new_key = new_key
        self._clock = clock
        self._runs: dict[Command, _Run] = {}

    async def once(
        self,
        caller: Caller,
        procedure: int,
        values: Values,
        run: Callable[[str], Awaitable[GlusterReply]],
    ) -> GlusterReply:
        """Run a command, or return the result of an earlier attempt that its caller abandoned."""
        command = (procedure, tuple(sorted(values.items())))
        earlier = self._runs.get(command)
        if earlier is not None and earlier.ended is None:
            if not earlier.given_up():
                return await run(self._new_key())  # Two users issued the same command.
            earlier.callers.append(caller)
            return await asyncio.shield(earlier.task)
        self._forget(about(values))
        key = earlier.key if earlier is not None else self._new_key()
        task = asyncio.ensure_future(run(key))
        made = self._runs[command] = _Run(key, task, [caller])
        answer = await asyncio.shield(task)
        made.ended = self._clock()
        if answer.settled and not made.given_up():
            self._runs.pop(command, None)
        return answer

    def _forget(self, volume: str) -> None:
        """Forget finished commands that are old or superseded by a command for the same volume."""
        now = self._clock()
        for command, run in list(self._runs.items()):
            if run.ended is not None and (
                now - run.ended > KEPT_S or about(dict(command[1])) == volume
            ):
                del self._runs[command]


def about(values: Values) -> str:
    return values.get("volname") or values.get("hostname", "")
