"""Lists a new brick beside the other bricks of its set, and marks what it lacks for self-heal."""

import asyncio
import itertools
from collections import Counter
from collections.abc import AsyncGenerator
from functools import partial
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.copies.entries import Entry, position
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.features.check.actions import Actor
from gd2raft.features.check.bricks import FILES_AT_ONCE, Bricks
from gd2raft.features.check.examiner import BUSY_PAUSES_S
from gd2raft.features.check.file_exam import FileExam, Options
from gd2raft.features.check.rules import new_brick
from gd2raft.features.check.rules.evidence import look_alike
from gd2raft.features.check.rules.new_brick import State
from gd2raft.features.check.rules.plan import ancestors
from gd2raft.features.check.rules.verdicts import Verdict
from gd2raft.features.check.scan import requests
from gd2raft.features.check.scan.merge import Window, all_of, windows
from gd2raft.features.check.scan.requests import Busy, Impossible

ACTIONS_MAX = 3
"""A path that still differs after this many actions is left to a check."""

Copies = dict[int, Entry]
"""The entries of one path, by the position of their brick."""


class Stretch(NamedTuple):
    """The outcome for a range of paths. `end` is its last path, or "" for the last range.

    `marked` counts the entries that were marked for self-heal. The range must be compared again
    unless it `is_settled`. `disputed` has gfids.
    """

    end: str
    files: int
    marked: int
    is_settled: bool
    disputed: set[str]


class NewBrickWalk:
    """`actions` counts the actions by path. Its methods raise Unavailable and Impossible."""

    def __init__(self, bricks: Bricks, brick: model.Brick, actions: Counter[str]) -> None:
        self._bricks = bricks
        (self._subvol,) = (each for each in bricks.sets if brick in each.bricks)
        self._own = self._subvol.bricks.index(brick)
        self._actions = actions
        self._unreadable: set[int] = set()
        self._lacking_directories: set[str] = set()

    async def stretches(self, after: str) -> AsyncGenerator[Stretch]:
        start = requests.ListPage(after=after)
        async for window in windows(self._page, self._bricks.online, start):
            yield await self._compare(window)

    async def _page(self, brick: model.Brick, wanted: requests.ListPage) -> requests.Page:
        page = await self._bricks.ask(brick, wanted, requests.Page)
        if page.errors:
            self._unreadable.add(self._subvol.bricks.index(brick))
            shape = self._subvol.shape
            sources = set(self._subvol.online) - self._unreadable - {self._own, shape.arbiter}
            if self._own in self._unreadable or len(sources) < shape.fragments:
                raise Impossible(f"brick {self._bricks.name(brick)} cannot read {page.errors[0]}")
        await self._bricks.pace(brick, files=len(page.entries))
        return page

    async def _compare(self, window: Window[model.Brick]) -> Stretch:
        count, differing = await asyncio.to_thread(self._differing, window)
        before = self._actions.total()
        states: dict[str, State] = {}
        directories = {
            path
            for path, copies in differing.items()
            if any(e.is_directory for e in copies.values())
        }
        # Directories come first, because a file can be created only in a directory that exists.
        for path in sorted(directories, key=position):
            if self._is_reachable(path):
                states[path] = await self._settle(path)
                if states[path] is not State.EQUAL and self._own not in differing[path]:
                    self._lacking_directories.add(path)
        files = [path for path in differing if path not in directories and self._is_reachable(path)]
        for some in itertools.batched(files, FILES_AT_ONCE, strict=False):
            states.update(zip(some, await all_of(map(self._settle, some)), strict=True))
        disputed = {ROOT_GFID} if self._unreadable else set()
        for path, state in states.items():
            if state is State.DISPUTED:
                disputed.update(entry.gfid or ROOT_GFID for entry in differing[path].values())
        is_settled = State.HEALING not in states.values()
        return Stretch(window.end, count, self._actions.total() - before, is_settled, disputed)

    def _differing(self, window: Window[model.Brick]) -> tuple[int, dict[str, Copies]]:
        """Return the number of paths in a window, and those whose copies do not look alike."""
        subvol = self._subvol
        found: dict[str, Copies] = {}
        for at in subvol.online:
            for entry in window.entries[subvol.bricks[at]]:
                found.setdefault(entry.path, {})[at] = entry
        is_alike = partial(look_alike, subvol.shape, bricks=len(subvol.online))
        return len(found), {path: copies for path, copies in found.items() if not is_alike(copies)}

    def _is_reachable(self, path: str) -> bool:
        """Leave out the contents of a missing directory. Self-heal or a check goes through them."""
        return self._lacking_directories.isdisjoint(ancestors(path))

    async def _settle(self, path: str) -> State:
        for pause_s in BUSY_PAUSES_S:
            try:
                return await self._examine(path)
            except Busy:
                await asyncio.sleep(pause_s)
            except Impossible:
                return State.DISPUTED
        return State.HEALING

    async def _examine(self, path: str) -> State:
        options = Options(deep=False, tentative=True)
        exam = await FileExam(self._bricks, self._subvol, path, options).run(contents=False)
        outcome = new_brick.judge(exam.found, self._own)
        if outcome is State.EQUAL:
            return outcome
        # Without the lock, a client's write, rename or deletion looks like a difference.
        async with exam.locked():
            outcome = new_brick.judge(exam.found, self._own)
            if not isinstance(outcome, Verdict):
                return outcome
            if self._actions[path] >= ACTIONS_MAX:
                return State.DISPUTED
            self._actions[path] += 1
            kept = self._bricks.kept_directory
            await Actor(self._bricks, exam, kept, "", fills=True).act(outcome)
        return State.HEALING
