"""Lets the work of one request take longer than a request may.

The client names the work with `run`, and repeats its request while the status is 202. The work is
cancelled when the client stops asking, so nothing is stored, and nothing outlives the daemon.
"""

import asyncio
import re
from collections.abc import Callable, Coroutine
from dataclasses import dataclass

from gd2raft.core.plan import Conflict, Refused
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Parameter

WAIT_S, ABANDONED_S = 10.0, 30.0
RUNS_MAX = 64
_NAME = "^[A-Za-z0-9-]{1,64}$"
RUN = Parameter(
    "run",
    "A random name that lets the work run to its end. While the status is 202, repeat the request "
    f"to the same peer with the same name within {ABANDONED_S:g} seconds.",
    bounds={"pattern": _NAME},
    reach="volume",
)


@dataclass
class _Run:
    task: asyncio.Task[Reply]
    expiry: asyncio.TimerHandle | None = None


_runs: dict[tuple[str, str], _Run] = {}


def is_long(call: Call) -> bool:
    return RUN.name in call.query


async def answer(
    call: Call, work: Callable[[], Coroutine[None, None, Reply]], empty: object
) -> Reply:
    """Return the reply of `work`, or the status 202 and `empty` if the client must ask again."""
    if not is_long(call):
        return await work()
    if not re.fullmatch(_NAME, name := call.query[RUN.name]):
        raise Refused("run must be 1 to 64 letters, digits and hyphens", code="bad-parameter")
    if (run := _runs.get(key := (call.raw_path, name))) is None:
        if len(_runs) >= RUNS_MAX:
            raise Conflict(
                f"this peer is already working on {RUNS_MAX} long requests",
                hint="try again later, or on another peer",
            )
        run = _runs[key] = _Run(asyncio.create_task(work()))
    if run.expiry is not None:
        run.expiry.cancel()
    run.expiry = asyncio.get_running_loop().call_later(WAIT_S + ABANDONED_S, _end, key)
    await asyncio.wait([run.task], timeout=WAIT_S)
    if not run.task.done():
        return Reply(status=202, body=empty)
    _end(key)
    return run.task.result()


def _end(key: tuple[str, str]) -> None:
    if (run := _runs.pop(key, None)) is not None and run.expiry is not None:
        run.expiry.cancel()
        if not run.task.cancel():
            run.task.exception()  # Nobody may be left to receive it.
