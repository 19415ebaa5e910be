"""The REST bodies of geo-replication. They use GlusterD2's field names, which have underscores."""

import time
from typing import Literal

import msgspec

from gd2raft.core import model
from gd2raft.features.georep import records, status
from gd2raft.features.georep.commands import settings
from gd2raft.features.georep.commands.failover import possible_loss
from gd2raft.features.georep.records import Session


class GeorepRemoteHost(msgspec.Struct, frozen=True):
    peerid: str
    host: str


class GeorepWorker(msgspec.Struct, frozen=True, kw_only=True):
    """One brick of the primary.

    `worker_status` is Created, Stopped, Paused, Initializing, Active, Passive, Faulty, Stalled or
    Unknown. `lag_seconds` is the age of the oldest change that has not been sent, or null if it is
    unknown. Every change before `last_synced` has been sent. `cause` and `remedy` explain a worker
    that is Faulty, Stalled or Unknown. `failures` and `skipped_batches` count what gsyncd gave up on.
    """

    master_peer_hostname: str
    peer_id: str
    master_brick_path: str
    master_brick: str
    worker_status: str
    crawl_status: str
    remote_peer_hostname: str
    lag_seconds: int | None
    last_synced: str
    last_synced_utc: str
    checkpoint_time: str
    checkpoint_time_utc: str
    checkpoint_completed: str
    entry: str
    data: str
    meta: str
    failures: str
    skipped_batches: int
    cause: str
    remedy: str


class GeorepProblem(msgspec.Struct, frozen=True):
    code: str
    what: str
    do: str


class GeorepSession(msgspec.Struct, frozen=True, kw_only=True):
    """A session. Answers to commands have no `workers`, `lag_seconds` or `problems`.

    `monitor_status` is Created, Started, Paused or Stopped. `content_check` is pending, passed or
    failed once the session has been started. `options` has the settings that were changed.
    `equal_at` is when a check last found both sites equal, or empty.
    """

    master_volume_id: str
    remote_volume_id: str
    master_volume: str
    remote_user: str
    remote_hosts: list[GeorepRemoteHost]
    remote_volume: str
    secondary: str
    from_token: bool
    monitor_status: str
    content_check: str
    content_check_error: str
    options: dict[str, str]
    lag_limit_seconds: int
    equal_at: str = ""
    lag_seconds: int | None = None
    workers: list[GeorepWorker] = []
    problems: list[GeorepProblem] = []


class GeorepOption(msgspec.Struct, frozen=True, kw_only=True):
    name: str
    value: str
    default_value: str
    configurable: bool
    modified: bool


class GeorepToken(msgspec.Struct, frozen=True, kw_only=True):
    """`token` is empty if it has been used since it was issued."""

    volume: str
    token: str
    expires: str


Role = Literal["none", "primary", "handing-over", "invited", "secondary", "promoting", "promoted"]


class GeorepRole(msgspec.Struct, frozen=True, kw_only=True):
    """A volume's part in geo-replication.

    `invited` waits for its token to be used. `promoted` is a former secondary that accepts writes
    and does not replicate them yet. `waiting_for` explains a failover in progress. `primary`,
    `last_heard`, `complete_until` and `possible_loss` describe the primary of a secondary.
    """

    volume: str
    role: Role
    secondaries: list[str]
    primary: str = ""
    last_heard: str = ""
    complete_until: str = ""
    possible_loss: str = ""
    failback_requested: bool = False
    waiting_for: str = ""


def timestamp(moment: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(moment)) if moment else ""


def _times(moment: int) -> tuple[str, str]:
    """Format a time as gsyncd does, in the local time zone and in UTC."""
    local, utc = (time.strftime("%F %T", each(moment)) for each in (time.localtime, time.gmtime))
    return (local, utc) if moment else ("N/A", "N/A")


def worker_info(session: Session, each: status.BrickStatus) -> GeorepWorker:
    report, checkpoint = each.report, settings.number(session, settings.CHECKPOINT)
    synced, wanted = _times(report.complete_until), _times(checkpoint)
    completed = "Yes" if report.complete_until > checkpoint else "No"
    return GeorepWorker(
        master_peer_hostname=each.name.removesuffix(f":{each.brick.path}"),
        peer_id=each.brick.peer_id,
        master_brick_path=each.brick.path,
        master_brick=each.name,
        worker_status=report.status,
        crawl_status=report.crawl or "N/A",
        remote_peer_hostname=report.secondary_host or "N/A",
        lag_seconds=report.lag_s,
        last_synced=synced[0],
        last_synced_utc=synced[1],
        checkpoint_time=wanted[0],
        checkpoint_time_utc=wanted[1],
        checkpoint_completed=completed if checkpoint else "N/A",
        entry=str(report.entry),
        data=str(report.data),
        meta=str(report.meta),
        failures=str(report.failures),
        skipped_batches=report.skipped,
        cause=report.cause,
        remedy=report.remedy,
    )


def session_info(
    view: model.View, session: Session, found: status.SessionStatus | None = None
) -> GeorepSession:
    volume, hosts = view.volume(session.volume), session.hosts or [records.Host(name=session.host)]
    known = records.site_check(view, session)
    return GeorepSession(
        master_volume_id=volume.id if volume else "",
        remote_volume_id=session.secondary_id,
        master_volume=session.volume,
        remote_user=session.user,
        remote_hosts=[GeorepRemoteHost(host.peer_id, host.name) for host in hosts],
        remote_volume=session.secondary_volume,
        secondary=session.target,
        from_token=session.invited,
        monitor_status=session.state,
        content_check=session.check,
        content_check_error=session.check_error,
        options=session.config,
        lag_limit_seconds=settings.number(session, settings.LAG_LIMIT),
        equal_at=timestamp(known.equal_at if known else 0),
        lag_seconds=found.lag_s if found else None,
        workers=[worker_info(session, each) for each in found.bricks] if found else [],
        problems=[GeorepProblem(p.code, p.what, p.do) for p in found.problems()] if found else [],
    )


def options_info(session: Session) -> list[GeorepOption]:
    return [
        GeorepOption(
            name=name,
            value=settings.value(session, name),
            default_value=setting.default,
            configurable=not settings.is_fixed(session, name),
            modified=name in session.config,
        )
        for name, setting in sorted(settings.SETTINGS.items())
        if not (session.invited and name.startswith("ssh-options"))
    ]


def _role(sessions: list[Session], own: records.Secondary | None) -> tuple[Role, str]:
    if switch := next((session.switch for session in sessions if session.switch), None):
        return "handing-over", switch.waiting
    if own is None:
        return "primary" if sessions else "none", ""
    if own.promotion:
        return "promoted" if own.promotion.writable else "promoting", own.promotion.waiting
    if own.primary is None:
        return "invited", ""
    return "secondary", own.primary.obstacle if own.returns else ""


def role_info(view: model.View, volume: str) -> GeorepRole:
    sessions, own = records.sessions(view, volume), records.secondary(view, volume)
    role, waiting = _role(sessions, own)
    targets = [session.target for session in sessions]
    info = GeorepRole(volume=volume, role=role, secondaries=targets, waiting_for=waiting)
    if own is None or (primary := own.primary) is None:
        return info
    return msgspec.structs.replace(
        info,
        primary=f"{primary.host}::{primary.volume}",
        last_heard=timestamp(primary.heard),
        complete_until=timestamp(primary.complete_until),
        possible_loss=possible_loss(primary, time.time()) if own.receives else "",
        failback_requested=own.returns,
    )
