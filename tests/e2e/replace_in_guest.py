"""The pool of the install page loses hardware on the real LVM. test_e2e_lvm.py starts the guest."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from kit.machine import ForkingLoopback
from kit.peer import Peer

from bench.advice.follower import Follower, is_well
from bench.rig.waiting import until

assert "User Mode Linux" in Path("/proc/cpuinfo").read_text(), "these tests need their guest"

WAIT_S = 180.0
DISKS, NEW_DISK = ("/dev/ubdb", "/dev/ubdc", "/dev/ubdd"), "/dev/ubde"


def sh(script: str) -> str:
    return subprocess.check_output(["sh", "-ec", script], text=True).strip()


class Console:
    def __init__(self, peer: Peer) -> None:
        self._peer = peer
        self.new_host = ""

    def health(self) -> Any:
        return self._peer.get("/v1/health")

    def type(self, arguments: list[str]) -> subprocess.CompletedProcess[str]:
        ran = self._peer.gd2(*arguments)
        print("gd2", *arguments, ran.out, ran.err)
        return subprocess.CompletedProcess(arguments, *ran)

    def filled(self, command: str) -> str:
        return command.replace("NEWDISK", NEW_DISK).replace("NEWHOST", self.new_host)


@contextlib.contextmanager
def mounted(peer: Peer, name: str) -> Iterator[Path]:
    root = tempfile.mkdtemp()
    sh(f"glusterfs --volfile-server={peer.address} --volfile-id={name} {root} > /dev/null")
    try:
        yield Path(root)
    finally:
        sh(f"umount {root}")


def power_off(peer: Peer, disk: str) -> None:
    peer.kill()
    for pid in peer.machine.gluster_processes():
        os.kill(pid, signal.SIGKILL)
    group = sh(f"pvs --noheadings -o vg_name {disk}")
    release = f"grep {group} /proc/mounts | cut -d' ' -f2 | xargs -r umount && vgchange -an {group}"
    until(lambda: not subprocess.call(["sh", "-c", release]), "the disk is idle", WAIT_S, every=1.0)


def reinstall_and_follow(peer: Peer, console: Console) -> list[str]:
    for directory in (peer.state, peer.run_directory):
        shutil.rmtree(directory)
    until(peer.start().answers, "the new daemon answers", WAIT_S, every=1.0)
    until(lambda: not is_well(console.health()), "the loss shows", WAIT_S, every=1.0)
    console.new_host = peer.address
    follower = Follower(console, lambda health: print([f["what"] for f in health["findings"]]))
    follower.follow()
    return [" ".join(command.split()[:2]) for command in follower.accepted]


def test_the_pool_survives_the_loss_of_a_system_disk_and_of_a_server(tmp_path: Path) -> None:
    peers = [Peer(ForkingLoopback(f"127.18.0.{n}", tmp_path / str(n))).start() for n in (1, 2, 3)]
    first, second, third = peers
    for peer, disk in zip(peers, DISKS, strict=True):
        until(peer.answers, "the daemon answers", WAIT_S, every=1.0)
        if peer is not first:
            first.gd2_done("peer", "probe", peer.address)
        first.gd2_done("device", "add", peer.address, disk)
    first.gd2_done(
        "volume", "create", "data", "size", "1GiB", "replica", "3", "snapshot-factor", "1.5"
    )
    first.gd2_done("volume", "start", "data")
    then, now, console = os.urandom(300_000), os.urandom(300_000), Console(first)
    with mounted(first, "data") as root:
        (root / "file").write_bytes(then)
        first.gd2_done("snapshot", "create", "s", "data", "no-timestamp")
        (root / "file").write_bytes(now)

    power_off(second, DISKS[1])
    assert reinstall_and_follow(second, console) == ["peer replace"]
    power_off(third, DISKS[2])
    sh(f"wipefs -a {DISKS[2]}")
    assert reinstall_and_follow(third, console) == ["peer replace", "device add"]

    first.gd2_done("snapshot", "activate", "s")
    with mounted(first, "/snaps/s/data") as root:  # Its quorum needs the inherited copy.
        assert (root / "file").read_bytes() == then
    power_off(first, DISKS[0])
    with mounted(third, "data") as root:
        assert (root / "file").read_bytes() == now
