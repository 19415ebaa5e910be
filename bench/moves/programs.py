"""The programs that use a volume while its files move. They get a process of their own.

Starting a command flushes their open files, so only the writer of images does that.
"""

import contextlib
import fcntl
import functools
import itertools
import os
import stat
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor

from bench.moves.files import CALLS, LOCKS, LONGEST, Files, version, write

TOUCHES = (
    "append",
    "truncate",
    "chmod",
    "save",
    "link",
    "delete",
    "rename",
    "lock",
    "overwrite",
    "append while open",
)
SHARD_BYTES = 4 << 20
SAVED_FILES, SAVE_S, WATCH_S, LOCK_S = 8, 0.05, 0.005, 1.5


class Programs:
    def __init__(self, roots: Sequence[str]) -> None:
        self._roots, self._files = roots, Files()
        self._threads, self._running = ThreadPoolExecutor(64), list[Future[None]]()
        self._stop, self._open = threading.Event(), dict[str, int]()
        self._paused: set[str] = set()
        self._double_locks: list[str] = []
        self._appended: dict[str, bytes] = {}
        self._size, self._hole, self._changes = 0, 0, itertools.count()

    def _start(self, program: Callable[..., None], *arguments: object) -> None:
        self._running.append(self._threads.submit(program, *arguments))

    def stop(self) -> None:
        self._stop.set()
        while self._running:
            self._running.pop(0).result(180)
        while self._open:
            self._files.change("close", functools.partial(os.close, self._open.popitem()[1]), {})
        self._stop.clear()

    def _part(self, path: str) -> bytes:
        return (path.encode() * (self._size // len(path) + 1))[: self._size]

    def _contents(self, path: str) -> bytes:
        return (self._part(path).ljust(self._hole, b"\0") if self._hole else b"") + self._part(path)

    def create(self, paths: Sequence[str], size: int, sharded: bool = False) -> None:
        """A file of a sharded volume gets a hole, and the same bytes again in its second shard."""
        self._size, self._hole = size, SHARD_BYTES * sharded

        def create_one(path: str) -> None:
            with open(f"{self._roots[0]}/{path}", "wb") as file:
                for offset in {0, self._hole}:
                    os.pwrite(file.fileno(), self._part(path), offset)
            self._files.allowed[path] = {version(self._contents(path))}

        with ThreadPoolExecutor(4) as threads:
            directories = {os.path.dirname(f"{self._roots[0]}/{path}") for path in paths}
            list(threads.map(functools.partial(os.makedirs, exist_ok=True), directories))
            list(threads.map(create_one, paths))

    def fill(
        self,
        directories: Sequence[str],
        size: int,
        share: float,
        writer: Callable[[str, bytes], None],
        bytes_per_s: float,
    ) -> float:
        """Write new files until `df` shows this share in use, or many calls have failed."""
        filler, root = os.urandom(size), self._roots[0]
        while len(self._files.errors) < 20:
            space, began, number = os.statvfs(root), time.monotonic(), next(self._changes)
            if (used := 1 - space.f_bavail / space.f_blocks) >= share:
                return used
            path, data = (
                f"{directories[number % len(directories)]}/{number}",
                b"%8d" % number + filler[8:],
            )
            self._files.change(
                "write", functools.partial(writer, f"{root}/{path}", data), {path: version(data)}
            )
            time.sleep(max(0.0, began + size / bytes_per_s - time.monotonic()))
        return 0.0

    # Saving by rename

    def start_saving(
        self, mount: int, directory: str, held: int | None, pause_s: float = SAVE_S
    ) -> None:
        """`held` has the flags with which the directory stays open. None means full paths."""
        os.makedirs(path := f"{self._roots[mount]}/{directory}", exist_ok=True)
        if held is not None:
            self._open[directory] = os.open(path, held)
            path = f"/proc/self/fd/{self._open[directory]}"

        def save(number: int) -> None:
            self._save(path, directory, f"document{number % SAVED_FILES}", b"save %d\n" % number)

        def keep_saving() -> None:
            for number in itertools.count(SAVED_FILES):
                if self._stop.wait(pause_s):
                    return
                if directory not in self._paused:
                    save(number)

        for number in range(SAVED_FILES):
            save(number)
        self._start(keep_saving)

    def pause_saving(self, *directories: str) -> None:
        """Let only the programs in other directories save. These keep their directories."""
        self._paused = set(directories)

    def _save(self, place: str, directory: str, name: str, data: bytes) -> None:
        draft, change = f"draft{next(self._changes)}", self._files.change
        old, new = f"{directory}/{draft}", f"{directory}/{name}"
        if change("write", lambda: write(f"{place}/{draft}", data), {old: version(data)}):
            change(
                "rename",
                lambda: os.rename(f"{place}/{draft}", f"{place}/{name}"),
                {old: None, new: version(data)},
            )

    # Holding files through several jobs

    def keep_open(self, paths: Sequence[str], locked: Sequence[str]) -> None:
        for path in paths:
            self._open[path] = os.open(f"{self._roots[0]}/{path}", os.O_RDWR)
        self.append_to_open(paths)  # A client opens a file on its bricks only when it must.
        for path in locked:
            fcntl.lockf(self._open[path], fcntl.LOCK_EX)

    def append_to_open(self, paths: Sequence[str]) -> None:
        for path in paths:
            self._extend(path, functools.partial(_write_synced_at, self._open[path]))

    def use_all(self, root: str) -> None:
        """List the files, and then lock, write and close each. A lookup could repair a listing."""
        listed = set()
        for top, _, names in os.walk(root):
            listed |= {f"{top}/{name}".removeprefix(f"{root}/") for name in names}
        for path in list(self._files.allowed):
            if path not in listed:
                self._files.errors.append(f"list {path}: it is missing")
            self._extend(path, functools.partial(_write_locked_at, f"{root}/{path}"))

    def _extend(self, path: str, write_at: Callable[[int, bytes], None]) -> None:
        more = b"change %d\n" % next(self._changes)
        data = self._contents(path) + self._appended.get(path, b"")
        action = functools.partial(write_at, len(data), more)
        if self._files.change("extend", action, {path: version(data + more)}):
            self._appended[path] = self._appended.get(path, b"") + more

    # Touching files as they move

    def touch_while_moving(self, moving: dict[str, tuple[str, str]]) -> None:
        """`moving` has each file's path on a source and a target brick.

        Half of the files are touched when their target gets data, and half when their source is flagged.
        """
        touches = dict(zip(moving, itertools.cycle(itertools.product((0, 1), TOUCHES))))
        for path, (_, touch) in touches.items():
            if touch == "append while open":
                self._open[path] = os.open(f"{self._roots[0]}/{path}", os.O_WRONLY | os.O_APPEND)

        def watch() -> None:
            while touches and not self._stop.wait(WATCH_S):
                for path in [
                    p for p in touches if _has_begun(*moving[p], late=bool(touches[p][0]))
                ]:
                    self.touch(path, touches.pop(path)[1])

        self._start(watch)

    def touch(self, path: str, how: str) -> None:
        self._start(self._touch, path, how)

    def _touch(self, path: str, how: str) -> None:
        file, data, more = f"{self._roots[0]}/{path}", self._contents(path), b"touched\n"
        change, other = functools.partial(self._files.change, how), f"{path}.other"
        if how == "save":
            return self._save(os.path.dirname(file), *os.path.split(path), more)
        next(self._changes)
        match how:
            case "append":
                change(lambda: write(file, more, "ab"), {path: version(data + more)})
            case "append while open":
                change(lambda: _write_synced(self._open[path], more), {path: version(data + more)})
            case "overwrite":
                change(lambda: write(file, more, "r+b"), {path: version(more + data[len(more) :])})
            case "truncate":
                change(lambda: os.truncate(file, len(data) - 999), {path: version(data[:-999])})
            case "chmod":
                change(lambda: os.chmod(file, 0o600), {path: version(data, 0o600)})
            case "link":
                change(lambda: os.link(file, f"{file}.other"), {other: version(data)})
            case "delete":
                change(lambda: os.unlink(file), {path: None})
            case "rename":
                change(lambda: os.rename(file, f"{file}.other"), {path: None, other: version(data)})
            case "lock":
                change(lambda: self._lock_twice(path), {path: version(data)})
        return None

    def _lock_twice(self, path: str) -> None:
        with open(f"{self._roots[0]}/{path}", "r+b") as first:
            fcntl.lockf(first, fcntl.LOCK_EX)
            time.sleep(LOCK_S)
            with (
                open(f"{self._roots[1]}/{path}", "r+b") as second,
                contextlib.suppress(BlockingIOError),
            ):
                fcntl.lockf(second, fcntl.LOCK_EX | fcntl.LOCK_NB)
                self._double_locks.append(path)

    def harm(self, roots: Sequence[str]) -> dict[str, list[str]]:
        """Return the examples of each harm. A file counts once, however many mounts show it."""
        found = {CALLS: self._files.errors, LOCKS: self._double_locks}
        for kind, path in sorted(
            {each for root in roots for each in self._files.differences(root)}
        ):
            found.setdefault(kind, []).append(path)
        return {kind: examples for kind, examples in found.items() if examples}

    def figures(self) -> dict[str, float]:
        changes = next(self._changes)
        return {"changes": changes, LONGEST: round(self._files.longest_s, 1)} if changes else {}


def _write_synced(file: int, data: bytes) -> None:
    os.write(file, data)
    os.fsync(file)


def _write_synced_at(file: int, offset: int, data: bytes) -> None:
    os.pwrite(file, data, offset)
    os.fsync(file)


def _write_locked_at(path: str, offset: int, data: bytes) -> None:
    with open(path, "r+b") as file:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        _write_synced_at(file.fileno(), offset, data)


def _has_begun(source: str, target: str, *, late: bool) -> bool:
    try:
        return bool(os.lstat(source).st_mode & stat.S_ISVTX if late else os.lstat(target).st_size)
    except FileNotFoundError:
        return late
