"""Virtual servers that are snapshotted one after the other, and later all reverted."""

import os
import random
from collections.abc import Iterator

from bench.advice.faults import UNNOTICED, Fault
from bench.advice.follower import DeadEnd, Harmful
from bench.advice.lab import Lab
from bench.advice.scenes import Dispersed, Plain
from bench.integrity.disks import BRICKS, STATE
from bench.rig import machine
from bench.rig.waiting import wait_for
from gd2raft.brick import interrupted_writes

MIB = 1 << 20
SYSTEM_DIRECTORIES = (STATE, "/var/lib/glusterd")
FILLED_TOLERANCE = 0.03


class Filled(Plain):
    """A replicated volume whose disks are `share` full. `file_bytes` is what a file takes on each."""

    share = 0.1
    file_bytes = 2 * MIB
    fragments = 1

    def build(self) -> None:
        self.lab.disk_size = "400M"
        super().build()
        draw = random.Random("filled")
        missing_bytes = self.share * self._capacity() - self._used_bytes()
        with self.mounted("v", self.lab) as root:
            (root / "bulk").mkdir()
            while missing_bytes > 0:
                length = min(self.file_bytes, int(missing_bytes) + 1)
                name = f"bulk/{len(self.wanted['v'])}"
                self.wanted["v"][name] = draw.randbytes(length * self.fragments)
                (root / name).write_bytes(self.wanted["v"][name])
                missing_bytes -= length
        wait_for("the disk is as full as intended", self._is_filled, 60.0, 1.0)

    def change_files(self) -> None:
        """Overwrite one byte of the largest file."""
        files = self.wanted["v"]
        name = max(files, key=lambda each: len(files[each]))
        files[name] = files[name][:-1] + bytes([files[name][-1] ^ 1])
        with self.mounted("v", self.lab) as root:
            with (root / name).open("r+b") as file:
                file.seek(-1, os.SEEK_END)
                file.write(files[name][-1:])
                os.fsync(file.fileno())
            # A mark that an unmounted client leaves would let self-heal repair a stale brick.
            wait_for("the client has removed its marks", self._is_unmarked, every=0.3)

    def _is_unmarked(self) -> bool:
        bricks = (host.path(f"{BRICKS}/v{at}") for at, host in enumerate(self.lab.peers))
        return not any(any(interrupted_writes.listed(str(brick))) for brick in bricks)

    def _is_filled(self) -> bool:
        return abs(self._used_bytes() / self._capacity() - self.share) < FILLED_TOLERANCE

    def _capacity(self) -> int:
        disk = os.statvfs(self.lab.hosts[0].path(BRICKS))
        return disk.f_blocks * disk.f_frsize

    def _used_bytes(self) -> int:
        disk = os.statvfs(self.lab.hosts[0].path(BRICKS))
        return (disk.f_blocks - disk.f_bavail) * disk.f_frsize


class Full(Filled):
    share = 0.8


class FullImage(Full):
    """One file takes nearly all the space, so a refill has no equal files to delete."""

    file_bytes = 1024 * MIB


class FilledDispersed(Filled, Dispersed):
    fragments = 2


class FullDispersed(FilledDispersed):
    share = 0.8


def _snapshot(lab: Lab, at: int) -> None:
    # After a lazy unmount, the file system could still be writing to the image that is copied.
    machine.kill_everything(lab.hosts[at])
    wait_for(
        "the data disk is unmounted",
        lambda: not lab.run("umount", BRICKS, at=at, check=False).returncode,
        every=0.1,
    )
    lab.power_off(at)
    image = lab.disk(at).image
    lab.run("cp", "--sparse=always", image, f"{image}.snapshot", at=at)
    for number, directory in enumerate(SYSTEM_DIRECTORIES):
        lab.run("cp", "-a", directory, f"{image}.system{number}", at=at)
    lab.insert_old_disk(at, at)
    lab.power_on(at)
    wait_for("all bricks run", lambda: _all_bricks_run(lab), 120.0, 1.0)
    lab.await_health()


def _all_bricks_run(lab: Lab) -> bool:
    bricks = lab.get("/v1/volumes/v/bricks")
    return bool(bricks) and all(brick["online"] for brick in bricks)


def _revert_all(lab: Lab) -> None:
    for at in range(lab.size):
        lab.power_off(at)
    for at in range(lab.size):
        image = lab.disk(at).image
        lab.wipe_system(at)
        for number, directory in enumerate(SYSTEM_DIRECTORIES):
            lab.run("cp", "-a", f"{image}.system{number}/.", directory, at=at)
        lab.run("mv", f"{image}.snapshot", image, at=at)
        lab.insert_old_disk(at, at)
    for at in range(lab.size):
        lab.power_on(at)
    lab.until_connected()


def _check_refills(lab: Lab, stale: set[int]) -> None:
    """Raise an error unless exactly the bricks that have missed a write were refilled."""
    bricks = lab.get("/v1/volumes/v")["subvols"][0]["bricks"]
    typed = (lab.rig.directory / "commands.log").read_text()
    for at, brick in enumerate(bricks):
        is_refilled = f"$ gd2 volume reset-brick v {brick['host']}:{brick['path']} refill" in typed
        if is_refilled and at not in stale:
            raise Harmful(f"the brick of server {at + 1} had missed no change, and was refilled")
        if at in stale and not is_refilled:
            raise Harmful(f"the brick of server {at + 1} has missed a write, and was not refilled")
    if not _all_bricks_run(lab):
        raise DeadEnd("the pool is healthy, but a brick is offline")


def reverted(lab: Lab, spare: str) -> Iterator[str]:
    for at in range(lab.size):
        _snapshot(lab, at)
    _revert_all(lab)
    yield UNNOTICED
    _check_refills(lab, stale=set())


def reverted_after_write(lab: Lab, spare: str) -> Iterator[None]:
    """Write between the first two snapshots, so that only the first server misses that write."""
    _snapshot(lab, 0)
    lab.change_files()
    for at in range(1, lab.size):
        _snapshot(lab, at)
    _revert_all(lab)
    yield None
    _check_refills(lab, stale={0})


FAULTS: dict[str, Fault] = {"reverted": reverted, "reverted-after-write": reverted_after_write}
SCENES: dict[str, type[Plain]] = {
    "replicated-10-percent": Filled,
    "replicated-80-percent": Full,
    "dispersed-10-percent": FilledDispersed,
    "dispersed-80-percent": FullDispersed,
    "one-image-80-percent": FullImage,
}
