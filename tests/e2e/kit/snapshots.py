"""What volume snapshots must do on every back end, as checks that take a pool and its disks."""

import contextlib
import hashlib
import http.client
import itertools
import os
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

from bench.rig.rest import RestResponse
from bench.rig.waiting import until
from gd2raft.devices.pause import is_stopped

from . import traps
from .disks import NEIGHBOUR, Disks
from .peer import Peer
from .pool import Mount
from .traps import Points

WAIT_S = 120.0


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
    """The peers must run with traps. `poll_s` is the interval of waits and of the writer."""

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
        target = self.peer.directory / "mounts" / f"{self.volume}-{next(self._mounts)}"
        mount = Mount(self.peer, name, target).attach()
        try:
            yield mount.path
        finally:
            mount.detach()

    def brick_checksums(self, volume: str = "") -> dict[str, str]:
        bricks = self._bricks(volume or self.volume)
        return {name: found for brick in bricks for name, found in checksums(brick).items()}

    def _bricks(self, volume: str) -> list[Path]:
        peers = {peer.address: peer for peer in self.disks.peers}
        return [
            peers[brick["host"]].machine.seen(Path(brick["path"]))
            for subvol in self.peer.get(f"/v1/volumes/{volume}")["subvols"]
            for brick in subvol["bricks"]
        ]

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
        with self.mounted(self.volume) as root:
            old = fill(root, 20)
        self._interrupt_create(points)
        self.post(f"volumes/{self.volume}/stop")
        self._interrupt_restore(points, old)
        self.post(f"volumes/{self.volume}/start")
        self._interrupt_delete(points)

    def _interrupt_create(self, points: Points) -> None:
        create = {"volname": self.volume, "snapname": "cut"}
        for _ in self._interrupted(points, "POST", "/v1/snapshots", create):
            assert "'cut'" not in self.snapshots()
            self.wait_for_contents(self.bare)
            assert not any(map(is_stopped, self._brick_processes()))

    def _interrupt_restore(self, points: Points, old: dict[str, str]) -> None:
        before, new = self.disks.contents(), self._change_bricks()
        for answer in self._interrupted(points, "POST", "/v1/snapshots/cut/restore"):
            self.wait_for_contents(before)
            found = self.brick_checksums()
            assert found in (old, new), "only some bricks were restored"
            if answer is not None:
                committed = answer.status < 300 or "is committed" in answer.message
                assert committed == (found == old), answer.message
            if points.once:
                return
            if found == old:  # The interruption came after the commit.
                new = self._change_bricks()
        self.wait_for_contents(before)
        assert self.brick_checksums() == old

    def _interrupt_delete(self, points: Points) -> None:
        self.post("snapshots/cut/activate")
        for _ in self._interrupted(points, "DELETE", "/v1/snapshots/cut"):
            assert "'cut'" not in self.snapshots()
            self.wait_for_contents(self.bare)
            if points.once:
                return
            self.post("snapshots", volname=self.volume, snapname="cut")
            self.post("snapshots/cut/activate")
        self.wait_for_contents(self.bare)

    def _change_bricks(self) -> dict[str, str]:
        """Overwrite the files on the bricks of the stopped volume, and return their checksums."""
        for brick in self._bricks(self.volume):
            for file in brick.glob("f*"):
                file.write_bytes(os.urandom(100))
        return self.brick_checksums()

    def _interrupted(
        self, points: Points, method: str, path: str, body: object = None
    ) -> Iterator[RestResponse | None]:
        """Yield the answer to each interrupted attempt once it has been finished or undone.

        The answer is None if the first peer's daemon died. The last attempt is not interrupted.
        """
        peer, tried = self.disks.peers[points.peer], list[str]()
        while True:
            traps.arm(peer, points._replace(pattern="") if points.once and tried else points, tried)
            answer = None
            with contextlib.suppress(OSError, http.client.HTTPException):
                answer = self.peer.call(method, path, body, timeout_s=2 * WAIT_S)
            if not (point := traps.disarm(peer)):
                assert answer is not None and answer.status < 300, answer and answer.message
                assert tried, f"{method} {path} was never interrupted"
                return
            tried.append(point)
            print(f"{method} {path} is interrupted ({points.how}) after: {point}", flush=True)
            if points.how == "die":
                peer.ended()
                self.wait(peer.start().answers, "the daemon answers")
            self.wait(self._is_idle, "the command is finished or undone")
            yield answer

    def _is_idle(self) -> bool:
        status = self.peer.status
        online = all(peer["online"] for peer in self.peer.peers())
        return online and not (status["leftovers"] or self.peer.get("/v1/transactions"))

    def _brick_processes(self) -> list[int]:
        """Return the pids, as the test sees them, of the bricks of all peers."""
        directory = os.fsencode(self.peer.directory.parent)
        found = []
        for file in Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                if b"--brick-name" in (line := file.read_bytes()) and directory + b"/" in line:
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
