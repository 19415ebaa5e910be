"""A takeover under systemd with Debian's glusterd unit, where stopping the service kills all
bricks.
"""

from collections.abc import Iterator

import pytest
from systemd_machine import SystemdMachine, systemd_machine, why_not

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

DISK_BYTES, WAIT_S = 1 << 26, 60.0
BRICKS = "pgrep -x glusterfsd | sort | xargs"
PID_FILES = "cat $(find /run/gluster -name '*.pid') | sort | xargs"


@pytest.fixture
def machine() -> Iterator[SystemdMachine]:
    """A machine with this checkout at /opt/gd2raft."""
    if why := why_not():
        pytest.skip(why)
    with systemd_machine(DISK_BYTES) as made:
        made.without_gsyncd()  # tests/deploy/test_package.py takes over a glusterd that has it
        made.install_checkout()
        yield made


def test_bricks_outlive_both_services_during_a_takeover_and_its_undo(
    machine: SystemdMachine,
) -> None:
    machine.done("systemctl start glusterd")
    machine.done(
        "mkdir -p /root/bricks && gluster volume create v $(hostname -I | cut -d' ' -f1):/root/bricks/b force"
    )
    machine.done("gluster volume start v")
    before = machine.done(BRICKS)
    assert before
    gd2 = "/opt/gd2raft/bin/gd2 -y"

    machine.done(
        "mkdir -p /run/gluster/{vols/gone,bitd} && echo 1 | tee /run/gluster/{vols/gone/b,bitd/bitd}.pid"
    )
    machine.done(f"{gd2} takeover run")
    assert machine.done(BRICKS) == before
    assert machine.done("systemctl is-active gd2raft") == "active"
    machine.done(
        "systemctl start glusterd"
    )  # a package upgrade tries this, but the name is ours now
    assert machine.type("pgrep -x glusterd").code != 0
    assert machine.done("systemctl is-active gd2raft") == "active"
    assert machine.done(BRICKS) == before
    until(lambda: " Y " in machine.done(f"{gd2} volume status v"), "adopted", WAIT_S)

    assert machine.done(PID_FILES) == before

    before = step_1_of_the_upgrade_guide_stops_everything(machine)

    machine.done(f"{gd2} takeover undo")
    assert machine.done("find /run/gluster -type l -name '*.pid' ! -name quotad.pid") == ""
    assert machine.done("systemctl is-active glusterd") == "active"
    assert machine.type("systemctl start gd2raft").code != 0, "it would end glusterd first"
    assert machine.done("systemctl is-active glusterd") == "active"
    until(lambda: " Y " in machine.done("gluster volume status v"), "found", WAIT_S)
    assert machine.done(BRICKS) == before


def step_1_of_the_upgrade_guide_stops_everything(machine: SystemdMachine) -> str:
    """Stop the brick that glusterd started, start it again, and return its new pid."""
    machine.type("systemctl stop glusterd; killall glusterfs glusterfsd glusterd")
    health = "/opt/gd2raft/bin/gd2 health"
    until(
        lambda: "was stopped" in machine.type(f"{health} --json").out,
        "health reports the stopped brick",
        WAIT_S,
    )
    assert machine.type("pgrep gluster").out == machine.done(PID_FILES) == ""
    machine.done("systemctl start glusterd")
    until(lambda: " Y " in machine.done("gluster volume status v"), "the brick is back", WAIT_S)
    assert machine.done(PID_FILES) == machine.done(BRICKS)
    return machine.done(BRICKS)
