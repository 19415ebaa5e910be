"""Two real glusterds with snapshots on LVM are taken over and handed back.

Each test needs a guest of its own, which test_e2e_lvm.py starts.
"""

import contextlib
import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest
from releases import Release

from bench import debian
from bench.georep import trees
from bench.georep.sessions import StockSession
from bench.rig import machine
from bench.rig.daemon import PROGRAMS
from bench.rig.namespaces import Host
from bench.rig.pool import GLUSTERD, Pool, pools
from bench.rig.waiting import until
from bench.takeover.cluster import BRICKS, Cluster, config
from gd2raft.gluster import glusterd_directory
from gd2raft.gluster.glusterd_directory import GlusterdVolume

WAIT_S = 120.0

assert "User Mode Linux" in Path("/proc/cpuinfo").read_text(), "this test needs its guest"


def sh(host: Host, script: str) -> str:
    return host.run(["sh", "-ec", script], timeout_s=WAIT_S).stdout.strip()


def add_disks(peers: Sequence[Host], bricks: str, names: str) -> None:
    """Give each peer a thin pool, and mount one logical volume for each letter of `names`."""
    for peer, disk in zip(peers, ("/dev/ubdb", "/dev/ubdc"), strict=False):
        group = f"vg-{peer.name}"
        sh(peer, f"vgcreate -q {group} {disk}; lvcreate -Zn -L 2G -T {group}/pool")
        for name in names:
            device = f"/dev/{group}/{name}"
            sh(peer, f"lvcreate -T {group}/pool -V 1G -n {name}; mkfs.xfs -qK {device}")
            sh(peer, f"mount --mkdir -o wsync {device} {bricks}/{name}")


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(2, tmp_path) as made:
        add_disks(made.peers, BRICKS, "vw")
        yield made
        patterns = ("*/peer*/log/g[dl]*.log", "*/peer*/log/bricks/*.log")
        for log in sorted(log for pattern in patterns for log in tmp_path.glob(pattern)):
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


def take_over(cluster: Cluster) -> None:
    first, second = cluster.peers
    token = cluster.take_over(first)
    cluster.until_adopted(first, "v")
    cluster.take_over(second, token)
    cluster.until_adopted(second, "v")
    cluster.take_over(second)  # This returns when the pool has recorded it.


def power_off(peer: Host) -> None:
    """Kill everything, and undo the mounts and activations that a daemon has to repeat."""
    machine.kill_everything(peer)
    sh(
        peer,
        "grep fuse.glusterfs /proc/mounts | cut -d ' ' -f 2 | xargs -r umount -lc; "
        "cut -d ' ' -f 2 /proc/mounts | grep /gluster/snaps/ | xargs -r umount; "
        "rm -rf /run/gluster /run/gd2raft; "
        f"lvchange -an -S 'vg_name=vg-{peer.name} && lv_name!=v && lv_name!=w && lv_name!=pool && lv_layout=thin'",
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

    take_over(cluster)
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
    assert len(sh(first, f"lvs --noheadings vg-{first.name}").splitlines()) == 5, (
        "only the pool, the two original volumes, the restored brick and the clone are left"
    )


OF_ONE_VOLUME = {
    *("volume-id", "username", "password", "version", "restored_from_snap"),
    *("listen-port", "brick-fsid"),
}
"""These keys must be there, but their values differ even between two volumes of glusterd."""
AS_IN_EARLIER_RELEASES = {"client-op-version": {"2", "30800"}, "sub_count": {"0", "1"}}
"""glusterd accepts either value. Peers of all releases must write the same one, for its checksum."""
OF_ITS_LAST_START = {"real_path", "fs-type", "mnt-opts"}
"""glusterd finds these by itself for the brick of an ordinary volume, when it needs them."""
OUR_DEFAULTS = ("cluster.", "features.", "network.", "performance.", "server.", "client.", "nfs.")
"""Options are compared with glusterd's elsewhere, and some of our defaults differ on purpose."""


def comparable(old: GlusterdVolume, letter: str, *, is_copy: bool) -> dict[str, str]:
    """Return the keys of a volume and its bricks, without what names that particular volume."""
    found = {key: value for key, value in old.info.items() if not key.startswith(OUR_DEFAULTS)}
    left_out = {"real_path"} if is_copy else OF_ITS_LAST_START
    for number, brick in enumerate(old.listed_bricks()):
        found |= {f"{number} {key}": value for key, value in brick.items() if key not in left_out}
    for key, value in found.items():
        value = re.sub(r"[0-9a-f]{32}(_\d)?|gd2_\w+", "ID", value)
        value = re.sub(rf"\b{letter}(clone)?\b", "NAME", value)
        value = re.sub(r"[/-]var(?=[/-]run)", "", value)
        if key.endswith("mnt-opts"):  # glusterd adds nouuid whenever it mounts a copy.
            value = ",".join(sorted(set(value.split(",")) - {"nouuid"}))
        may_differ = key.split()[-1] in OF_ONE_VOLUME or value in AS_IN_EARLIER_RELEASES.get(
            key, ()
        )
        found[key] = "" if may_differ else value
    return found


def differences(workdir: Path) -> list[str]:
    """Compare glusterd's volume v, its snapshot and its clone with those of gd2raft's volume w."""
    known = glusterd_directory.read(workdir)
    every = {v.name: v for v in known.volumes} | {s.name: s.volume for s in known.snapshots}
    found = []
    for kind in ("", "snap", "clone"):
        theirs, ours = (comparable(every[n + kind], n, is_copy=bool(kind)) for n in "vw")
        keys = sorted(key for key in theirs | ours if theirs.get(key) != ours.get(key))
        found += [f"w{kind}: {key} is {ours.get(key)}, not {theirs.get(key)}" for key in keys]
    assert len({frozenset(snapshot.info) for snapshot in known.snapshots}) == 1
    return found


def test_an_undo_writes_the_same_files_as_glusterd(cluster: Cluster) -> None:
    first, second = cluster.peers

    def create(name: str) -> None:
        bricks = " ".join(f"{peer.name}:{BRICKS}/{name}/b" for peer in cluster.peers)
        for words in (
            f"volume create {name} {bricks}",
            f"volume start {name}",
            f"snapshot create {name}snap {name} no-timestamp",
            f"snapshot activate {name}snap",
            f"snapshot clone {name}clone {name}snap",
        ):
            cluster.gluster(*words.split())

    create("v")
    take_over(cluster)
    create("w")

    # A peer that changes its mind must find its logical volumes by the names in the pool's records.
    volumes = f"lvs --noheadings -o lv_name vg-{second.name}"
    before = sh(second, volumes)
    cluster.go_back(second)
    cluster.take_over(second, cluster.take_over(first))
    assert sh(second, volumes) == before
    cluster.until_adopted(second, "w")
    cluster.take_over(second)

    for peer in cluster.peers:
        cluster.go_back(peer)
    cluster.until_connected()
    found = [differences(peer.directory / "lib") for peer in cluster.peers]
    print("\n".join(map("\n".join, found)))
    is_served = lambda: cluster.gluster("snapshot", "status", "wsnap").count(":   Yes") == 2  # noqa: E731
    until(is_served, "glusterd has started the snapshot's bricks", WAIT_S, every=2)
    for words in (  # All of this must work without a reboot.
        "snapshot clone other wsnap",
        "volume start wclone",
        "snapshot create ofclone wclone no-timestamp",
        "snapshot activate ofclone",
        "snapshot create later w no-timestamp",
        "volume stop w",
        "snapshot restore later",
        "volume start w",
    ):
        cluster.gluster(*words.split())
    assert found == [[], []]


def test_what_an_earlier_release_left_out_comes_back_with_the_upgrade(tmp_path: Path) -> None:
    old = ["env", "--chdir=/", *map("=".join, Release("1.3.0").sources(tmp_path / "old").items())]
    with Cluster(1, tmp_path) as cluster:
        (peer,) = cluster.peers
        add_disks([peer], BRICKS, "vw")
        cluster.gluster("volume", "create", "v", *(f"{peer.name}:{BRICKS}/{n}/b" for n in "vw"))
        cluster.gluster("volume", "start", "v")
        for name in ("used", "kept"):
            write(cluster, name)
            cluster.gluster("snapshot", "create", name, "v", "no-timestamp")
        for words in (
            *("snapshot activate kept", "snapshot clone twin kept", "volume start twin"),
            *("volume stop v", "snapshot restore used", "volume start v"),
        ):
            cluster.gluster(*words.split())
        write(cluster, "after the restore")

        def old_takeover(work: str) -> None:
            words = cluster.command(peer, "takeover", work, "config", str(config(peer)))
            peer.run([*old, *words], timeout_s=WAIT_S)

        old_takeover("run")
        peer.popen([*old, PROGRAMS / "gd2raft", "--config", config(peer)])
        is_lost = lambda: "SNAPSHOT_LOST" in cluster.gd2(peer, "health", check=False)  # noqa: E731
        until(is_lost, "the old release has lost the snapshot", WAIT_S, every=2)
        old_takeover("finish")

        power_off(peer)
        cluster.start_gd2raft(peer)
        cluster.until_adopted(peer, "v", "twin")
        holds(cluster, "v", "after the restore")
        holds(cluster, "twin", "kept")
        holds(cluster, "snaps/kept/v", "kept")
        assert not is_lost()
        cluster.gluster("snapshot", "delete", "kept")
        count = lambda: len(sh(peer, f"lvs --noheadings vg-{peer.name}").splitlines())  # noqa: E731
        until(lambda: count() == 7, "only the pool and six bricks are left", WAIT_S, every=2)


def reboot(site: Pool) -> None:
    """Cut the power of all peers, and start them as a boot would, with their own disks mounted."""
    for at, peer in enumerate(site.peers):
        power_off(peer)
        site.power_off(at)
        sh(peer, f"vgchange -ay vg-{peer.name}")
    for at, peer in enumerate(site.peers):
        machine.start_sshd(peer)
        site.start_daemon(at)
    site.until_connected()


@contextlib.contextmanager
def new_mount(site: Pool, source: str) -> Iterator[Path]:
    point = "/run/judged"
    command = ["mount", "--mkdir", "-t", "glusterfs", f"{site.peers[0].name}:/{source}", point]
    is_mounted = lambda: not site.client.run(command, timeout_s=WAIT_S, check=False).returncode  # noqa: E731
    until(is_mounted, f"{source} is mounted", 3 * WAIT_S, every=2)
    try:
        yield site.client.path(point)
    finally:
        site.client.run(["umount", point])


class Contents:
    """Remembers what each volume and snapshot must hold, and judges them through new mounts."""

    def __init__(self, site: Pool) -> None:
        self._site = site
        self.expected: dict[str, dict[str, str]] = {}

    def add(self, volume: str, stem: str) -> None:
        """Write six files, which are spread over both bricks."""
        self.judge(volume)
        files = {f"{stem}{number}": f"{stem} {number}" * 500 for number in range(6)}
        with new_mount(self._site, volume) as root:
            (root / "d").mkdir(exist_ok=True)
            for name, text in files.items():
                (root / "d" / name).write_text(text)
        self.expected[volume] = self.expected.get(volume, {}) | files

    def judge(self, *sources: str) -> None:
        for source in sources or list(self.expected):
            with new_mount(self._site, source) as root:
                expected = self.expected.get(source, {})
                until(lambda: _files(root) == expected, f"{source} is right", WAIT_S, every=2)  # noqa: B023


def _files(root: Path) -> dict[str, str] | None:
    try:
        return {file.name: file.read_text() for file in root.glob("d/*")}
    except OSError:
        return None


def stock_session(site: Pool, far: Pool) -> StockSession:
    """Create a session with the remedies that glusterd's gsyncd needs on Debian 13.

    It calls a function that Python 3.12 has removed, and its forced command rejects OpenSSH 10.
    """
    for host in (*site.hosts, *far.hosts):
        sh(
            host,
            f"sed -i s/readfp/read_file/ {machine.libexec()}/python/syncdaemon/gsyncdconfig.py",
        )
    machine.allow_login(site.hosts[0], far.hosts[0])
    session = StockSession(site, far, "v", "far")
    session.create()
    session.cure_rsync()
    if debian.running() >= 13:
        sh(far.hosts[0], r"""sed -i 's/^command="[^"]*" *//' /root/.ssh/authorized_keys""")
        sh(far.hosts[0], f"mkdir -p /nonexistent; ln -s {machine.libexec()}/gsyncd /nonexistent")
    return session


def test_a_cluster_with_every_kind_of_copy_quota_and_a_second_site_moves_both_ways() -> None:
    with pools(GLUSTERD, GLUSTERD, peers=[2, 1]) as (site, far):
        site.command_s = far.command_s = 600.0
        add_disks(site.peers, machine.BRICKS, "vw")
        contents = Contents(site)
        expected = contents.expected

        def gluster(*commands: str) -> None:
            for command in commands:
                site.gluster(*command.split())

        def create(name: str) -> None:
            bricks = " ".join(site.brick(f"{name}/b", at) for at in (0, 1))
            gluster(f"volume create {name} {bricks}", f"volume start {name}")
            contents.add(name, "first")

        def copy(volume: str, snapshot: str, clone: str) -> None:
            gluster(f"snapshot create {snapshot} {volume} no-timestamp")
            gluster(f"snapshot activate {snapshot}", f"snapshot clone {clone} {snapshot}")
            gluster(f"volume start {clone}")
            expected[f"snaps/{snapshot}/{volume}"] = expected[clone] = expected[volume]
            contents.add(clone, clone)

        def snapshot_and_restore(volume: str) -> None:
            gluster(f"snapshot create before-{volume} {volume} no-timestamp")
            before = expected[volume]
            contents.add(volume, "discarded")
            gluster(f"volume stop {volume}", f"snapshot restore before-{volume}")
            gluster(f"volume start {volume}")
            expected[volume] = before

        def judge(step: str) -> None:
            """Change the replicated volume, and check every copy, the limit and the second site."""
            print(step, flush=True)
            contents.add("v", step)
            contents.judge()
            assert "10.0MB" in site.gluster("volume", "quota", "v", "list").stdout
            with new_mount(site, "v") as root:
                trees.until_equal(root / "d", far.mount("far") / "d", 5 * WAIT_S)

        create("v")
        copy("v", "theirs", "twin")
        snapshot_and_restore("v")
        gluster("volume quota v enable", "volume quota v limit-usage /d 10MB")
        far.volume("far")
        session = stock_session(site, far)
        session.gluster("start")
        judge("glusterd")

        assert json.loads(site.gd2("--json", "takeover", "check").stdout)["ready"]
        site.take_over()
        judge("taken-over")
        reboot(site)
        judge("rebooted")

        create("w")
        copy("w", "ours", "double")
        gluster("snapshot create replicated v no-timestamp")
        at_snapshot = expected["v"]
        judge("changed")
        site.go_back()
        judge("handed-back")
        reboot(site)
        judge("rebooted-again")

        session.gluster("stop")
        for volume in ("w", "twin", "double", "v"):
            snapshot_and_restore(volume)
        contents.judge("w", "twin", "double", "v")
        gluster("volume stop v", "snapshot restore replicated", "volume start v")
        expected["v"] = at_snapshot
        contents.judge("v")
        assert "Stopped" in session.gluster("status"), "the restored volume still has its session"
