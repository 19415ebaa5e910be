"""The writer of a locked image sees no error, or is named before the command that can break it."""

import contextlib
import os
import re
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.machine import tmpfs
from kit.network import health_says, healthy
from kit.pool import MakePool, Mount, Pool

from bench.rig.waiting import pause, until
from gd2raft.features.open_files.evidence import CLOSED_S, SETTLE_S

pytestmark = pytest.mark.real

PAGE = Path(__file__).parents[2] / "docs/operate/move.md"
IMAGE_BYTES, BLOCK, PROMPT = 100 << 20, 4096, b"qemu-io> "


class Guest:
    """Writes all over an image through qemu-io, which locks it and opens it with O_DIRECT."""

    def __init__(self, mount: Mount) -> None:
        self.mount, self.writes = mount, 0
        self.errors: list[bytes] = []
        self._expected = bytearray(IMAGE_BYTES)
        with (mount.path / "disk.img").open("wb") as file:
            file.truncate(IMAGE_BYTES)

    def start(self) -> None:
        self._process = subprocess.Popen(
            ["qemu-io", "-f", "raw", "-t", "none", self.mount.path / "disk.img"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            bufsize=0,
        )
        self._stopping, self._thread = threading.Event(), threading.Thread(target=self._write)
        self._thread.start()
        self.await_writes()

    def await_writes(self) -> None:
        enough = self.writes + 5
        until(lambda: self.writes >= enough, "the guest has tried further writes")

    def stop(self) -> None:
        self._stopping.set()
        self._thread.join(60)
        with self._process:
            self._process.kill()

    def is_stored_in(self, mount: Mount) -> bool:
        return (mount.path / "disk.img").read_bytes() == self._expected

    def _write(self) -> None:
        assert self._process.stdin and self._answer() == PROMPT
        while not self._stopping.wait(0.1):
            offset, byte = self.writes * 7919 * BLOCK % IMAGE_BYTES, 1 + self.writes % 255
            self._process.stdin.write(f"write -P {byte} {offset} {BLOCK}\n".encode())
            if (answer := self._answer()).startswith(b"wrote"):
                self._expected[offset : offset + BLOCK] = bytes([byte]) * BLOCK
            else:
                self.errors.append(answer)
            self.writes += 1

    def _answer(self) -> bytes:
        assert self._process.stdout
        answer = b""
        while not answer.endswith(PROMPT) and (more := self._process.stdout.read(BLOCK)):
            answer += more
        return answer


@contextlib.contextmanager
def running_guest(pool: Pool, shape: str = "replica 3 group virt") -> Iterator[Guest]:
    """Give each peer the disks b1 and b2, and run a guest on a volume of the first three."""
    with contextlib.ExitStack() as stack:
        for peer in pool.peers:
            for name, size in (("b1", "size=200m"), ("b2", "size=400m")):
                stack.enter_context(tmpfs(peer.machine, peer.bricks / name, size))
        bricks = [peer.brick("b1/vms") for peer in pool.peers[:3]]
        pool[0].gd2_done("volume", "create", "vms", *shape.split(), *bricks)
        pool[0].gd2_done("volume", "start", "vms")
        guest = Guest(pool.mount("vms"))
        stack.callback(guest.stop)
        guest.start()
        yield guest


def commands(pool: Pool, heading: str) -> list[list[str]]:
    """Return the arguments of the commands in a section of the manual, with the pool's names."""
    text = PAGE.read_text().partition(f"## {heading}\n")[2].partition("\n## ")[0]
    text = re.sub(r"node(\d):/bricks/(\S+)", lambda m: pool[int(m[1]) - 1].brick(m[2]), text)
    text = re.sub(r"node(\d)\b(?!/)", lambda m: pool[int(m[1]) - 1].address, text)
    return [line.split() for line in re.findall(r"^ *# gd2 (.*)", text, re.MULTILINE)]


def names_guest(text: str) -> bool:
    return all(words in " ".join(text.split()) for words in ("(/disk.img)", "used by qemu-io"))


@pytest.mark.parametrize(
    "shape",
    [
        "replica 3 group virt",
        "replica 3 group distributed-virt",
        "replica 3 arbiter 1",
        "disperse 3",
    ],
)
@pytest.mark.long
def test_a_guest_needs_consent_only_when_the_last_brick_that_knows_its_lock_leaves(
    make_pool: MakePool, shape: str
) -> None:
    pool = make_pool(3).start().form()
    new = [peer.brick("b2/new") for peer in pool.peers]
    moves = [
        ("volume", "replace-brick", "vms", peer.brick("b1/vms"), new[at - 1], "commit", "force")
        for at, peer in enumerate(pool.peers)
    ]
    # After the first new graph, only one brick of a dispersed set knows the lock. The gfid chooses it.
    later_consent = ("accept-open-files",) if shape.startswith("disperse") else ()
    with running_guest(pool, shape) as guest:
        for move in (moves[0], (*moves[1], *later_consent)):
            pool[0].gd2_done(*move)
            guest.await_writes()
            pool[0].gd2_done("volume", "heal", "vms", "--wait")
        refused = pool[0].gd2(*moves[2])
        assert names_guest(refused.err) and "accept-open-files" in refused.err, refused.err
        pool[0].gd2_done("volume", "set", "vms", "features.uss", "on", *later_consent)
        guest.await_writes()
        guest.stop()
        assert guest.errors == [] and guest.is_stored_in(pool.mount("vms"))


@pytest.mark.parametrize(
    "shape",
    [
        "replica 3 group virt",
        pytest.param("disperse 3", marks=pytest.mark.long),
        pytest.param("group distributed-virt", marks=pytest.mark.long),
    ],
)
def test_a_volume_grows_and_is_rebalanced_under_a_guest_without_consent(
    make_pool: MakePool, shape: str
) -> None:
    pool = make_pool(3).start().form()
    with running_guest(pool, shape) as guest:
        pool[0].gd2_done("volume", "add-brick", "vms", *(p.brick("b2/vms") for p in pool.peers))
        guest.await_writes()
        pool[0].gd2_done("volume", "rebalance", "vms", "start", "--wait")
        for value in ("on", "off", "on"):
            pool[0].gd2_done("volume", "set", "vms", "features.uss", value)
            guest.await_writes()
        guest.stop()
        assert guest.errors == [] and guest.is_stored_in(pool.mount("vms"))


@pytest.mark.long
def test_an_image_is_named_before_and_after_an_add_brick_that_follows_a_rolling_reboot(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    grow = ("volume", "add-brick", "vms", *(peer.brick("b2/vms") for peer in pool.peers))
    with running_guest(pool) as guest:
        for peer in pool.peers:
            pool[0].gd2_done("peer", "maintenance", peer.address, "enter")
            pool[0].gd2_done("peer", "maintenance", peer.address, "exit", "--wait")
        assert guest.errors == []
        assert names_guest(pool[1].gd2(*grow).err)
        assert names_guest(pool[1].gd2_done(*grow, "accept-open-files").err)
        until(lambda: guest.errors, "GlusterFS has failed to move the image's lock")
        pause(CLOSED_S + 2 * SETTLE_S)
        health_says(pool[2], "OPEN_FILES_AT_RISK", "/disk.img")
        guest.stop()
        healthy(pool[2])
        guest.errors.clear()
        guest.start()
        guest.stop()
        assert guest.errors == [] and guest.is_stored_in(pool.mount("vms"))


@pytest.mark.long
def test_a_volume_moves_to_larger_disks_as_written_under_a_running_guest(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    with running_guest(pool) as guest:
        for words in commands(pool, "Move a volume to larger disks"):
            pool[0].gd2_done(*words)
            guest.await_writes()
        guest.stop()
        assert guest.errors == [] and guest.is_stored_in(pool.mount("vms"))
        seen = os.statvfs(guest.mount.path)
        assert seen.f_blocks * seen.f_frsize == 400 << 20
        healthy(pool[0])


@pytest.mark.long
def test_a_pool_moves_to_new_servers_as_written_and_names_the_guest_to_stop(
    make_pool: MakePool,
) -> None:
    pool = make_pool(6).start().form(3)
    with running_guest(pool) as guest:
        for words in commands(pool, "Move a pool to new servers"):
            remounts = "detach" in words and guest.mount.peer is pool[0]
            is_last_move = words[-1] == "commit" and pool[2].brick("b1/vms") in words
            if stops := is_last_move or remounts:
                guest.stop()
            if remounts:
                guest.mount.detach()
                guest.mount = pool.mount("vms", 3)
            ran = guest.mount.peer.gd2_done(*words)
            assert names_guest(ran.out) == ("--dry-run" in words)
            if stops:
                guest.start()
        pool.whole(pool.peers[3:])
        for peer in pool.peers[:3]:
            peer.kill()
        guest.await_writes()
        guest.stop()
        assert guest.errors == [] and guest.is_stored_in(pool.mount("vms", 4))
        healthy(pool[3])
