"""Runs this peer's hook scripts and reports to the pool which ones are installed.

Pre scripts run as a step of the command's transaction, with a deadline. Post scripts are triggered
by the state: the stored result of a successful command names its operation and peers (see `Hook`).
Each of those peers then runs its scripts, one operation at a time, and nothing waits for them. As
with glusterd, a peer that is offline or whose daemon dies does not run them later. This module must
not depend on commands.
"""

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
from gd2raft.durable_files import write_atomically
from gd2raft.membership import Membership
from gd2raft.process.file_watch import DirectoryWatch
from gd2raft.process.script_runner import Scripts, may_be_script, trouble
from gd2raft.tasks import cancel_tasks, start_supervised, wait_event

BEFORE_SCRIPT_S, BEFORE_ALL_S = 20.0, 45.0
"""Timeouts for one pre script and for all of them. All peers run theirs in parallel."""
AFTER_SCRIPT_S, AFTER_ALL_S = 120.0, 600.0
QUEUE_MAX = 200
LOOK_EVERY_S, LOOK_WATCHED_S = 5.0, 60.0
"""Polling intervals without and with kernel notifications (process/file_watch.py).

Notifications reveal new scripts immediately. The slow poll catches what they miss, such as a file
system that is mounted over a directory.
"""
FRESH_NS = 2_000_000_000
"""A directory that changed this recently may change again without getting a new mtime."""
ENVIRONMENT = "GLUSTERD_WORKDIR"
VOLS = "vols"
MARKER = "marker.tstamp"
"""The file in a volume's directory whose modification time the bricks read. It must be kept."""

log = structlog.get_logger("hooks")


class _RememberedHook(msgspec.Struct, frozen=True):
    """The one field of a Remembered that is needed here. It is decoded for many commands."""

    hook: Hook | None = None


class Hooks:
    """This peer's hook scripts.

    `directory` is HOOKSDIR. `state` is the state directory, which scripts get as --gd-workdir.
    `on_change` is called when `names` changes.
    """

    def __init__(
        self,
        *,
        directory: Path,
        state: Path,
        membership: Membership,
        on_change: Callable[[], None],
    ) -> None:
        self._top = directory
        self._scripts = Scripts(directory / VERSION, log)
        self._state = state
        self._membership = membership
        self._on_change = on_change
        self._queue: asyncio.Queue[Hook] = asyncio.Queue(QUEUE_MAX)
        # The post scripts of one command can run at the same time as the pre scripts of the next.
        self._writing = asyncio.Lock()
        self._look = asyncio.Event()
        self._watched: list[str] = []
        self._tasks: list[asyncio.Task[None]] = []
        self.names = self._found()[1]
        """The hooks that have scripts, such as start/pre."""

    def start(self) -> None:
        self._tasks = [
            start_supervised("hook script queue", self._run_queue),
            start_supervised("hook script watch", self._watch),
        ]

    async def close(self) -> None:
        await cancel_tasks(*self._tasks)

    # Discovering scripts

    def _found(self) -> tuple[list[str], tuple[str, ...]]:
        """Return the directories to watch and the hooks that have scripts.

        This runs during startup, so each directory is read only once.
        """
        version = str(self._scripts.directory)
        # Other programs write to the parent directory, so watch it only if HOOKSDIR may be created
        # or relinked. The kernel reports a moved or removed directory without that.
        above = (
            [] if os.path.isdir(self._top) and not os.path.islink(self._top) else [self._top.parent]
        )
        directories = [
            path for path in map(str, (*above, self._top, version)) if os.path.isdir(path)
        ]
        names = []
        for operation in OPERATIONS if version in directories else ():
            there = _listed(f"{version}/{operation}", directories)
            for name in (f"{operation}/{when}" for when in ("pre", "post") if when in there):
                if any(map(may_be_script, _listed(f"{version}/{name}", directories))):
                    names.append(name)
        return directories, tuple(names)

    async def _watch(self) -> None:
        watch = DirectoryWatch(self._look.set)
        try:
            while True:
                watching, found = self._watch_all(watch)
                seen = self._times()
                if found != self.names:
                    self.names = found
                    log.info(
                        "the installed hook scripts changed",
                        folder=str(self._scripts.directory),
                        found=list(found),
                    )
                    self._on_change()
                await self._until_look(LOOK_WATCHED_S if watching else LOOK_EVERY_S, seen)
        finally:
            watch.close()

    async def _until_look(self, every_s: float, seen: dict[str, int] | None) -> None:
        """Wait for a kernel notification or a new directory mtime, which is cheaper than listing."""
        while not self._look.is_set() and (seen is None or self._times() == seen):
            await wait_event(self._look, every_s)
            if seen is None:
                break
        self._look.clear()

    def _watch_all(self, watch: DirectoryWatch) -> tuple[bool, tuple[str, ...]]:
        """Watch all directories. Return whether that worked, and the hooks that have scripts.

        This repeats until no new directory has appeared, since changes inside one would be missed.
        """
        watching = False
        self._watched.clear()
        while (found := self._found())[0] != self._watched:
            self._watched = found[0]
            watching = watch.watch(self._watched) and bool(self._watched)
        return watching, found[1]

    def _times(self) -> dict[str, int] | None:
        """Return each directory's mtime, or None if one is too recent to reveal further changes."""
        times: dict[str, int] = {}
        for directory in self._watched:
            with contextlib.suppress(OSError):
                times[directory] = os.stat(directory).st_mtime_ns
        return times if time.time_ns() - max(times.values(), default=0) > FRESH_NS else None

    # Running scripts

    async def before(self, hook: Hook) -> None:
        await self._run(hook, "pre", BEFORE_SCRIPT_S, BEFORE_ALL_S)

    def on_events(self, events: Sequence[Event] | None) -> None:
        """Queue the post scripts of commands that have just succeeded.

        Results that arrive while this peer catches up are in the past and are ignored, as is None.
        """
        for event in events or ():
            if (
                event.value is not None
                and b'"hook"' in event.value
                and event.key.startswith(model.RESULTS)
                and self._membership.current
            ):
                hook = msgspec.json.decode(event.value, type=_RememberedHook).hook
                if hook is not None and self._membership.peer_id in hook.peers:
                    self._enqueue(hook)

    def _enqueue(self, hook: Hook) -> None:
        try:
            self._queue.put_nowait(hook)
        except asyncio.QueueFull:
            log.warning(
                "hook scripts were skipped because the queue is full; check for a hook script "
                "that hangs",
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
                    "internal error while running hook scripts; please report this bug (see `gd2 support-bundle --help`)",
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
                    files_of(self._membership.view(), hook.volume, self._membership.peer_id),
                )
        except OSError as error:
            log.warning(
                "cannot write the files that hook scripts read; check the permissions and free "
                "space of that directory",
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


def troubles(directory: Path) -> Iterator[str]:
    """Yield a problem for each script in HOOKSDIR that cannot run. This blocks."""
    for operation, when in itertools.product(OPERATIONS, ("pre", "post")):
        place = f"{directory}/{VERSION}/{operation}/{when}"
        for entry in sorted(filter(may_be_script, _listed(place, []))):
            with contextlib.suppress(OSError):
                if found := trouble(Path(place, entry)):
                    yield found


def _listed(directory: str, directories: list[str]) -> list[str]:
    """List a directory and add it to `directories`. Return nothing if it cannot be listed."""
    try:
        entries = os.listdir(directory)
    except OSError:
        return []
    directories.append(directory)
    return entries


def files_of(view: model.View, name: str, peer_id: str) -> dict[str, str]:
    """Return the current contents of glusterd's files for the volume, if it exists."""
    if (volume := view.volume(name)) is None:
        return {}
    return workdir.files(view.as_advertised(volume), view.host, peer_id)


def write_files(directory: Path, texts: Mapping[str, str]) -> None:
    """Make the directory contain exactly the files in `texts`.

    Each file is replaced atomically, because a script of the previous command may be reading it.
    The files are regenerated every time, so they need not survive a crash.
    """
    if not texts:
        shutil.rmtree(directory, ignore_errors=True)
        return
    (directory / "bricks").mkdir(parents=True, exist_ok=True)
    for name, text in texts.items():
        write_atomically(directory / name, text.encode())
    for file in [path for path in directory.rglob("*") if not path.is_dir()]:
        if str(file.relative_to(directory)) not in (*texts, MARKER):
            file.unlink()


assert set(_RememberedHook.__struct_fields__) <= set(Remembered.__struct_fields__)
