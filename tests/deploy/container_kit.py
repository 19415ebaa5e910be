"""A Debian 13 machine with systemd, Podman and Docker, on which tests follow the manual."""

import contextlib
import re
import shlex
from collections.abc import Iterator

import pytest
from deploy_machines import ROOT

from bench import debian
from bench.rig.namespaces import Rig
from bench.share.machines import Machine, why_not

PACKAGES = ("systemd-sysv", "dbus", "podman", "runc", "docker.io", "docker-cli")
# The machine's root is an overlay, which cannot hold the overlays of containers.
_PREPARE = """set -e
systemctl stop docker
for name in docker containers; do
  rm -rf /var/lib/$name; mkdir -m 700 /bricks/$name; ln -s /bricks/$name /var/lib
done
systemctl set-default multi-user.target  # The machine boots into it, and Podman uses default.target.
systemctl add-wants multi-user.target network
systemctl start network docker
"""
# Only a network manager activates network.target, and the machine has none.
_NETWORK = "[Unit]\nWants=network.target\n[Service]\nExecStart=true\n"
# Podman's default limits are higher than some test machines allow.
_LIMITS = (
    '[containers]\npids_limit = 0\ndefault_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]\n'
)


@contextlib.contextmanager
def container_host() -> Iterator[Machine]:
    if reason := why_not():
        pytest.skip(reason)
    with Rig(1) as rig:
        machine = Machine(rig, rig.hosts[0], 13, debian.root_with(13, PACKAGES))
        try:
            machine.power_on()
            machine.await_boot()
            write(machine, "/etc/containers/containers.conf", _LIMITS)
            write(machine, "/etc/systemd/system/network.service", _NETWORK)
            machine.run(_PREPARE)
            yield machine
        finally:
            if machine.is_on:
                print(machine.attempt("journalctl --merge --output=short-precise").stdout)
            machine.cut_power()


def reboot(machine: Machine) -> None:
    machine.shut_down()
    machine.power_on()
    machine.await_boot()


def write(machine: Machine, path: str, text: str) -> None:
    machine.run(f"mkdir -p $(dirname {path}) && printf %s {shlex.quote(text)} > {path}")


def blocks(page: str, language: str, heading: str = "# ") -> list[str]:
    """Return the code blocks that follow a heading of the manual."""
    text = (ROOT / "docs" / page).read_text().partition(heading)[2]
    return re.findall(rf"```{language}\n(.*?)```", text, re.S)
