"""Combines the operations of one event loop iteration into a single request to the leader.

A separate frame, task and timer for each operation would cost more than all of the leader's work on
it. This module does not depend on sessions, retries or the transport.
"""

import asyncio
from collections.abc import Callable

from gd2raft.store.interface import StoreError
from gd2raft.store.raft import forwarding
from gd2raft.store.raft.callbacks import Forward
from gd2raft.store.raft.client import ProposalAnswer, Request
from gd2raft.store.raft.forwarding import LeaderClock

BUNCH_BYTES_MAX = 256 * 1024
LEAST_S = 0.001

Waiting = tuple[Request, float, "asyncio.Future[ProposalAnswer]"]  # (request, deadline, waiter)


class ForwardBatches:
    """Forwards operations in batches.

    `send` delivers a request to a peer and returns the reply. Each reply updates `clock`.
    """

    def __init__(self, send: Forward, clock: LeaderClock, now: Callable[[], float]) -> None:
        self._send = send
        self._clock = clock
        self._now = now
        self._gathered: dict[str, list[Waiting]] = {}
        # A dict preserves the order, so that simulations replay exactly.
        self._tasks: dict[asyncio.Task[None], None] = {}

    def add(self, leader: str, operation: bytes, deadline: float) -> asyncio.Future[ProposalAnswer]:
        """Queue an operation and return a future for the leader's answer.

        Without an answer, the future raises TimeoutError, OSError or StoreError. The operation may
        still have been proposed in that case.
        """
        loop = asyncio.get_running_loop()
        if not self._gathered:
            loop.call_soon(self._depart)
        answer: asyncio.Future[ProposalAnswer] = loop.create_future()
        request = self._clock.request(leader, operation, deadline, self._now())
        self._gathered.setdefault(leader, []).append((request, deadline, answer))
        return answer

    def close(self) -> None:
        for task in self._tasks:
            task.cancel()

    def _depart(self) -> None:
        gathered, self._gathered = self._gathered, {}
        for leader, waiting in gathered.items():
            for bunch in _forward_batches(waiting):
                task = asyncio.get_running_loop().create_task(self._carry(leader, bunch))
                self._tasks[task] = None
                task.add_done_callback(lambda done: self._tasks.pop(done, None))

    async def _carry(self, leader: str, bunch: list[Waiting]) -> None:
        timeout_s = max(LEAST_S, max(deadline for _, deadline, _ in bunch) - self._now())
        try:
            async with asyncio.timeout(timeout_s):
                reply = await self._send(
                    leader,
                    forwarding.encode_requests([request for request, _, _ in bunch]),
                    timeout_s,
                )
            answers = forwarding.decode_answers(reply, len(bunch))
        except TimeoutError as error:
            _fail(bunch, TimeoutError, str(error))
        except OSError as error:
            _fail(bunch, ConnectionError, str(error))
        except (StoreError, asyncio.CancelledError) as error:
            _fail(
                bunch,
                StoreError,
                str(error)
                or (
                    "the configuration store is closed because this peer is stopping or changing "
                    "pools"
                ),
            )
        else:
            self._clock.note(leader, answers[0], self._now())
            for (_, _, waiter), answer in zip(bunch, answers, strict=True):
                if not waiter.done():
                    waiter.set_result(answer)


def _forward_batches(waiting: list[Waiting]) -> list[list[Waiting]]:
    """Split the operations into batches that each fit into one request, preserving their order."""
    found: list[list[Waiting]] = [[]]
    size = 0
    for item in waiting:
        length = len(item[0].operation)
        if found[-1] and (
            size + length > BUNCH_BYTES_MAX or len(found[-1]) == forwarding.BUNCH_MAX
        ):
            found.append([])
            size = 0
        found[-1].append(item)
        size += length
    return found


def _fail(bunch: list[Waiting], kind: type[Exception], text: str) -> None:
    for _, _, waiter in bunch:
        if not waiter.done():
            waiter.set_exception(kind(text))
