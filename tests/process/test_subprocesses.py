"""The runner for short programs, on asyncio's event loop and on the daemon's."""

import asyncio
import gc
import signal
from collections.abc import Callable
from typing import Any

import pytest

from gd2raft import subprocesses
from gd2raft.daemon import event_loop

pytestmark = [
    pytest.mark.fast,
    pytest.mark.parametrize("run", [asyncio.run, event_loop.run], ids=["asyncio", "daemon"]),
]
Run = Callable[..., Any]


async def shell(script: str, **options: Any) -> subprocesses.Outcome:
    process = await subprocesses.start(["sh", "-c", script], has_input="feed" in options)
    return await subprocesses.finish(process, 60.0, **options)


def test_large_input_and_output_pass_without_a_deadlock(run: Run) -> None:
    outcome = run(shell("cat; echo first >&2; echo last >&2; exit 3", feed=b"x" * 1_000_000))
    assert (outcome.code, outcome.output, outcome.last_error) == (3, "x" * 1_000_000, "last")


@pytest.mark.parametrize("feed", [b"", b"x" * 1_000_000], ids=["empty", "large"])
def test_a_program_may_ignore_its_input(
    run: Run, feed: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    assert run(shell("sleep 0.1; echo done", feed=feed)) == (0, "done\n", "")
    gc.collect()
    assert "never retrieved" not in caplog.text


def test_endless_output_is_refused(run: Run) -> None:
    with pytest.raises(subprocesses.TooMuchOutput):
        run(shell("head -c 5000 /dev/zero; exec sleep 600", bytes_max=1000))


@pytest.mark.parametrize("cancel", [False, True], ids=["timeout", "cancelled"])
def test_a_program_is_killed_with_its_children(run: Run, cancel: bool) -> None:
    async def scenario() -> None:
        process = await subprocesses.start(["sh", "-c", "sleep 600 & echo started; wait"])
        assert process.stdout is not None
        await process.stdout.readline()
        finishing = asyncio.create_task(subprocesses.finish(process, 60.0 if cancel else 0.05))
        await asyncio.sleep(0)
        if cancel:
            finishing.cancel()
        await asyncio.wait([finishing])
        assert finishing.cancelled() if cancel else finishing.result().code is None
        async with asyncio.timeout(60):
            assert await process.stdout.read() == b""  # The child would keep the pipe open.
            assert await process.wait() == -signal.SIGKILL

    run(scenario())
