"""The thread that appends to the log, so that a disk that hangs never holds up the event loop.

Jobs run in the order in which they were queued. Waking the event loop with a result, and competing
with it for the interpreter, costs more than a flush on a fast disk. The loop can therefore pause for
a job, but never for longer than BRIEF_S.
"""

import asyncio
import contextlib
import threading
from collections.abc import Callable
from queue import SimpleQueue

BRIEF_S = 0.004

Work = Callable[[], int]
Done = Callable[["int | Exception"], None]


class _Job:
    """A job whose outcome the event loop receives exactly once, during its pause or afterwards."""

    def __init__(self, work: Work, done: Done) -> None:
        self._work = work
        self._done = done
        self._loop = asyncio.get_running_loop()
        self._outcome: int | Exception = 0
        # The first side to take this lock leaves the delivery of the outcome to the other side.
        self._first = threading.Lock()
        self._finished = threading.Lock()
        self._finished.acquire()

    def run(self) -> None:
        try:
            self._outcome = self._work()
        except Exception as error:
            self._outcome = error
        if self._first.acquire(blocking=False):
            self._finished.release()
            return
        with contextlib.suppress(RuntimeError):  # The loop is closed, so nobody is waiting.
            self._loop.call_soon_threadsafe(self._done, self._outcome)

    def collect(self, pause_s: float) -> None:
        self._finished.acquire(timeout=pause_s)
        if not self._first.acquire(blocking=False):
            self._done(self._outcome)


class Writer:
    """A thread that runs jobs in order."""

    def __init__(self, name: str) -> None:
        self._jobs: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._run, name=name, daemon=True)
        self._thread.start()

    def do(self, work: Work, done: Done, *, brief: bool = False) -> None:
        """Queue `work`, and call `done` on the event loop with its result or exception.

        `brief` means that the job is expected to finish within BRIEF_S. `done` may be called before
        this method returns.
        """
        job = _Job(work, done)
        self._jobs.put(job.run)
        job.collect(BRIEF_S if brief else 0)

    def queue(self, work: Callable[[], None]) -> None:
        """Queue a job that has no result and raises no exception."""
        self._jobs.put(work)

    async def drain(self) -> None:
        """Wait until the jobs that are queued now have finished."""
        reached = asyncio.Event()
        self.do(lambda: 0, lambda _outcome: reached.set())
        await reached.wait()

    def _run(self) -> None:
        while (job := self._jobs.get()) is not None:
            job()

    def close(self) -> None:
        """Block until all queued jobs have finished, and stop the thread."""
        self._jobs.put(None)
        self._thread.join()
