"""Two real glusterds with snapshots on LVM are taken over and handed back.

This test runs only in a guest, started by test_e2e_lvm.py.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.waiting import until

from bench.rig.namespaces import Host
from bench.takeover.cluster import BRICKS, Cluster

WAIT_S = 120.0

assert "User Mode Linux" in Path("/proc/cpuinfo").read_text(), "this test needs its guest"


def sh(host: Host, script: str) -> str:
    return host.run(["sh", "-ec", script], timeout_s=WAIT_S).stdout.strip()


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(2, tmp_path) as made:
        for peer, disk in zip(made.peers, ("/dev/ubdb", "/dev/ubdc"), strict=True):
            group = f"vg-{peer.name}"
            sh(
                peer,
                f"vgcreate -q {group} {disk}; lvcreate -Zn -L 2G -T {group}/pool -V 1G -n v; "
                f"mkfs.xfs -qK /dev/{group}/v; mount --mkdir /dev/{group}/v {BRICKS}/v",
            )
        yield made
        for log in sorted(tmp_path.glob("*/peer*/log/g[dl]*.log")):
            lines = log.read_text(errors="replace").splitlines()
            print(log, *[x[:400] for x in lines if " E [" in x or "'warning'" in x][-20:], sep="\n")


@contextlib.contextmanager
def mounted(cluster: Cluster, source: str) -> Iterator[Path]:
    client, point = cluster.outside, f"/run/mount{source.replace('/', '-')}"
    command = f"mount --mkdir -t glusterfs {cluster.peers[0].name}:/{source} {point}"
    until(lambda: client.run(["sh", "-c", command], check=False).returncode == 0, command, WAIT_S)
    yield client.path(point)
    sh(client, f"umount {point}")


def write(cluster: Cluster, text: str) -> None:
    with mounted(cluster, "v") as root:
        for name in "abcd":
            (root / name).write_text(text)


def holds(cluster: Cluster, source: str, text: str, directory: str = "") -> None:
    """Wait until all four files, which are spread over both bricks, can be read."""
    with mounted(cluster, source) as root:

        def readable() -> bool:
            with contextlib.suppress(OSError):
                return {(root / directory / name).read_text() for name in "abcd"} == {text}
            return False

        until(readable, f"{source}/{directory} holds {text!r}", WAIT_S, every=1.0)


def power_off(peer: Host) -> None:
    """Kill everything, and undo the mounts and activations that a daemon has to repeat."""
    peer.run(["kill", "-9", *(str(pid) for pid in peer.processes() if pid != 1)], check=False)
    until(lambda: set(peer.processes()) == {1}, "all processes exit", WAIT_S, every=0.5)
    sh(
        peer,
        "cut -d ' ' -f 2 /proc/mounts | grep /gluster/snaps/ | xargs -r umount; "
        "rm -rf /run/gluster /run/gd2raft; "
        f"lvchange -an -S 'vg_name=vg-{peer.name} && lv_name!=v && lv_name!=pool && lv_layout=thin'",
    )


def test_snapshots_clones_and_restored_volumes_are_taken_over_and_handed_back(
    cluster: Cluster,
) -> None:
    first, second = cluster.peers

    def gluster(words: str, at: int = 0) -> str:
        return cluster.gluster(*words.split(), at=at)

    def snapshot(name: str) -> None:
        write(cluster, name)
        gluster(f"snapshot create {name} v no-timestamp")

    gluster(f"volume create v {first.name}:{BRICKS}/v/b {second.name}:{BRICKS}/v/b")
    gluster("volume start v")
    for name in ("used", "kept", "deleted"):
        snapshot(name)
    gluster("volume stop v")
    gluster("snapshot restore used")
    gluster("volume start v")
    gluster("snapshot activate kept")
    gluster("snapshot config v snap-max-hard-limit 20")
    gluster("volume set v features.uss on")

    cluster.take_over(second, cluster.take_over(first))
    until(lambda: "Started" in cluster.gluster("volume", "info", check=False), "an answer", WAIT_S)
    cluster.until_adopted(first, "v")
    assert gluster("snapshot list").split() == ["kept", "deleted"]
    assert "snap-max-hard-limit : 20" in gluster("snapshot config v")
    holds(cluster, "v", "kept", ".snaps/kept")
    for peer in cluster.peers:
        servers = [words for words in peer.processes().values() if "glusterfsd" in words[0]]
        assert len(servers) == 3, "the brick, the snapshot's brick and snapd run once each"

    for peer in cluster.peers:
        power_off(peer)
        cluster.start_gd2raft(peer)
    cluster.until_adopted(first, "v")
    holds(cluster, "v", "used")
    holds(cluster, "snaps/kept/v", "kept")

    snapshot("ours")
    snapshot("active")
    gluster("snapshot activate active")
    gluster("snapshot clone twin ours")
    gluster("volume start twin")
    gluster("volume stop v")
    gluster("snapshot restore deleted")
    gluster("volume set v features.uss on")  # The restore has brought back the earlier options.
    gluster("volume start v")
    gluster("snapshot delete deleted")
    gluster("snapshot config auto-delete enable")

    for peer in cluster.peers:
        cluster.go_back(peer)
    cluster.until_connected()
    holds(cluster, "snaps/active/v", "active")
    for peer in cluster.peers:
        power_off(peer)
        sh(peer, f"vgchange -ay vg-{peer.name}")  # As at boot, this skips volumes that ask for it.
        peer.run(["glusterd"], timeout_s=WAIT_S)
    cluster.until_connected()
    assert gluster("snapshot list", at=1).split() == ["kept", "ours", "active"]
    assert "auto-delete : enable" in gluster("snapshot config", at=1)
    holds(cluster, "v", "deleted")
    holds(cluster, "twin", "ours")
    gluster("snapshot activate ours")
    holds(cluster, "v", "ours", ".snaps/ours")
    gluster("snapshot delete all")
    assert len(sh(first, f"lvs --noheadings vg-{first.name}").splitlines()) == 4, (
        "only the pool, the original brick, the restored brick and the clone are left"
    )
