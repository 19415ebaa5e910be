"""Follows each job of this peer until the store has this peer's result, and reports its progress.

The files are moved by our own worker (worker_runs.py) or by GlusterFS's process (process_runs.py).
This module must not depend on volfiles or on who requests the status.
"""

import asyncio
import time
from collections.abc import Callable, Mapping
from pathlib import Path

import structlog
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.volumes.jobs import Job, Phase, Progress, Status
from gd2raft.core.wording import some
from gd2raft.gluster.rebalance import results, worker_runs
from gd2raft.gluster.rebalance.half_moved import HalfMoved
from gd2raft.gluster.rebalance.notes import Notes
from gd2raft.gluster.rebalance.own_part import REPORT_TIMEOUT_S, OwnPart
from gd2raft.gluster.rebalance.process import key_of
from gd2raft.gluster.rebalance.process_runs import ProcessRuns
from gd2raft.gluster.rebalance.stall import StallWatch
from gd2raft.gluster.rebalance.start_delay import StartDelay
from gd2raft.gluster.rebalance.workers import Workers
from gd2raft.membership import Membership
from gd2raft.process import ProcessManager, ServiceSpec
from gd2raft.tasks import cancel_tasks, start_supervised, wait_event

POLL_S = 5.0
OFFLINE_POLL_S = 0.5
RETRY_S = 0.2
CLIENTS_LEARN_S = 5.0
"""Delay before a job starts, and after an outage or a change of the bricks.

By then, clients have reconnected or loaded their new volfile. glusterd also sleeps before it gives
the process its volfile (observed).
"""
log = structlog.get_logger("rebalance")


class Rebalances:
    """This peer's jobs. `changed(volume)` is called if the spec of a process may change."""

    workers: Workers

    def __init__(
        self,
        *,
        membership: Membership,
        processes: ProcessManager,
        directory: Path,
        host: str,
        port: int,
        changed: Callable[[str], None],
    ) -> None:
        self._membership = membership
        self._processes = processes
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._wakes: dict[str, asyncio.Event] = {}
        start_delay = StartDelay(membership, changed, CLIENTS_LEARN_S)
        self._part = OwnPart(
            membership, Notes(directory), start_delay, changed, self._may_have_died_unseen
        )
        self._runs = ProcessRuns(self._part, processes, host, port, self._ended)
        self.half_moved: HalfMoved | None = None

    async def close(self) -> None:
        await cancel_tasks(*self._tasks.values())
        await self._part.start_delay.close()

    def spec(self, volume: model.Volume) -> ServiceSpec | None:
        return self._runs.spec(volume)

    def process_changed(self, key: str) -> None:
        self._runs.process_changed(key)

    def event(self, op: int, info: Mapping[str, str]) -> None:
        self._runs.event(op, info)

    def tend(self, volume: model.Volume) -> None:
        """Make sure that this peer's result is reported to the store. Call this before spec()."""
        job = self._part.job_of(volume)
        self._part.start_delay.observe(volume, job)
        if job is not None and self._part.stored_result(job) is None:
            self._look_after(job)

    def forget(self, volume: str) -> None:
        """Forget a volume that was deleted or no longer has a local brick."""
        self._runs.forget(volume)
        self._part.start_delay.forget(volume)

    def wake(self, volume: str) -> None:
        """Check the volume's job now instead of at the next poll, because its state changed."""
        found = self._membership.view().volume(volume)
        if found is not None and found.job in self._wakes:
            self._wakes[found.job].set()

    # Tracking

    def _may_have_died_unseen(self, job: Job) -> bool:
        if job.careful:
            return False
        has_run = self._runs.has_seen_one(job.volume)
        return not has_run and self.half_moved is not None and self.half_moved.may_have_missed(job)

    def _ended(self, job: Job, result: Progress) -> None:
        self._part.note_result(job, result)
        # The reconciler may be busy, and stops nothing while the pool has no quorum. The supervisor
        # would meanwhile start the finished process again.
        self._processes.dismiss(key_of(job.volume))
        self._look_after(job)
        self._wakes[job.id].set()
        self._part.changed(job.volume)

    def _look_after(self, job: Job) -> None:
        if job.id not in self._tasks:
            self._wakes[job.id] = asyncio.Event()
            task = start_supervised("rebalance tracking", lambda: self._follow(job.id, job.volume))
            self._tasks[job.id] = task
            task.add_done_callback(lambda _: self._forget(job.id))

    def _forget(self, job_id: str) -> None:
        self._tasks.pop(job_id, None)
        self._wakes.pop(job_id, None)

    async def _follow(self, job_id: str, volume: str) -> None:
        """Track the job until the store has this peer's result.

        This saves the progress, stops the process when requested, and reports the result.
        """
        stalls = StallWatch()
        while (job := self._part.unreported(job_id)) is not None:
            try:
                self._runs.end_stalled(job, stalls)
                if (result := self._part.notes.of(job).result) is not None:
                    await self._report(job, result)
                    await asyncio.sleep(RETRY_S)
                    continue
                if job.phase is not Phase.WANTED:
                    await self._stop(job)
                    await asyncio.sleep(RETRY_S)
                    continue
                if reason := self._part.damage(job):
                    await self._part.stop_for_damage(job, reason)
                    await asyncio.sleep(RETRY_S)
                    continue
                if self._part.is_paused(job):
                    self._part.changed(volume)
                    await self._pause(job_id, stalls)
                    continue
                if job.preparing or job.careful:
                    if result := await worker_runs.run_once(self._part, self.workers, job):
                        self._ended(job, result)
                    await asyncio.sleep(RETRY_S)
                    continue
                await self._runs.ask(job)
                await self._runs.end_misled(job)
            # The store may have no leader. Retry, so that no result is lost.
            except Exception as error:
                log.warning(
                    "cannot get the status of a rebalance, trying again",
                    volume=volume,
                    cause=str(error),
                )
            await self._until_next_poll(job)
        self._part.start_delay.ask_bricks_again(volume)
        self._part.changed(volume)

    async def _until_next_poll(self, job: Job) -> None:
        wake, deadline = self._wakes[job.id], time.monotonic() + POLL_S
        while not wake.is_set() and (left_s := deadline - time.monotonic()) > 0:
            await wait_event(wake, min(left_s, OFFLINE_POLL_S))
            if self._part.is_paused(job) or self._part.damage(job):
                break
        wake.clear()

    async def _pause(self, job_id: str, stalls: StallWatch) -> None:
        """Keep the process stopped until clients have had time to reconnect to all bricks.

        The process finishes the files that it is moving. Killing it would leave them half moved.
        """
        troubled_at = time.monotonic()
        while (job := self._part.unreported(job_id)) is not None and self._part.is_paused(job):
            if pid := self._processes.status(key_of(job.volume)).pid:
                self._runs.end_stalled(job, stalls)
                await self._runs.request_stop(job.volume)
            if pid or self._part.offline_bricks(job):
                troubled_at = time.monotonic()
            elif time.monotonic() >= troubled_at + CLIENTS_LEARN_S:
                log.info("continuing a rebalance, as all bricks are online", volume=job.volume)
                found = (
                    await self.half_moved.search(job)
                    if self.half_moved and not job.careful
                    else set()
                )
                note = self._part.notes.of(job)
                flagged = tuple(found.union(note.flagged))
                self._part.notes.keep(job, replace(note, paused=False, flagged=flagged))
                self._part.start_delay.ask_bricks_again(job.volume)
                self._part.changed(job.volume)
            await asyncio.sleep(RETRY_S)

    async def _report(self, job: Job, result: Progress) -> None:
        """Commit this peer's final result to the store. Raises StoreError."""
        if self.half_moved and (flagged := self._part.notes.of(job).flagged):
            await self.half_moved.restore(job, flagged)
            self._part.notes.keep(job, replace(self._part.notes.of(job), flagged=()))
        peer_id = self._membership.peer_id
        obstacle = ""
        if results.needs_consent(self._membership.view(), job.id, peer_id, result):
            obstacle = await results.hand_over_obstacle(self.workers.context, job.volume)
        if commit := results.commit_of(self._membership.view(), job.id, peer_id, result, obstacle):
            await self._membership.store.commit(commit, timeout_s=REPORT_TIMEOUT_S)

    async def _stop(self, job: Job) -> None:
        """Ask the process to stop. If it has exited without reporting, record it as stopped."""
        if job.careful:
            await self.workers.settle(job)
        note = self._part.notes.of(job)
        if self._processes.status(key_of(job.volume)).pid:
            await self._runs.stop(job.volume)
        elif note.result is None:
            counted = note.seen.plus(note.earlier)
            self._ended(job, replace(counted, status=Status.STOPPED, time_left_s=0))

    # Queries

    def _ended_part(self, job: Job) -> Progress | None:
        if (stored := self._part.stored_result(job)) is not None:
            return stored
        noted = self._part.notes.of(job).result
        return (
            None
            if noted is None
            else replace(
                noted,
                status=Status.RUNNING,
                note="the rebalance process has finished, and its result is being recorded",
            )
        )

    def _paused_part(self, job: Job) -> Progress:
        note, why = self._part.notes.of(job), "it is about to continue after a pause"
        if bricks := self._part.offline_bricks(job):
            why = f"it is paused until these bricks are online: {some(bricks, 3)}"
        counted = note.seen.plus(note.earlier)
        return replace(counted, status=Status.WAITING, note=why, time_left_s=0)

    async def progress(self, job: Job) -> Progress:
        """Return this peer's current progress.

        The job is reported as finished only once the store has the result, because later commands
        are planned from the store.
        """
        if (result := self._ended_part(job)) is not None:
            return result
        if self._part.is_paused(job):
            return self._paused_part(job)
        if (job.preparing or job.careful) and (own := self.workers.reports.get(job.id)):
            return replace(
                own.progress.plus(self._part.notes.of(job).earlier), status=Status.RUNNING
            )
        if (now := await self._runs.ask(job)) is not None:
            return replace(now, status=Status.RUNNING)
        if (result := self._ended_part(job)) is not None:  # It finished during the query.
            return result
        status = self._processes.status(key_of(job.volume))
        note = self._part.notes.of(job)
        why = self._part.start_delay.obstacle(job) or "its process is not running"
        if status.pid:
            why = f"its process is running (pid {status.pid}) but has not answered yet"
        if status.last_error:
            why += f"; last error: {status.last_error}"
        return replace(
            note.seen.plus(note.earlier),
            status=Status.WAITING,
            note=why,
            last_error=status.last_error,
        )

    async def ended(self, job_id: str, timeout_s: float) -> bool:
        """Wait until a stopping job has ended here. Return False if it is still moving a file."""
        deadline = asyncio.get_running_loop().time() + timeout_s
        while asyncio.get_running_loop().time() < deadline:
            if self._part.unreported(job_id) is None:
                return True
            await asyncio.sleep(0.1)
        return False
