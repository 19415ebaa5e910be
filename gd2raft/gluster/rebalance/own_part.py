"""The state of this peer's part in each job, and the rules that hold for both kinds of movers.

A job pauses while a brick is offline, because a file that moves while a client's write waits for
that brick can be corrupted. A result is kept in a note on disk until the store has it.
"""

from collections.abc import Callable

import structlog
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.volumes import job_damage, jobs
from gd2raft.core.volumes.jobs import Job, Phase, Progress, Status
from gd2raft.gluster.rebalance.notes import Notes
from gd2raft.gluster.rebalance.start_delay import StartDelay
from gd2raft.membership import Membership

REPORT_TIMEOUT_S = 10.0
FAILED_RUNS_MAX = 6
"""Maximum number of restarts of a process that reports a failure.

A process fails if a brick is unreachable at its start, for example while a daemon restarts. A
failure during a pause does not count.
"""
log = structlog.get_logger("rebalance")


class OwnPart:
    """`changed(volume)` is called if the volume's process may have to start or stop.

    `may_have_died_unseen(job)` says whether a process can have left files half moved.
    """

    def __init__(
        self,
        membership: Membership,
        notes: Notes,
        start_delay: StartDelay,
        changed: Callable[[str], None],
        may_have_died_unseen: Callable[[Job], bool],
    ) -> None:
        self.membership = membership
        self.notes = notes
        self.start_delay = start_delay
        self.changed = changed
        self._may_have_died_unseen = may_have_died_unseen

    def job_of(self, volume: model.Volume) -> Job | None:
        job = jobs.of_volume(self.membership.view(), volume)
        return job if job is not None and self.membership.peer_id in job.peers else None

    def stored_result(self, job: Job) -> Progress | None:
        """Return this peer's result if the store has it."""
        return jobs.results(self.membership.view(), job).get(self.membership.peer_id)

    def unreported(self, job_id: str) -> Job | None:
        """Return the job if it exists and the store does not have this peer's result yet."""
        job = jobs.find(self.membership.view(), job_id)
        return job if job is not None and self.stored_result(job) is None else None

    def is_wanted(self, job_id: str) -> bool:
        job = self.unreported(job_id)
        if job is None or job.phase is not Phase.WANTED:
            return False
        return not self.damage(job) and not self.is_paused(job)

    def damage(self, job: Job) -> str:
        """Say why the job must stop, if damage has been found since its start."""
        return job_damage.reason_to_stop(self.membership.view(), job)

    async def stop_for_damage(self, job: Job, reason: str) -> None:
        """Stop the job on all peers, unless its record has changed. Raises StoreError."""
        self.notes.keep(job, replace(self.notes.of(job), warning=reason))
        key = jobs.job_key(job.id)
        item = self.membership.store.get(key)
        if item is not None and model.load(key, item.value, Job) == job:
            log.warning(reason, volume=job.volume)
            put = Put(key, model.dump(replace(job, phase=Phase.STOPPED), item.value))
            commit = Commit((Expect(key, item.modified),), (put,))
            await self.membership.store.commit(commit, timeout_s=REPORT_TIMEOUT_S)

    def may_start(self, volume: model.Volume, job: Job) -> bool:
        if not self.is_wanted(job.id):
            return False
        note = self.notes.of(job)
        # A careful job continues at once, because it may have an interrupted move to settle.
        has_failed = note.failed_runs > note.misled and not job.careful
        return self.start_delay.is_open(volume, job, has_failed=has_failed)

    def offline_bricks(self, job: Job) -> list[str]:
        view = self.membership.view()
        bricks = list(volume.bricks()) if (volume := view.volume(job.volume)) else []
        lost, online = lost_bricks(view, bricks), self.membership.online()
        down = (b for b in bricks if b.reset or b.id in lost or b.peer_id not in online)
        return [brick_name(view, brick) for brick in down]

    def is_paused(self, job: Job) -> bool:
        """Return whether the job is paused, and begin a pause if a brick is offline."""
        if job.phase is not Phase.WANTED or (note := self.notes.of(job)).result:
            return False
        # A daemon that has just started does not know yet which peers are online.
        if not note.paused and self.membership.current and (bricks := self.offline_bricks(job)):
            log.info(
                "pausing a rebalance while bricks are offline", volume=job.volume, bricks=bricks
            )
            self.notes.keep(job, replace(note, paused=True))
        elif not note.paused and self._may_have_died_unseen(job):
            self.notes.keep(job, replace(note, paused=True))
        return self.notes.of(job).paused

    def may_run_again(self, job: Job) -> bool:
        return job.phase is Phase.WANTED and self.notes.of(job).failed_runs < FAILED_RUNS_MAX

    def run_again(self, job: Job, moved: Progress, *, misled: bool) -> None:
        """Prepare another run, which starts once this process has exited and all bricks answer."""
        note, fresh = self.notes.of(job), Progress(status=Status.RUNNING)
        runs, misled_runs = note.failed_runs + 1, note.misled + misled
        log.info(
            "restarting rebalance: it listed directories on a brick that lacks some of them" if misled
            else "a rebalance process failed and will be restarted",
            volume=job.volume, failed_runs=runs,
        )  # fmt: skip
        self.notes.keep(
            job,
            replace(note, earlier=moved, seen=fresh, pid=0, failed_runs=runs, misled=misled_runs),
        )
        self.start_delay.ask_bricks_again(job.volume)
        self.changed(job.volume)

    def note_result(self, job: Job, result: Progress) -> None:
        log.info(
            "rebalance ended",
            volume=job.volume,
            job=job.id,
            status=result.status.value,
            files=result.files,
            failures=result.failures,
        )
        note = self.notes.of(job)
        remarks = filter(None, (result.note or note.warning, note.left_to_glusterfs))
        if job.careful:  # The mover's note names files, and does not replace the preparation's.
            remarks = filter(None, (note.warning, result.note))
        # `gluster` cannot show a note, so only this counter tells its users that work is left.
        skipped = result.skipped + note.open_directories
        result = replace(
            result,
            note="; ".join(remarks),
            skipped=skipped,
            directories_in_use=note.open_directories,
        )
        self.notes.keep(job, replace(note, result=result))
