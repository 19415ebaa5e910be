"""The machines with systemd stay within the control groups of the test that boots them."""

from pathlib import Path

import pytest
from systemd_machine import own_groups, systemd_machine, why_not


@pytest.mark.fast
def test_a_machines_groups_are_below_those_of_the_test() -> None:
    assert own_groups("0::/user.slice/a\n", "2", "m") == [Path("/sys/fs/cgroup/user.slice/a/m")]
    assert own_groups("9:name=systemd:/a\n4:memory:/b\n", "1", "m") == [
        Path("/sys/fs/cgroup/systemd/a/m"),
        Path("/sys/fs/cgroup/memory/b/m"),
    ]


@pytest.mark.real
def test_a_service_of_the_machine_is_in_the_machines_group_in_every_hierarchy() -> None:
    if why := why_not():
        pytest.skip(why)
    own = Path("/proc/self/cgroup").read_text().splitlines()
    with systemd_machine(1 << 20) as machine:
        machine.done("systemd-run --property DefaultDependencies=no --service-type exec sleep 600")
        children = Path(f"/proc/{machine.pid}/task/{machine.pid}/children").read_text().split()
        services = [Path(f"/proc/{pid}/cgroup").read_text().splitlines() for pid in children]
    assert services
    for groups in services:
        for inner, outer in zip(groups, own, strict=True):
            assert inner.startswith(f"{outer.rstrip('/')}/gd2-test-")
