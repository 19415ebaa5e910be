"""Runs two geo-replication workers with GlusterFS's real gsyncd between two plain directories.

Only the mounts, the changelogs and rsync are imitated. Each directory has the layout of gsyncd's
mount: .gfid/GFID is a file or a directory, and .gfid/PARENT/NAME is a hard link to such a file.
"""

import contextlib
import errno
import functools
import os
import random
import stat
import sys
import threading
import time
import types
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import pytest

from gd2raft.features.georep import tools
from gd2raft.features.georep.programs import patches
from gd2raft.features.georep.programs.batch import Batch
from gd2raft.features.georep.programs.brick_files import BY_GFID, ROOT, Brick, gfid_of
from gd2raft.features.georep.programs.session_files import Notes, session_file

MODE = stat.S_IFREG | 0o644
OWNER = f"{os.getuid()} {os.getgid()}"


class Ignored:
    def __getattr__(self, name: str) -> Callable[..., None]:
        return lambda *_: None


class Primary(Brick):
    """One of the primary's two bricks. Both have every directory."""

    def __init__(self, sites: Sites, number: int) -> None:
        super().__init__(str(sites.top / f"brick{number}"))
        os.mkdir(self.path)
        self._sites, self._number = sites, number

    def place(self, gfid: str) -> str:
        is_here = self._sites.home.get(gfid, self._number) == self._number
        return f"{self._sites.primary}/{BY_GFID}{gfid if is_here else 'elsewhere'}"

    def entries(self, gfid: str) -> list[str]:
        names = self._sites.names if self._sites.home.get(gfid) == self._number else {}
        return [entry for entry, each in names.items() if each == gfid]


class Server(Ignored):
    """Applies each operation with gsyncd's own code for a secondary."""

    def __init__(self, sites: Sites) -> None:
        self._sites, self._real = sites, import_module("resource").Server

    def __call__(self, method: str, items: list[dict[str, Any]]) -> list[Any]:
        failures = []
        for item in items:
            self._sites.pause()
            if item.get("entry") in self._sites.immutable:
                raise OSError(errno.EPERM, os.strerror(errno.EPERM))
            with self._sites.on_secondary(item.get("entry1") or item.get("entry", "")):
                failures += getattr(self._real, method)([item])
        return failures

    def entries(self, path: str) -> list[str]:
        """List a directory. Only its path by gfid has contents here."""
        with self._sites.on_secondary(path):
            return self._real.entries(BY_GFID + gfid_of(path))

    def lstat(self, path: str) -> Any:
        """Return the number of a file's names, without its path by gfid."""
        with self._sites.on_secondary(path):
            return SimpleNamespace(st_nlink=self._real.lstat(path).st_nlink - 1)

    def purge(self, path: str) -> None:
        with self._sites.on_secondary(path):
            self._real.purge(path)


class Worker:
    def __init__(self, sites: Sites, number: int) -> None:
        self.sites, self.brick, self.clock = sites, Primary(sites, number), 1000
        self.open: list[str] = []
        self.closed: list[str] = []
        self.start()

    def start(self) -> None:
        """Start with a new copy of gsyncd's modules, as a new process does."""
        for name in ("primary", "resource", "syncdutils"):
            sys.modules.pop(name, None)
        patches._replaced.clear()
        module, self.notes = import_module("primary"), Notes(self.brick)
        vars(import_module("resource")).update(Xattr=self.sites, get_slv_dir_path=lambda *_: None)
        vars(import_module("syncdutils"))["Xattr"] = self.sites
        vars(module).update(Syncer=lambda *_: self, libgfchangelog=self)
        (batch := Batch(self.notes, invited=False)).install()
        self.transfers = batch.delivery.transfers
        remote = SimpleNamespace(server=Server(self.sites), rsync=None, tarssh=None)
        self.crawler = module.gprimary_builder()(None, remote)
        self.crawler.register(0, Ignored())
        self.crawler.archive_and_purge_changelogs = self.crawler.upd_stime = lambda _: None
        self.crawler.tempdir = self.brick.path

    def roll_over(self) -> None:
        if self.open:
            self.clock += 3
            self.closed.append(path := f"{self.brick.path}/CHANGELOG.{self.clock}")
            with open(path, "w") as file:
                file.writelines(f"{line}\n" for line in self.open)
            self.open.clear()

    def crawl(self) -> None:
        self.roll_over()
        self.crawler.crawl()

    def skipped(self) -> str:
        path = session_file("skipped", self.brick.path)
        return path.read_text() if path.exists() else ""

    # gsyncd uses the remaining methods in place of libgfchangelog and of its queue for rsync.
    scan = enable_errorlog = disable_errorlog = lambda _: None

    def getchanges(self) -> list[str]:
        return list(self.closed)

    def done(self, path: str) -> None:
        self.closed.remove(path)
        os.unlink(path)

    def add(self, name: str) -> Any:
        return SimpleNamespace(wait=lambda: (self._copy(name),))

    def _copy(self, name: str) -> bool:
        self.sites.pause()
        gfid, target = name.removeprefix(BY_GFID), f"{self.sites.secondary}/{name}"
        if not os.path.isfile(name) or not os.path.exists(target):
            return os.path.exists(name)  # rsync skips a file that the secondary lacks.
        if gfid in self.sites.damaged or self.sites.is_full:
            if self.sites.settings["sync-method"] == "rsync":
                self.transfers.failed[gfid] = errno.EIO
            return False
        with open(name, "rb", 0) as source, open(target, "wb", 0) as copy:
            copy.write(source.read())
        return True


class Sites:
    """Two volumes and their workers. A name is PARENT-GFID/NAME, as in a changelog."""

    def __init__(self, top: Path, settings: dict[str, Any]) -> None:
        self.top, self.settings = top, settings
        self.primary, self.secondary = f"{top}/primary", f"{top}/secondary"
        self.names: dict[str, str] = {}
        self.home: dict[str, int] = {}
        """The number of each file's brick."""
        self.pause: Callable[[], None] = lambda: None
        """Is called before each step of a worker, so that something else can happen first."""
        self.is_complete, self.is_full = True, False
        self.unreadable: set[str] = set()
        self.immutable: set[str] = set()
        self.damaged: set[str] = set()
        self._gfids: dict[int, str] = {}
        self._count, self._is_on_secondary = 0, False
        self.directory(ROOT)
        self.workers: list[Worker] = []

    def _new_gfid(self) -> str:
        self._count += 1
        return str(uuid.UUID(int=self._count << 64))

    def directory(self, gfid: str = "") -> str:
        """Return a directory that both sites have."""
        gfid = gfid or self._new_gfid()
        for site in (self.primary, self.secondary):
            os.makedirs(path := f"{site}/{BY_GFID}{gfid}")
            self._gfids[os.lstat(path).st_ino] = gfid
        return gfid

    def make(self, site: str, gfid: str, entry: str, mode: int = MODE) -> None:
        path, handle = f"{site}/{BY_GFID}{entry}", f"{site}/{BY_GFID}{gfid}"
        if stat.S_ISDIR(mode):
            os.mkdir(path)
        else:
            os.close(os.open(path, os.O_CREAT | os.O_EXCL, 0o644))
            os.link(path, handle)
        self._gfids[os.lstat(path).st_ino] = gfid

    def _release(self, gfid: str) -> None:
        """Remove a file that has lost its last name."""
        with contextlib.suppress(FileNotFoundError):
            if os.path.isfile(BY_GFID + gfid) and os.lstat(BY_GFID + gfid).st_nlink == 1:
                os.unlink(BY_GFID + gfid)
                self.damaged -= {gfid} if self._is_on_secondary else set()

    @contextlib.contextmanager
    def on_secondary(self, name: str) -> Iterator[None]:
        """Work in the secondary, where the file of this name may lose that name."""
        os.chdir(self.secondary)
        self._is_on_secondary = True
        gfid = self._gfids[os.lstat(name).st_ino] if os.path.isfile(name) else ""
        try:
            yield
        finally:
            if gfid:
                self._release(gfid)
            self._is_on_secondary = False
            os.chdir(self.primary)

    def record(self, gfid: str, line: str) -> None:
        self.workers[self.home[gfid]].open.append(line)

    def create(self, entry: str, brick: int) -> str:
        self.names[entry] = gfid = self._new_gfid()
        self.home[gfid] = brick
        self.make(self.primary, gfid, entry)
        self.record(gfid, f"E {gfid} CREATE {MODE} {OWNER} {entry}")
        self.write(entry)
        return gfid

    def write(self, entry: str) -> None:
        with open(BY_GFID + entry, "ab", 0) as file:
            file.write((gfid := self.names[entry]).encode())
        self.record(gfid, f"D {gfid}")

    def link(self, entry: str, new: str) -> None:
        os.link(BY_GFID + entry, BY_GFID + new)
        self.names[new] = gfid = self.names[entry]
        self.record(gfid, f"E {gfid} LINK {new}")

    def rename(self, entry: str, new: str) -> None:
        """Rename a file. The brick of a file that it replaces records nothing."""
        if (replaced := self.names.get(new)) != (gfid := self.names[entry]):
            os.rename(BY_GFID + entry, BY_GFID + new)
            self.names[new] = self.names.pop(entry)
            self.record(gfid, f"E {gfid} RENAME {entry} {new}")
            self._release(replaced or gfid)

    def delete(self, entry: str) -> None:
        os.unlink(BY_GFID + entry)
        self._release(gfid := self.names.pop(entry))
        self.record(gfid, f"E {gfid} UNLINK {entry}")

    def catch_up(self) -> None:
        for worker in self.workers:
            worker.crawl()

    def tree(self, site: str, *directories: str) -> dict[str, tuple[str, bytes]]:
        """Return the gfid and the contents of each file in these directories."""
        return {
            f"{directory}/{each.name}": (self._gfids[each.inode()], Path(each).read_bytes())
            for directory in directories or (ROOT,)
            for each in os.scandir(f"{site}/{BY_GFID}{directory}")
        }

    def getxattr(self, path: Any, name: str, follow_symlinks: bool = True) -> bytes:
        if name == "dht.subvol.status":
            return b"1" if self.is_complete else b"0"
        if name != "glusterfs.gfid.string":
            raise OSError(errno.ENODATA, name)
        if not self._is_on_secondary:
            self.pause()
            if path.removeprefix(BY_GFID) in self.unreadable:
                raise OSError(errno.EIO, os.strerror(errno.EIO))
        return self._gfids[os.lstat(path).st_ino].encode()

    def lgetxattr(self, path: str, name: str, _size: int) -> str:
        return self.getxattr(path, name).decode()

    def lsetxattr(self, parent: str, _name: str, packed: bytes) -> None:
        """Create a file with a given gfid. gsyncd packs its owner, gfid, mode and name."""
        name = packed[49:].partition(b"\0")[0].decode()
        entry = f"{parent.removeprefix(BY_GFID)}/{name}"
        self.make(".", packed[8:44].decode(), entry, int.from_bytes(packed[45:49], "big"))


@functools.cache
def _compiled(source: bytes, path: str) -> types.CodeType:
    """Compile each of gsyncd's modules only once, although every worker imports them again."""
    return compile(source, path, "exec", dont_inherit=True)


@contextlib.contextmanager
def gsyncd(top: Path, syncdaemon: Path | None = None) -> Iterator[dict[str, Any]]:
    """Make gsyncd's modules importable, and yield its settings."""
    if not (tools.syncdaemon() / "gsyncd.py").exists():
        pytest.skip("GlusterFS's gsyncd is not installed")
    settings = {"sync-method": "rsync", "change-detector": "changelog", "working-dir": str(top)}
    settings |= {"gfid-conflict-resolution": True, "sync-xattrs": True, "max-rsync-retries": 10}
    settings |= {"changelog-batch-size": 1 << 20}
    (top / "launch.json").write_text('{"xattr_prefix": "trusted.session"}')
    arguments = ["-c", str(top / "gsyncd.conf"), "--resource-remote", "secondary"]
    modules = {"libgfchangelog": types.ModuleType("libgfchangelog")}
    modules["gsyncdconfig"] = SimpleNamespace(get=settings.get)
    with (
        patch.dict(sys.modules, modules),
        patch.object(sys, "path", [str(syncdaemon or tools.syncdaemon()), *sys.path]),
        patch.object(sys, "argv", arguments),
        patch.object(SourceFileLoader, "source_to_code", lambda _, *a, **k: _compiled(*a[:2])),
        patch.object(sys, "dont_write_bytecode", True),
    ):
        options = SimpleNamespace(local_path="brick", is_hottier=False, primary_dist_count=2)
        import_module("rconf").rconf.args = options
        yield settings


@contextlib.contextmanager
def two_sites(top: Path, syncdaemon: Path | None = None, **settings: object) -> Iterator[Sites]:
    with gsyncd(top, syncdaemon) as defaults:
        defaults |= {name.replace("_", "-"): value for name, value in settings.items()}
        sites = Sites(top, defaults)
        with (
            contextlib.chdir(sites.primary),
            patch.object(os, "getxattr", sites.getxattr),
            patch.object(time, "sleep", lambda _: sites.pause()),
        ):
            sites.workers += [Worker(sites, 0), Worker(sites, 1)]
            yield sites


class History:
    """A user changes a few names while both workers run. The seed decides who takes each step."""

    def __init__(self, sites: Sites, seed: int) -> None:
        self._sites, self._chosen = sites, random.Random(seed)
        sites.names.clear()
        self.directories = [sites.directory(), sites.directory()]
        self._entries = [f"{parent}/{name}" for parent in self.directories for name in "ab"]
        self._steps = self._chosen.randint(4, 14)
        self._pace, self._switching = (self._chosen.choice((0.02, 0.2, 0.9)) for _ in range(2))
        self._turns = {worker: threading.Semaphore(0) for worker in sites.workers}
        self._running = self._chosen.choice(sites.workers)
        self.told: list[str] = []

    def run(self, threads: ThreadPoolExecutor) -> None:
        self._sites.pause = self._pause
        results = [threads.submit(self._work, worker) for worker in self._sites.workers]
        self._turns[self._running].release()
        for result in results:
            result.result()

    def _work(self, worker: Worker) -> None:
        self._turns[worker].acquire()
        try:
            while self._steps or worker.open or worker.closed:
                if not worker.closed or self._chosen.random() < 0.7:
                    self._change()
                    self._pause()
                if not self._steps:
                    worker.roll_over()
                if worker.closed and self._chosen.random() < 0.5:
                    worker.crawler.process(worker.closed[: self._chosen.randint(1, 3)])
        finally:
            del self._turns[worker]
            for self._running, turn in list(self._turns.items()):  # noqa: B020
                turn.release()

    def _pause(self) -> None:
        while self._steps and self._chosen.random() < self._pace:
            self._change()
        if len(self._turns) > 1 and self._chosen.random() < self._switching:
            own = self._turns[self._running]
            (self._running,) = (worker for worker in self._turns if worker is not self._running)
            self._turns[self._running].release()
            own.acquire()

    def _change(self) -> None:
        if not self._steps:
            return
        sites, chosen, self._steps = self._sites, self._chosen, self._steps - 1
        one, other = chosen.sample(self._entries, 2)
        action = chosen.choice(("rename", "rename", "rename", "link", "link", "delete", "write"))
        if one not in sites.names:
            action, arguments = "create", [one, chosen.randrange(2)]
        elif action in ("delete", "write"):
            arguments = [one]
        else:
            action, arguments = "rename" if other in sites.names else action, [one, other]
        getattr(sites, action)(*arguments)
        self.told.append(f"{action} {' '.join(map(str, arguments))}")
        for worker in sites.workers:
            if chosen.random() < 0.3:
                worker.roll_over()
