"""What the programs were promised about each file, and how a mount differs from that."""

import contextlib
import errno
import os
import stat
import subprocess
import tempfile
import time
import zlib
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

MODE = 0o644
LONGEST = "longest call, s"
LEFT = "left behind"
"""The files that are still on the leaving set after the first attempt of a shrink."""
HARMS = BYTES, MODES, MISSING, SURPLUS, LOCKS, CALLS, REPORTS = (
    "wrong bytes", "wrong modes", "missing names", "surplus names", "double locks", "failed calls",
    "wrong reports",
)  # fmt: skip


class Version(NamedTuple):
    size: int
    checksum: int
    mode: int = MODE


def version(data: bytes, mode: int = MODE) -> Version:
    return Version(len(data), zlib.crc32(data), mode)


def write(path: str, data: bytes, how: str = "wb") -> None:
    with open(path, how) as file:
        file.write(data)
        if how != "wb":  # Only then does a change have to survive a power cut.
            file.flush()
            os.fsync(file.fileno())


def write_image(path: str, data: bytes) -> None:
    """Fill a sparse file with parallel direct writes, as a virtual machine does."""
    write(path, b"")
    os.truncate(path, len(data))
    target = f"driver=raw,file.filename={path},file.aio=native,file.cache.direct=on"
    with tempfile.NamedTemporaryFile() as source:
        write(source.name, data)
        command = ["qemu-img", "convert", "-nW", "-fraw", "-tnone", "--target-image-opts"]
        done = subprocess.run([*command, source.name, target], capture_output=True, text=True)
    if done.returncode:
        raise OSError(errno.EIO, done.stderr.strip())


class Files:
    def __init__(self) -> None:
        self.allowed: dict[str, set[Version | None]] = {}
        """None stands for an absent name. Only a failed call leaves more than one outcome."""
        self.errors: list[str] = []
        self.longest_s = 0.0

    def change(
        self, what: str, action: Callable[[], object], after: Mapping[str, Version | None]
    ) -> bool:
        began = time.monotonic()
        try:
            action()
        except OSError as error:
            self.errors.append(f"{what} {' '.join(after)}: {error.strerror}")
            for path, outcome in after.items():
                self.allowed.setdefault(path, {None}).add(outcome)
            return False
        finally:
            self.longest_s = max(self.longest_s, time.monotonic() - began)
        self.allowed |= {path: {outcome} for path, outcome in after.items()}
        return True

    def differences(self, root: str) -> Iterator[tuple[str, str]]:
        """Yield each harm with its path. Names are opened first, because a listing can heal them."""
        for path, allowed in self.allowed.items():
            if harm := _harm(f"{root}/{path}", allowed):
                yield harm, path
        listed = set()
        for top, _, names in os.walk(root):
            for path in (f"{top}/{name}".removeprefix(f"{root}/") for name in names):
                if path in listed or not any(self.allowed.get(path, ())):
                    yield SURPLUS, path
                listed.add(path)
        yield from (
            (MISSING, p) for p, each in self.allowed.items() if all(each) and p not in listed
        )


def _harm(path: str, allowed: set[Version | None]) -> str:
    try:
        mode = stat.S_IMODE(os.stat(path).st_mode)
    except OSError:
        return "" if None in allowed else MISSING
    if not any(allowed):
        return SURPLUS
    with contextlib.suppress(OSError), open(path, "rb") as file:
        if (found := version(file.read(), mode)) in allowed:
            return ""
        if any(each and each[:2] == found[:2] for each in allowed):
            return MODES
    return BYTES
