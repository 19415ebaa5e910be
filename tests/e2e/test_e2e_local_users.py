"""No mount of the daemon gives another user of a peer root's rights or a volume's password."""

import fcntl
import functools
import signal
from pathlib import Path

import pytest
from kit import disks
from kit.georep import mount_disk
from kit.local_user import PLANT, Shell, gains, mounts
from kit.network import defaults, health_says
from kit.old_releases import unpacked
from kit.pool import MakePool
from releases import RELEASES

from bench.georep.sessions import catch_up, with_token
from bench.rig import machine
from bench.rig.pool import GD2RAFT, Pool, pools
from bench.rig.waiting import until
from gd2raft.config import Config

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

SHARED = "gluster_shared_storage"
SHARED_POINT = "/run/gluster/shared_storage"
RESTRICTIONS = {"nosuid", "nodev"}
HIDE = "xlator-option=meta-autoload.meta-dir-name=./"


def shell_of(site: Pool) -> Shell:
    return lambda script: site.run("sh", "-ec", script).stdout


def use_every_feature_that_mounts(site: Pool, secondary: Pool) -> None:
    shell, name = shell_of(site), site.hosts[0].name
    mount_disk(site, "loop,nosuid,nodev")
    site.gd2("device", "add", name, machine.BRICKS, "provisioner", "loop", "size", "8GB")
    site.gd2("volume", "create", "v", "size", "1GB")
    site.gd2("volume", "start", "v")
    shell(f"mkdir /run/own && mount -t glusterfs {name}:/v /run/own && {PLANT.format('/run/own')}")
    site.gd2("snapshot", "create", "s", "v", "no-timestamp")
    site.gd2("snapshot", "activate", "s")
    site.gd2("snapshot", "clone", "clone", "s")
    site.gd2("volume", "start", "clone")
    site.gd2("volume", "quota", "v", "enable")
    site.gd2("volume", "quota", "v", "limit-usage", "/", "300MB")
    site.gd2("volume", "set", "all", "cluster.enable-shared-storage", "enable")
    shell(PLANT.format(SHARED_POINT))
    secondary.volume("w")
    with_token(site, secondary, "v", "w")
    catch_up(site, "v", 150)
    # `gluster` cannot remove the mount point from here, so the daemon's mount stays for a while.
    shell("unshare -m sh -c 'mount -o remount,bind,ro /run; gluster volume quota v list' || true")


def test_nobody_gains_nothing_from_any_mount_of_a_peer() -> None:
    with pools(GD2RAFT, GD2RAFT) as (site, secondary):
        shell = shell_of(site)
        inherited = mounts(shell)
        use_every_feature_that_mounts(site, secondary)

        # The administrator's own mount shows that the attempts can succeed.
        assert gains(shell, "/run/own") == {"reached", "root", "device", "password"}
        options = f"nosuid,nodev,{HIDE}"
        shell(f"umount /run/own; mount -t glusterfs -o {options} {site.hosts[0].name}:/v /run/own")

        found: dict[str, set[str]] = {}

        def has_tried_a_temporary_mount() -> bool:
            site.gd2("volume", "quota", "v", "list")
            table = mounts(shell)
            new = table.keys() - inherited.keys() - found.keys()
            for point in sorted(new, key=lambda point: "/run/gd2raft/" not in point):
                assert table[point] >= RESTRICTIONS, point
                tried = gains(shell, point)
                if point in mounts(shell):
                    found[point] = tried
            return any(point.startswith("/run/gd2raft/mounts/") for point in found)

        until(has_tried_a_temporary_mount, "a temporary mount has lasted through an attempt")
        assert all(each <= {"reached"} for each in found.values()), found

        def tried_below(directory: str) -> list[set[str]]:
            return [each for point, each in found.items() if point.startswith(directory)]

        assert found[SHARED_POINT] == found["/run/gluster/v_quota_list"] == {"reached"}
        assert found["/run/own"] == {"reached"}
        assert tried_below("/run/gluster/snaps/") == [set()]
        assert tried_below("/var/lib/gd2raft/mounts/") == [set(), set()]
        assert tried_below("/run/gd2geo-") == [set()]
        assert not any(tried_below("/run/gd2raft/mounts/"))

        # The receiver's mounts are in its own namespace, where the primary's programs use them.
        clients = {
            pid: words[-1]
            for pid, words in secondary.hosts[0].processes().items()
            if any(word.startswith("--user-map-root") for word in words)
        }
        assert clients
        for pid, point in clients.items():
            inside = f"/proc/{pid}/root{point}"
            shell_of(secondary)(f"test -f {inside}/id && test ! -e {inside}/.meta")
            table = secondary.run("grep", f" {point} ", f"/proc/{pid}/mounts").stdout
            assert "nosuid,nodev" in table


def test_the_upgrade_restricts_mounts_in_place_and_health_names_the_remaining_step(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    (release,) = (each for each in RELEASES if str(each) == "1.3.0")
    pool = defaults(make_pool(1, "namespaces"))
    peer = pool[0]
    peer.configure(glusterdsocket=Config().glusterdsocket)
    new_program = peer.program
    peer.program = [*unpacked(tmp_path_factory, release), *new_program]
    pool.start().form()
    disk = disks.mount_new_disk(peer, "mkfs.xfs")
    peer.gd2_done("device", "add", peer.address, disk, "provisioner", "loop", "size", "4GB")
    shell = functools.partial(disks.shell, peer)
    inherited = mounts(shell)
    peer.gd2_done("volume", "create", "v", "size", "1GB")
    peer.gd2_done("volume", "start", "v")
    peer.gd2_done("snapshot", "create", "s", "v", "no-timestamp")
    peer.gd2_done("snapshot", "activate", "s")
    peer.gd2_done("volume", "set", "all", "cluster.enable-shared-storage", "enable")
    shell(PLANT.format(SHARED_POINT))
    assert gains(shell, SHARED_POINT) == {"reached", "root", "device", "password"}
    own = {point: options for point, options in mounts(shell).items() if point not in inherited}
    assert len(own) == 3

    def are_restricted() -> bool:
        now = mounts(shell)
        return all(now[point] == options | RESTRICTIONS for point, options in own.items())

    def password() -> str:
        return shell(f"gluster system:: getspec {SHARED} | grep -m 1 'option password'")

    exposed = password()
    lock = peer.machine.seen(Path(SHARED_POINT, "lock"))
    with lock.open("w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        peer.kill(signal.SIGTERM)
        peer.program = new_program
        peer.start().ready()
        until(are_restricted, "the mounts are restricted and keep their other options")
        assert gains(shell, SHARED_POINT) == {"reached", "password"}
        health_says(peer, "MOUNT_SHOWS_PASSWORD", f"gd2 volume rekey {SHARED} force")
        assert peer.machine.run(["flock", "--nonblock", f"{SHARED_POINT}/lock", "true"]).returncode
        held.write("text")
        assert password() == exposed

    peer.gd2_done("volume", "rekey", SHARED, "force")
    assert gains(shell, SHARED_POINT) == {"reached"} and lock.read_text() == "text"
    assert password() != exposed
    until(
        lambda: "MOUNT_SHOWS_PASSWORD" not in peer.text("/v1/health"), "health has no such finding"
    )


def test_the_snapshots_below_a_mount_show_no_password_of_the_volume() -> None:
    with pools(GD2RAFT) as (site,):
        mount_disk(site, "loop")
        site.gd2(
            "device",
            "add",
            site.hosts[0].name,
            machine.BRICKS,
            "provisioner",
            "loop",
            "size",
            "8GB",
        )
        site.gd2("volume", "create", "v", "size", "1GB")
        site.gd2("volume", "start", "v")
        site.gd2("volume", "set", "v", "features.uss", "on")
        site.gd2("volume", "set", "v", "auth.allow", site.client.address)
        (site.mount("v") / "file").write_text("text")
        site.gd2("snapshot", "create", "s", "v", "no-timestamp")
        site.gd2("snapshot", "activate", "s")
        snapshot = site.mount("v") / ".snaps/s"
        until(lambda: (snapshot / "file").read_text() == "text", "the snapshot is shown")
        password = shell_of(site)(
            "gluster system:: getspec v | grep -m 1 'option password'"
        ).split()[-1]
        # The file claims to be empty, so only an uncached read reaches it.
        mount = (
            f"mount --mkdir -t glusterfs -o direct-io-mode=enable {site.hosts[0].name}:/v /run/v"
        )
        read = "cat /run/v/.snaps/s/.meta/graphs/active/volfile"
        shown = site.client.run(["sh", "-ec", f"{mount}; {read}"]).stdout
        assert "option password" in shown and password not in shown
