"""Whatever a third-party step raises or returns, it fails with a message and its peer keeps
running.
"""

import asyncio
import errno
import os
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest
from structlog.testing import capture_logs

from gd2raft.core.plan import Arguments, StepKind
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.devices.snapshots.backend import Unsuitable
from gd2raft.steps.brick_paths import explain
from gd2raft.steps.calling import FACTS_BYTES_MAX, TEXT_CHARS_MAX, call
from gd2raft.steps.step import DiskAway, StepCode, StepFailed, StepRefused
from gd2raft.steps.threads import in_thread

pytestmark = pytest.mark.fast

KIND = StepKind("theirs.do", Arguments, undoable=True)
CONTEXT: Any = SimpleNamespace(transaction="t", peer_id="p")


def result_of(function: Callable[[], Any], *, undo: bool = False) -> Any:
    async def code(context: Any, arguments: Any) -> Any:
        return function()

    return asyncio.run(call(StepCode(KIND, code, code), CONTEXT, Arguments(), undo=undo))


def failure_of(error: BaseException, *, undo: bool = False) -> StepFailed:
    def function() -> None:
        raise error

    with pytest.raises(StepFailed) as caught:
        result_of(function, undo=undo)
    return caught.value


@pytest.mark.parametrize("undo", [False, True])
@pytest.mark.parametrize(
    "error",
    [
        SystemExit(0),
        KeyboardInterrupt(),
        BaseException("odd"),
        asyncio.CancelledError(),
        TimeoutError(),
        KeyError("x"),
        MemoryError(),
    ],
)
def test_any_exception_fails_the_step_and_does_not_stop_the_daemon(
    error: BaseException, undo: bool
) -> None:
    failed = failure_of(error, undo=undo)
    assert str(failed).startswith(f"theirs.do failed: {type(error).__name__}")
    assert "log" in failed.hint


def test_an_exit_in_a_steps_thread_stops_neither_the_daemon_nor_its_loop() -> None:
    async def code(context: Any, arguments: Any) -> Any:
        await in_thread(exit_)

    def exit_() -> None:
        raise SystemExit(3)

    with pytest.raises(StepFailed, match=r"theirs\.do failed: SystemExit: 3"):
        asyncio.run(call(StepCode(KIND, code), CONTEXT, Arguments(), undo=False))


def test_an_abandoned_step_is_cancelled_and_has_not_failed() -> None:
    async def code(context: Any, arguments: Any) -> Any:
        await asyncio.Event().wait()

    async def body() -> None:
        async with asyncio.timeout(0.01):
            await call(StepCode(KIND, code), CONTEXT, Arguments(), undo=False)

    with pytest.raises(TimeoutError):
        asyncio.run(body())


@pytest.mark.parametrize("kind", [StepFailed, DiskAway])
def test_a_message_is_truncated_and_can_be_sent_with_any_file_name_in_it(
    kind: type[StepFailed],
) -> None:
    failed = failure_of(kind("x" * 3_000_000, hint=os.fsdecode(b"caf\xe9")))
    assert type(failed) is kind
    assert len(str(failed)) == TEXT_CHARS_MAX
    assert failed.hint == "caf\\udce9"


def test_a_disk_error_names_the_file() -> None:
    assert (
        str(failure_of(OSError(28, "No space left on device", "/b/x")))
        == "/b/x: No space left on device"
    )


@pytest.mark.parametrize("facts", [None, [1], {"a": object()}, {"a": "x" * FACTS_BYTES_MAX}])
def test_facts_that_are_not_a_small_map_are_refused_with_the_steps_name(facts: Any) -> None:
    with capture_logs() as logged, pytest.raises(StepFailed, match=r"theirs\.do returned"):
        result_of(lambda: facts)
    assert [line["step"] for line in logged] == ["theirs.do"], "its hint sends to the log"


def test_facts_are_the_same_on_the_leaders_peer_as_on_another() -> None:
    assert result_of(lambda: {"a": (1, 2)}) == {"a": [1, 2]}


@pytest.mark.parametrize(
    ("error", "refused"),
    [
        (StepRefused("the path is in use"), True),
        (Unsuitable("ext4 has no snapshots"), True),
        (explain("/b", OSError(errno.EROFS, "Read-only file system")), True),
        (explain("/b", OSError(errno.EIO, "Input/output error")), False),
        (ProvisionFailed("lvcreate failed"), False),
        (KeyError("x"), False),
    ],
)
def test_only_an_unmet_precondition_counts_as_a_refusal(error: Exception, refused: bool) -> None:
    assert isinstance(failure_of(error), StepRefused) == refused
