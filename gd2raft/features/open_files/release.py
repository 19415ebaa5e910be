"""Removes files from a volume's stored list once they have been closed.

A restarted program reopens its files within moments, so each close on a brick triggers a look.
"""

from __future__ import annotations

import asyncio

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.volumes.open_files import OpenFiles
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.features.open_files import changes, records
from gd2raft.features.open_files.evidence import SETTLE_S, Evidence
from gd2raft.gluster.evidence import open_files
from gd2raft.process.file_watch import CloseWatch
from gd2raft.tasks import loop_time

NAME = "tracking of endangered files"
QUIET_S = 5.0
"""The interval between looks while nothing is closed."""
REST_FACTOR = 4
"""After a look, rest this many times as long, because a busy program closes files all the time."""


class Release:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._evidence: dict[str, Evidence] = {}
        self._begun: dict[str, Evidence] = {}  # Its files may not have been stored yet.
        self._surveyed_at: dict[str, float] = {}
        self._watch: CloseWatch | None = None

    def begin(self, volume: str, uses: list[open_files.BrickUse], found: OpenFiles) -> None:
        """Start from the look that was taken at a switch. Earlier closes no longer prove anything."""
        self._evidence[volume] = self._begun[volume] = evidence = Evidence()
        evidence.begin(uses, found.files, loop_time())
        self._context.wake(NAME, volume)

    async def reconcile(self, name: str) -> float | None:
        view, began = self._context.view(), loop_time()
        listed = model.read(view.reader, records.PREFIX + name, records.Endangered)
        if listed is None or (volume := view.volume(name)) is None:
            return None
        self._evidence[name] = self._begun.pop(name, self._evidence.get(name) or Evidence())
        await self._follow(volume, listed.open)
        await asyncio.sleep(min(SETTLE_S, (loop_time() - began) * REST_FACTOR))
        evidence = self._evidence[name]
        return QUIET_S if evidence.is_settled and not evidence.suspects_a_close else SETTLE_S

    def forget(self, name: str) -> None:
        self._evidence.pop(name, None)
        self._surveyed_at.pop(name, None)
        if self._watch is not None and not self._evidence:
            self._watch.close()
            self._watch = None

    async def _follow(self, volume: model.Volume, listed: OpenFiles) -> None:
        evidence, files = self._evidence[volume.name], listed.files
        uses = await open_files.look(self._context, volume)
        evidence.see(uses, files, loop_time())
        self._watch_closes(uses, listed)
        missing = files.keys() - evidence.held() - evidence.closed
        if not missing or not (evidence.suspects_a_close or self._is_first(volume)):
            evidence.hear(None, files, loop_time())
        elif loop_time() - self._surveyed_at.get(volume.name, 0.0) >= SETTLE_S:
            self._surveyed_at[volume.name] = loop_time()
            survey = await open_files.survey(self._context, volume, sorted(missing))
            evidence.hear(survey, missing, loop_time())

        def without_closed(now: OpenFiles) -> OpenFiles:
            closed = self._evidence[volume.name].closed  # Another switch may have reset it.
            return replace(now, files={g: f for g, f in now.files.items() if g not in closed})

        if await changes.update(self._context, volume.name, without_closed):
            evidence.closed.clear()

    def _is_first(self, volume: model.Volume) -> bool:
        """Return whether this peer is the one that looks for files which no brick saw closing."""
        online = self._context.online()
        return next((p for p in volume.peer_ids() if p in online), "") == self._context.peer_id

    def _watch_closes(self, uses: list[open_files.BrickUse], listed: OpenFiles) -> None:
        self._watch = self._watch or CloseWatch(lambda: self._context.wake(NAME))
        self._watch.watch(link for use in uses for link in use.links(listed.files).values())


def _keys(context: FeatureContext, name: str) -> list[Key]:
    view = context.view()
    is_own = name in view.bricks_of(context.peer_id).volumes
    return [Key(name)] if is_own and view.reader.get(records.PREFIX + name) else []


CONTROLLER = KeyedController(
    name=NAME,
    keys=_keys,
    reconcile=lambda context, key: context.instance(Release).reconcile(key.subject),
    watches=(records.PREFIX,),
    forget=lambda context, key: context.instance(Release).forget(key.subject),
)
