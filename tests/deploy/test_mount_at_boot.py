"""The manual's units mount a volume whose server comes late, and then start what needs it."""

import re

import pytest
from deploy_machines import ROOT
from systemd_machine import systemd_machine, why_not

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]
UNITS = "/etc/systemd/system"
READER = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=cp /mnt/data/file /root/read\n"
"""A service that takes Docker's place."""


def first_block(page: str, language: str) -> str:
    text = (ROOT / "docs/operate" / page).read_text().split("## Mount at boot")[-1]
    return re.findall(rf"```{language}\n(.*?)```", text, re.S)[0]


def test_a_client_that_starts_before_the_server_mounts_later() -> None:
    if why := why_not():
        pytest.skip(why)
    with systemd_machine(1 << 20) as machine:
        machine.install_checkout()
        machine.done(f"echo {machine.host.address} node1 node2 node3 >> /etc/hosts")
        machine.done(first_block("clients.md", "sh"))
        machine.path("/etc/fstab").write_text(first_block("clients.md", "text"))
        machine.path(f"{UNITS}/mount-mnt-data.service").write_text(first_block("clients.md", "ini"))
        requirement = first_block("applications.md", "ini")
        machine.path(f"{UNITS}/docker.service").write_text(requirement + READER)
        machine.done(
            "PATH=$PATH:/opt/gd2raft/bin && systemctl daemon-reload && systemctl start gd2raft"
            " && gd2 volume create data $(hostname):/run/brick force && gd2 volume start data"
            " && systemctl start /mnt/data && echo text > /mnt/data/file"
            " && systemctl stop /mnt/data gd2raft && gd2raft stop-processes"
        )
        # If systemd takes the failed mount for a started one, only the assertion stops the service.
        assert re.search("dependency|Assertion failed", machine.type("systemctl start docker").out)
        alone = machine.type("systemctl start --job-mode=ignore-dependencies docker")
        assert "Assertion failed" in alone.out
        machine.done("systemctl enable --now mount-mnt-data")
        state = "systemctl show -p SubState --value mount-mnt-data"
        until(lambda: machine.done(state) == "auto-restart", "the first attempt fails", 90)
        assert "not permitted" in machine.type("echo lost > /mnt/data/file").out
        machine.done("systemctl start gd2raft")
        until(lambda: machine.done(state) == "dead", "an attempt succeeds", 120)
        assert machine.done("cat /root/read") == "text"
