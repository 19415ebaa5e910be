"""Combines the reports of a session's peers into its status, and derives its health problems."""

from collections.abc import Collection, Iterator, Mapping
from typing import Literal

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.plan import NotFound
from gd2raft.features.georep import records
from gd2raft.features.georep.commands import settings, sharding
from gd2raft.features.georep.records import Problem, Session, SiteCheck
from gd2raft.queries.kind import QueryKind, Sender

QUERY_S = 8.0
FAULTY, LAGGING, INCOMPLETE = "GEOREP_FAULTY", "GEOREP_LAG", sharding.INCOMPLETE

WorkerState = Literal[
    "Created", "Stopped", "Paused", "Initializing", "Active", "Passive", "Faulty", "Stalled", "Unknown"
]  # fmt: skip


class Outage(msgspec.Struct, frozen=True):
    """The time from a brick's last rollover until its next start."""

    began: int
    ended: int


class Unfinished(msgspec.Struct, frozen=True):
    """The gfids of the copies to send whole or to create again (programs/unwritable.py).

    The time of the latest failed write identifies them. `failed_mark` was the progress mark then.
    """

    failed_ns: int
    failed_mark: int
    rewrite: tuple[str, ...] = ()
    removed: tuple[str, ...] = ()


class Report(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The state of one brick in one session. Times are in epoch seconds by the brick's clock.

    synced: gsyncd's progress mark.
    complete_until: Every change before this time has been sent. It is 0 during the first copy.
    lag_s: The age of the oldest change that has not been sent, or None if it is unknown.
    journal_first, journal_latest: The brick's first and latest changelog rollover.
    entry, data, meta: The operations in progress.
    failures, skipped: The operations and the batches of files that gsyncd has given up on.
    skipped_paths: The first of those files, each with the reason.
    online: The brick is running.
    outages, crossed, missed: See turns.Turn.
    finished: The `failed_ns` of each Unfinished of the set that this worker has dealt with.
    """

    status: WorkerState = "Unknown"
    crawl: str = ""
    secondary_host: str = ""
    synced: int = 0
    complete_until: int = 0
    lag_s: int | None = None
    journal_first: int = 0
    journal_latest: int = 0
    entry: int = 0
    data: int = 0
    meta: int = 0
    failures: int = 0
    skipped: int = 0
    skipped_paths: tuple[str, ...] = ()
    online: bool = False
    outages: tuple[Outage, ...] = ()
    crossed: tuple[Outage, ...] = ()
    missed: bool = False
    unfinished: Unfinished | None = None
    finished: tuple[int, ...] = ()
    cause: str = ""
    remedy: str = ""


class Which(msgspec.Struct, frozen=True):
    secondary_id: str


QUERY = QueryKind("georep-status", Which, dict[str, Report])
"""Each peer replies with the reports of its bricks, by brick id."""


class BrickStatus(msgspec.Struct, frozen=True):
    brick: model.Brick
    name: str
    report: Report


class SessionStatus(msgspec.Struct, frozen=True):
    """`sets` has one list for each replica or disperse set, or for each brick that has no copy."""

    session: Session
    sets: list[list[BrickStatus]]
    known: SiteCheck | None = None
    of_shards: Problem | None = None

    @property
    def bricks(self) -> list[BrickStatus]:
        return [each for copies in self.sets for each in copies]

    @property
    def leading(self) -> list[BrickStatus]:
        """Return the brick of each set whose progress stands for that set."""
        return [_leading(copies) for copies in self.sets]

    @property
    def lag_s(self) -> int | None:
        lags = [each.report.lag_s for each in self.leading]
        return None if None in lags else max(lag or 0 for lag in lags)

    @property
    def complete_until(self) -> int:
        return min(each.report.complete_until for each in self.leading)

    def not_sending(self) -> str:
        """Return why one of the sets does not send its changes, or "" if all do."""
        idle = (each for each in self.leading if each.report.status != "Active")
        reasons = (f"{b.name} is {b.report.status.lower()}: {b.report.cause}" for b in idle)
        return next(reasons, "").removesuffix(": ")

    def problems(self) -> list[Problem]:
        return [*self._faults(), *self._lag(), *self.gaps()]

    def _about(self, text: str) -> str:
        return f"geo-replication from {self.session.volume} to {self.session.target} {text}"

    def _faults(self) -> Iterator[Problem]:
        """Yield one problem for each distinct cause. An offline peer matters if its set is idle."""
        if self.session.state != "Started":
            return
        faulty = [each for each in self.bricks if each.report.status in ("Faulty", "Stalled")]
        faulty += [each for each in self.leading if each.report.status == "Unknown"]
        by_cause = {each.report.cause: each for each in reversed(faulty)}
        for cause, each in sorted(by_cause.items())[:5]:
            yield Problem(
                code=FAULTY,
                what=self._about(f"fails on {each.name}: {cause}"),
                do=each.report.remedy,
            )

    def _lag(self) -> Iterator[Problem]:
        limit = settings.number(self.session, settings.LAG_LIMIT)
        if self.session.state != "Created" and any(
            (each.report.lag_s or 0) > limit for each in self.leading
        ):
            state = (
                "" if self.session.state == "Started" else f"is {self.session.state.lower()} and "
            )
            doing = "" if self.complete_until else ", because its first copy is not complete"
            what = self._about(f"{state}is over {limit} s behind{doing}")
            yield Problem(code=LAGGING, what=what, do=self._how_to_continue())

    def _how_to_continue(self) -> str:
        """Return the advice for a session that an administrator has paused or stopped, or ""."""
        session = self.session
        if session.switch or session.state == "Started":
            return ""
        if session.state == "Paused":
            return f"run `gd2 georep resume {session.volume} {session.target}`"
        return f"run `gd2 georep start {session.volume} {session.target}`"

    def gaps(self) -> Iterator[Problem]:
        """Yield the reasons to believe that the secondary lacks changes which count as sent."""
        if self.of_shards:
            yield replace(self.of_shards, what=self._about(self.of_shards.what))
        if self.session.check == "failed":
            yield Problem(
                code=INCOMPLETE,
                what=self._about(f"is broken: {self.session.check_error}"),
                do=f"fix the cause, and run `gd2 georep start {self.session.volume} resync force`",
            )
        yield from self.differences()
        yield from map(self._needs_repair, self._skipped())

    def differences(self) -> Iterator[Problem]:
        """Yield what the checks have found. This needs no report from any brick."""
        if text := self.known and self.known.differences:
            yield self._needs_repair(f"has left differences between the sites: {text}")

    def _needs_repair(self, what: str) -> Problem:
        repair = f"run `gd2 georep repair {self.session.volume} {self.session.target}`"
        return Problem(code=INCOMPLETE, what=self._about(what), do=repair)

    def _skipped(self) -> Iterator[str]:
        # Only a release before 0.9.0 counts a failure without also listing it as skipped.
        counts_failures = not (self.known and self.known.verified_at)
        if bad := [
            b for b in self.bricks if b.report.skipped or (b.report.failures and counts_failures)
        ]:
            paths = list(dict.fromkeys(path for each in bad for path in each.report.skipped_paths))
            names = paths or [f"some changes of {each.name}" for each in bad]
            yield f"has given up on {', '.join(names[:3])}"
        if names := [each.name for each in self.bricks if each.report.missed]:
            yield (
                "has skipped changes, because the only brick that had recorded them, "
                f"{names[0]}, was offline when they were due to be sent"
            )


def _leading(copies: list[BrickStatus]) -> BrickStatus:
    """Choose the active brick, or else the one that is furthest behind."""
    return max(
        copies,
        key=lambda each: (
            each.report.status in ("Active", "Stalled"),
            each.report.lag_s is not None,
            each.report.lag_s or 0,
        ),
    )


def combine(
    view: model.View, volume: model.Volume, session: Session, reports: Mapping[str, Report]
) -> SessionStatus:
    def of(brick: model.Brick) -> BrickStatus:
        host = view.brick_host(brick)
        unknown = Report(
            cause=f"peer {host} does not report its status",
            remedy="check that the peer and its daemon are running",
        )
        return BrickStatus(brick, f"{host}:{brick.path}", reports.get(brick.id, unknown))

    bricks, size = list(map(of, volume.bricks())), volume.set_size
    sets = [bricks[start : start + size] for start in range(0, len(bricks), size)]
    known, sharded = records.site_check(view, session), records.is_on(volume, records.SHARD)
    of_shards = sharding.problem(session, known) if sharded else None
    return SessionStatus(session, list(map(_with_lag_of_set, sets)), known, of_shards)


def unfinished(reports: Collection[Report]) -> tuple[Unfinished, ...]:
    """Return the unfinished copies of a set that none of its workers has dealt with."""
    finished = {failure for report in reports for failure in report.finished}
    noted = filter(None, (report.unfinished for report in reports))
    return tuple(each for each in noted if each.failed_ns not in finished)


def _held_back(report: Report, left: Unfinished) -> Report:
    """Count the changes since a failed write as not sent, wherever the progress mark is."""
    age_s = max(1, report.journal_latest - left.failed_ns // 10**9)
    lag_s = None if report.lag_s is None else max(report.lag_s, age_s)
    return replace(report, lag_s=lag_s, complete_until=min(report.complete_until, left.failed_mark))


def _with_lag_of_set(copies: list[BrickStatus]) -> list[BrickStatus]:
    """Give passive bricks the lag of the active one, which sends the same changes."""
    for left in unfinished([each.report for each in copies]):
        copies = [replace(each, report=_held_back(each.report, left)) for each in copies]
    lead = _leading(copies).report
    shared = {"lag_s": lead.lag_s, "complete_until": lead.complete_until}
    return [
        replace(each, report=replace(each.report, **shared))
        if each.report.status == "Passive"
        else each
        for each in copies
    ]


async def gather(sender: Sender, view: model.View, session: Session) -> SessionStatus:
    """Query the peers of the session's volume. A peer that does not answer is Unknown."""
    if (volume := view.volume(session.volume)) is None:
        raise NotFound(f"volume {session.volume} has just been deleted")
    replies = await QUERY.send(sender, volume, Which(session.secondary_id), timeout_s=QUERY_S)
    return combine(view, volume, session, replies.merged())


async def of_set(
    sender: Sender, volume: model.Volume, session: Session, brick: model.Brick
) -> dict[str, Report]:
    """Return the reports of a brick's set by brick id, in the volume's order."""
    bricks, size = list(volume.bricks()), volume.set_size
    start = [each.id for each in bricks].index(brick.id) // size * size
    copies = bricks[start : start + size]
    peers = sorted({each.peer_id for each in copies if each != brick})
    which = Which(session.secondary_id)
    known = (await QUERY.send(sender, volume, which, peers=peers, timeout_s=QUERY_S)).merged()
    return {each.id: known.get(each.id, Report()) for each in copies}
