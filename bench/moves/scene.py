"""One volume with its mounts and programs, and the commands that grow and shrink it."""

import contextlib
import os
import re
import stat
import time
import uuid
import xml.etree.ElementTree as ET
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

from bench.integrity.disks import Disk
from bench.integrity.pool import Pool
from bench.integrity.volume_types import VolumeType
from bench.moves.files import LEFT, REPORTS
from bench.moves.programs import Programs
from bench.rig.pool import GLUSTERD
from bench.rig.waiting import NotDone, wait_for

MIGRATION_S, CACHES_S, REMOVALS_MAX = 3600.0, 3.0, 3
SMALL_DISK = "320M"
ENDED = "completed", "failed", "fix-layout completed", "fix-layout failed"


class Scene(contextlib.ExitStack):
    programs: Programs

    def __init__(
        self, pools: Sequence[Pool], kind: VolumeType, mover: str, start: Callable[..., Programs]
    ) -> None:
        super().__init__()
        self.pools, self.pool, self.kind, self.volume = pools, pools[0], kind, kind.name
        self.figures: dict[str, float] = {}
        self.wrong_reports: list[str] = []
        """The results of commands that were not what the volume's state demands."""
        self.seed = 0
        self._sets_made = 0
        self.roots: list[str] = []
        self.sets: list[list[str]] = []
        self.accepts_hand_over = False
        """Whether GlusterFS's process may finish a shrink although the volume is mounted."""
        self.has_small_disks = False
        self.disk_sizes: list[str] = []
        """The size of each set's disks, in place of SMALL_DISK."""
        self._mover = mover
        self._start = start

    def command(self, verb: str, *arguments: str) -> str:
        return self.pool.gluster("volume", verb, self.volume, *arguments).stdout

    def _new_set(self) -> list[str]:
        first = self._sets_made * self.kind.width
        self._sets_made += 1
        self.sets.append(self.pool.new_bricks(self.volume, range(first, first + self.kind.width)))
        if self.has_small_disks:
            size = self.disk_sizes[len(self.sets) - 1] if self.disk_sizes else SMALL_DISK
            for at, path in map(self.pool.locate, self.sets[-1]):
                Disk(self.pool.hosts[at], os.path.dirname(path)).create(size)
        return self.sets[-1]

    def create(self, sets: int, mounts: int = 2, options: Mapping[str, str] = {}) -> None:
        """The volume is started again after `options` are set, which can change its bricks' graphs."""
        self.pool.create(self.kind, sets, [brick for _ in range(sets) for brick in self._new_set()])
        self.callback(self.pool.gluster, "volume", "stop", self.volume, "force", check=False)
        self.pool.stop_spinning(self.volume)
        self.command("set", "user.accept", "open-files")  # Programs keep files open on purpose.
        if self._mover == "careful":
            self.command("set", "user.careful-migration", "on")
        if options:
            self.command("stop", "force")
            for name, value in options.items():
                self.command("set", name, value)
            self.command("start")
        self.roots = [self.mount(self.pool) for _ in range(mounts)]
        self.programs = self._start(self.roots)
        self.callback(self.programs.stop)

    def mount(self, pool: Pool) -> str:
        self.callback(pool.clients.unmount, path := pool.fresh_mount(self.volume))
        pool.clients.until_connected(path)
        return str(pool.client.path(path))

    def path_of(self, brick: str) -> Path:
        at, path = self.pool.locate(brick)
        return self.pool.hosts[at].path(path)

    def files_on(self, brick: str) -> Iterator[tuple[str, str]]:
        """Yield the gfid and path of each file that is not a link file."""
        root = self.path_of(brick)
        tops = (top for top in root.iterdir() if top.name != ".glusterfs")
        for file in sorted(file for top in tops for file in top.rglob("*")):
            mode = file.lstat().st_mode
            if stat.S_ISREG(mode) and stat.S_IMODE(mode) != stat.S_ISVTX:
                yield (
                    str(uuid.UUID(bytes=os.getxattr(file, "trusted.gfid"))),
                    str(file.relative_to(root)),
                )

    def add_set(self) -> None:
        self.command("add-brick", *self._new_set(), "force")
        wait_for(
            "the new bricks are online", lambda: " N " not in self.command("status"), every=1.0
        )

    def rebalance(self, *, only_layouts: bool = False) -> None:
        began = time.monotonic()
        arguments = ("fix-layout", "start") if only_layouts else ("start", "force")
        self.command("rebalance", *arguments)
        self.figures["moved files"] = self.until_ended("rebalance")
        self.figures["seconds"] = round(time.monotonic() - began)

    def remove(self, action: str) -> None:
        if action == "start" and self.accepts_hand_over and self.pool.daemon != GLUSTERD:
            words = ("volume", "remove-brick", self.volume, *self.sets[-1], action, "accept-loss")
            self.pool.gd2(*words)
        else:
            self.command("remove-brick", *self.sets[-1], action)

    def finish_removal(self) -> None:
        """Stop the programs after the first attempt, and start again while files are left."""
        for attempt in range(1, REMOVALS_MAX + 1):
            self.until_ended("remove-brick", *self.sets[-1])
            self.programs.stop()
            self.figures["removals"] = attempt
            self.figures.setdefault(LEFT, len(list(self.files_on(self.sets[-1][0]))))
            if attempt == REMOVALS_MAX or not any(self.files_on(self.sets[-1][0])):
                with contextlib.suppress(NotDone):
                    self.remove("commit")
                    return
            if attempt < REMOVALS_MAX:
                self.remove("stop")
                self.remove("start")
        self.figures["refused commits"] = 1

    def until_ended(self, *job: str) -> int:
        """Wait for a migration, and return how many files it has moved."""
        deadline = time.monotonic() + MIGRATION_S
        while time.monotonic() < deadline:
            nodes = self._progress(*job)
            if nodes is not None and all(node.findtext("statusStr") in ENDED for node in nodes):
                if any(node.findtext("statusStr", "").endswith("failed") for node in nodes):
                    self.figures["failed jobs"] = self.figures.get("failed jobs", 0) + 1
                return sum(int(node.findtext("files", "0")) for node in nodes)
            self._measure_workers()
            time.sleep(2.0)
        raise NotDone("the migration does not end")

    def _progress(self, *job: str) -> list[ET.Element] | None:
        """Return the peers' rows, or None while a process of glusterd is too new to answer."""
        try:
            return list(ET.fromstring(self.command(*job, "status", "--xml")).iter("node"))
        except NotDone as error:
            if self.pool.daemon == GLUSTERD and "Brick ops failed" in str(error):
                return None
            raise

    def _measure_workers(self) -> None:
        for host in self.pool.hosts:
            for pid in (
                pid for pid, argv in host.processes().items() if "gd2raft.migration" in argv
            ):
                with contextlib.suppress(OSError):
                    for kib in re.findall(
                        r"VmHWM:\s*(\d+)", host.path(f"/proc/{pid}/status").read_text()
                    ):
                        self.figures["worker, MiB"] = max(
                            self.figures.get("worker, MiB", 0), int(kib) >> 10
                        )

    def harm(self) -> dict[str, list[str]]:
        self.programs.stop()
        time.sleep(CACHES_S)
        self.figures |= self.programs.figures()
        found = self.programs.harm([*self.roots, *map(self.mount, self.pools)])
        if self.wrong_reports:
            found[REPORTS] = self.wrong_reports
        return found
