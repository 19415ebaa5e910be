"""A real systemd shuts down one server of a replicated volume while a client has it mounted."""

from collections.abc import Iterator

import pytest
from kit.machine import ForkingNamespaced
from kit.network import defaults, mounted
from kit.peer import Peer
from kit.pool import Pool
from searches import LONG
from systemd_machine import SystemdMachine, systemd_machine, why_not

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

DISK_BYTES = 320 << 20
GD2 = "/opt/gd2raft/bin/gd2 -y"
BRICKS = "pgrep -x glusterfsd | sort | xargs"
UNITS = {
    # This is how ifupdown's unit is ordered. It records what still runs when the network stops.
    "networking.service": """[Unit]
DefaultDependencies=no
Wants=network.target
After=local-fs.target
Before=network.target network-online.target shutdown.target
Conflicts=shutdown.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
ExecStop=/bin/sh -c 'pgrep -a glusterfs > /root/outlived; ip link set eth0 down'
""",
    # The shutdown ends before its last step, so that the test can examine the machine.
    "systemd-poweroff.service": """[Unit]
DefaultDependencies=no
Requires=shutdown.target umount.target final.target
After=shutdown.target umount.target final.target
[Service]
Type=oneshot
ExecStart=/bin/touch /root/down
""",
}
DAEMON_AT_SHUTDOWN = {
    "running": "true",
    "stopped": "systemctl stop gd2raft",
    "dead": "systemctl kill --kill-who=main --signal=KILL gd2raft",
}


@pytest.fixture
def machine() -> Iterator[SystemdMachine]:
    if why := why_not():
        pytest.skip(why)
    with systemd_machine(DISK_BYTES, neighbours=1) as made:
        made.without_gsyncd()
        for name, text in UNITS.items():
            made.path(f"etc/systemd/system/{name}").write_text(text)
        made.install_checkout()
        made.done("mkfs.xfs -q /dev/sdb && mkdir /bricks && mount -o wsync /dev/sdb /bricks")
        made.done("systemctl start networking")
        yield made


@pytest.fixture
def other(machine: SystemdMachine) -> Iterator[Peer]:
    """The second server, which stays up and mounts the volume."""
    pool = defaults(Pool([ForkingNamespaced(machine.rig.hosts[1])]))
    try:
        yield pool.start()[0]
    finally:
        pool.close()


@pytest.mark.parametrize("daemon", list(DAEMON_AT_SHUTDOWN) if LONG else ["running"])
def test_bricks_stop_before_the_network_and_their_disk_at_shutdown_and_at_no_other_time(
    machine: SystemdMachine, other: Peer, daemon: str
) -> None:
    here = machine.host.address
    machine.done(f"systemctl start glusterd && gluster volume create old {here}:/bricks/old")
    machine.done(f"gluster volume start old && {GD2} takeover run")
    other.gd2_done(*machine.done(f"{GD2} peer invite {other.address} 2> /dev/null").split()[1:])
    machine.done(
        f"{GD2} volume create v replica 2 {here}:/bricks/v {other.brick('v')} force accept-split-brain"
    )
    machine.done(f"{GD2} volume start v")
    bricks = machine.done(BRICKS)
    assert len(bricks.split()) == 2, "one brick is glusterd's, and one is our own"
    machine.done("mkdir /srv/v && mount -t glusterfs localhost:/v /srv/v")

    with mounted(other.machine, f"{other.address}:/v") as mount:
        (mount / "before").write_text("before")
        machine.type("systemctl restart 'gd2raft*'")
        machine.done("systemctl stop gd2raft && systemctl start gd2raft")
        assert machine.done(BRICKS) == bricks

        machine.done(f"{DAEMON_AT_SHUTDOWN[daemon]} && systemctl poweroff")
        until(machine.path("root/down").exists, "the machine has shut down", 120)
        assert machine.path("root/outlived").read_text() == ""
        assert "/bricks" not in machine.done("cat /proc/mounts")
        (mount / "after").write_text("after")
        assert (other.brick_directory("v") / "after").read_text() == "after"
        assert "has not responded" not in (other.directory / "client.log").read_text()
