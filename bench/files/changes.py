"""Changes that one client makes, and a judge of whether another client sees them in time.

Each case has a directory with the same few names. The change is also made in a local directory,
which is the reference. Only a look that starts after the limit can fail, so a slow machine cannot.
"""

import contextlib
import errno
import os
import random
import stat
import time
import zlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path

LIMIT_S = 3.0
POLL_S = 0.2
OLD, NEW = b"old " * 100, b"new " * 100
LARGE = 400
"""This many times OLD is more than quick-read caches."""
READERS = IDLE, BUSY, LATE = "idle", "busy", "late"
"""An idle reader looks only well before the change. A busy one keeps looking, which can keep a cache
alive. A late one first looks just before the change, and again just after it."""


def _nothing(top: Path) -> None:
    pass


def _file(top: Path) -> None:
    (top / "a").write_bytes(OLD)


def _linked(top: Path) -> None:
    _file(top)
    os.link(top / "a", top / "b")


def _directory(top: Path, name: str = "a", data: bytes = OLD) -> None:
    (top / name).mkdir()
    (top / name / "x").write_bytes(data)


def _write(top: Path, mode: str = "r+b") -> None:
    with open(top / "a", mode) as file:
        file.write(NEW)


def _append(top: Path) -> None:
    _write(top, "ab")


def _write_keeping_mtime(top: Path) -> None:
    before = (top / "a").stat()
    _write(top)
    os.utime(top / "a", ns=(before.st_atime_ns, before.st_mtime_ns))


def _staged(top: Path) -> None:
    """Create a file that the other client never looks at, as an upload does."""
    (top / "staged").write_bytes(NEW)


def _publish(top: Path) -> None:
    (top / "staged").rename(top / "a")


def _replace(top: Path) -> None:
    _staged(top)
    _publish(top)


def _rotate(top: Path) -> None:
    (top / "a").rename(top / "b")
    _write(top, "wb")


def _swap_directory(top: Path) -> None:
    _directory(top, "staged", NEW)
    (top / "a").rename(top / "former")
    _publish(top)


def _switch_link(top: Path) -> None:
    (top / "staged").symlink_to("new")
    _publish(top)


@dataclass(frozen=True)
class Change:
    """The other client looks at `names`. With `held`, the first client keeps `a` open.

    `answer` is what a late reader does at once, while its caches are still outdated.
    """

    prepare: Callable[[Path], object]
    make: Callable[[Path], object]
    names: tuple[str, ...] = ("a",)
    held: bool = False
    answer: Callable[[Path], object] = _nothing


CHANGES = {
    "create": Change(_nothing, _file),
    "mkdir": Change(_nothing, _directory, ("a/x",)),
    "rmdir": Change(lambda top: (top / "a").mkdir(), lambda top: (top / "a").rmdir()),
    "overwrite": Change(_file, _write),
    "overwrite-large": Change(lambda top: (top / "a").write_bytes(OLD * LARGE), _write),
    "overwrite-keeping-mtime": Change(_file, _write_keeping_mtime),
    "append": Change(_file, _append),
    "truncate": Change(_file, lambda top: os.truncate(top / "a", 7)),
    "empty": Change(_file, lambda top: (top / "a").write_bytes(b"")),
    "chmod": Change(_file, lambda top: (top / "a").chmod(0o600)),
    "chown": Change(_file, lambda top: os.chown(top / "a", 33, 33)),
    "delete": Change(_file, lambda top: (top / "a").unlink()),
    "delete-one-link": Change(_linked, lambda top: (top / "a").unlink(), ("b", "a")),
    "rename-into-place": Change(_staged, _publish),
    "create-on-both": Change(_staged, _publish, answer=_append),
    "link-into-place": Change(_staged, lambda top: os.link(top / "staged", top / "a")),
    "replace": Change(_file, _replace),
    "replace-open": Change(_file, _replace, held=True),
    "replace-linked": Change(_linked, _replace),
    "rotate": Change(_file, _rotate, ("b", "a")),
    "swap-directory": Change(_directory, _swap_directory, ("a/x",)),
    "switch-symlink": Change(lambda top: (top / "a").symlink_to("old"), _switch_link),
}


def describe(path: Path) -> str:
    """Return what a program finds under this name, without listing its directory."""
    try:
        found = path.lstat()
        if stat.S_ISLNK(found.st_mode):
            return f"a link to {path.readlink()}"
        if stat.S_ISDIR(found.st_mode):
            return "a directory"
        data = path.read_bytes()
    except OSError as error:
        return errno.errorcode[error.errno or errno.EIO]
    attributes = f"{stat.filemode(found.st_mode)} {found.st_uid} {found.st_size}"
    return f"{attributes} {data[:3]!r} {zlib.crc32(data):08x}"


@dataclass(frozen=True)
class Case:
    kind: str
    reader: str

    @property
    def name(self) -> str:
        return f"{self.kind}.{self.reader}"

    def look(self, root: Path) -> list[str]:
        return [describe(root / self.name / name) for name in CHANGES[self.kind].names]


class Trial(contextlib.ExitStack):
    """All cases on one volume. `writer` and `reader` are one new directory on two mounts."""

    def __init__(
        self, writer: Path, reader: Path, reference: Path, kinds: Iterable[str], seed: str
    ) -> None:
        super().__init__()
        self._writer, self._reader, self._reference = writer, reader, reference
        self._random = random.Random(seed)
        self.cases = [Case(kind, each) for kind in kinds for each in READERS]
        self._random.shuffle(self.cases)

    def prepare(self) -> None:
        for root in (self._writer, self._reference):
            for case in self.cases:
                (top := root / case.name).mkdir(parents=True)
                CHANGES[case.kind].prepare(top)
                if CHANGES[case.kind].held:
                    held = os.open(top / "a", os.O_RDWR)
                    self.callback(_close, held)
                    os.fsync(held)  # This opens it on the bricks.

    def fill_caches(self) -> None:
        for case in self.cases:
            if case.reader == LATE:
                continue
            if self._random.random() < 0.3 and CHANGES[case.kind].prepare is not _staged:
                os.listdir(self._reader / case.name)
            case.look(self._reader)

    def change(self, *, watched: bool = True) -> None:
        """Make the changes. If they are `watched`, the reader is active meanwhile."""
        for case in self.cases:
            if watched and case.reader != IDLE:
                case.look(self._reader)
            for root in (self._writer, self._reference):
                CHANGES[case.kind].make(root / case.name)
            if watched and case.reader == LATE:
                for root in (self._reader, self._reference):
                    CHANGES[case.kind].answer(root / case.name)
                case.look(self._reader)

    def unseen(self) -> dict[str, str]:
        """Return the cases that the reader still gets wrong LIMIT_S from now."""
        deadline = time.monotonic() + LIMIT_S
        while time.monotonic() < deadline:
            for case in self.cases:
                if case.reader == BUSY:
                    case.look(self._reader)
            time.sleep(POLL_S)
        wrong = {}
        for case in self.cases:
            found, right = (
                [*case.look(root), *sorted(os.listdir(root / case.name))]
                for root in (self._reader, self._reference)
            )
            if found != right:
                wrong[case.name] = f"found {found}, not {right}"
        return wrong


def _close(descriptor: int) -> None:
    with contextlib.suppress(OSError):  # A brick that has restarted cannot reopen a deleted file.
        os.close(descriptor)
