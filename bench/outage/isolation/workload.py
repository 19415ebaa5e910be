"""Runs programs on the guests of a site, and judges what they and a new mount have seen."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import sys
import time
import uuid
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.outage.isolation import programs
from bench.outage.isolation.programs import Effect
from bench.outage.isolation.site import Site
from bench.outage.pools import POLL_S
from bench.rig.namespaces import Host
from bench.rig.sides import NotDone, wait_for

HUNG_S = 150.0
FOLLOWED = "followed-image"
COPIES = {"replicated": 3, "arbitrated": 2}
"""The number of bricks whose files can be compared directly, by volume."""


class Program(NamedTuple):
    """`name` is its file or directory."""

    host: Host
    volume: str
    kind: str
    name: str
    through_libgfapi: bool = False


class Call(NamedTuple):
    program: Program
    number: int
    began: float
    took_s: float
    error: str
    effect: Effect


class Workload:
    """Each guest writes to its own locked image, and both write to one file and one directory.

    The first also reads the second's image. With `qemu`, the second has two more images.
    """

    def __init__(self, site: Site, *, qemu: bool) -> None:
        self._site = site
        self._directory = uuid.uuid4().hex
        self.programs: list[Program] = []
        first, second = site.guests
        for volume in site.volumes:
            if qemu:
                self.programs += (
                    Program(second, volume, "qemu", "qemu-mount"),
                    Program(second, volume, "qemu", "qemu-libgfapi", through_libgfapi=True),
                )
            self.programs += (
                Program(first, volume, "image", "image"),
                Program(second, volume, "image", FOLLOWED),
                Program(first, volume, "follower", FOLLOWED),
                Program(first, volume, "first", "file"),
                Program(second, volume, "second", "file"),
                Program(first, volume, "directory", "directory"),
                Program(second, volume, "directory", "directory"),
            )
        self.hung: set[Program] = set()
        self._by_argument = {self._argument(program): program for program in self.programs}

    def _argument(self, program: Program) -> str:
        root = str(self._site.mount_point(program.host, program.volume))
        if program.through_libgfapi:
            root = f"gluster://{program.host.address}/{program.volume}"
        return f"{program.kind}={root}/{self._directory}/{program.name}"

    def _log(self, host: Host) -> Path:
        return host.directory / f"{self._directory}.calls"

    def _create_files(self) -> None:
        for program in self.programs:
            top = self._site.seen_by(self._site.guests[0], program.volume) / self._directory
            top.mkdir(exist_ok=True)
            if program.kind == "directory":
                (top / program.name).mkdir(exist_ok=True)
            elif program.kind in ("first", "image", "qemu"):
                with (top / program.name).open("wb") as file:
                    file.truncate(0 if program.kind == "first" else programs.IMAGE_BYTES)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        self._create_files()
        processes = []
        try:
            for host in self._site.guests:
                own = [word for word, each in self._by_argument.items() if each.host is host]
                with self._log(host).open("ab") as log:
                    command = [sys.executable, "-I", "-S", programs.__file__, *own]
                    processes.append(host.popen(command, stdout=log, log="programs.log"))
            self.wait_for_progress(self._site.guests)
            if self.hung or any(call.error for call in self.calls()):
                raise NotDone(f"a program on {self._site.label} has failed before any fault")
            yield
        finally:
            for process in processes:
                process.terminate()
        if not self.hung:  # A program that hangs exits only with its mount.
            wait_for("the programs exit", lambda: all(p.poll() is not None for p in processes))

    def wait_for_progress(self, hosts: Collection[Host]) -> None:
        """Wait until each program of these hosts has made another call, or else counts as hung."""
        now = time.monotonic()
        waiting = {program for program in self.programs if program.host in hosts} - self.hung

        def all_returned() -> bool:
            waiting.difference_update(call.program for call in self.calls() if call.began > now)
            return not waiting

        with contextlib.suppress(NotDone):
            wait_for("all programs continue", all_returned, HUNG_S, 4 * POLL_S)
        self.hung |= waiting

    def calls(self, volume: str = "") -> list[Call]:
        found = []
        for host in self._site.guests:
            for line in self._log(host).read_text().split("\n")[:-1]:
                argument, number, began, took_s, error, effect = json.loads(line)
                program = self._by_argument[argument]
                if volume in ("", program.volume):
                    found.append(Call(program, number, began, took_s, error, Effect(*effect)))
        return found

    def lost_locks(self, volume: str) -> list[str]:
        """Return the locked images that a program on the client machine can lock too."""
        top = self._site.seen_by(self._site.client, volume) / self._directory
        lost = []
        for program in self.programs:
            if (program.volume, program.kind) == (volume, "image"):
                with (top / program.name).open("r+b") as file, contextlib.suppress(BlockingIOError):
                    fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    lost.append(program.name)
        return lost

    def wrong_data(self, volume: str) -> list[str]:
        """Compare the acknowledged calls with the client's new mount, and with each whole copy."""
        site = self._site
        calls = self.calls(volume)
        roots = [site.seen_by(site.client, volume)]
        roots += (site.brick_directory(h, volume) for h in site.servers[: COPIES.get(volume, 0)])
        wrong = {f"{c.program.name}: misread {c.number}" for c in calls if c.effect.is_misread}
        for root in reversed(roots):  # A look through the mount could heal the bricks.
            wrong.update(differences(calls, self._directory, _files_in(root / self._directory)))
        return sorted(wrong)


def _files_in(top: Path) -> dict[str, bytes | None]:
    """Return the listed files by their paths below `top`. None stands for an unreadable file."""
    found: dict[str, bytes | None] = {}
    for directory, _, names in os.walk(top):
        for path in (Path(directory, name) for name in names):
            try:
                found[str(path.relative_to(top))] = path.read_bytes()
            except OSError:
                found[str(path.relative_to(top))] = None
    return found


def differences(calls: Sequence[Call], top: str, files: dict[str, bytes | None]) -> Iterator[str]:
    """Describe each acknowledged call whose effect the files below the directory `top` lack."""

    def relative(path: str) -> str:
        return path.partition(f"/{top}/")[2]

    removed = {relative(call.effect.removed) for call in calls if call.effect.removed}
    yield from (f"{name}: still exists" for name in removed & files.keys())
    # A call that has failed may still have deleted the file of the call before it.
    failed = {(call.program, call.number) for call in calls if call.error}
    for call in calls:
        name = relative(call.effect.path)
        if not name or name in removed:
            continue
        may_be_deleted = call.number % 3 == 1 and (call.program, call.number + 1) in failed
        if call.program.kind == "directory" and may_be_deleted and name not in files:
            continue
        offset, size = call.effect.offset, call.effect.size
        if (files.get(name) or b"")[offset : offset + size] != programs.content(call.number, size):
            yield f"{name}: wrong bytes at {offset}"


def old_reads(calls: Sequence[Call]) -> int:
    """Count the followers' reads that lack a block whose write had already been acknowledged."""
    acknowledged_at = {}
    for call in calls:
        if (call.program.kind, call.program.name) == ("image", FOLLOWED) and not call.error:
            acknowledged_at[call.number] = call.began + call.took_s
    count = 0
    for read in calls:
        missing = read.effect.followed
        if missing in acknowledged_at and acknowledged_at[missing] < read.began:
            count += 1
    return count
