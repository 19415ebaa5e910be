"""Carries out the checks and repairs that are assigned to this peer, and stores their progress."""

import asyncio
import contextlib
import time
import uuid
from functools import partial

import structlog
from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.copies import heal_blockers, new_copies
from gd2raft.core.copies.check_results import CheckProgress
from gd2raft.core.volumes import jobs
from gd2raft.core.wording import counted
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import (
    commands,
    due_checks,
    plans,
    problem_lists,
    records,
    repair_events,
)
from gd2raft.features.check.bricks import Bricks
from gd2raft.features.check.channel import Unavailable
from gd2raft.features.check.damaged_bricks import Tally
from gd2raft.features.check.records import Run
from gd2raft.features.check.rules.plan import make as make_plan
from gd2raft.features.check.scan.requests import Impossible
from gd2raft.features.check.stages import Stages
from gd2raft.observe.events import journal
from gd2raft.store.interface import StoreError
from gd2raft.tasks import cancel_tasks

WATCH_S = 0.2
SAVE_S = 3.0
COMMIT_S = 5.0
RETRY_S = 1.0
# How long a run waits before it continues without a brick. It waits at least as long as it has
# already run, and an automatic run waits until the brick returns.
NEW_RUN_S = 5.0  # The brick is offline at the start.
BRICK_PATIENCE_S = 30.0  # It goes offline later.
PEER_PATIENCE_S = 180.0  # Its peer is offline.
OFFSETS_MAX = 20

log = structlog.get_logger("check")


def _keys(context: FeatureContext, name: str) -> list[Key]:
    """Return the volume's key even if its run has ended or was replaced.

    Losing the key would cancel the run's task, which notices the change and stops cleanly anyway.
    """
    view = context.view()
    me = context.peer_id
    run = records.run_of(view, name)
    return [Key(name)] if run and (run.peer_id == me or name in view.bricks_of(me).volumes) else []


async def _carry_out(context: FeatureContext, key: Key) -> None:
    run = records.run_of(context.view(), key.subject)
    volume = context.view().volume(key.subject)
    if run is None or volume is None or run.peer_id != context.peer_id or not run.is_running:
        return
    count = run.progress.problem_count
    earlier = []
    findings = await asyncio.to_thread(problem_lists.read, context, run.id, 0, count)
    if len(findings) < count:  # The list is lost, for example with a restored state directory.
        blank = replace(run.progress, counts={}, problems=(), repairable=0, files=0, size=0)
        stage = "repair" if run.stage == "repair" else "files"
        run = replace(run, progress=blank, stage=stage, phase=0, item=0, after="")
        findings = []
    if (old := run.earlier) is not None:
        earlier = await problem_lists.fetch(context, context.view(), volume, old)
    tally = Tally(context.view(), volume, run, earlier)
    await Execution(context, volume, Stages(run, findings, earlier), tally).run()


class Execution:
    def __init__(
        self, context: FeatureContext, volume: model.Volume, stages: Stages, tally: Tally
    ) -> None:
        self._tally = tally
        self._context = context
        self._volume = volume
        self._stages = stages
        self._bricks = Bricks(context, volume, stages.run)
        self._written = 0
        self._written_bytes = 0
        self._saving = asyncio.Lock()

    async def run(self) -> None:
        stages = self._stages
        saved_at = time.monotonic()
        work = None if self._reason_to_stop() else asyncio.create_task(self._work())
        try:
            while work and not (work.done() or self._reason_to_stop()):
                await asyncio.wait([work], timeout=WATCH_S)
                if time.monotonic() > saved_at + SAVE_S and not work.done():
                    await self._save(self._snapshot())
                    saved_at = time.monotonic()
            finished = work is not None and work.done() and not work.result()
        finally:
            await cancel_tasks(work)
            await self._bricks.close()
        if not finished:
            reason = self._reason_to_stop() or (work and work.result()) or commands.STOPPED
            stages.keep_earlier()
            stages.note_gap(reason)
            stages.run = replace(stages.run, stopping=reason)
        await self._end()

    async def _work(self) -> str:
        """Run the stages, and return the reason if they cannot finish."""
        stages = self._stages
        failing = dict[str, float]()
        while True:
            before = stages.run
            try:
                await stages.proceed(self._bricks)
                return ""
            except Impossible as error:
                return str(error)
            except Unavailable as error:
                if (stages.run.item, stages.run.after) != (before.item, before.after):
                    failing.clear()
                since = failing.setdefault(error.brick.id, time.monotonic())
                await self._wait_for(error, time.monotonic() - since)

    async def _wait_for(self, error: Unavailable, waited_s: float) -> None:
        stages = self._stages
        name = self._bricks.name(error.brick)
        patience_s = BRICK_PATIENCE_S if error.peer_answers else PEER_PATIENCE_S
        worked_s = time.time() - waited_s - stages.run.progress.started
        if error.peer_answers and worked_s < RETRY_S and not stages.run.progress.files:
            patience_s = NEW_RUN_S
        if waited_s < max(patience_s, worked_s) or stages.run.cause:
            stages.update(waiting=f"brick {name} ({error})")
            await self._save(self._snapshot())
            await asyncio.sleep(RETRY_S)
        else:
            stages.note_gap(f"brick {name}: {error}")
            stages.run = replace(stages.run, absent=(*stages.run.absent, error.brick.id))
            self._bricks = Bricks(self._context, self._volume, stages.run)
        stages.update(waiting="")

    def _reason_to_stop(self) -> str:
        view = self._context.view()
        own = self._stages.run
        run = records.run_of(view, own.volume)
        volume = view.volume(own.volume)
        if run is None or volume is None or run.id != own.id:
            return commands.STOPPED
        if volume.state is not model.VolumeState.STARTED:
            return "the volume was stopped"
        emptied = set(new_copies.unfilled(view, own.volume)).difference(self._bricks.unfilled)
        still_new = self._bricks.compared.intersection(new_copies.unfilled(view, own.volume))
        emptied_again = still_new - new_copies.compared(view, volume)
        if records.layout_of(volume) != own.layout or emptied or emptied_again:
            return "the bricks of the volume were changed"
        if jobs.under_way(view, volume):
            return "a rebalance or a brick removal began"
        return run.stopping or (due_checks.reason_to_stop(view, volume, own) if own.cause else "")

    def _snapshot(self) -> Run:
        latest = list(self._stages.offsets.items())[-OFFSETS_MAX:]
        run = self._tally.summarized(self._stages.run, self._stages.findings)
        return replace(run, offsets={p: at for p, at in latest if len(p) < 1000})

    async def _save(self, run: Run, successor: Run | None = None) -> bool:
        """Store the run or its successor after its list, and return False if that must be retried."""
        async with self._saving:
            try:
                await self._write_list(run.progress.problem_count)
            except OSError as error:
                log.warning("cannot store the list of a check's problems", why=error.strerror)
            view = plan.View(self._context.view().reader, self._context.view().cache)
            stored = records.run_of(view, run.volume)
            if stored is None or stored.id != run.id or not stored.is_running:
                return True
            run = replace(run, stopping=run.stopping or stored.stopping)
            if (new := run if successor is None or run.stopping else successor) == stored:
                return True
            changes = plan.put(view, records.RUNS + run.volume, new), *_settled(view, new)
            commit = plan.make_commit(view.reader, view.expectations, changes)
            with contextlib.suppress(StoreError):
                await self._context.store.commit(commit, timeout_s=COMMIT_S)
            return False

    async def _write_list(self, count: int) -> None:
        if new := self._stages.findings[self._written : count]:
            write = partial(problem_lists.write, self._context, self._stages.run.id)
            self._written_bytes = await asyncio.to_thread(write, new, self._written_bytes)
            self._written = count

    async def _end(self) -> None:
        blockers = heal_blockers.of_volume(self._context.view(), self._volume)
        stalled = any(blocker.cause == heal_blockers.STALLED for blocker in blockers)
        run = _ended(self._stages.run, time.time(), stalled=stalled)
        run = self._tally.summarized(run, self._stages.findings)
        successor = None
        if run.then_repair and run.progress.counts and (run.progress.repairable or run.source):
            successor = _repair_after(run)
            if run.cause and not await asyncio.to_thread(self._has_steps, successor):
                successor = None
        if run.changed or (run.cause and run.stage == "repair"):
            await journal.record(self._context, repair_events.finished(run))
        if successor and run.cause and not run.stopping:
            await journal.record(self._context, repair_events.started(successor))
        pause_s = 0.01
        while not await self._save(run, successor):
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, RETRY_S)
        progress = run.progress
        log.info(f"the {progress.action} has ended", volume=run.volume, result=progress.result)

    def _has_steps(self, repair: Run) -> bool:
        sites = [finding.site for finding in self._stages.findings if finding.site]
        return bool(make_plan(sites, plans.wish_of(self._volume, repair)).steps)


def _settled(view: model.View, run: Run) -> list[plan.Change]:
    """Return the change that the end of a run makes to the volume's need for a check."""
    due = None if run.is_running else records.due_of(view, run.volume)
    if due is None or (left := due_checks.after(due, run)) == due:
        return []
    key = records.DUE + run.volume
    return [plan.put(view, key, left) if left else plan.delete(key)]


def _ended(run: Run, now: float, *, stalled: bool) -> Run:
    progress = run.progress
    heal_gap = ""
    if run.healing:
        advice = f"wait for it with `gd2 volume heal {run.volume} --wait`"
        if stalled:
            advice = "it keeps failing, and `gd2 health` says what else to try"
        files = f"{counted(run.healing, 'file')}, such as {run.healing_path}"
        heal_gap = f"self-heal has not finished with {files}; {advice}"
        progress = progress.with_gap(heal_gap)
    if progress.action == "repair" and run.earlier is not None and not run.paths:
        for reason in run.earlier.progress.incomplete:
            progress = progress if reason == run.earlier.heal_gap else progress.with_gap(reason)
    complete = progress.action == "check" and not run.paths and not progress.incomplete
    return replace(
        run,
        progress=replace(progress, ended=now, waiting="", fraction=None),
        heal_gap=heal_gap,
        offsets={},
        after="",
        earlier=None,
        checked=now if complete else run.checked,
        deep_checked=now if complete and progress.deep else run.deep_checked,
    )


def _repair_after(check: Run) -> Run:
    fresh = replace(
        check,
        id=str(uuid.uuid4()),
        progress=CheckProgress(started=time.time()),
        then_repair=False,
        item=0,
        healing=0,
        healing_path="",
        healing_places=(),
        earlier=check.as_earlier(),
    )
    return commands.as_repair(fresh)


CONTROLLER = KeyedController(
    name="volume checks", keys=_keys, reconcile=_carry_out, watches=(records.RUNS,)
)
