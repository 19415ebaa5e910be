"""Runs GlusterFS's rebalance process for this peer's part of a job, and judges how each run ends.

The process reports its result with EVENT_NOTIFY and then exits. If it dies without reporting, the
supervisor restarts it and it scans everything again. The job's note keeps the counters of earlier
runs. GlusterFS has no pause, so the process is stopped and later restarted.
"""

import asyncio
import contextlib
import signal
from collections.abc import Callable, Mapping

import structlog
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.jobs import Job, Phase, Progress, Status
from gd2raft.gluster.rebalance.own_part import OwnPart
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
from gd2raft.process import ProcessManager, ServiceSpec, log_errors
from gd2raft.sunrpc.brickop import BrickOpFailed

STOP, ASK = "2", "3"
"""GlusterFS's command numbers for a running rebalance process."""
STOP_AGAIN_S = 5.0
MISLED = (
    "on every attempt, the process listed directories on newly added bricks that do not have all "
    "of them yet; start the rebalance again"
)
EVENT_DEFRAG_STATUS = 0
log = structlog.get_logger("rebalance")


class ProcessRuns:
    """`ended(job, result)` is called when no further run is to follow."""

    def __init__(
        self,
        part: OwnPart,
        processes: ProcessManager,
        host: str,
        port: int,
        ended: Callable[[Job, Progress], None],
    ) -> None:
        self._part = part
        self._membership = part.membership
        self._processes = processes
        self._host = host
        self._port = port
        self._ended = ended
        self._runs: dict[str, Run] = {}  # By volume.

    def has_seen_one(self, volume: str) -> bool:
        """Return whether the volume has had a process since this daemon started."""
        return volume in self._runs or bool(self._processes.status(key_of(volume)).pid)

    def forget(self, volume: str) -> None:
        self._runs.pop(volume, None)

    def spec(self, volume: model.Volume) -> ServiceSpec | None:
        """Return the process that the volume's job needs on this peer, if any.

        A process that has been asked to stop is left to exit on its own.
        """
        job = self._part.job_of(volume)
        if job is None or self._part.stored_result(job) or self._part.notes.of(job).result:
            return None
        if job.preparing or job.careful:
            return None
        if pid := self._processes.status(key_of(volume.name)).pid:
            # A killed process must not be replaced before the pause has found its half-moved files.
            run = self._runs.get(volume.name)
            return None if run and run.pid == pid and run.killed else self._spec(volume, job)
        return self._spec(volume, job) if self._part.may_start(volume, job) else None

    def _spec(self, volume: model.Volume, job: Job) -> ServiceSpec:
        me = self._membership.peer_id
        reading = reading_options(volume, self._part.notes.of(job).replica)
        return spec_of(job, me, self._commit_hash(job), self._host, self._port, reading)

    def _commit_hash(self, job: Job) -> int:
        return jobs.commit_hash_again(job.commit_hash, self._part.notes.of(job).misled)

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
            job = self._part.job_of(found)
            if job is not None and (
                self._part.is_paused(job) or self._part.notes.of(job).failed_runs
            ):
                self._part.changed(volume)  # The supervisor must not restart it yet.

    def event(self, op: int, info: Mapping[str, str]) -> None:
        """Handle an EVENT_NOTIFY from a local process."""
        name = info.get("volname", "").rpartition("/")[2]
        volume = self._membership.view().volume(name)
        job = self._part.job_of(volume) if volume is not None else None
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
        note = self._part.notes.of(job)
        result = reported.plus(note.earlier)
        if self._part.is_paused(
            job
        ):  # Even a completed run may have missed the offline brick's files.
            note, fresh = self._part.notes.of(job), Progress(status=Status.RUNNING)
            self._part.notes.keep(job, replace(note, earlier=result, seen=fresh, pid=0))
            self._part.changed(job.volume)
            return
        if reported.status is Status.FAILED and self._part.may_run_again(job):
            self._part.run_again(job, result, misled=False)
            return
        by_us = reported.status is Status.STOPPED and job.phase is Phase.WANTED  # See end_misled.
        if (reported.status is Status.COMPLETED or by_us) and lists_well(run, volume) is False:
            if self._part.may_run_again(job):
                self._part.run_again(job, result, misled=True)
                return
            result = replace(result, status=Status.FAILED, note=MISLED)
        self._ended(job, result)

    async def end_misled(self, job: Job) -> None:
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

    def end_stalled(self, job: Job, stalls: StallWatch) -> None:
        """Kill a process that hangs, and so cannot obey STOP. The job continues after a pause."""
        volume, note = job.volume, self._part.notes.of(job)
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
            self._part.notes.keep(job, replace(note, replica=replica, paused=True))
            self._part.changed(volume)

    async def request_stop(self, volume: str) -> None:
        """Ask the process to finish the files that it is moving, and then to exit."""
        with contextlib.suppress(BrickOpFailed):
            await self._command(volume, STOP)

    async def stop(self, volume: str) -> None:
        """Request a stop, and wait for it until the request is to be repeated."""
        await self.request_stop(volume)
        now = asyncio.get_running_loop().time
        deadline = now() + STOP_AGAIN_S
        while self._processes.status(key_of(volume)).pid and now() < deadline:  # noqa: ASYNC110
            await asyncio.sleep(0.1)

    async def ask(self, job: Job) -> Progress | None:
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
        note = self._part.notes.of(job)
        earlier = note.earlier if note.pid in (0, pid) else note.seen.plus(note.earlier)
        if (now, pid, earlier) != (note.seen, note.pid, note.earlier) and note.result is None:
            self._part.notes.keep_progress(job, replace(note, earlier=earlier, seen=now, pid=pid))
        return now.plus(earlier)

    async def _command(self, volume: str, what: str) -> Mapping[str, str]:
        return await command(self._processes.socket_of(key_of(volume)), volume, what)
