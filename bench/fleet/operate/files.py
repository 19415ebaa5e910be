"""The files of one volume: a client that keeps writing them, and their comparison."""

import errno
import itertools
import random
import subprocess
import threading
from pathlib import Path

from bench.fleet.operate.site import Brick, ZonedSite
from bench.integrity.pool import Mounter

FIXED_FILES, FIXED_BYTES = 40, 256 * 1024
CHANGING_FILES, CHANGING_BYTES = 30, 16 * 1024
PAUSE_S = 1.0
_DD_OPTIONS = ("iflag=fullblock", "conv=notrunc,fsync", "status=none")


class Files:
    """`written` counts the acknowledged writes, and `errors` describes those that failed."""

    def __init__(self, site: ZonedSite, volume: str) -> None:
        self.volume = volume
        self.written = 0
        self.errors: list[str] = []
        self.pause = threading.Lock()
        self._site = site
        self._mounter = Mounter(site.client)
        self._random = random.Random(volume)
        self._allowed: dict[str, list[bytes | None]] = {}  # None stands for a missing file.
        self._stopped = threading.Event()

    def start(self) -> None:
        """Mount the volume, write the fixed files, and keep changing the others."""
        mount = self._mounter.mount(self._site.peers[:3], self.volume)
        self._root = self._site.client.path(mount)
        for directory in ("fixed", "changing"):
            (self._root / directory).mkdir()
        for number in range(FIXED_FILES):
            self._write(f"fixed/{number}", FIXED_BYTES)
        threading.Thread(target=self._keep_writing, daemon=True).start()

    def stop(self) -> None:
        self._stopped.set()

    def _keep_writing(self) -> None:
        for number in itertools.cycle(range(CHANGING_FILES)):
            if self._stopped.wait(PAUSE_S):
                return
            with self.pause:
                try:
                    self._write(f"changing/{number}", CHANGING_BYTES)
                except OSError as error:
                    self.errors.append(f"{self.volume}/changing/{number}: {error.strerror}")
                    self._site.note(f"a write failed: {self.errors[-1]}")

    def _write(self, name: str, size: int) -> None:
        """Create or overwrite a file. Until that succeeds, its old contents are allowed too.

        This process must not have the file open. Each command that it starts would inherit the
        descriptor, and would wait to close it for as long as the mount pauses.
        """
        data = self._random.randbytes(size)
        allowed = self._allowed.setdefault(name, [None, b""])
        allowed.append(data)
        words = ["dd", f"of={self._root / name}", f"bs={size}", *_DD_OPTIONS]
        done = subprocess.run(words, input=data, capture_output=True)
        if done.returncode:
            raise OSError(errno.EIO, done.stderr.decode().strip())
        self._allowed[name] = [data]
        self.written += 1

    def wrong_files(self) -> list[str]:
        """Read every file through a new mount, and name those with other bytes than were written."""
        with self.pause:
            mount = self._mounter.mount([self._site.console], self.volume)
            try:
                root = self._site.client.path(mount)
                paths = [path for directory in root.iterdir() for path in directory.iterdir()]
                found = {str(path.relative_to(root)): path.read_bytes() for path in paths}
            finally:
                self._mounter.unmount(mount)
            names = sorted(found.keys() | self._allowed.keys())
            wrong = [name for name in names if found.get(name) not in self._allowed.get(name, ())]
        return [f"{self.volume}/{name}" for name in wrong]


def has_fixed_files(brick: Brick, data: int) -> bool:
    """Return whether the brick's disk has the blocks of all fixed files, or of their fragments."""
    directory: Path = brick.host.path(brick.path) / "fixed"
    try:
        blocks = [(directory / str(number)).stat().st_blocks for number in range(FIXED_FILES)]
    except OSError:
        return False
    return min(blocks) * 512 >= FIXED_BYTES // data
