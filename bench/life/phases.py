"""The phases of `bench life`: what each does to the volume, and how its end is detected.

The volume starts with one replica set of three bricks. Three bricks are added, and the first three
are removed. Then one brick loses its machine and is replaced. This file must not know which daemons
are killed.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from bench.life import files
from bench.life.orders import Answered, Orders
from bench.rig.namespaces import Host
from bench.rig.ours import Peer
from bench.rig.sides import NotDone, wait_for

VOLUME = "life"
PEERS_MIN = 5
BRICKS = 3
"""The number of bricks that remain after remove-brick."""
JOB_S, HEAL_S, HEAL_FIRST_S = 1800.0, 600.0, 15.0
HEAL_EACH_S = 0.1
"""Beside HEAL_S, for each file that is missing on the new brick at first."""
AGAIN_MAX = 6
PROGRESS_S = 5.0
GLUSTER = ("glusterfsd", "glusterfs")

Say = Callable[[str], None]


class Volume:
    """`first` and `second` are the two sets, and `spare` replaces `second[0]`.

    `moved` is the number of files that the rebalance processes report.
    """

    def __init__(self, peers: Sequence[Peer], orders: Orders, say: Say) -> None:
        self._orders = orders
        self._say = say
        a, b, c, d, e = peers[:PEERS_MIN]
        self.first = [(a, "a"), (b, "a"), (c, "a")]
        self.second = [(d, "b"), (e, "b"), (a, "b")]
        self.spare = (b, "c")
        self.doomed = d
        self.moved = 0

    def create(self) -> None:
        self._orders.give(
            "/v1/volumes",
            {"name": VOLUME, "replica": 3, "bricks": _words(self.first), "force": True},
        )
        self._orders.give(f"/v1/volumes/{VOLUME}/start")
        self._online(3)

    def add_bricks(self) -> None:
        self._orders.give(
            f"/v1/volumes/{VOLUME}/expand", {"bricks": _words(self.second), "force": True}
        )
        self._online(6)

    def rebalance(self) -> None:
        for _ in range(AGAIN_MAX):
            self._orders.give(f"/v1/volumes/{VOLUME}/rebalance/start")
            if self._job("rebalance")["status"] == "completed":
                return
            self._orders.repeated["rebalance failed"] += 1
        raise NotDone(f"the rebalance failed {AGAIN_MAX} times")

    def remove_bricks(self) -> None:
        bricks = {"bricks": _words(self.first)}
        for _ in range(AGAIN_MAX):
            self._orders.give(f"/v1/volumes/{VOLUME}/remove-brick/start", bricks)
            job = self._job("remove-brick")
            if (job["status"], job["failures"], job["skipped"]) == ("completed", 0, 0):
                try:
                    force = {"force": True} if self._only_duplicates() else {}
                    self._orders.give(
                        f"/v1/volumes/{VOLUME}/remove-brick/commit",
                        bricks | force,
                        final="still holds files",
                    )
                except Answered:
                    self._heal_first()
                else:
                    return self._online(BRICKS)
            self._orders.repeated["files left"] += 1
            self._orders.give(f"/v1/volumes/{VOLUME}/remove-brick/stop")
        raise NotDone(f"remove-brick left files {AGAIN_MAX} times")

    def _heal_first(self) -> None:
        """Heal the files that remain on the leaving bricks after all were moved.

        A client that did not know of the removal yet may have created them, and the next round
        moves them. Or they were moved while one brick was unreachable, and self-heal deletes them
        there.
        """
        self._orders.give(f"/v1/volumes/{VOLUME}/heal")
        until, places = (
            time.monotonic() + HEAL_FIRST_S,
            {str(directory) for directory in self.directories(self.first)},
        )
        while time.monotonic() < until:
            counts = self._orders.read(f"/v1/volumes/{VOLUME}/heal-count")
            if not any(count["entries"] for count in counts if count["info"]["path"] in places):
                return
            time.sleep(0.5)

    def _only_duplicates(self) -> bool:
        """Return whether the leaving bricks hold only duplicates of files on the other bricks.

        GlusterFS leaves an empty duplicate if a file is created while its directory's layout has
        changed on only some bricks of a set. It leaves a complete one if a file was moved while a
        brick was unreachable, and self-heal copies it back. No rebalance moves either kind.
        """
        left = [
            name for directory in self.directories(self.first) for name in files.left_on(directory)
        ]
        return bool(left) and not self.strays()

    def strays(self) -> list[str]:
        """List the files on the first set that have no duplicate on the second."""
        (kept, *_) = self.directories(self.second[1:])
        return [
            name
            for directory in self.directories(self.first)
            for name in files.left_on(directory)
            if not files.is_duplicate(directory, kept, name)
        ]

    def replace_dead(self) -> None:
        """The machine of `doomed` is dead already."""
        (old, old_name), (new, new_name) = self.second[0], self.spare
        self.second[0] = self.spare
        body = {
            "src-peerid": old.id,
            "src-brickpath": str(directory_of(old.host, old_name)),
            "dst-peerid": new.id,
            "dst-brickpath": str(directory_of(new.host, new_name)),
            "force": True,
        }
        self._orders.give(f"/v1/volumes/{VOLUME}/replacebrick", body)
        self._online(3)

    def heal(self, lacking: Callable[[Path], int]) -> None:
        """Wait until self-heal has filled the new brick.

        Its counters never reach zero while clients write.
        """
        (directory,) = self.directories([self.spare])
        seconds = HEAL_S + HEAL_EACH_S * lacking(directory)
        self._until(
            seconds,
            "files are missing on the new brick, until there is none",
            lambda: lacking(directory),
            lambda left: left == 0,
        )

    def knows_new_brick(self, mount: Path) -> bool:
        """Return whether a mounted client uses the graph that has the new brick."""
        where = self.spare[0].host.address
        return any(
            path.read_text().split() == [where]
            for path in mount.glob(f".meta/graphs/active/{VOLUME}-client-*/options/remote-host")
        )

    def whole(self, mounts: Sequence[Path]) -> None:
        """Wait until every client has dropped the removed bricks and is connected to all others.

        A client switches to a new graph once most bricks of a set have responded. It finds the
        others when their daemons, which know the ports, are back.
        """

        def connected() -> list[int]:
            directories = [
                list(mount.glob(f".meta/graphs/active/{VOLUME}-client-*")) for mount in mounts
            ]
            lines = [
                [(directory / "private").read_text().splitlines() for directory in found]
                for found in directories
            ]
            return [
                sum("connected = 1" in line for line in found) if len(found) == BRICKS else 0
                for found in lines
            ]

        self._until(
            HEAL_S,
            f"until clients have {BRICKS} bricks and are connected to them",
            connected,
            lambda counts: min(counts) == BRICKS,
        )

    def directories(self, bricks: Sequence[tuple[Peer, str]]) -> list[Path]:
        return [directory_of(peer.host, name) for peer, name in bricks]

    def _online(self, bricks: int) -> None:
        def count() -> int:
            return sum(
                brick["online"] for brick in self._orders.read(f"/v1/volumes/{VOLUME}/bricks")
            )

        self._until(
            HEAL_S, f"until {bricks} bricks are online", count, lambda found: found == bricks
        )

    def _job(self, what: str) -> dict[str, Any]:
        job: dict[str, Any] = self._until(
            JOB_S,
            f"until the {what} ends",
            lambda: self._orders.read(f"/v1/volumes/{VOLUME}/{what}"),
            _is_over,
        )
        self.moved += job["files"]
        self._say(
            f"{what}: {_in_short(job)}"
            + "".join(f"; {p['host']}: {p['note']}" for p in job["parts"] if p.get("note"))
        )
        return job

    def _until(
        self, seconds: float, what: str, look: Callable[[], Any], good: Callable[[Any], bool]
    ) -> Any:
        began = printed_at = time.monotonic()
        while not good(found := look()):
            now = time.monotonic()
            if now - began > seconds:
                raise NotDone(f"{what}: not within {seconds:g} s: {found}")
            if now - printed_at > PROGRESS_S:
                printed_at = now
                self._say(f"  {what}: {_in_short(found) if isinstance(found, dict) else found}")
            time.sleep(0.5)
        return found


def _is_over(job: dict[str, Any]) -> bool:
    return job["status"] in ("completed", "failed", "stopped")


def _in_short(job: dict[str, Any]) -> str:
    return f"{job['status']}, {job['files']} files moved, {job['failures']} failures, {job['skipped']} skipped"


def directory_of(host: Host, name: str) -> Path:
    return host.directory / "bricks" / name


def _words(bricks: Sequence[tuple[Peer, str]]) -> list[str]:
    return [f"{peer.host.address}:{directory_of(peer.host, name)}" for peer, name in bricks]


def kill_machine(peer: Peer) -> None:
    """Kill the machine's daemon and all its GlusterFS processes, as a power cut does."""
    peer.kill()

    def all_gone() -> bool:
        pids = [
            str(pid) for pid, argv in peer.host.processes().items() if Path(argv[0]).name in GLUSTER
        ]
        if pids:
            peer.host.run(["kill", "-9", *pids], check=False)
        return not pids

    wait_for(f"nothing runs on {peer.host.name}", all_gone, every=0.1)


def mount(peer: Peer, name: str) -> Path:
    """Mount the volume on `peer`'s machine, and return the path seen from here. Raises RigError."""
    target = peer.host.directory / name
    target.mkdir()
    log = target.with_suffix(".log")
    peer.host.run(
        [
            "mount",
            "-t",
            "glusterfs",
            "-o",
            f"log-file={log}",
            f"{peer.host.address}:/{VOLUME}",
            target,
        ]
    )
    return peer.host.path(str(target))
