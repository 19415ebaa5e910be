"""Removes files from a volume's stored list once they have been closed.

A restarted program reopens its files within moments, so each close on a brick triggers a look.

The list is limited. A peer whose files do not all fit follows the others in memory, and keeps one
entry for them in the list. If it does not know which they are, it takes all files that are open now.
"""

import asyncio
import contextlib

from gd2raft.core import model
from gd2raft.core.unknown import Incomplete, at_least
from gd2raft.core.volumes.open_files import FILES_MAX, OTHERS, OpenFiles, merged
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
SURVEYED_MAX = 20_000
"""The most files that one survey asks about. The others follow when these have been closed."""


class Release:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._evidence: dict[str, Evidence] = {}
        self._begun: dict[str, Evidence] = {}  # Its files may not have been stored yet.
        self._surveyed_at: dict[str, float] = {}
        self._watch: CloseWatch | None = None

    def begin(
        self, volume: str, uses: list[open_files.BrickUse], found: set[str], is_complete: bool
    ) -> None:
        """Start from the look that was taken at a switch. Earlier closes no longer prove anything."""
        self._evidence[volume] = self._begun[volume] = evidence = Evidence()
        evidence.begin(uses, found, loop_time())
        evidence.knows_unlisted = is_complete
        self._context.wake(NAME, volume)

    def add(
        self, volume: str, uses: list[open_files.BrickUse], found: set[str], is_complete: bool
    ) -> None:
        """Follow further files of the same switch."""
        if (evidence := self._evidence.get(volume)) is None:
            self.begin(volume, uses, found, is_complete)
        else:
            evidence.unlisted |= found
            evidence.knows_unlisted &= is_complete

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
        evidence, own = self._evidence[volume.name], OTHERS + self._context.peer_id
        uses = at_least(await open_files.look(self._context, volume))
        evidence.see(uses, listed.named, loop_time())
        if own in listed.files and not evidence.knows_unlisted:
            await self._find_unlisted(volume, evidence, uses)
        unlisted = evidence.unlisted - listed.files.keys() if own in listed.files else set()
        await self._watch_closes(uses, listed)
        await self._survey(volume, evidence, unlisted.union(listed.named))
        fitting = unlisted if len(unlisted) + len(listed.files) <= FILES_MAX else set()
        named = await open_files.named(self._context, volume, [u.only(fitting) for u in uses])

        def updated(now: OpenFiles) -> OpenFiles:
            if evidence is not self._evidence[volume.name]:  # There has been another switch.
                return now
            now = (merged([now, named]) if named.files else now).without(evidence.closed)
            if evidence.knows_unlisted and evidence.unlisted - evidence.closed <= now.files.keys():
                return now.without({own})
            return now

        if await changes.update(self._context, volume.name, updated):
            evidence.unlisted -= evidence.closed
            evidence.closed.clear()
        await self._inherit(volume, evidence, listed)

    async def _find_unlisted(
        self, volume: model.Volume, evidence: Evidence, uses: list[open_files.BrickUse]
    ) -> None:
        if {use.path for use in uses} >= {brick.path for brick in self._context.bricks(volume)}:
            evidence.unlisted |= {g for use in uses if use.connections for g in use.descriptors}
            evidence.knows_unlisted = True
        else:  # The other bricks can still show that no file is open.
            survey = await open_files.survey(self._context, volume)
            evidence.knows_unlisted = not isinstance(survey, Incomplete) and not survey.files

    async def _inherit(self, volume: model.Volume, evidence: Evidence, listed: OpenFiles) -> None:
        """Hand the unlisted files of peers that have left the volume to this peer."""
        present = {OTHERS + peer_id for peer_id in volume.peer_ids()}
        if (left := listed.files.keys() - listed.named.keys() - present) and self._is_first(volume):
            me, evidence.knows_unlisted = self._context.peer_id, False
            await changes.update(
                self._context, volume.name, lambda now: now.without(left).with_others(me)
            )

    async def _survey(self, volume: model.Volume, evidence: Evidence, files: set[str]) -> None:
        """Ask the other bricks about the files that are not open on this peer's."""
        missing = sorted(files - evidence.held() - evidence.closed)[:SURVEYED_MAX]
        is_own = evidence.suspects_a_close or not evidence.unlisted.isdisjoint(missing)
        if not missing or not (is_own or self._is_first(volume)):
            evidence.hear(None, files, loop_time())
        elif loop_time() - self._surveyed_at.get(volume.name, 0.0) >= SETTLE_S:
            self._surveyed_at[volume.name] = loop_time()
            survey = await open_files.survey(self._context, volume, missing)
            evidence.hear(survey, missing, loop_time())

    def _is_first(self, volume: model.Volume) -> bool:
        """Return whether this peer is the one that looks for files which no brick saw closing."""
        online = self._context.online()
        return next((p for p in volume.peer_ids() if p in online), "") == self._context.peer_id

    async def _watch_closes(self, uses: list[open_files.BrickUse], listed: OpenFiles) -> None:
        watch = self._watch = self._watch or CloseWatch(lambda: self._context.wake(NAME))
        for use in uses:
            links = use.links(listed.files).values()
            with contextlib.suppress(TimeoutError):
                await self._context.disks.run(use.path, watch.watch, links, timeout_s=QUIET_S)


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
