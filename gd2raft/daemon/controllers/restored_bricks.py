"""Compares this peer's bricks with the other copies if its machine may have been restored.

peers/boot_token.py decides when, and core/volumes/suspect_copies.py holds the result. The bricks
are only read. A stale replica stays recorded until it is reset or replaced, because a later write
gives all copies of a file the same size and time without making them equal.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

import msgspec
import structlog

from gd2raft.commands.stale_copies import member_of
from gd2raft.core import model
from gd2raft.core.kv import Commit, Event, Put
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.pool.feature_levels import enabled
from gd2raft.core.volumes import copy_comparison, suspect_copies
from gd2raft.core.volumes.copy_comparison import Listing, Member
from gd2raft.core.volumes.suspect_copies import Suspect, Suspects
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.peers.boot_token import BootToken
from gd2raft.steps import brick_compare
from gd2raft.tasks import loop_time

NAME = "comparison of restored bricks"
RETRY_S, QUERY_S, COMMIT_S = 2.0, 12.0, 5.0
CONFIRM_S = 3.0
"""How long a difference must last. Self-heal is usually at work after a peer has returned."""

log = structlog.get_logger("history")


class RestoredBricks:
    """Call start() before the bricks are started."""

    def __init__(self, context: FeatureContext, token: BootToken) -> None:
        self._context = context
        self._token = token
        self._compared: dict[str, str] = {}  # The last path that was compared, by brick id.
        self._reset: set[str] = set()  # The bricks that were reset since the last review.

    def start(self) -> None:
        self._token.start(bricks_run=bool(self._context.processes.keys()))

    async def close(self) -> None:
        self._token.stop()

    def controller(self) -> Controller:
        return Controller(
            name=NAME,
            reconcile=self._reconcile,
            watches_own_volumes=True,
            is_relevant=lambda context, event: not self._is_settled(),
        )

    def on_events(self, events: Sequence[Event] | None) -> None:
        """Remember resets, since one can begin and end while a page is being compared."""
        if events is not None:
            view = self._context.view()
            volumes = map(view.volume, {found.volume for found in self._stored().bricks.values()})
            self._reset |= {
                b.id for volume in volumes if volume for b in volume.bricks() if b.reset
            }

    def _stored(self) -> Suspects:
        return suspect_copies.stored(self._context.view(), self._context.peer_id)

    def _is_settled(self) -> bool:
        return self._stored() == Suspects(token=self._token.own)

    async def _reconcile(self, context: FeatureContext) -> float | None:
        if self._is_settled():
            self._token.agree(self._token.own)
            return None
        if not await self._review():
            return None
        began, due, advanced = loop_time(), False, False
        for volume, subvol, brick in list(self._own_bricks()):
            suspect = self._stored().bricks.get(brick.id)
            if suspect is None or not _is_started(volume):
                continue
            # Fragments have versions, so no write can hide a difference, and self-heal can end it.
            if not suspect.path or volume.kind == "disperse":
                due = True
                try:
                    advanced |= await self._compare_page(volume, subvol, brick)
                except QueryFailed as error:
                    log.debug("cannot compare a brick yet", brick=brick.path, why=str(error))
        if advanced:
            return min(RETRY_S, loop_time() - began)  # Leave the disks to the clients meanwhile.
        return RETRY_S if due else None

    def _own_bricks(self) -> Iterator[tuple[model.Volume, model.Subvolume, model.Brick]]:
        view, me = self._context.view(), self._context.peer_id
        for volume in filter(None, map(view.volume, sorted(view.bricks_of(me).volumes))):
            for subvol in volume.subvols if volume.kind != "distribute" else ():
                yield from ((volume, subvol, b) for b in subvol.bricks if b.peer_id == me)

    async def _review(self) -> bool:
        """Store the token and the bricks that are suspect now. Return whether there are any."""
        before, own, token = self._stored(), list(self._own_bricks()), self._token.own
        if not (own or before.bricks) or not enabled(self._context.view(), "copy-comparison"):
            self._token.agree(before.token)
            return False
        went_back, seen = not self._token.continues(before.token), set(self._reset)
        if not (went_back or before.bricks or any(_is_started(volume) for volume, _, _ in own)):
            return False  # The token can wait until the bricks are written to.
        bricks = {}
        for volume, subvol, brick in own:
            present = {b.id for b in subvol.bricks if not b.reset} - seen
            known = before.bricks.get(brick.id)
            # The command that ends a reset checks the directory itself.
            if brick.id in present and (known or went_back):
                holds = known is not None and known.other in present
                bricks[brick.id] = known if known and holds else Suspect(volume=volume.name)
        if (now := Suspects(token=token, bricks=bricks)) != before:
            self._compared.clear()
            await self._store(now)
        self._reset -= seen
        if token == self._token.own:
            self._token.agree(token)
        return bool(bricks)

    async def _compare_page(
        self, volume: model.Volume, subvol: model.Subvolume, brick: model.Brick
    ) -> bool:
        """Compare the next files of a brick. Return False if they differ. Raises QueryFailed."""
        view, before = self._context.view(), self._stored()
        members = {
            member_of(view, volume, one, returning=one == brick): one
            for one in (brick, *self._references(subvol, brick))
        }
        read = partial(self._read, volume, list(members))
        known = before.bricks[brick.id].path
        if known and await brick_compare.confirm(read, [known]):
            return False
        pages = await read(after=self._compared.get(brick.id, "/"))
        if any(page.blank for page in pages.values()):
            raise QueryFailed(
                "the copies cannot be compared, because a brick of the replica set is empty or "
                "its disk is not mounted"
            )
        found = await brick_compare.difference_in(read, pages)
        others = {id: suspect for id, suspect in before.bricks.items() if id != brick.id}
        if found is not None:
            await asyncio.sleep(CONFIRM_S)
            if found := await brick_compare.confirm(read, [found.path]):
                stale = Suspect(volume=volume.name, path=found.path, other=members[found.other].id)
                await self._conclude(before, {**others, brick.id: stale})
                return False
        elif (end := copy_comparison.common_end(pages)) is not None:
            self._compared[brick.id] = end
            if known:
                await self._conclude(before, {**others, brick.id: Suspect(volume=volume.name)})
        else:
            await self._conclude(before, others)
            self._compared.pop(brick.id, None)
        return True

    def _references(self, subvol: model.Subvolume, brick: model.Brick) -> list[model.Brick]:
        """Return the bricks to compare with. Raises QueryFailed if they are not available.

        Two restored bricks can agree with each other. So the comparison needs a data brick that is
        not suspect, or else all bricks of the set.
        """
        view, online = self._context.view(), self._context.online()
        others = [b for b in subvol.bricks if b != brick]
        lost = lost_bricks(view, others)
        usable = [b for b in others if b.peer_id in online and not b.reset and b.id not in lost]
        trusted = [b for b in usable if suspect_copies.find(view, b) is None]
        if any(b.type is model.BrickType.BRICK for b in trusted):
            return trusted
        if usable != others:
            raise QueryFailed(
                "the copies cannot be compared until another brick of the replica set is online"
            )
        return others

    async def _read(
        self, volume: model.Volume, members: list[Member], /, **wanted: Any
    ) -> dict[Member, Listing]:
        async def one(member: Member) -> Listing:
            arguments = {"brick": member.path, **wanted}
            (answer,) = (
                await self._context.query_peers(
                    volume, "brick-listing", arguments, peers=[member.peer_id], timeout_s=QUERY_S
                )
            ).values()
            if answer.error:
                raise QueryFailed(f"{member.name}: {answer.error}")
            return msgspec.convert(answer.value, Listing)

        return dict(zip(members, await asyncio.gather(*map(one, members)), strict=True))

    async def _conclude(self, before: Suspects, bricks: dict[str, Suspect]) -> None:
        if self._stored() == before:  # Otherwise this peer has adopted another history meanwhile.
            await self._store(Suspects(token=before.token, bricks=bricks))

    async def _store(self, suspects: Suspects) -> None:
        put = Put(suspect_copies.key_of(self._context.peer_id), model.dump(suspects))
        await self._context.store.commit(Commit((), (put,)), timeout_s=COMMIT_S)


def _is_started(volume: model.Volume) -> bool:
    return volume.state is model.VolumeState.STARTED
