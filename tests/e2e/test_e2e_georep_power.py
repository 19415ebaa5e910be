"""What a session reports as sent is on the secondary's disks."""

import subprocess

import pytest
from kit.georep import mount_disk, session, until

from bench.georep import sessions, trees
from bench.integrity.disks import Disk
from bench.rig import machine
from bench.rig.pool import GD2RAFT, GLUSTERD, Pool, pools

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]
long = pytest.mark.long

FIRST = "mkdir d; for f in a b c d/e; do head -c 300K /dev/urandom > $f; done"
CHANGES = "mv a d/a; rm b; ln -s d l; mkdir new; chmod 700 d; echo more >> c; echo new > new/f"


def connect(primary: Pool, secondary: Pool, way: str) -> None:
    if way == "token":
        sessions.with_token(primary, secondary, "v", "w")
        return
    machine.allow_login(primary.hosts[0], secondary.hosts[0])
    stock = sessions.StockSession(primary, secondary, "v", "w")
    stock.create()
    stock.gluster("config", "sync-method", way)
    stock.gluster("start")


@pytest.mark.parametrize(
    ("daemon", "way", "options"),
    [
        (GD2RAFT, "token", "loop"),
        pytest.param(GLUSTERD, "rsync", "loop,wsync", marks=long),
        pytest.param(GD2RAFT, "tarssh", "loop,wsync", marks=long),
    ],
)
def test_a_checkpoint_survives_a_power_cut_of_the_secondary(
    daemon: str, way: str, options: str
) -> None:
    with pools(GD2RAFT, daemon) as (primary, secondary):
        mount_disk(secondary, options)
        primary.volume("v")
        secondary.volume("w")
        secondary.run("sync", "--file-system", machine.BRICKS)
        subprocess.run(["sh", "-ec", FIRST], cwd=primary.mount("v"), check=True)
        connect(primary, secondary, way)
        sessions.catch_up(primary, "v", 150)
        subprocess.run(["sh", "-ec", CHANGES], cwd=primary.mount("v"), check=True)
        sessions.catch_up(primary, "v", 150)

        Disk(secondary.hosts[0], machine.BRICKS).cut_power()
        secondary.power_off(0)
        unmount = ("umount", machine.BRICKS)
        until("the disk is unmounted", lambda: not secondary.run(*unmount, check=False).returncode)
        mount_disk(secondary, options)
        secondary.start_daemon(0)  # Without sshd, the primary cannot send anything again.
        status = ("volume", "status", "w")
        until("the brick runs", lambda: " Y " in secondary.gluster(*status, check=False).stdout)
        assert trees.differences(primary.mount("v"), secondary.mount("w")) == []


@long
def test_changes_count_as_sent_only_while_a_quorum_of_the_secondary_can_flush() -> None:
    with pools(GD2RAFT, GD2RAFT, peers=(1, 3)) as (primary, secondary):
        primary.volume("v")
        secondary.volume("w")
        connect(primary, secondary, "token")
        receivers = [at for at in range(3) if "receiver" in str(secondary.hosts[at].processes())]
        first, second = sorted(range(3), key=receivers.__contains__)[:2]
        secondary.power_off(first)
        (primary.mount("v") / "one").write_text("1")
        sessions.catch_up(primary, "v", 150)

        secondary.kill_daemon(second)
        (primary.mount("v") / "two").write_text("2")
        primary.gd2("georep", "config", "v", "checkpoint=now")
        until("the status says why", lambda: "write the changes to disk" in str(session(primary)))
        assert session(primary)["workers"][0]["checkpoint_completed"] != "Yes"
        secondary.start_daemon(second)
        secondary.power_on(first)
        sessions.catch_up(primary, "v", 150)
        assert trees.differences(primary.mount("v"), secondary.mount("w")) == []
