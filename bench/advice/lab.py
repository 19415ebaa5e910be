"""A pool whose hardware can be lost for good, and the spare parts that its administrator has.

A lost server's processes are killed, but its address still refuses connections. That spares each
cell the clients' timeouts, which `bench outage` measures.
"""

import contextlib
import http.client
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from bench.advice.follower import is_well
from bench.integrity.disks import BRICKS, SIZE, STATE, XFS, Disk
from bench.rig import machine
from bench.rig.namespaces import Host, Rig
from bench.rig.pool import COMMAND_S, GD2RAFT, Done, Pool
from bench.rig.rest import Json, RestFailed, decoded, request_once
from bench.rig.waiting import wait_for

SPARE_DISK = "/var/spare"
_UNMOUNT = f"""
grep -E '^/dev/loop[0-9]+ ({BRICKS}|{STATE}/|/run/)' /proc/mounts | cut -d' ' -f2 | tac |
  xargs -r -n1 umount -lc
"""


class Lab(Pool):
    """The last peer of the pool never fails, and receives the commands."""

    def __init__(self, rig: Rig, hosts: Sequence[Host], size: int, programs: Path) -> None:
        super().__init__(GD2RAFT, hosts, rig.hosts[-1], rig)
        self.size, self.survivor, self.programs = size, size - 1, programs
        self.file_system = XFS
        self.disk_size = SIZE
        self.new_host, self.new_disk = "", BRICKS
        self.full_redundancy = (0, 0)
        # The scene sets these, for the faults that use the volume between their steps.
        self.is_redundant = True
        self.change_files: Callable[[], None] = lambda: None
        self.change_bricks: Callable[[], None] = lambda: None

    def form(self, file_system: str = XFS) -> None:
        self.file_system = file_system
        for at in range(self.size):
            self.install(at)
            self.disk(at).create(self.disk_size)
            self.start_daemon(at)
        for at in range(self.size):
            machine.start_sshd(self.hosts[at])
            self.until_answers(at)
        self.admit()
        for at in range(1, self.size):
            self.probe(at)

    def start_daemon(self, at: int) -> None:
        self.hosts[at].popen([self.programs / GD2RAFT])

    def note(self, text: str) -> None:
        with (self.rig.directory / "commands.log").open("a") as log:
            log.write(f"{time.strftime('%T', time.gmtime())} {text}\n")

    def gd2(self, *words: str, at: int = -1, check: bool = True) -> Done:
        command = ("timeout", f"{COMMAND_S - 10}", str(self.programs / "gd2"), "-y", *words)
        done = self.run(*command, at=self.survivor if at < 0 else at, check=check)
        self.note(f"$ gd2 {' '.join(words)}: exit {done.returncode}\n{done.stdout}{done.stderr}")
        return done

    def get(self, path: str) -> Json:
        """Return the survivor's answer, or None if the request fails."""
        host = self.hosts[self.survivor]
        with contextlib.suppress(OSError, http.client.HTTPException, RestFailed):
            return decoded(request_once(host, STATE, "GET", path))
        return None

    def await_recorded_loss(self) -> None:
        def is_recorded() -> bool:
            health = self.health() or {"findings": []}
            return any(f["code"] == "PEER_OFFLINE" and f["since-exact"] for f in health["findings"])

        wait_for("the pool has recorded the loss of the server", is_recorded, every=1.0)

    def await_health(self) -> None:
        wait_for("the pool is healthy", lambda: (h := self.health()) and is_well(h), 120.0, 1.0)

    def redundancy(self) -> tuple[int, int]:
        """Return the number of servers in the first set, and that of its bricks on devices."""
        bricks = self.get("/v1/volumes/v")["subvols"][0]["bricks"]
        return len({b["host"] for b in bricks}), sum("/mounts/" in b["path"] for b in bricks)

    def note_full_redundancy(self) -> None:
        """Remember the present redundancy as the one that the advice must restore."""
        self.full_redundancy = self.redundancy()

    # The follower's console

    def health(self) -> Json:
        return self.get("/v1/health")

    def type(self, arguments: list[str]) -> Done:
        return self.gd2(*arguments, check=False)

    def filled(self, command: str) -> str:
        old = next((word for word in command.split() if ":/" in word), "").rpartition("/")[2]
        command = command.replace("/NEW/PATH", f"{self.new_disk}/new-{old}")
        command = command.replace("NEWDISK", self.new_disk)
        return command.replace("NEWHOST", self.new_host or "NEWHOST")

    # Hardware

    def disk(self, at: int) -> Disk:
        return Disk(self.hosts[at], BRICKS, self.file_system)

    def install(self, at: int) -> None:
        machine.furnish(self.hosts[at])
        self.run("rm", "-rf", "/var/lib/glusterd/hooks", at=at)  # They only cost time.

    def power_off(self, at: int) -> None:
        host = self.hosts[at]
        machine.kill(host, [pid for pid in host.processes() if pid != 1])
        self.run("sh", "-ec", _UNMOUNT, at=at)
        super().power_off(at)

    def wipe_system(self, at: int) -> None:
        self.run("find", STATE, "/var/lib/glusterd", "-xdev", "-mindepth", "1", "-delete", at=at)

    def insert_empty_disk(self, at: int) -> None:
        self.run("rm", "-f", self.disk(at).image, at=at)
        self.disk(at).create(self.disk_size)

    def insert_old_disk(self, at: int, source: int) -> None:
        image = self.disk(at).image
        if at != source:
            self.hosts[at].path(image).parent.mkdir()
            paths = (self.hosts[i].path(self.disk(i).image) for i in (source, at))
            subprocess.run(["mv", *paths], check=True)
        options = "loop,nouuid,wsync" if self.file_system == XFS else "loop"
        self.run("mount", "-o", options, image, BRICKS, at=at)

    def add_spare_disk(self, at: int) -> None:
        self.run("mkdir", SPARE_DISK, at=at)
        Disk(self.hosts[at], SPARE_DISK, self.file_system).create()
        self.new_disk = SPARE_DISK
