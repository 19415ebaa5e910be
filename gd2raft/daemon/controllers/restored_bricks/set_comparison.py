"""Compares this peer's rolled-back bricks with their sets, and starts those that missed no change.

The first pass compares names and attributes, which reveals nearly every stale brick. The second reads
all bytes. Changes that the current bricks have marked against the brick are left to self-heal.

Every brick of the set must answer. A replica has no record of the writes that it has missed, so an
absent brick may be the only one to know that the others are outdated.
"""

import contextlib

import msgspec
import structlog
from msgspec.structs import replace

from gd2raft.brick import pending_marks
from gd2raft.brick.shared_attributes import QUOTA_LIMITS
from gd2raft.commands import stale_copies
from gd2raft.commands.step_kinds import CompareBricks
from gd2raft.core import model
from gd2raft.core.copies.content_comparison import Depth
from gd2raft.core.copies.copy_comparison import Member
from gd2raft.core.findings import brick_name
from gd2raft.core.restored_bricks import generations, restored_copies
from gd2raft.core.restored_bricks.restored_copies import Comparison
from gd2raft.core.transactions.walks import SAVE_S
from gd2raft.daemon.controllers.restored_bricks import publication
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.restored_bricks.local_brick import LocalBrick
from gd2raft.gluster.restored_bricks.start_check import Hearing, StartCheck
from gd2raft.healing import missed_writes
from gd2raft.steps import brick_compare
from gd2raft.steps.step import StepFailed
from gd2raft.tasks import loop_time

NAME = "comparison of rolled-back bricks"
AGAIN_S = 1.0
PATIENCE_S = 15.0
"""Health names an obstacle only after this time, because the other servers may still be booting."""
REST_S = 30.0
REST_FACTOR = 20
"""A difference is looked at again after REST_S, or after this many times as long as the look took."""

log = structlog.get_logger("generations")


class Obstacle(Exception):
    """The text follows "while" in a sentence."""


class Comparer:
    """The comparison of one brick."""

    def __init__(self, context: FeatureContext, local: LocalBrick) -> None:
        self._context = context
        self._start_check = context.instance(StartCheck)
        self._local = local
        stored = restored_copies.find(context.view(), local.brick)
        self._progress = replace((stored and stored.comparison) or Comparison(), obstacle="")
        self._worked_at = loop_time()
        self._due = 0.0
        self._suspected = ""  # The path that differed at the previous attempt.

    async def attempt(self) -> float | None:
        """Continue the comparison, and return the pause before the next attempt."""
        began = loop_time()
        if began < self._due:
            return self._due - began
        try:
            await self._compare()
        except brick_compare.Differs as error:
            self._worked_at = loop_time()
            # A client's write reaches the current bricks before its mark does, and a client that
            # never pauses does not set the mark at all.
            local = self._local
            await missed_writes.record_while_offline(self._context, local.volume, local.brick)
            if self._suspected != error.difference.path:
                self._suspected = error.difference.path
                self._due = loop_time() + AGAIN_S
            else:
                self._publish(replace(self._progress, differs=self._suspected, obstacle=""))
                self._due = loop_time() + max(REST_S, REST_FACTOR * (loop_time() - began))
            return self._due - loop_time()
        except StepFailed as error:  # A disk fails, or a directory has been exchanged.
            self._progress = Comparison()
            self._note_obstacle(f"a disk cannot be read ({error})")
            self._due = loop_time() + (REST_S if self._progress.obstacle else AGAIN_S)
        except Obstacle as error:
            self._note_obstacle(str(error))
        except OSError as error:
            self._note_obstacle(f"its disk fails ({error.strerror})")
        return AGAIN_S

    def _note_obstacle(self, why: str) -> None:
        if loop_time() > self._worked_at + PATIENCE_S and not self._progress.differs:
            self._publish(replace(self._progress, obstacle=why))

    def _publish(self, progress: Comparison) -> None:
        self._progress = progress
        if self._local.comparison != progress:
            self._local.comparison = progress
            self._context.wake(publication.NAME)

    async def _compare(self) -> None:
        async with self._local.lock:
            if (hearing := await self._hear()) is None:
                return
        members = self._members(hearing)
        if self._progress.position and still_holds(self._walked_bricks(), members):
            members = self._walked_bricks()
        elif self._progress.position:
            self._progress = Comparison()
        if not self._progress.contents:
            await self._walk(members)
            self._publish(Comparison(contents=True))
        await self._walk(members)
        await self._release(members)

    async def _hear(self) -> Hearing | None:
        """Return the stamps of the set, or None if the brick needs no comparison any more."""
        local = self._local
        hearing = await self._start_check.judge(local, {each.peer_id for each in local.witnesses})
        if hearing is None:
            raise Obstacle("its disk is not mounted")
        if not local.can_be_compared:
            self._context.processes.retry([local.brick.path])
            return None
        if self._context.processes.status(local.brick.path).pid:
            raise Obstacle("it has not stopped")
        return hearing

    def _members(self, hearing: Hearing) -> list[Member]:
        """Return the bricks of the set. One is rolled back if another knows a later state of it."""
        view = self._context.view()
        volume = self._local.volume
        own = self._local.brick
        stamps = {own.id: hearing.stamp} | {id: each.stamp for id, each in hearing.reports.items()}
        limits = limit_names(volume)
        members = []
        for brick in volume.subvol_of(own).bricks:
            stamp = stamps.get(brick.id)
            if stamp is None or not (stamp.runs or brick == own):
                raise Obstacle(f"brick {brick_name(view, brick)} is missing or its peer is offline")
            is_current = all(stamp.includes(other.seen.get(brick.id)) for other in stamps.values())
            is_current &= brick != own and not generations.is_left_behind(brick)
            member = stale_copies.member_of(view, volume, brick, returning=brick == own)
            members.append(replace(member, rolled_back=not is_current, limit_names=limits))
        is_arbiter = any(member.returning and member.arbiter for member in members)
        if not any(not m.rolled_back and (is_arbiter or not m.arbiter) for m in members):
            raise Obstacle("no other brick with data is current")
        return members

    def _walked_bricks(self) -> list[Member]:
        """Return the bricks that the walk covers. It leaves out blank and unreadable ones."""
        at = msgspec.json.decode(self._progress.position, type=brick_compare.Position)
        return [member for member, _ in at.bricks if member not in at.blank]

    async def _walk(self, members: list[Member]) -> None:
        volume = self._local.volume
        arguments = CompareBricks(volume=volume.name, members=members, remedy="")
        depth = Depth(self._progress.contents, volume.subvol_of(self._local.brick).data_count)
        saved_at = loop_time()
        walk = brick_compare.compare(self._context, arguments, self._progress.position, depth)
        async with contextlib.aclosing(walk) as pieces:
            async for piece in pieces:
                if piece.waiting:
                    raise Obstacle("a peer or a disk of its set does not answer")
                entries = self._progress.entries + piece.entries
                contents = self._progress.contents
                self._progress = Comparison(
                    contents=contents, position=piece.position, entries=entries
                )
                if self._walked_bricks() != members:
                    self._progress = Comparison()
                    raise Obstacle("a brick of its set is empty or does not answer")
                self._worked_at = loop_time()
                if self._worked_at > saved_at + SAVE_S:
                    self._publish(self._progress)
                    saved_at = self._worked_at

    async def _release(self, members: list[Member]) -> None:
        local = self._local
        path = local.brick.path
        async with local.lock:
            if (hearing := await self._hear()) is None:
                return
            if not still_holds(members, self._members(hearing)):
                return  # The next attempt begins again.
            await self._walk(members)  # At its end, it confirms that no directory was exchanged.
            # The old marks would put each file that has changed since into split-brain.
            current = [member.client for member in members if not member.rolled_back]
            await self._context.disks.run(path, pending_marks.withdraw_all, path, current)
            lacked = local.lacked(hearing.stamp, hearing.remembered.values())
            await local.extend_stamp(hearing.stamp, lacked)
            log.info("a rolled-back brick is equal to the current copies", brick=path)
            await self._hear()


def limit_names(volume: model.Volume) -> tuple[str, ...]:
    """Return the attributes with the quota limits that the volume's bricks enforce."""
    if volume.options.get("features.quota") != "on":
        return ()
    suffix = f".{volume.quota_version}" if volume.quota_version else ""
    return tuple(name + suffix for name in QUOTA_LIMITS)


def still_holds(walked: list[Member], members: list[Member]) -> bool:
    """Return whether a walk has the same bricks, and relies on none that was rolled back since."""
    if [(m.peer_id, m.path) for m in walked] != [(m.peer_id, m.path) for m in members]:
        return False
    if [m.limit_names for m in walked] != [m.limit_names for m in members]:
        return False  # Quota has been enabled or disabled.
    pairs = zip(walked, members, strict=True)
    return all(before.rolled_back or not now.rolled_back for before, now in pairs)


class Comparers(dict[Key, Comparer]):
    def __init__(self, _: FeatureContext) -> None:
        super().__init__()


def _keys(context: FeatureContext, name: str) -> list[Key]:
    if (volume := context.view().volume(name)) is None:
        return []
    bricks = context.instance(StartCheck).bricks
    keys = []
    for brick in context.bricks(volume):
        if brick.id not in bricks.known or not bricks.known[brick.id].rollback:
            continue
        local = bricks.of(volume.with_joining(), brick)
        if local.can_be_compared:
            keys.append(Key(name, brick.path, volume.subvol_of(brick).bricks))
        elif local.rollback is not None and not (local.rollback.held or local.rollback.owner):
            keys.append(Key(name, brick.path, local.rollback.lacks))
    return keys


async def _reconcile(context: FeatureContext, key: Key) -> float | None:
    start_check = context.instance(StartCheck)
    if (local := start_check.bricks.at(key.part)) is None:
        return None
    if local.can_be_compared:
        comparers = context.instance(Comparers)
        if key not in comparers:
            comparers[key] = Comparer(context, local)
        return await comparers[key].attempt()
    # A brick without a newer copy keeps running, so no start shows that it has missed nothing.
    with contextlib.suppress(OSError):
        async with local.lock:
            await start_check.judge(local, {each.peer_id for each in local.witnesses})
    return None


def _forget(context: FeatureContext, key: Key) -> None:
    context.instance(Comparers).pop(key, None)


CONTROLLER = KeyedController(
    name=NAME,
    keys=_keys,
    reconcile=_reconcile,
    watches_own_volumes=True,
    forget=_forget,
    needs_current_state=False,
)
