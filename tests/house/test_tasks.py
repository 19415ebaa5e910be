"""Supervised work is restarted, logged and reported when it fails."""

import asyncio

import pytest
from waiting import until

from gd2raft import tasks

pytestmark = pytest.mark.fast


class Flaky(tasks.Worker):
    task_name = "flaky"

    def __init__(self, *errors: BaseException) -> None:
        self.errors = list(errors)
        self.running = False

    async def _run(self) -> None:
        if self.errors:
            raise self.errors.pop(0)
        self.running = True
        await asyncio.Event().wait()


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tasks, "RESTART_FIRST_S", 0.001)
    monkeypatch.setattr(tasks, "RESTART_MAX_S", 0.004)


def reported() -> list[tuple[str, str]]:
    return [(failure.task, failure.error) for failure in tasks.failures()]


def test_a_worker_that_raises_is_restarted_with_growing_pauses_and_reported(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def body() -> None:
        worker = Flaky(*(KeyError("a password") for _ in range(4)))
        worker.start()
        await until(lambda: worker.running)
        assert reported() == [("flaky", "KeyError")]
        await worker.close()
        assert reported() == []

    asyncio.run(body())
    assert [record.getMessage() for record in caplog.records if record.exc_info] == [
        f"background task 'flaky' failed and restarts in {pause} s"
        for pause in (0.001, 0.002, 0.004, 0.004)
    ]


def test_a_cancellation_that_was_meant_for_another_future_counts_as_a_failure() -> None:
    async def body() -> None:
        worker = Flaky(asyncio.CancelledError())
        task = worker.start()
        await until(lambda: worker.running)
        assert reported() == [("flaky", "CancelledError")]
        await worker.close()
        assert task.cancelled()

    asyncio.run(body())


def test_a_worker_that_keeps_running_is_no_longer_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    async def body() -> None:
        worker = Flaky(ValueError())
        worker.start()
        await until(lambda: worker.running)
        assert reported()
        monkeypatch.setattr(tasks, "RECOVERED_AFTER_S", 0.01)
        await until(lambda: not reported())
        await worker.close()

    asyncio.run(body())


def test_the_supervisor_notes_each_run_of_a_loop_and_forgets_old_finished_work(monkeypatch):
    monkeypatch.setattr(tasks, "_activities", {})

    async def scenario():
        queue = asyncio.Queue()

        async def loop():
            while True:
                await queue.get()
                queue.task_done()

        task = tasks.start_supervised("loop", loop)
        for number in range(2 * tasks.FINISHED_MAX):
            await tasks.supervised(f"once {number}", lambda: asyncio.sleep(0))
        assert "once 0" not in tasks.activities()
        activity, finished = tasks.activities()["loop"], tasks.activities()[f"once {number}"]
        assert activity.ran_at < finished.ran_at
        queue.put_nowait(None)
        await queue.join()
        assert activity.ran_at > finished.ran_at
        assert (activity.calls, finished.calls) == (1, 0)
        await tasks.cancel_tasks(task)
        assert (activity.calls, activity.errors) == (0, 0)

    asyncio.run(scenario())


def test_a_key_that_hangs_or_raises_delays_no_other_and_is_named() -> None:
    calls: list[str] = []

    async def work(key: str) -> float | None:
        calls.append(key)
        if key == "hangs":
            await asyncio.Event().wait()
        if key == "raises":
            raise KeyError(key)
        return 0.001 if calls.count(key) < 3 else 3600

    async def body() -> None:
        queue = tasks.KeyedQueue("watch", work)
        for key in ("hangs", "raises", "works"):
            queue.wake(key)
        await until(lambda: calls.count("works") == 3 and calls.count("raises") > 1)
        assert list(map(str, tasks.failures())) == ["watch for raises (KeyError)"]
        await until(lambda: len(asyncio.all_tasks()) == 3)  # The idle key has no task.
        await queue.close()
        assert (len(asyncio.all_tasks()), tasks.failures()) == (1, [])

    asyncio.run(body())


def test_a_dropped_key_finishes_its_cleanup_before_its_next_call() -> None:
    steps: list[str] = []
    cleaned = asyncio.Event()

    async def work(key: str) -> None:
        steps.append("call")
        try:
            await asyncio.Event().wait()
        finally:
            steps.append("cancelled")
            await cleaned.wait()
            steps.append("cleaned")

    async def body() -> None:
        queue = tasks.KeyedQueue("watch", work)
        queue.wake("a")
        await until(lambda: steps == ["call"])
        queue.drop("a")
        await until(lambda: "cancelled" in steps)
        queue.drop("a")
        queue.wake("a")
        queue.wake("a")
        await asyncio.sleep(0)
        cleaned.set()
        await until(lambda: len(steps) > 3)
        await queue.close()
        assert steps == ["call", "cancelled", "cleaned"] * 2

    asyncio.run(body())
