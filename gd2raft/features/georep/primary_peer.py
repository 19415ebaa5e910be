"""The controllers on each peer of a primary, for gsyncd's files, its workers and old changelogs."""

import asyncio
import time
from collections.abc import Iterator
from pathlib import Path

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.monitoring.exposition import head, sample
from gd2raft.extension import expiry
from gd2raft.extension.controller import Controller, Key, KeyedController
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
from gd2raft.gluster.diagnostics.query import Answer, Query, QueryFailed, VolumeAction
from gd2raft.gluster.hooks import MARKER, VOLS

WATCH_S, CLEAN_S, STOP_S = 3.0, 3600.0, 15.0
DAY_S = 86400
LAG, WORKER = "gd2raft_georep_lag_seconds", "gd2raft_georep_worker_up"


class PrimaryPeer:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._lock = asyncio.Lock()
        self._written: dict[str, object] = {}
        self._clean_at: dict[str, float] = {}

    async def write_files(self, volume: str = "") -> list[Monitor]:
        """Update the files of the sessions of one or all volumes, and return their monitors."""
        context = self._context
        async with self._lock:
            local = monitors.runnable(context, volume)
            wanted = {m.session.id: (m.files(), m.session.hosts) for m in local}
            for monitor in local:
                if (files := wanted[monitor.session.id]) != self._written.get(monitor.session.id):
                    await asyncio.to_thread(monitor.prepare, files[0])
            if not volume:
                await asyncio.to_thread(monitors.remove_others, context.state_dir, set(wanted))
                self._written.clear()
            self._written |= wanted
        return local

    async def write_marker(self, volume: model.Volume) -> None:
        indexing = records.is_on(volume, records.INDEXING)
        if indexing or records.INDEXING in volume.options:
            path = self._context.state_dir / VOLS / volume.name / MARKER
            mark = records.mark(self._context.view(), volume.name)
            await asyncio.to_thread(monitors.keep_marker, path, indexing, mark)

    async def watch(self, key: Key) -> float:
        monitor = _session_keys(self._context, key.subject)[key]
        if key.version:
            await content_check.run(monitor)
            return WATCH_S
        if monitor.volume.state is model.VolumeState.STARTED:
            await self.write_marker(monitor.volume)
        for written in await self.write_files(key.subject):
            if written.session.id == monitor.session.id:
                await self._context.instance(Workers).watch(written)
        return WATCH_S

    async def clean(self, name: str) -> float:
        """Remove a volume's old changelogs, at most once in CLEAN_S."""
        context = self._context
        if (left_s := self._clean_at.get(name, 0.0) - time.monotonic()) > 0:
            return left_s
        self._clean_at[name] = time.monotonic() + CLEAN_S
        if (now := await context.instance(expiry.Clock).trusted_now()) is not None:
            local = monitors.runnable(context, name)
            # A volume is the place, because the sessions and bricks are compared in one call.
            removed = await context.disks.run(name, remove_old_changelogs, local, now)
            await expiry.record(context, "changelogs", removed)
            await ended_sessions.clean(context, ended_sessions.volumes(context, name), now)
        return CLEAN_S

    def forget(self, name: str) -> None:
        self._clean_at.pop(name, None)


def _session_keys(context: FeatureContext, volume: str) -> dict[Key, Monitor]:
    """Return a key for each session's workers, and a second one while its content check is due.

    The first key polls, so the second also follows the clock and the peers that are online.
    """
    found = {}
    for monitor in monitors.runnable(context, volume):
        session = monitor.session
        found[Key(volume, session.secondary_id)] = monitor
        if content_check.is_due(monitor):
            found[Key(volume, session.secondary_id, (session.id, monitor.generation()))] = monitor
    return found


def _changelog_keys(context: FeatureContext, volume: str) -> list[Key]:
    has_changelogs = monitors.runnable(context, volume) or ended_sessions.volumes(context, volume)
    return [Key(volume)] if has_changelogs else []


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
    for volume in context.started_volumes():
        await peer.write_marker(volume)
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
SETTLE = VolumeAction("georep-settle", settle, arguments=Which)
_WATCHES = (records.SESSIONS, records.MARKS)
FILES = Controller(
    name="geo-replication files",
    reconcile=_write,
    watches=_WATCHES,
    watches_own_volumes=True,
    is_relevant=_concerns_sessions,
)
WATCH = KeyedController(
    name="geo-replication workers",
    keys=_session_keys,
    reconcile=lambda context, key: context.instance(PrimaryPeer).watch(key),
    watches=_WATCHES,
    watches_own_volumes=True,
    subjects=monitors.primaries,
    subjects_of=monitors.volumes_of,
)
CHANGELOGS = KeyedController(
    name="expiry of changelogs",
    keys=_changelog_keys,
    reconcile=lambda context, key: context.instance(PrimaryPeer).clean(key.subject),
    watches=(records.SESSIONS,),
    watches_own_volumes=True,
    subjects=lambda context: context.view().bricks_of(context.peer_id).volumes,
    subjects_of=monitors.volumes_of,
    forget=lambda context, key: context.instance(PrimaryPeer).forget(key.subject),
)
