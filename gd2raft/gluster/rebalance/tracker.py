"""Tracks this peer's part of a job: its rebalance process, its progress and its result.

The process reports its result with EVENT_NOTIFY and then exits. The result is kept in a note on
disk until the store has it. If the process dies without reporting, the supervisor restarts it and
it scans everything again. The same note keeps the counters of earlier runs. This module must not
depend on volfiles or on who requests the status.

A job pauses while a brick is offline, because a file that moves while a client's write waits for
that brick can be corrupted. GlusterFS has no pause, so the process is stopped and later restarted.

Our own worker prepares each job, and replaces that process in a careful one.
"""

from __future__ import annotations

import asyncio
import contextlib
import signal
import time
from collections.abc import Callable, Mapping
from pathlib import Path

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.volumes import careful_migration, jobs
from gd2raft.core.volumes.jobs import Job, Phase, Progress, Status
from gd2raft.core.wording import some
from gd2raft.gluster.rebalance import results
from gd2raft.gluster.rebalance.half_moved import HalfMoved
from gd2raft.gluster.rebalance.notes import Notes
from gd2raft.gluster.rebalance.process import (
    Run,
    command,
    commit_hash_of,
    key_of,
    lists_well,
    progress_of,
    reading_options,
    replica_with_more_data,
    spec_of,
    volume_of,
)
from gd2raft.gluster.rebalance.stall import StallWatch
from gd2raft.gluster.rebalance.start_gate import StartGate
from gd2raft.gluster.rebalance.workers import Workers
from gd2raft.membership import Membership
from gd2raft.migration.messages import Report
from gd2raft.process import ProcessManager, ServiceSpec, log_errors
from gd2raft.store.interface import StoreError
from gd2raft.sunrpc.brickop import BrickOpFailed
from gd2raft.tasks import cancel_tasks, start_supervised, wait_event

STOP, ASK = "2", "3"
"""GlusterFS's command numbers for a running rebalance process."""
POLL_S = 5.0
OFFLINE_POLL_S = 0.5
REPORT_TIMEOUT_S = 10.0
RETRY_S = 0.2
STOP_AGAIN_S = 5.0
FAILED_RUNS_MAX = 6
"""Maximum number of restarts of a process that reports a failure.

A process fails if a brick is unreachable at its start, for example while a daemon restarts. A
failure during a pause does not count.
"""
CLIENTS_LEARN_S = 5.0
"""Delay before a job starts, and after an outage or a change of the bricks or of LOOKUP_OPTIMIZE.

By then, clients have reconnected or loaded their new volfile. glusterd also sleeps before it gives
the process its volfile (observed).
"""
MISLED = (
    "on every attempt, the process listed directories on newly added bricks that do not have all "
    "of them yet; start the rebalance again"
)
EVENT_DEFRAG_STATUS = 0
log = structlog.get_logger("rebalance")


class Rebalances:
    """This peer's rebalance processes. `changed(volume)` is called if their specs may change."""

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
        self._host = host
        self._port = port
        self._changed = changed
        self._notes = Notes(directory)
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._wakes: dict[str, asyncio.Event] = {}
        self._gate = StartGate(membership, changed, CLIENTS_LEARN_S)
        self._runs: dict[str, Run] = {}  # by volume
        self.half_moved: HalfMoved | None = None

    async def close(self) -> None:
        await cancel_tasks(*self._tasks.values())
        await self._gate.close()

    # Desired processes

    def spec(self, volume: model.Volume) -> ServiceSpec | None:
        """Return the process that the volume's job needs on this peer, if any.

        A process that has been asked to stop is left to exit on its own.
        """
        job = self._mine(volume)
        if job is None or self._stored(job) or self._notes.of(job).result:
            return None
        if job.preparing or job.careful:
            return None
        if pid := self._processes.status(key_of(volume.name)).pid:
            # A killed process must not be replaced before the pause has found its half-moved files.
            run = self._runs.get(volume.name)
            return None if run and run.pid == pid and run.killed else self._spec(volume, job)
        return self._spec(volume, job) if self._may_start(volume, job) else None

    def _is_wanted(self, job_id: str) -> bool:
        job = self._unreported(job_id)
        return job is not None and job.phase is Phase.WANTED and not self._is_paused(job)

    def _may_start(self, volume: model.Volume, job: Job) -> bool:
        if not self._is_wanted(job.id):
            return False
        note = self._notes.of(job)
        # A careful job continues at once, because it may have an interrupted move to settle.
        has_failed = note.failed_runs > note.misled and not job.careful
        return self._gate.is_open(volume, job, has_failed=has_failed)

    def _offline_bricks(self, job: Job) -> list[str]:
        view = self._membership.view()
        bricks = list(volume.bricks()) if (volume := view.volume(job.volume)) else []
        lost, online = lost_bricks(view, bricks), self._membership.online()
        down = (b for b in bricks if b.reset or b.id in lost or b.peer_id not in online)
        return [brick_name(view, brick) for brick in down]

    def _is_paused(self, job: Job) -> bool:
        """Return whether the job is paused, and begin a pause if a brick is offline."""
        if job.phase is not Phase.WANTED or (note := self._notes.of(job)).result:
            return False
        # A daemon that has just started does not know yet which peers are online.
        if not note.paused and self._membership.current and (bricks := self._offline_bricks(job)):
            log.info(
                "pausing a rebalance while bricks are offline", volume=job.volume, bricks=bricks
            )
            self._notes.keep(job, msgspec.structs.replace(note, paused=True))
        elif not note.paused and self._may_have_died_unseen(job):
            self._notes.keep(job, msgspec.structs.replace(note, paused=True))
        return self._notes.of(job).paused

    def _may_have_died_unseen(self, job: Job) -> bool:
        if job.careful:
            return False
        has_run = job.volume in self._runs or self._processes.status(key_of(job.volume)).pid
        return not has_run and self.half_moved is not None and self.half_moved.may_have_missed(job)

    def tend(self, volume: model.Volume) -> None:
        """Make sure that this peer's result is reported to the store. Call this before spec()."""
        job = self._mine(volume)
        self._gate.observe(volume, job)
        if job is not None and self._stored(job) is None:
            self._look_after(job)

    def forget(self, volume: str) -> None:
        """Forget a volume that was deleted or no longer has a local brick."""
        self._runs.pop(volume, None)
        self._gate.forget(volume)

    def _mine(self, volume: model.Volume) -> Job | None:
        job = jobs.of_volume(self._membership.view(), volume)
        return job if job is not None and self._membership.peer_id in job.peers else None

    def _spec(self, volume: model.Volume, job: Job) -> ServiceSpec:
        me = self._membership.peer_id
        reading = reading_options(volume, self._notes.of(job).replica)
        return spec_of(job, me, self._commit_hash(job), self._host, self._port, reading)

    def _commit_hash(self, job: Job) -> int:
        return jobs.commit_hash_again(job.commit_hash, self._notes.of(job).misled)

    def _stored(self, job: Job) -> Progress | None:
        """Return this peer's result if the store has it."""
        return jobs.results(self._membership.view(), job).get(self._membership.peer_id)

    def _unreported(self, job_id: str) -> Job | None:
        """Return the job if it exists and the store does not have this peer's result yet."""
        job = jobs.find(self._membership.view(), job_id)
        return job if job is not None and self._stored(job) is None else None

    # Events from the process

    def process_changed(self, key: str) -> None:
        """Handle a process that came online, exited or was replaced."""
        volume = volume_of(key)
        if volume and (pid := self._processes.status(key).pid):
            run = self._runs.get(volume)
            if run is None or run.pid != pid:
                log_file = self._processes.log_of(key)
                run = self._runs[volume] = Run(pid, "", log_file, log_errors.size_of(log_file))
            run.commit_hash = commit_hash_of(pid)
        elif volume and (found := self._membership.view().volume(volume)):
            job = self._mine(found)
            if job is not None and (self._is_paused(job) or self._notes.of(job).failed_runs):
                self._changed(volume)  # The supervisor must not restart it yet.

    def event(self, op: int, info: Mapping[str, str]) -> None:
        """Handle an EVENT_NOTIFY from a local process."""
        name = info.get("volname", "").rpartition("/")[2]
        volume = self._membership.view().volume(name)
        job = self._mine(volume) if volume is not None else None
        if op != EVENT_DEFRAG_STATUS or job is None or volume is None:
            return
        if (run := self._runs.get(name)) is None or run.commit_hash != str(self._commit_hash(job)):
            log.info("the rebalance process of an earlier job has ended", volume=name)
            return
        reported = progress_of(info)
        if reported is None or reported.status not in jobs.ENDED:
            log.warning(
                "a rebalance process reported an unknown status, which is ignored; check "
                "`gd2 volume rebalance VOLUME status`",
                volume=name,
                info=dict(info),
            )
            return
        note = self._notes.of(job)
        result = reported.plus(note.earlier)
        if self._is_paused(job):  # Even a completed run may have missed the offline brick's files.
            note, fresh = self._notes.of(job), Progress(status=Status.RUNNING)
            self._notes.keep(job, msgspec.structs.replace(note, earlier=result, seen=fresh, pid=0))
            self._changed(job.volume)
            return
        if reported.status is Status.FAILED and self._may_run_again(job):
            self._runs_again(job, result, misled=False)
            return
        by_us = reported.status is Status.STOPPED and job.phase is Phase.WANTED  # See _end_misled.
        if (reported.status is Status.COMPLETED or by_us) and lists_well(run, volume) is False:
            if self._may_run_again(job):
                self._runs_again(job, result, misled=True)
                return
            result = msgspec.structs.replace(result, status=Status.FAILED, note=MISLED)
        self._ended(job, result)

    def _may_run_again(self, job: Job) -> bool:
        return job.phase is Phase.WANTED and self._notes.of(job).failed_runs < FAILED_RUNS_MAX

    def _runs_again(self, job: Job, moved: Progress, *, misled: bool) -> None:
        """Prepare another run, which starts once this process has exited and all bricks answer."""
        note, fresh = self._notes.of(job), Progress(status=Status.RUNNING)
        runs, misled_runs = note.failed_runs + 1, note.misled + misled
        log.info(
            "restarting rebalance: it listed directories on a brick that lacks some of them" if misled
            else "a rebalance process failed and will be restarted",
            volume=job.volume, failed_runs=runs,
        )  # fmt: skip
        self._notes.keep(
            job,
            msgspec.structs.replace(
                note, earlier=moved, seen=fresh, pid=0, failed_runs=runs, misled=misled_runs
            ),
        )
        self._gate.ask_bricks_again(job.volume)
        self._changed(job.volume)

    def _ended(self, job: Job, result: Progress) -> None:
        log.info(
            "rebalance ended",
            volume=job.volume,
            job=job.id,
            status=result.status.value,
            files=result.files,
            failures=result.failures,
        )
        note = self._notes.of(job)
        remarks = filter(None, (result.note or note.warning, note.left_to_glusterfs))
        if job.careful:  # The mover's note names files, and does not replace the preparation's.
            remarks = filter(None, (note.warning, result.note))
        # `gluster` cannot show a note, so only this counter tells its users that work is left.
        skipped = result.skipped + note.open_directories
        result = msgspec.structs.replace(result, note="; ".join(remarks), skipped=skipped)
        self._notes.keep(job, msgspec.structs.replace(note, result=result))
        # The reconciler may be busy, and stops nothing while the pool has no quorum. The supervisor
        # would meanwhile start the finished process again.
        self._processes.dismiss(key_of(job.volume))
        self._look_after(job)
        self._wakes[job.id].set()
        self._changed(job.volume)

    # Tracking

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
        while (job := self._unreported(job_id)) is not None:
            try:
                self._end_stalled(job, stalls)
                if (result := self._notes.of(job).result) is not None:
                    await self._report(job, result)
                    await asyncio.sleep(RETRY_S)
                    continue
                if job.phase is not Phase.WANTED:
                    await self._stop(job)
                    await asyncio.sleep(RETRY_S)
                    continue
                if self._is_paused(job):
                    self._changed(volume)
                    await self._pause(job_id, stalls)
                    continue
                if job.preparing or job.careful:
                    await self._run_worker(job)
                    await asyncio.sleep(RETRY_S)
                    continue
                await self._ask(job)
                await self._end_misled(job)
            # The store may have no leader. Retry, so that no result is lost.
            except Exception as error:
                log.warning(
                    "cannot get the status of a rebalance, trying again",
                    volume=volume,
                    cause=str(error),
                )
            await self._until_next_poll(job)
        self._gate.ask_bricks_again(volume)
        self._changed(volume)

    async def _run_worker(self, job: Job) -> None:
        """Run this peer's worker once, if it is its turn."""
        view = self._membership.view()
        if not (volume := view.volume(job.volume)) or not self._may_start(volume, job):
            return
        is_mine = jobs.preparer(view, job) in ("", self._membership.peer_id)
        if not (is_mine and self._membership.current):
            return
        report = await self.workers.run(
            job, volume, "prepare" if job.preparing else "move", lambda: self._is_wanted(job.id)
        )
        last = report.progress
        note = self._notes.of(job)
        failed_runs = 0 if last.files else note.failed_runs
        total = last.plus(note.earlier)
        self._notes.keep(job, msgspec.structs.replace(note, earlier=total, failed_runs=failed_runs))
        self._gate.ask_bricks_again(job.volume)
        if last.status is Status.STOPPED or not self._is_wanted(job.id):
            return
        if last.status is Status.FAILED and self._may_run_again(job):
            self._runs_again(job, total, misled=False)
        elif job.preparing:
            await self._prepared(job, volume, report)
        else:
            await self.workers.settle(job)
            self._ended(job, total)

    async def _prepared(self, job: Job, volume: model.Volume, report: Report) -> None:
        """Let the files move, even after a failure, because glusterd would move them too.

        A mover never starts if it is known to endanger a file.
        """
        last = report.progress
        warning = ""
        changes: dict[str, object] = {"preparing": False}
        if report.refusal:
            warning = report.refusal
            changes["phase"] = Phase.STOPPED
            log.warning(warning, volume=job.volume)
        elif report.endangered_files:
            can_take_over, warning = careful_migration.for_endangered_files(
                self._membership.view(), volume, job, report.endangered_files
            )
            changes |= {"careful": True} if can_take_over else {"phase": Phase.STOPPED}
            log.warning(warning, volume=job.volume)
        elif last.failures or last.status is Status.FAILED:
            warning = f"some directories could not be prepared; see {job.volume}-migration.log"
            log.warning(warning, volume=job.volume, cause=last.note)
            if job.hands_over:  # Our mover changes no layout, so it cannot make up for this.
                changes["unprepared"] = True
        elif last.skipped:
            warning = (
                f"open directories were skipped: {last.skipped}; see {job.volume}-migration.log"
            )
        note = msgspec.structs.replace(
            self._notes.of(job), failed_runs=0, warning=warning, open_directories=last.skipped
        )
        self._notes.keep(job, note)
        key, store = jobs.job_key(job.id), self._membership.store
        while (item := store.get(key)) and (job := model.load(key, item.value, Job)).preparing:
            if job.phase is not Phase.WANTED:  # A command has ended the job meanwhile.
                changes.pop("phase", None)
            put = Put(key, model.dump(msgspec.structs.replace(job, **changes)))
            with contextlib.suppress(StoreError):
                await store.commit(
                    Commit((Expect(key, item.modified),), (put,)), timeout_s=REPORT_TIMEOUT_S
                )
            await asyncio.sleep(RETRY_S)

    async def _until_next_poll(self, job: Job) -> None:
        wake, deadline = self._wakes[job.id], time.monotonic() + POLL_S
        while not wake.is_set() and (left_s := deadline - time.monotonic()) > 0:
            await wait_event(wake, min(left_s, OFFLINE_POLL_S))
            if self._is_paused(job):
                break
        wake.clear()

    async def _pause(self, job_id: str, stalls: StallWatch) -> None:
        """Keep the process stopped until clients have had time to reconnect to all bricks.

        The process finishes the files that it is moving. Killing it would leave them half moved.
        """
        troubled_at = time.monotonic()
        while (job := self._unreported(job_id)) is not None and self._is_paused(job):
            if pid := self._processes.status(key_of(job.volume)).pid:
                self._end_stalled(job, stalls)
                with contextlib.suppress(BrickOpFailed):
                    await self._command(job.volume, STOP)
            if pid or self._offline_bricks(job):
                troubled_at = time.monotonic()
            elif time.monotonic() >= troubled_at + CLIENTS_LEARN_S:
                log.info("continuing a rebalance, as all bricks are online", volume=job.volume)
                found = (
                    await self.half_moved.search(job)
                    if self.half_moved and not job.careful
                    else set()
                )
                note = self._notes.of(job)
                flagged = tuple(found.union(note.flagged))
                self._notes.keep(job, msgspec.structs.replace(note, paused=False, flagged=flagged))
                self._gate.ask_bricks_again(job.volume)
                self._changed(job.volume)
            await asyncio.sleep(RETRY_S)

    async def _report(self, job: Job, result: Progress) -> None:
        """Commit this peer's final result to the store. Raises StoreError."""
        if self.half_moved and (flagged := self._notes.of(job).flagged):
            await self.half_moved.restore(job, flagged)
            self._notes.keep(job, msgspec.structs.replace(self._notes.of(job), flagged=()))
        view = self._membership.view()
        if commit := results.commit_of(view, job.id, self._membership.peer_id, result):
            await self._membership.store.commit(commit, timeout_s=REPORT_TIMEOUT_S)

    async def _end_misled(self, job: Job) -> None:
        """Stop a process that is listing directories on the wrong subvolume.

        It could otherwise run for days before the problem is noticed. It is asked to stop instead
        of being killed, so that it finishes the files that it is moving.
        """
        run, volume = self._runs.get(job.volume), self._membership.view().volume(job.volume)
        running = run is not None and run.pid == self._processes.status(key_of(job.volume)).pid
        if (
            run is None
            or volume is None
            or not running
            or run.judged
            or (well := lists_well(run, volume)) is None
        ):
            return
        run.judged = well
        if not well:
            await self._command(job.volume, STOP)

    def _end_stalled(self, job: Job, stalls: StallWatch) -> None:
        """Kill a process that hangs, and so cannot obey STOP. The job continues after a pause."""
        volume, note = job.volume, self._notes.of(job)
        run = self._runs.get(volume)
        if run and run.pid == self._processes.status(key_of(volume)).pid and stalls.is_stalled(run):
            log.warning(
                "restarting a rebalance process that makes no progress, because clients may be "
                "waiting for its locks; if this repeats, check the volume's rebalance log",
                volume=volume,
                pid=run.pid,
            )
            run.killed = True
            self._processes.signal(key_of(volume), signal.SIGKILL)
            found = self._membership.view().volume(volume)
            replica = replica_with_more_data(found, stalls.exhausted) if found else None
            self._notes.keep(job, msgspec.structs.replace(note, replica=replica, paused=True))
            self._changed(volume)

    def wake(self, volume: str) -> None:
        """Check the volume's job now instead of at the next poll, because its state changed."""
        found = self._membership.view().volume(volume)
        if found is not None and found.job in self._wakes:
            self._wakes[found.job].set()

    async def _stop(self, job: Job) -> None:
        """Ask the process to stop. If it has exited without reporting, record it as stopped."""
        if job.careful:
            await self.workers.settle(job)
        status = self._processes.status(key_of(job.volume))
        if not status.pid:
            if self._notes.of(job).result is None:
                note = self._notes.of(job)
                self._ended(
                    job,
                    msgspec.structs.replace(
                        note.seen.plus(note.earlier), status=Status.STOPPED, time_left_s=0
                    ),
                )
            return
        with contextlib.suppress(BrickOpFailed):
            await self._command(job.volume, STOP)
        now = asyncio.get_running_loop().time
        deadline = now() + STOP_AGAIN_S
        while self._processes.status(key_of(job.volume)).pid and now() < deadline:  # noqa: ASYNC110
            await asyncio.sleep(0.1)

    async def _ask(self, job: Job) -> Progress | None:
        """Query and save the process's progress. Return None if it does not answer."""
        pid = self._processes.status(key_of(job.volume)).pid
        if not pid:
            return None
        try:
            reply = await self._command(job.volume, ASK)
        except BrickOpFailed as error:
            log.debug("rebalance does not answer", volume=job.volume, cause=str(error))
            return None
        now = progress_of(reply)
        if now is None:
            return None
        note = self._notes.of(job)
        earlier = note.earlier if note.pid in (0, pid) else note.seen.plus(note.earlier)
        if (now, pid, earlier) != (note.seen, note.pid, note.earlier) and note.result is None:
            self._notes.keep_progress(
                job, msgspec.structs.replace(note, earlier=earlier, seen=now, pid=pid)
            )
        return now.plus(earlier)

    async def _command(self, volume: str, what: str) -> Mapping[str, str]:
        return await command(self._processes.socket_of(key_of(volume)), volume, what)

    # Queries

    def _ended_part(self, job: Job) -> Progress | None:
        if (stored := self._stored(job)) is not None:
            return stored
        noted = self._notes.of(job).result
        return (
            None
            if noted is None
            else msgspec.structs.replace(
                noted,
                status=Status.RUNNING,
                note="the rebalance process has finished, and its result is being recorded",
            )
        )

    def _paused_part(self, job: Job) -> Progress:
        note, why = self._notes.of(job), "it is about to continue after a pause"
        if bricks := self._offline_bricks(job):
            why = f"it is paused until these bricks are online: {some(bricks, 3)}"
        counted = note.seen.plus(note.earlier)
        return msgspec.structs.replace(counted, status=Status.WAITING, note=why, time_left_s=0)

    async def progress(self, job: Job) -> Progress:
        """Return this peer's current progress.

        The job is reported as finished only once the store has the result, because later commands
        are planned from the store.
        """
        if (result := self._ended_part(job)) is not None:
            return result
        if self._is_paused(job):
            return self._paused_part(job)
        if (job.preparing or job.careful) and (own := self.workers.reports.get(job.id)):
            return msgspec.structs.replace(
                own.progress.plus(self._notes.of(job).earlier), status=Status.RUNNING
            )
        if (now := await self._ask(job)) is not None:
            return msgspec.structs.replace(now, status=Status.RUNNING)
        if (result := self._ended_part(job)) is not None:  # It finished during the query.
            return result
        status = self._processes.status(key_of(job.volume))
        note = self._notes.of(job)
        why = self._gate.obstacle(job) or "its process is not running"
        if status.pid:
            why = f"its process is running (pid {status.pid}) but has not answered yet"
        if status.last_error:
            why += f"; last error: {status.last_error}"
        return msgspec.structs.replace(
            note.seen.plus(note.earlier),
            status=Status.WAITING,
            note=why,
            last_error=status.last_error,
        )

    async def ended(self, job_id: str, timeout_s: float) -> bool:
        """Wait until a stopping job has ended here. Return False if it is still moving a file."""
        deadline = asyncio.get_running_loop().time() + timeout_s
        while asyncio.get_running_loop().time() < deadline:
            if self._unreported(job_id) is None:
                return True
            await asyncio.sleep(0.1)
        return False
