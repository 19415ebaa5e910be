"""The records of jobs: long operations that peers run in the background (rebalance, remove-brick).

A Job describes the work and names the peers that do it. Each peer stores its final result in its
own Progress record, so that peers do not contend for one record. Progress of a running job is not
stored but queried from the peers. Only a volume's latest job, named in Volume.job, is current.
"""

import enum
from collections.abc import Collection, Mapping

import msgspec

from gd2raft.core import model
from gd2raft.core.model import Record
from gd2raft.core.options import name_search
from gd2raft.core.volumes import second_set

JOBS = "jobs/"
RESULTS = "job-results/"
COMMIT_HASHES = 1 << 31
"""The exclusive upper bound of commit hashes, which are positive.

DHT marks directories with the commit hash, so that it can recognize layouts of an earlier
rebalance.
"""
CACHE_TIMEOUT = "performance.md-cache-timeout"


def for_clients(
    view: model.View, volume: model.Volume, online: Collection[str] = ()
) -> model.Volume:
    """Return the volume with the options that its clients need for its sets and its job.

    While a job changes the layouts, clients cache no lookups, which would keep the old ones.
    The job is paused unless all of the volume's peers are `online`, which can take days.
    """
    volume = name_search.for_clients(view, second_set.for_clients(volume))
    if not volume.job:
        return volume
    options = dict(volume.options)
    job = of_volume(view, volume)
    if job and preparer(view, job) and all(each in online for each in volume.peer_ids()):
        options[CACHE_TIMEOUT] = "0"
    return msgspec.structs.replace(volume, options=options)


class Kind(enum.Enum):
    REBALANCE = "rebalance"
    REMOVE_BRICK = "remove-brick"


class Phase(enum.Enum):
    """The state that an administrator has requested for a job."""

    WANTED = "wanted"
    STOPPED = "stopped"
    COMMITTED = "committed"


class How(enum.Enum):
    """The rebalance command that is passed to glusterfs."""

    PLAIN = 1
    FIX_LAYOUT = 4
    FORCE = 5


class Status(enum.Enum):
    """The status of a whole job or of one peer's part."""

    WAITING = "waiting"
    RUNNING = "in progress"
    STOPPED = "stopped"
    COMPLETED = "completed"
    FAILED = "failed"
    COMMITTED = "committed"
    UNKNOWN = "unknown"


ENDED = (Status.STOPPED, Status.COMPLETED, Status.FAILED)


class Job(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A rebalance or remove-brick job.

    `peers` lists the peers that run a process for it. `bricks` lists the ids of the bricks that are
    being emptied. `started` is in epoch seconds. `reset_by` is "replace-brick" or "reset-brick" if
    that command has changed a brick since the rebalance ended. No file moves while the job is
    `preparing`. A `careful` job uses our own mover instead of GlusterFS's process. If it
    `hands_over` and our mover cannot finish, it begins again with that process, and is then
    `handed_over`. Such a job is `unprepared` if the preparation has failed for a directory. While
    clients are connected, only a job that `accepts_loss` is handed over.

    That process moves every misplaced file, also between the sets that a shrink keeps. Before the
    hand-over, a shrink is therefore `widened`: our mover runs again, on all sets and their peers.
    It gains no peer that has a brick in a set with known damage.

    `accepted_damage` has the ids of the bricks whose damage was known and accepted at the start
    (job_damage.py). `layouts_changed` means that clients are owed a new graph, and `graph_withheld`
    describes the harm that it would do (stale_layouts.py).
    """

    id: str
    kind: Kind
    volume: str
    volume_id: str
    how: How
    commit_hash: int
    peers: tuple[str, ...]
    started: float
    bricks: tuple[str, ...] = ()
    phase: Phase = Phase.WANTED
    reset_by: str = ""
    preparing: bool = False
    careful: bool = False
    hands_over: bool = False
    handed_over: bool = False
    unprepared: bool = False
    widened: bool = False
    accepts_loss: bool = False
    accepted_damage: tuple[str, ...] = ()
    layouts_changed: bool = False
    graph_withheld: str = ""


class Progress(Record, frozen=True, kw_only=True, omit_defaults=True):
    """One peer's progress as counted by its process. Sizes are in bytes and times in seconds.

    `note` explains a status that is not obvious. While the process is not running, `last_error`
    describes how it last exited. Our mover counts `files_in_use` among the skipped files of a
    rebalance or the failures of a shrink, and `directories_in_use` among the skipped entries.
    """

    status: Status
    files: int = 0
    size: int = 0
    lookups: int = 0
    failures: int = 0
    skipped: int = 0
    run_time_s: int = 0
    time_left_s: int = 0
    note: str = ""
    last_error: str = ""
    files_in_use: int = 0
    directories_in_use: int = 0

    def plus(self, earlier: Progress) -> Progress:
        """Add the files, bytes and time of an earlier run. Failures are counted per run."""
        return msgspec.structs.replace(
            self,
            files=self.files + earlier.files,
            size=self.size + earlier.size,
            run_time_s=self.run_time_s + earlier.run_time_s,
        )


def job_key(job_id: str) -> str:
    return JOBS + job_id


def result_key(job_id: str, peer_id: str) -> str:
    return f"{RESULTS}{job_id}/{peer_id}"


def find(view: model.View, job_id: str) -> Job | None:
    return model.read(view.reader, job_key(job_id), Job) if job_id else None


def of_volume(view: model.View, volume: model.Volume) -> Job | None:
    """Return the volume's latest job, if it has one."""
    return find(view, volume.job)


def results(view: model.View, job: Job) -> dict[str, Progress]:
    """Return the final result of each peer that has reported one or never will, by peer id."""
    found = {}
    for peer_id in job.peers:
        key = result_key(job.id, peer_id)
        if (item := view.reader.get(key)) is not None:
            found[peer_id] = model.load(key, item.value, Progress)
        elif view.peer(peer_id) is None:
            found[peer_id] = Progress(status=Status.FAILED, note="the peer has left the pool")
    return found


def preparer(view: model.View, job: Job) -> str:
    """Return the id of the peer that is to prepare the job now, or ""."""
    peers = job.peers if job.preparing and job.phase is Phase.WANTED else ()
    return next(filter(view.peer, peers), "")


def overall(job: Job, parts: Mapping[str, Progress]) -> Status:
    """Return the status of the whole job, given the known progress of its peers by peer id.

    >>> job = Job(id="j", kind=Kind.REBALANCE, volume="v", volume_id="i", how=How.PLAIN, commit_hash=1, peers=("a", "b"), started=0.0)
    >>> overall(job, {"a": Progress(status=Status.COMPLETED)})
    <Status.RUNNING: 'in progress'>
    """
    if job.phase is Phase.COMMITTED:
        return Status.COMMITTED
    if job.phase is Phase.STOPPED:
        return Status.STOPPED
    statuses = [parts[p].status if p in parts else Status.RUNNING for p in job.peers]
    for status in (Status.FAILED, Status.STOPPED):
        if status in statuses and all(s in ENDED for s in statuses):
            return status
    return Status.COMPLETED if all(s is Status.COMPLETED for s in statuses) else Status.RUNNING


def must_hand_over(job: Job, parts: Mapping[str, Progress]) -> bool:
    """Return whether our mover has ended on all peers, and has left work to GlusterFS's process.

    A rebalance may leave files where they are, but a shrink may not. That process does not move a
    file that is locked or being written either, so such files are no reason to start it.
    """
    if not job.hands_over or not job.careful:
        return False
    status = overall(job, parts)
    if status is not Status.COMPLETED:
        return status is Status.FAILED
    files_are_left = any(part.failures > part.files_in_use for part in parts.values())
    return job.unprepared or (files_are_left and job.kind is Kind.REMOVE_BRICK)


def under_way(view: model.View, volume: model.Volume) -> Job | None:
    """Return the volume's job if the stored state shows it as still running."""
    job = of_volume(view, volume)
    return job if job is not None and overall(job, results(view, job)) is Status.RUNNING else None


def next_commit_hash(now: float, before: Job | None) -> int:
    """Derive a commit hash from the clock (eight per second) that differs from the last job's."""
    fresh = int(now * 8) % (COMMIT_HASHES - 2) + 1
    return (
        fresh if before is None or before.commit_hash != fresh else fresh % (COMMIT_HASHES - 2) + 1
    )


def commit_hash_again(first: int, times: int) -> int:
    """Return the commit hash for a process that is rerun because a run missed some directories.

    The hash distinguishes the results of the runs. It is far from any hash that the clock produces
    within a year.

    >>> [commit_hash_again(77, n) for n in (0, 1)]
    [77, 268435534]
    """
    return (first + times * (COMMIT_HASHES // 8)) % (COMMIT_HASHES - 2) + 1 if times else first
