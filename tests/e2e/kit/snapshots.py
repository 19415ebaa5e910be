"""What volume snapshots must do on every back end, as checks that take a pool and its disks."""

from __future__ import annotations

import contextlib
import hashlib
import http.client
import itertools
import os
import threading
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from gd2raft.devices.pause import is_stopped

from .disks import NEIGHBOUR, Disks
from .peer import Peer
from .pool import Mount
from .waiting import until

WAIT_S = 120.0
TRAP = "trap"
WITH_TRAPS = """
import os, pathlib, sys
from gd2raft.devices import pause, run_command
from gd2raft.devices.copies import backends, directories, keeper, mounting, restore
keeper.GATHER_S = keeper.RETRY_S = 0.5

def trap(owner, name):
    work = getattr(owner, name)
    async def trapped(*arguments, **named):
        result = await work(*arguments, **named)
        file = pathlib.Path(sys.argv[-1]).with_name("trap")
        left, how = file.read_text().split() if file.exists() else (-1, "")
        if int(left) > 0:
            file.write_text(f"{int(left) - 1} {how}")
        elif how:
            file.unlink()
            if how == "die":
                os._exit(9)
            raise run_command.ProvisionFailed(f"trapped after {name}")
        return result
    setattr(owner, name, trapped)

for backend in backends.BACKENDS.values():
    for name in ("duplicate", "settle"):
        trap(backend, name)
for owner, names in (
    (pause.Pauses, ["pause"]),
    (mounting, ["mount", "unmount"]),
    (restore, ["_unmount", "_rename", "_mount"]),
    (directories, ["copy"]),
    (backends, ["remove"]),
):
    for name in names:
        trap(owner, name)
"""
"""Makes a daemon fail or die after the number of disk operations that the file TRAP gives."""

Points = Callable[[str], Iterable[tuple[int, str]]]
"""Yields after how many operations to interrupt a request, and whether to "fail" or "die"."""


def everywhere(how: str) -> Points:
    return lambda path: zip(itertools.count(), itertools.repeat(how))


def midway(how: str) -> Points:
    """Interrupt a create in its pause, a restore in its exchange and a delete before its end."""
    return lambda path: [(3 if path.endswith("/restore") else 0, how)]


def checksums(root: Path) -> dict[str, str]:
    return {file.name: hashlib.sha256(file.read_bytes()).hexdigest() for file in root.glob("f*")}


def fill(root: Path, count: int = 9) -> dict[str, str]:
    for number in range(count):
        (root / f"f{number}").write_bytes(os.urandom(20_000))
    return checksums(root)


@contextlib.contextmanager
def ordered_writer(directory: Path, pause_s: float) -> Iterator[list[int]]:
    """Create the files 0, 1, 2 and so on without fsync, which a barrier would not hold back."""
    made: list[int] = []
    stop = threading.Event()

    def write() -> None:
        while not stop.wait(pause_s):
            (directory / str(len(made))).write_text("x")
            made.append(len(made))

    directory.mkdir()
    (thread := threading.Thread(target=write, daemon=True)).start()
    try:
        until(lambda: len(made) > 3, "the client writes", WAIT_S)
        yield made
        assert thread.is_alive(), "the client got an error"
    finally:
        stop.set()
        thread.join(WAIT_S)


class Scenario:
    """The first peer must run WITH_TRAPS. `poll_s` is the interval of waits and of the writer."""

    def __init__(self, disks: Disks, volume: str, poll_s: float = 0.002) -> None:
        self.disks, self.volume, self.poll_s = disks, volume, poll_s
        self.peer: Peer = disks.peers[0]
        self._mounts = itertools.count()
        disks.create(volume)
        self.bare = disks.contents()
        self.post(f"volumes/{volume}/start")

    def post(self, path: str, **body: object) -> None:
        """Wait longer than `Peer.must` does, because LVM is very slow in a busy guest."""
        answer = self.peer.call("POST", f"/v1/{path}", body or None, timeout_s=2 * WAIT_S)
        assert answer.status < 300, f"{path}: {answer.message}"

    def snapshots(self) -> str:
        return str(self.peer.get("/v1/snapshots"))

    def wait(self, condition: Callable[[], object], what: str) -> None:
        until(condition, what, WAIT_S, every=max(0.05, 10 * self.poll_s))

    def wait_for_contents(self, wanted: set[str]) -> None:
        def same() -> bool:
            assert (found := self.disks.contents()) == wanted, sorted(found ^ wanted)
            return True

        self.wait(same, "nothing is left over or missing")

    @contextlib.contextmanager
    def mounted(self, name: str) -> Iterator[Path]:
        target = self.peer.folder / "mounts" / f"{self.volume}-{next(self._mounts)}"
        mount = Mount(self.peer, name, target).attach()
        try:
            yield mount.path
        finally:
            mount.detach()

    def brick_checksums(self, volume: str = "") -> dict[str, str]:
        found, peers = {}, {peer.address: peer for peer in self.disks.peers}
        for subvol in self.peer.get(f"/v1/volumes/{volume or self.volume}")["subvols"]:
            for brick in subvol["bricks"]:
                found |= checksums(peers[brick["host"]].machine.seen(Path(brick["path"])))
        return found

    def snapshot_clone_reboot_and_restore(self) -> None:
        volume = self.volume
        with self.mounted(volume) as root:
            first = fill(root)
            with ordered_writer(root / "ordered", self.poll_s) as made:
                at_least = len(made)
                self.post("snapshots", volname=volume, snapname="first")
            second = fill(root, 12)
            self.post("snapshots", volname=volume, snapname="second")
            fill(root, 15)
        self.post("snapshots/first/activate")
        self.post("snapshots/second/clone", clonename="clone")
        self.post("volumes/clone/start")
        assert "has 2 snapshots" in self._stop_and_delete(volume)

        self._reboot()
        with self.mounted(f"snaps/first/{volume}") as root:
            numbers = sorted(map(int, os.listdir(root / "ordered")))
            assert numbers == list(range(len(numbers))) and len(numbers) >= at_least
            assert checksums(root) == first
        with self.mounted("clone") as root:
            assert checksums(root) == second
            fill(root)

        for root in self.disks.shared:
            (root / NEIGHBOUR).write_text("new")
        before = self.disks.contents()
        self.post("snapshots/second/restore")
        assert self.brick_checksums() == second != self.brick_checksums("clone")
        self.post("snapshots/first/restore")
        assert self.disks.contents() == before, "the replaced data is gone, the snapshots are not"
        assert all((root / NEIGHBOUR).read_text() == "new" for root in self.disks.shared)
        self.post(f"volumes/{volume}/start")
        with self.mounted(volume) as root:
            assert checksums(root) == first
            fill(root)

        assert not self._stop_and_delete("clone")
        for name in ("first", "second"):
            self.peer.must("DELETE", f"/v1/snapshots/{name}")
        self.wait_for_contents(self.bare)

    def interrupt_each_command(self, points: Points) -> None:
        """Interrupt create, restore and delete. Each one either happens or leaves no trace."""
        volume, peer = self.volume, self.peer
        with self.mounted(volume) as root:
            old = fill(root)
        create = {"volname": volume, "snapname": "cut"}
        for _ in self._interrupted(points, "POST", "/v1/snapshots", create):
            assert "'cut'" not in self.snapshots()
            self.wait_for_contents(self.bare)
            assert not any(map(is_stopped, self._brick_processes()))
        with self.mounted(volume) as root:
            new = fill(root)
        self.post(f"volumes/{volume}/stop")

        before = self.disks.contents()
        for _ in self._interrupted(points, "POST", "/v1/snapshots/cut/restore"):
            self.wait_for_contents(before)
            found = self.brick_checksums()
            assert found in (old, new)
            if found == old:  # Only the deletion of the replaced data was interrupted.
                break
        self.wait_for_contents(before)
        assert self.brick_checksums() == old

        self.post(f"volumes/{volume}/start")
        self.post("snapshots/cut/activate")
        for _ in self._interrupted(points, "DELETE", "/v1/snapshots/cut"):
            self.wait_for_contents(self.bare)
            peer.must("POST", "/v1/snapshots", create)
            self.post("snapshots/cut/activate")
        self.wait_for_contents(self.bare)

    def _interrupted(
        self, points: Points, method: str, path: str, body: object = None
    ) -> Iterator[None]:
        """Yield after each interrupted attempt has been dealt with, and end with a whole one."""
        peer, trap = self.peer, self.peer.folder / TRAP
        for count, (number, how) in enumerate(points(path)):
            trap.write_text(f"{number} {how}")
            with contextlib.suppress(OSError, http.client.HTTPException):
                answer = peer.call(method, path, body, timeout_s=WAIT_S)
            if trap.exists():
                trap.unlink()
                assert count and answer.status < 300, answer.message
                return
            print(f"{method} {path} was interrupted at point {number} ({how})")
            if how == "die":
                peer.ended()
                self.wait(peer.start().answers, "the daemon answers")
            self.wait(self._is_idle, "the command is finished or undone")
            yield
        answer = peer.call(method, path, body, timeout_s=2 * WAIT_S)
        assert answer.status < 300, answer.message

    def _is_idle(self) -> bool:
        status = self.peer.status
        online = all(peer["online"] for peer in self.peer.peers())
        return online and not (status["leftovers"] or self.peer.get("/v1/transactions"))

    def _brick_processes(self) -> list[int]:
        """Return the pids, as the test sees them, of the bricks of all peers."""
        folder = os.fsencode(self.peer.folder.parent)
        found = []
        for file in Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                if b"--brick-name" in (line := file.read_bytes()) and folder + b"/" in line:
                    found.append(int(file.parent.name))
        assert found
        return found

    def _stop_and_delete(self, volume: str) -> str:
        self.post(f"volumes/{volume}/stop")
        answer = self.peer.call("DELETE", f"/v1/volumes/{volume}")
        return "" if answer.status == 204 else answer.message

    def _reboot(self) -> None:
        """Kill everything on each peer, take the daemon's mounts away, and start the daemons."""
        for peer in self.disks.peers:
            peer.kill()
            peer.machine.run(["kill", "-9", *map(str, peer.machine.gluster_processes())])
            self.wait(lambda peer=peer: self.disks.lose_mounts(peer) is None, "the mounts are free")
            peer.start()
        for peer in self.disks.peers:
            self.wait(peer.answers, "the daemon answers")
        self.wait(self._is_idle, "the pool is whole")
        self.wait(self._all_bricks_run, "the bricks of the clone and the snapshot run")

    def _all_bricks_run(self) -> bool:
        bricks = self.peer.get("/v1/volumes/clone/bricks")
        snapshot = self.peer.get("/v1/snapshots/first/status")["snapbrickstatus"]
        return all(brick["online"] for brick in (*bricks, *(each["brick"] for each in snapshot)))
