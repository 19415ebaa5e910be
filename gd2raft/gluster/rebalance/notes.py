"""Saves this peer's progress on each volume's job in a file, so that it survives a restart."""

import threading
from concurrent.futures import Future
from pathlib import Path

import msgspec
import structlog

from gd2raft.core.volumes.jobs import Job, Kind, Progress, Status
from gd2raft.durable_files import write_atomically
from gd2raft.gluster.rebalance.half_moved import Flagged
from gd2raft.process.threads import THREADS

log = structlog.get_logger("rebalance")


class Note(msgspec.Struct, frozen=True):
    """This peer's progress on a job.

    `earlier` holds the counters of processes that have exited. `seen` and `pid` describe the
    process that was queried last. `failed_runs` counts the processes that failed or listed the
    wrong subvolume, and `misled` counts only the latter. `paused` means that the process was
    stopped, or not started, because a brick is offline. `replica` is the one to read after a
    process has looped. `flagged` lists the files whose move may have been cut off. `warning` goes
    into the result. So does `left_to_glusterfs`, which describes the files of a `handed_over` job.
    `open_directories` counts the directories that the preparation has skipped.
    """

    job: str
    result: Progress | None = None
    earlier: Progress = Progress(status=Status.RUNNING)
    seen: Progress = Progress(status=Status.RUNNING)
    pid: int = 0
    failed_runs: int = 0
    misled: int = 0
    paused: bool = False
    replica: int | None = None
    flagged: tuple[Flagged, ...] = ()
    warning: str = ""
    handed_over: bool = False
    left_to_glusterfs: str = ""
    open_directories: int = 0
    widened: bool = False


def _after_widening(note: Note) -> Note:
    """Begin again, but keep what our mover has counted and the preparation's warning."""
    earlier = Progress(status=Status.RUNNING).plus(note.result or note.earlier)
    return Note(note.job, earlier=earlier, warning=note.warning, widened=True)


def _after_hand_over(note: Note) -> Note:
    """Begin again, but keep what our mover has counted and what it has said about the files."""
    result = note.result or note.earlier
    left = ""
    if result.note and (result.failures or result.skipped or result.status is Status.FAILED):
        left = f"GlusterFS's process took over after the careful mover ({result.note})"
    earlier = Progress(status=Status.RUNNING).plus(result)
    return Note(note.job, earlier=earlier, handed_over=True, left_to_glusterfs=left)


class Notes:
    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._notes: dict[str, Note] = {}  # By volume.
        self._saving = threading.Lock()

    def of(self, job: Job) -> Note:
        note = self._notes.get(job.volume)
        if note is None or note.job != job.id:
            note = self._notes[job.volume] = self._read(job) or self._first(job)
        if job.widened and not note.widened and not note.handed_over:
            note = self._notes[job.volume] = _after_widening(note)
        if job.handed_over and not note.handed_over:
            note = self._notes[job.volume] = _after_hand_over(note)
        return note

    def _first(self, job: Job) -> Note:
        """A remove-brick that follows another job begins paused, so that HalfMoved searches first."""
        searches = job.kind is Kind.REMOVE_BRICK and not job.careful
        return Note(job.id, paused=searches and self._path(job).exists())

    def keep(self, job: Job, note: Note) -> None:
        """Save a note before returning, because a restarted daemon must know what was decided."""
        self._notes[job.volume] = note
        self._save(job)

    def keep_progress(self, job: Job, note: Note) -> None:
        """Save a note in the background, so that polling never makes the daemon wait for its disk."""
        self._notes[job.volume] = note
        if not self._saving.locked():
            THREADS.submit(Future(), lambda: self._save(job))

    def _save(self, job: Job) -> None:
        path = self._path(job)
        try:
            with (
                self._saving
            ):  # The newest note is read under the lock, so no older one replaces it.
                write_atomically(path, msgspec.json.encode(self._notes[job.volume]))
        except OSError as error:
            log.warning(
                "cannot save the progress of a rebalance; check the disk that holds this path",
                path=str(path),
                cause=str(error),
            )

    def _read(self, job: Job) -> Note | None:
        try:
            note = msgspec.json.decode(self._path(job).read_bytes(), type=Note)
        except OSError, msgspec.MsgspecError:
            return None  # The process will scan everything again.
        return note if note.job == job.id else None

    def _path(self, job: Job) -> Path:
        return self._directory / f"{job.volume}.json"
