"""Compares each new brick of this peer with its set, as soon as self-heal has finished with it.

The comparison is no `Run`. It needs neither the other sets nor every brick of its own, and it leaves
the volume's last check alone. Only if the older bricks disagree does it start a check, so that the
damage is known before any command relies on the new brick.
"""

import contextlib
import time
import uuid
from collections import Counter
from dataclasses import dataclass, field

from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.copies import new_copies
from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.check_results import CheckProgress
from gd2raft.core.copies.new_copies import COMPARISONS, FILLING, Comparison, Comparisons
from gd2raft.core.copies.rating import Unconfirmed, without_damage
from gd2raft.core.plan import CommandError
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.core.wording import counted
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import commands, due_checks, records
from gd2raft.features.check.bricks import Bricks
from gd2raft.features.check.channel import Unavailable
from gd2raft.features.check.new_brick_walk import NewBrickWalk, Stretch
from gd2raft.features.check.scan.requests import Busy, Impossible
from gd2raft.gluster.survey import Surveyor, sets_with
from gd2raft.healing import assistance, passes

LOOK_S = 0.5
LOOK_S_MAX = 5.0
PATIENCE_FACTOR = 20
"""The pause between two looks is the age of the work divided by this, within the limits above."""
RETRY_S = 30.0
"""The pause after a brick could not be read, or after somebody has stopped the check."""
SAVE_S = 10.0
COMMIT_S = 10.0
COMMAND_S = 60.0
OBSTACLE_CHARS_MAX = 500


@dataclass
class Work:
    """The comparison of one brick.

    `check` is the id of the run that examines its disputes, and `old_run` that of the volume's
    latest run when the comparison began.
    """

    volume: str
    brick: model.Brick
    progress: Comparison
    old_run: str
    began_at: float = field(default_factory=time.monotonic)
    saved_at: float = field(default_factory=time.monotonic)
    actions: Counter[str] = field(default_factory=Counter)
    check: str = ""

    @property
    def pause_s(self) -> float:
        return min(LOOK_S_MAX, max(LOOK_S, (time.monotonic() - self.began_at) / PATIENCE_FACTOR))


class Comparer:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._work: dict[Key, Work] = {}

    def forget(self, key: Key) -> None:
        self._work.pop(key, None)

    async def reconcile(self, key: Key) -> float:
        view = self._context.view()
        volume = view.volume(key.subject)
        assert volume is not None, "the key is current"
        if key not in self._work:
            brick = _own_bricks(self._context, key.subject)[key]
            progress = new_copies.comparison_of(view, volume.name, brick)
            run = records.run_of(view, volume.name)
            self._work[key] = Work(volume.name, brick, progress, run.id if run else "")
        work = self._work[key]
        work.progress = replace(work.progress, obstacle="")
        pause_s = work.pause_s
        try:
            if not work.progress.walked and (online := await self._ready_bricks(volume, work)):
                await self._walk(volume, work, online)
            if work.progress.walked and work.progress.disputed:
                await self._check_disputes(work)
        except Unavailable as error:
            work.progress = _held_up(work.progress, f"brick {error.brick.path}: {error}")
        except (Busy, Impossible) as error:
            work.progress = _held_up(work.progress, str(error))
            pause_s = RETRY_S
        await self._save(work)
        return LOOK_S if work.check else pause_s  # The result stays for only a few seconds.

    async def _ready_bricks(self, volume: model.Volume, work: Work) -> set[str]:
        """Return the ids of the set's online bricks, or none while a comparison would be premature."""
        view = self._context.view()
        own_id = work.brick.id
        due = records.due_of(view, volume.name)
        if due and due.crashed and not due.rounds and not due_checks.obstacle(view, volume):
            return set()  # A source may have lost files, which the check after the crash restores.
        surveyor = Surveyor.of_daemon(self._context, first_fault=True)
        faults = without_damage(await surveyor.faults(volume, {own_id}))
        subvol = volume.subvol_of(work.brick)
        online = [b for b in subvol.bricks if b.id not in faults or faults[b.id].serving]
        sources = [b for b in online if b.id != own_id and b.type is model.BrickType.BRICK]
        fault = faults.get(own_id)
        # A long backlog of another brick leaves the marks unknown, but the comparison reads them.
        is_healed = fault is None or fault.copy is Copy.JOINING or isinstance(fault, Unconfirmed)
        if not is_healed or len(sources) < subvol.data_count:
            return set()
        return {brick.id for brick in online}

    async def _walk(self, volume: model.Volume, work: Work, online: set[str]) -> None:
        """Continue to the end, or to the first range in which the brick lacks something."""
        bricks = Bricks(self._context, volume, self._as_run(volume, online))
        walk = NewBrickWalk(bricks, work.brick, work.actions)
        try:
            async with contextlib.aclosing(walk.stretches(work.progress.after)) as stretches:
                async for stretch in stretches:
                    if not stretch.is_settled:
                        await self._start_heal(volume, work.brick, stretch.marked)
                        return
                    work.progress = advanced(work.progress, stretch)
                    work.actions.clear()
                    if time.monotonic() > work.saved_at + SAVE_S:
                        await self._save(work)
        finally:
            await bricks.close()

    def _as_run(self, volume: model.Volume, online: set[str]) -> records.Run:
        """Describe the comparison to the readers of bricks. This record is never stored."""
        view = self._context.view()
        schedule = records.schedule_of(view, volume.name)
        due = records.due_of(view, volume.name)
        return records.Run(
            volume=volume.name,
            id=str(uuid.uuid4()),
            peer_id=self._context.peer_id,
            layout=records.layout_of(volume),
            progress=CheckProgress(started=time.time()),
            rate=schedule.rate if schedule else records.DEFAULT_RATE,
            absent=tuple(brick.id for brick in volume.bricks() if brick.id not in online),
            crashed=due.crashed if due else (),
        )

    async def _start_heal(self, volume: model.Volume, brick: model.Brick, marked: int) -> None:
        if marked:
            change = f"marked {counted(marked, 'name')} that the new brick had not received"
            assistance.record(self._context, volume, brick, change)
        await passes.hurry(self._context, volume, *sets_with(volume, {brick.id}))

    async def _check_disputes(self, work: Work) -> None:
        """Let a check examine the disputed entries. Once it has ended, their damage is known."""
        run = records.run_of(self._context.view(), work.volume)
        if run is not None and run.id == work.check:
            if run.is_running:
                return
            work.check = ""
            if run.stopping:
                raise Impossible(f"the older bricks differ, and their check ended: {run.stopping}")
            work.progress = replace(work.progress, disputed=())
            return
        work.check = ""
        if run is not None and (why := reason_to_wait(run, work.old_run, time.time())):
            work.progress = _held_up(work.progress, f"the older bricks differ, and {why}")
            return
        gfids = () if ROOT_GFID in work.progress.disputed else work.progress.disputed
        paths = tuple(f"<gfid:{gfid}>" for gfid in gfids)
        request = commands.VolumeCheck(volume=work.volume, paths=paths, for_new_brick=True)
        try:
            await self._context.run_command(commands.CHECK.name, request, COMMAND_S)
        except CommandError as error:
            why = f"the older bricks differ, and cannot be checked yet: {error.message}"
            work.progress = _held_up(work.progress, why)
            return
        if started := records.run_of(self._context.view(), work.volume):
            work.check = started.id

    async def _save(self, work: Work) -> None:
        """Store the progress. The next look repeats a commit that has met another peer's."""
        view = plan.View(self._context.view().reader, self._context.view().cache)
        volume = view.volume(work.volume)
        if (
            volume is None
            or new_copies.comparison_of(view, volume.name, work.brick) == work.progress
        ):
            return
        stored = new_copies.comparisons(view, volume.name)
        others = [brick for brick in volume.bricks() if brick.id != work.brick.id]
        kept = [each for each in stored if any(map(each.is_about, others))]
        record = Comparisons(bricks=(*kept, work.progress))
        changes = (plan.put(view, COMPARISONS + volume.name, record),)
        commit = plan.make_commit(view.reader, view.expectations, changes)
        await self._context.store.commit(commit, timeout_s=COMMIT_S)
        work.saved_at = time.monotonic()


def reason_to_wait(run: records.Run, old_run: str, now: float) -> str:
    """Return why a check must not replace this run yet. `gd2 volume repair` needs several runs."""
    if run.is_running:
        return "" if run.cause else f"another {run.progress.action} is running"
    is_recent = run.id != old_run and now < run.progress.ended + due_checks.pause_after(run)
    if not is_recent or run.cause:
        return ""
    reader = "the comparison of another brick" if run.for_new_brick else "an administrator"
    return f"their check waits, because {reader} may be reading the last result"


def advanced(progress: Comparison, stretch: Stretch) -> Comparison:
    """Add a range in which the brick lacks nothing. Many disputes need a check of the whole volume."""
    disputed = stretch.disputed.union(progress.disputed)
    if len(disputed) > commands.PATHS_MAX or ROOT_GFID in disputed:
        disputed = {ROOT_GFID}
    return replace(
        progress,
        after=stretch.end,
        files=progress.files + stretch.files,
        walked=not stretch.end,
        disputed=tuple(sorted(disputed)),
    )


def _held_up(progress: Comparison, why: str) -> Comparison:
    return replace(progress, obstacle=why[:OBSTACLE_CHARS_MAX])


def _own_bricks(context: FeatureContext, name: str) -> dict[Key, model.Brick]:
    """Return this peer's new bricks that can be compared. An emptied brick gets a new key."""
    view = context.view()
    volume = view.volume(name) if new_copies.unfilled(view, name) else None
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return {}
    own = {}
    for brick in new_copies.uncompared(view, volume):
        if brick.peer_id == context.peer_id and not brick.reset:
            own[Key(name, brick.path, brick)] = brick
    return own


CONTROLLER = KeyedController(
    name="comparison of new bricks",
    keys=_own_bricks,
    reconcile=lambda context, key: context.instance(Comparer).reconcile(key),
    watches=(FILLING,),
    watches_own_volumes=True,
    forget=lambda context, key: context.instance(Comparer).forget(key),
)
