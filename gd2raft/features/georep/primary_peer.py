"""The controllers on each peer of a primary: one writes gsyncd's files, one watches its workers."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator
from pathlib import Path

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.monitoring.exposition import head, sample
from gd2raft.extension import expiry
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import (
    content_check,
    ended_sessions,
    monitors,
    progress,
    records,
    tools,
)
from gd2raft.features.georep.commands import settings
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.programs.changelog_files import read_mark
from gd2raft.features.georep.status import Which
from gd2raft.features.georep.workers import Workers, monitor_of
from gd2raft.gluster.diagnostics.query import Answer, Query, QueryFailed
from gd2raft.gluster.hooks import MARKER, VOLS
from gd2raft.tasks import cancel_tasks

WATCH_S, CLEAN_S, STOP_S = 3.0, 3600.0, 15.0
DAY_S = 86400
LAG, WORKER = "gd2raft_georep_lag_seconds", "gd2raft_georep_worker_up"


class PrimaryPeer:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._lock = asyncio.Lock()
        self._written: dict[str, object] = {}
        self._checks: dict[tuple[str, str], asyncio.Task[None]] = {}
        self._clean_at = 0.0

    async def write_files(self) -> list[Monitor]:
        """Bring the files of all sessions up to date, and return their monitors."""
        context = self._context
        async with self._lock:
            local = monitors.local(context) if context.has_glusterd_socket else []
            wanted = {m.session.id: (m.files(), m.session.hosts) for m in local}
            for monitor in local:
                if (files := wanted[monitor.session.id]) != self._written.get(monitor.session.id):
                    await asyncio.to_thread(monitor.prepare, files[0])
            await asyncio.to_thread(monitors.remove_others, context.state_dir, set(wanted))
            self._written = dict(wanted)
        return local

    async def write_markers(self) -> None:
        context, view = self._context, self._context.view()
        for volume in context.started_volumes():
            indexing = records.is_on(volume, records.INDEXING)
            if indexing or records.INDEXING in volume.options:
                path = context.state_dir / VOLS / volume.name / MARKER
                mark = records.mark(view, volume.name)
                await asyncio.to_thread(monitors.keep_marker, path, indexing, mark)

    async def watch(self) -> float | None:
        await self.write_markers()
        local = await self.write_files()
        await self._run_checks(local)
        await asyncio.gather(*map(self._context.instance(Workers).watch, local))
        ended = ended_sessions.volumes(self._context)
        if (local or ended) and time.monotonic() > self._clean_at:
            self._clean_at = time.monotonic() + CLEAN_S
            if (now := await self._context.instance(expiry.Clock).trusted_now()) is not None:
                removed = await asyncio.to_thread(remove_old_changelogs, local, now)
                await expiry.record(self._context, "changelogs", removed)
                await ended_sessions.clean(self._context, ended, now)
        return WATCH_S if local else CLEAN_S if ended else None

    async def _run_checks(self, local: list[Monitor]) -> None:
        due = {(m.session.id, m.generation()): m for m in local if content_check.is_due(m)}
        for key, task in list(self._checks.items()):
            if task.done():
                self._checks.pop(key).result()
            elif key not in due:
                await cancel_tasks(self._checks.pop(key))
        for key in due.keys() - self._checks.keys():
            self._checks[key] = asyncio.create_task(content_check.run(due[key]))

    async def stop(self) -> None:
        await cancel_tasks(*self._checks.values())
        self._checks.clear()


def remove_old_changelogs(local: list[Monitor], now: float) -> list[Path | str]:
    """Remove the changelogs that every session has sent and no session wants to keep."""
    limits: dict[str, float] = {}
    removed: list[Path | str] = []
    for monitor in local:
        days = settings.number(monitor.session, settings.KEEP_DAYS)
        before = now - days * DAY_S if days else 0.0
        removed += progress.remove_archives(monitor.work, before)
        position = monitor.session.position
        for brick in monitor.bricks:
            applied = progress.applied_position(brick.path, monitor.position_xattr)
            synced = read_mark(brick.path, monitor.xattr_prefix)
            sent = position.time if position and position.id != applied else synced
            limits[brick.path] = min(limits.get(brick.path, now), before, max(0, sent - DAY_S))
    for path, before in limits.items():
        removed += progress.remove_changelogs(path, before)
    return removed


def _concerns_sessions(context: FeatureContext, event: Event) -> bool:
    if not event.key.startswith(model.VOLUMES):
        return True
    volume = context.view().volume(event.key.removeprefix(model.VOLUMES))
    return volume is not None and records.INDEXING in volume.options


async def _write(context: FeatureContext) -> None:
    peer = context.instance(PrimaryPeer)
    await peer.write_markers()
    await peer.write_files()


async def check_ready(context: FeatureContext, volume: model.Volume, _: object) -> Answer:
    tools.check_installed(context, tools.FOR_PRIMARY)
    return {}


async def settle(context: FeatureContext, volume: model.Volume, which: Which) -> Answer:
    """Wait until this peer's files and monitor match the session's latest state."""
    await context.store.linearizable(timeout_s=STOP_S)
    monitor = monitor_of(context, volume, which)
    await _write(context)
    await context.update_processes()
    if not monitor.should_run and (
        problems := await context.processes.settled([monitor.key], STOP_S)
    ):
        raise QueryFailed(str(problems[0]))
    return {}


async def metrics(context: FeatureContext) -> Iterator[str]:
    """Render the lag and the state of this peer's workers, as of the last round."""
    return _metrics(context)


def _metrics(context: FeatureContext) -> Iterator[str]:
    latest = context.instance(Workers).latest
    rows = [
        ({"volume": session.volume, "secondary": session.target, "brick": path}, report)
        for session in (records.sessions(context.view()) if latest else ())
        for path, report in latest.get(session.id, {}).items()
    ]
    yield head(LAG, "gauge", "Age of a brick's oldest change that has not reached the secondary.")
    for labels, report in rows:
        if report.lag_s is not None and report.status != "Passive":
            yield sample(LAG, report.lag_s, **labels)
    yield head(WORKER, "gauge", "1 if the brick's geo-replication worker is active or passive.")
    for labels, report in rows:
        yield sample(WORKER, report.status in ("Active", "Passive"), **labels)


READY = Query("georep-ready", check_ready)
SETTLE = Query("georep-settle", settle, arguments=Which, members_only=True)
_WATCHES = (records.SESSIONS, records.MARKS)
FILES = Controller(
    name="geo-replication files",
    reconcile=_write,
    watches=_WATCHES,
    watches_own_volumes=True,
    is_relevant=_concerns_sessions,
)
WATCH = Controller(
    name="geo-replication workers",
    reconcile=lambda context: context.instance(PrimaryPeer).watch(),
    watches=_WATCHES,
    watches_own_volumes=True,
    is_relevant=_concerns_sessions,
    stop=lambda context: context.instance(PrimaryPeer).stop(),
)
