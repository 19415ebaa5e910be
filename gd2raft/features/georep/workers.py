"""Watches the workers on this peer: reports their true state, and restarts those that stall."""

import contextlib
import os
import signal
import time
from dataclasses import dataclass
from typing import Any

import msgspec
import structlog
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import diagnosis, monitors, progress, records, status, turns
from gd2raft.features.georep.commands import settings
from gd2raft.features.georep.diagnosis import Fault
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.programs.changelog_files import read_mark
from gd2raft.features.georep.programs.session_files import WorkerNotes
from gd2raft.features.georep.progress import WorkerStatus
from gd2raft.features.georep.status import Report, Which
from gd2raft.gluster.diagnostics.query import Query, QueryFailed
from gd2raft.process.disk_calls import DISKS

STALL_S, DIAGNOSIS_S, READ_S = 20.0, 15.0, 5.0
FULL_CRAWL = "Hybrid Crawl"

log = structlog.get_logger("georep")


class Observation(msgspec.Struct, frozen=True, kw_only=True):
    """What is on disk about one worker. `oldest` is the first unsent changelog, or 0."""

    worker: WorkerStatus
    notes: WorkerNotes
    alive: bool
    synced: int
    oldest: int
    journal: progress.Journal
    skipped: int
    skipped_paths: tuple[str, ...]
    turn: turns.Turn


@dataclass
class Patience:
    """How long a worker has left changelogs unsent without being busy."""

    synced: int
    since: float
    pid: int = 0
    restarts: int = 0
    killed: int = 0  # The pid of the last worker that was killed for stalling.


def observe(monitor: Monitor, launch: monitors.Launch, brick: str) -> Observation:
    """Read a worker's files and its brick. This blocks."""
    worker = progress.read_file(monitor.directory, "brick", brick, ".status", WorkerStatus)
    notes = progress.read_file(monitor.directory, "worker", brick, ".json", WorkerNotes)
    journal = progress.journal(brick)  # This comes first, so that no later changelog is missed.
    synced, position = read_mark(brick, monitor.xattr_prefix), launch.position
    if position and progress.applied_position(brick, launch.position_xattr) != position.id:
        synced = position.time
    # A passive brick copies the mark of the active one, which rolls over at other moments.
    slack_s = launch.rollover_s if progress.was_passive(monitor.directory, brick) else 0
    oldest = next((n for n, _ in progress.unsent(brick, synced + slack_s)), 0) if synced else 0
    skipped, paths = progress.skipped(monitor.directory, brick, monitor.verified_at)
    return Observation(
        worker=worker,
        notes=notes,
        alive=progress.is_worker(notes.pid, monitor.conf),
        synced=synced,
        oldest=oldest or (notes.unlogged if 0 < synced < notes.unlogged - 1 else 0),
        journal=journal,
        skipped=skipped,
        skipped_paths=paths,
        turn=turns.current(monitor, brick, synced) if launch.has_copies else turns.Turn(),
    )


def measured(seen: Observation, session: records.Session, rollover_s: int, now: float) -> Report:
    """Return the progress of a brick, without the state of its worker."""
    # An active worker also looks for unlogged changes, so the changelogs alone prove nothing.
    searches = session.state == "Started" and seen.worker.worker_status == "Active"
    if not seen.synced:
        lag_s, until = (int(now - session.started) if session.started else None), 0
    elif seen.oldest:
        lag_s, until = (
            max(1, int(now - seen.oldest)),
            max(seen.synced, seen.oldest - rollover_s - 1),
        )
    else:
        lag_s, until = 0, max(seen.synced, 0 if searches else seen.journal.latest)
    if searches and seen.notes.unsearched:
        until = min(until, seen.notes.unsearched)
    counts = {name: getattr(seen.worker, name) for name in ("entry", "data", "meta", "failures")}
    known: dict[str, Any] = {name: n for name, n in counts.items() if isinstance(n, int)}
    left = msgspec.convert(seen.notes, status.Unfinished, from_attributes=True)
    return Report(
        synced=seen.synced,
        complete_until=until,
        lag_s=lag_s,
        journal_first=seen.journal.first,
        journal_latest=seen.journal.latest,
        skipped=seen.skipped,
        skipped_paths=seen.skipped_paths,
        outages=seen.turn.outages,
        crossed=tuple(each for each in seen.turn.crossed if each.began < seen.synced),
        missed=seen.turn.missed,
        unfinished=left if left.rewrite or left.removed else None,
        finished=seen.notes.finished,
        **known,
    )


def worker_state(seen: Observation) -> status.WorkerState:
    """Return the state of a worker whose monitor runs. After an exit, only progress ends a fault."""
    reported, notes = seen.worker.worker_status, seen.notes
    runs = seen.alive and notes.registered
    if runs and reported == "Passive":
        return "Passive"
    if notes.attempts > 1 or (notes.pid and not seen.alive):
        return "Faulty"
    return "Active" if runs and reported == "Active" else "Initializing"


class Workers:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._patience: dict[tuple[str, str], Patience] = {}
        self._diagnoses: dict[str, tuple[float, Fault | None]] = {}
        self.latest: dict[str, dict[str, Report]] = {}
        """The reports of the last round, by session id and brick path."""

    async def watch(self, monitor: Monitor) -> None:
        """Check each worker once, and act on what is wrong."""
        reports = {}
        for brick in monitor.bricks:
            seen = await self._observe(monitor, brick)
            report = reports[brick.path] = self._report(monitor, brick, seen)
            if seen is not None and monitor.volume.set_size > 1:
                await self._context.instance(turns.Turns).assign(monitor, brick, report, seen.turn)
            if seen is not None and report.status in ("Active", "Stalled"):
                await self._check_stall(monitor, brick, seen, report)
            elif report.status == "Passive":
                self._patience.pop((monitor.session.id, brick.id), None)
        self.latest[monitor.session.id] = reports
        if any(report.status == "Faulty" for report in reports.values()):
            await self._diagnose(monitor)
        else:
            self._diagnoses.pop(monitor.session.id, None)

    async def reports(self, monitor: Monitor) -> dict[str, Report]:
        """Return a fresh report for each brick, by brick id."""
        return {
            b.id: self._report(monitor, b, await self._observe(monitor, b)) for b in monitor.bricks
        }

    async def _observe(self, monitor: Monitor, brick: model.Brick) -> Observation | None:
        try:
            return await DISKS.run(
                brick.path, observe, monitor, monitor.launch(), brick.path, timeout_s=READ_S
            )
        except OSError:
            return None

    def _report(self, monitor: Monitor, brick: model.Brick, seen: Observation | None) -> Report:
        if seen is None:
            return Report(cause=f"{brick.path} cannot be read", remedy="check the brick's disk")
        session = monitor.session
        report = measured(seen, session, records.rollover_s(monitor.volume), time.time())
        report = replace(report, online=self._context.processes.status(brick.path).online)
        idle = replace(report, entry=0, data=0, meta=0)
        if session.state != "Started":
            return replace(idle, status=session.state)
        fault = self._local_fault(monitor, brick, seen)
        if fault and not report.online:
            idle = replace(idle, lag_s=None, complete_until=0)  # Its changelogs lack later changes.
        patience = self._patience.get((session.id, brick.id))
        if not fault and patience and patience.killed and patience.killed == seen.notes.pid:
            fault = _stall(monitor)
        if fault or (state := worker_state(seen)) == "Faulty":
            cause, remedy = fault or self._worker_fault(monitor, seen)
            return replace(idle, status="Faulty", cause=cause, remedy=remedy)
        if state == "Initializing":
            return replace(idle, status=state)
        report = replace(report, status=state, secondary_host=seen.notes.host)
        if state == "Active" and patience and patience.restarts and patience.synced == seen.synced:
            cause, remedy = _stall(monitor)
            report = replace(report, status="Stalled", cause=cause, remedy=remedy)
        crawl = seen.worker.crawl_status
        return replace(report, crawl=crawl if state == "Active" and crawl != "N/A" else "")

    def _local_fault(self, monitor: Monitor, brick: model.Brick, seen: Observation) -> Fault | None:
        processes, name = self._context.processes, monitor.volume.name
        if not monitor.should_run:
            return Fault(f"volume {name} is stopped", f"run `gd2 volume start {name}`")
        if not processes.status(brick.path).online:
            return Fault("the brick is offline", f"`gd2 volume status {name}` shows why")
        # Looking for the programs is slow, and a running worker shows that they were found.
        if not (seen.alive and seen.notes.registered) and (fault := diagnosis.local_fault(monitor)):
            return fault
        if not seen.alive and (fault := diagnosis.unsupported_gsyncd(monitor)):
            return fault
        if (process := processes.status(monitor.key)).state == "waiting" or process.stopped:
            return self._diagnoses.get(monitor.session.id, (0, None))[1] or Fault(
                f"gsyncd's monitor has exited ({process.last_error})",
                f"the daemon restarts it. If it fails again, see {monitor.logs}/gsyncd.log",
            )
        return None

    def _worker_fault(self, monitor: Monitor, seen: Observation) -> Fault:
        return self._diagnoses.get(monitor.session.id, (0, None))[1] or Fault(
            f"the worker has exited ({seen.notes.why_exited()})",
            f"it restarts after 10 s. If it fails again, see {monitor.logs}/gsyncd.log, and check "
            "the bricks and the free space of the secondary",
        )

    async def _diagnose(self, monitor: Monitor) -> None:
        """Find the cause, and keep the workers away from hosts that do not work if others do."""
        session_id = monitor.session.id
        if time.monotonic() < self._diagnoses.get(session_id, (0.0, None))[0]:
            return
        if not monitor.should_run or diagnosis.local_fault(monitor):
            return
        found = await diagnosis.diagnose(monitor)
        self._diagnoses[session_id] = (time.monotonic() + DIAGNOSIS_S, found.fault)
        avoided = self._context.instance(monitors.Avoided)
        if found.fault is None and found.broken != avoided.get(session_id, frozenset()):
            avoided[session_id] = found.broken
            await self._context.update_processes()

    async def _check_stall(
        self, monitor: Monitor, brick: model.Brick, seen: Observation, report: Report
    ) -> None:
        key, now = (monitor.session.id, brick.id), time.monotonic()
        patience = self._patience.get(key)
        if patience is None or patience.synced != seen.synced or not seen.oldest:
            patience = self._patience[key] = Patience(seen.synced, now)
        if patience.pid != seen.notes.pid:
            patience.pid, patience.since = seen.notes.pid, now
        if (
            not seen.oldest
            or report.entry
            or report.data
            or report.meta
            or report.crawl == FULL_CRAWL
        ):
            patience.since = now
        elif now - patience.since > _patience_s(monitor) * 2**patience.restarts:
            log.warning(
                "restarting a stalled geo-replication worker automatically; if this repeats, run "
                "`gd2 georep status VOLUME`",
                brick=brick.path,
            )
            patience.restarts, patience.since = patience.restarts + 1, now
            patience.killed = seen.notes.pid
            with contextlib.suppress(ProcessLookupError):
                os.kill(seen.notes.pid, signal.SIGKILL)


def _stall(monitor: Monitor) -> Fault:
    return Fault(
        "the worker does not send the changes that are waiting",
        f"the daemon restarts it. If that does not help, see {monitor.logs}/gsyncd.log",
    )


def _patience_s(monitor: Monitor) -> float:
    interval_s = settings.number(monitor.session, "change-interval")
    return STALL_S + 2 * (records.rollover_s(monitor.volume) + interval_s)


def monitor_of(context: FeatureContext, volume: model.Volume, which: Which) -> Monitor:
    if (session := records.session(context.view(), volume.name, which.secondary_id)) is None:
        raise QueryFailed(
            "this peer does not know the geo-replication session yet; try again in a few seconds"
        )
    return Monitor(context, volume, session)


async def answer_status(
    context: FeatureContext, volume: model.Volume, which: Which
) -> dict[str, Report]:
    return await context.instance(Workers).reports(monitor_of(context, volume, which))


STATUS = Query.of(status.QUERY, answer_status)
