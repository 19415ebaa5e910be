"""The hook scripts of this peer: what runs before a command's changes and after its end, and what
the pool is told about them.

`before` is a step of the command's transaction, with a deadline. What runs after is told by the
state itself: the answer of a command that ended well names its operation and the peers
(core.hooks); each of them runs its scripts then, one operation after the other, and nobody waits
for it. A peer that is away, or whose daemon dies meanwhile, does not run them later; glusterd does
neither. It must not know commands.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import shutil
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.glusterd import workdir
from gd2raft.core.hooks import COUNTED, OPERATIONS, VERSION, Hook, When, words
from gd2raft.core.kv import Event
from gd2raft.core.transactions.phases import Remembered
from gd2raft.membership import Membership
from gd2raft.process.file_watch import FolderWatch
from gd2raft.process.script_runner import Scripts, may_be_script, trouble
from gd2raft.tasks import cancel_tasks, start_supervised, wait_event

BEFORE_SCRIPT_S, BEFORE_ALL_S = 20.0, 45.0
"""A command waits for the scripts before it for no longer than that, on all its peers at the same
time.
"""
AFTER_SCRIPT_S, AFTER_ALL_S = 120.0, 600.0
QUEUE_MAX = 200
LOOK_EVERY_S, LOOK_WATCHED_S = 5.0, 60.0
"""New scripts are seen at once where the kernel tells of them (process/file_watch.py), after the first
where it doesn't; the second is for what it can't tell, such as another file system mounted over a
folder."""
FRESH_NS = 2_000_000_000
"""A folder that has changed so short a time ago may change again without another time of its
change.
"""
ENVIRONMENT = "GLUSTERD_WORKDIR"
VOLS, UNFINISHED = "vols", ".unfinished"

log = structlog.get_logger("hooks")


class _Answer(msgspec.Struct, frozen=True):
    """The part of a Remembered that is of interest here: one is decoded for each command of the
    pool.
    """

    hook: Hook | None = None


class Hooks:
    """`folder`: HOOKSDIR. `state`: the daemon's folder, the scripts' --gd-workdir. `on_change`:
    `names` has changed.
    """

    def __init__(
        self,
        *,
        folder: Path,
        state: Path,
        membership: Membership,
        on_change: Callable[[], None],
    ) -> None:
        self._top = folder
        self._scripts = Scripts(folder / VERSION, log)
        self._state = state
        self._membership = membership
        self._on_change = on_change
        self._queue: asyncio.Queue[Hook] = asyncio.Queue(QUEUE_MAX)
        # scripts after one command and before the next are run at the same time
        self._writing = asyncio.Lock()
        self._look = asyncio.Event()
        self._watched: list[str] = []
        self._tasks: list[asyncio.Task[None]] = []
        self.names = self._found()[1]
        """Which scripts there are: start/pre and the like."""

    def start(self) -> None:
        self._tasks = [
            start_supervised("hook script queue", self._run_queue),
            start_supervised("hook script watch", self._watch),
        ]

    async def close(self) -> None:
        await cancel_tasks(*self._tasks)

    # which there are

    def _found(self) -> tuple[list[str], tuple[str, ...]]:
        """The folders where scripts are, or may come to be, and which there are.

        (Every daemon does this while it starts, so each folder is read once.)
        """
        version = str(self._scripts.folder)
        # Others write into the folder above. It is looked at only for HOOKSDIR to come, or to be
        # linked anew: of a folder that is moved or removed the kernel tells by itself.
        above = (
            [] if os.path.isdir(self._top) and not os.path.islink(self._top) else [self._top.parent]
        )
        folders = [path for path in map(str, (*above, self._top, version)) if os.path.isdir(path)]
        names = []
        for operation in OPERATIONS if version in folders else ():
            there = _listed(f"{version}/{operation}", folders)
            for name in (f"{operation}/{when}" for when in ("pre", "post") if when in there):
                if any(map(may_be_script, _listed(f"{version}/{name}", folders))):
                    names.append(name)
        return folders, tuple(names)

    async def _watch(self) -> None:
        watch = FolderWatch(self._look.set)
        try:
            while True:
                told, found = self._watch_all(watch)
                seen = self._times()
                if found != self.names:
                    self.names = found
                    log.info(
                        "the installed hook scripts changed",
                        folder=str(self._scripts.folder),
                        found=list(found),
                    )
                    self._on_change()
                await self._until_look(LOOK_WATCHED_S if told else LOOK_EVERY_S, seen)
        finally:
            watch.close()

    async def _until_look(self, every_s: float, seen: dict[str, int] | None) -> None:
        """Until the kernel tells of a change, or one is seen by the folders' times, which is
        cheaper than to look into them.
        """
        while not self._look.is_set() and (seen is None or self._times() == seen):
            await wait_event(self._look, every_s)
            if seen is None:
                break
        self._look.clear()

    def _watch_all(self, watch: FolderWatch) -> tuple[bool, tuple[str, ...]]:
        """Whether the kernel tells of all folders, and which scripts there are. Again until no
        folder has come meanwhile: it would not be told of what is put into it."""
        told = False
        self._watched.clear()
        while (found := self._found())[0] != self._watched:
            self._watched = found[0]
            told = watch.watch(self._watched) and bool(self._watched)
        return told, found[1]

    def _times(self) -> dict[str, int] | None:
        """When each of the folders changed last; None when that doesn't tell whether it will have
        changed.
        """
        times: dict[str, int] = {}
        for folder in self._watched:
            with contextlib.suppress(OSError):
                times[folder] = os.stat(folder).st_mtime_ns
        return times if time.time_ns() - max(times.values(), default=0) > FRESH_NS else None

    # running

    async def before(self, hook: Hook) -> None:
        await self._run(hook, "pre", BEFORE_SCRIPT_S, BEFORE_ALL_S)

    def on_events(self, events: Sequence[Event] | None) -> None:
        """What ended well just now.

        Not what an old state catches up with (nor None, anything may have changed): that was for
        then.
        """
        for event in events or ():
            if (
                event.value is not None
                and b'"hook"' in event.value
                and event.key.startswith(model.RESULTS)
                and self._membership.current
            ):
                hook = msgspec.json.decode(event.value, type=_Answer).hook
                if hook is not None and self._membership.peer_id in hook.peers:
                    self._enqueue(hook)

    def _enqueue(self, hook: Hook) -> None:
        try:
            self._queue.put_nowait(hook)
        except asyncio.QueueFull:
            log.warning(
                "hook scripts not run: too many wait already",
                hook=hook.name("post"),
                volume=hook.volume,
                waiting=QUEUE_MAX,
            )

    async def _run_queue(self) -> None:
        while True:
            hook = await self._queue.get()
            try:
                await self._run(hook, "post", AFTER_SCRIPT_S, AFTER_ALL_S)
            except Exception:
                log.exception(
                    "running hook scripts raised an error",
                    hook=hook.name("post"),
                    volume=hook.volume,
                )

    async def _run(self, hook: Hook, when: When, script_s: float, all_s: float) -> None:
        view = self._membership.view()
        if not self._scripts.found(name := hook.name(when)):
            return
        try:
            async with self._writing:
                await asyncio.to_thread(
                    write_files,
                    self._state / VOLS / hook.volume,
                    files_of(self._membership.view(), hook.volume),
                )
        except OSError as error:
            log.warning(
                "the files that hook scripts read can't be written",
                folder=str(self._state / VOLS),
                cause=str(error),
            )
        started = (
            [v.name for v in view.volumes() if v.state is model.VolumeState.STARTED]
            if hook.operation in COUNTED
            else []
        )
        environment = {**os.environ, ENVIRONMENT: str(self._state)}
        await self._scripts.run(
            name,
            words(hook, when, started, str(self._state)),
            environment,
            script_s=script_s,
            all_s=all_s,
        )


def troubles(folder: Path) -> Iterator[str]:
    """Of the scripts in HOOKSDIR that can't run as they are. Blocks."""
    for operation, when in itertools.product(OPERATIONS, ("pre", "post")):
        place = f"{folder}/{VERSION}/{operation}/{when}"
        for entry in sorted(filter(may_be_script, _listed(place, []))):
            with contextlib.suppress(OSError):
                if found := trouble(Path(place, entry)):
                    yield found


def _listed(folder: str, folders: list[str]) -> list[str]:
    """What is in it; the folder is noted in `folders`. Nothing when it is none."""
    try:
        entries = os.listdir(folder)
    except OSError:
        return []
    folders.append(folder)
    return entries


def files_of(view: model.View, name: str) -> dict[str, str]:
    """What glusterd has in its folder of the volume, as the state is now; nothing when there is no
    such volume.
    """
    volume = view.volume(name)
    return workdir.files(view.as_told(volume), view.host) if volume is not None else {}


def write_files(folder: Path, texts: Mapping[str, str]) -> None:
    """Only what is in `texts` is in `folder` afterwards. Whoever reads there meanwhile (a script of
    the command before) finds whole files, old or new. They are made anew each time, so no care is
    taken that they survive a crash."""
    if not texts:
        shutil.rmtree(folder, ignore_errors=True)
        return
    (folder / "bricks").mkdir(parents=True, exist_ok=True)
    for name, text in texts.items():
        new = folder / f"{name}{UNFINISHED}"
        new.write_text(text)
        new.replace(folder / name)
    for file in [path for path in folder.rglob("*") if not path.is_dir()]:
        if str(file.relative_to(folder)) not in texts:
            file.unlink()


assert set(_Answer.__struct_fields__) <= set(Remembered.__struct_fields__)
