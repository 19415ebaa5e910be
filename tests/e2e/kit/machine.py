"""The lab's machines as tests use them, with forked programs (see forked.py)."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any

from bench.rig.machine_kinds import (
    NETWORK,
    Command,
    Loopback,
    Machine,
    Namespaced,
    Running,
    claimed_net,
)
from bench.rig.namespaces import Rig, RigError

from .forked import BY_DEFAULT, Forked, can_fork


class Forking:
    """Makes a machine fork our programs instead of executing them, while `forks` is set."""

    forks = BY_DEFAULT

    def _spawn(self, command: Command, out: IO[Any], err: IO[Any]) -> Running:
        if self.forks and can_fork(command):
            namespaces_of = self.host.pid if isinstance(self, Namespaced) else None
            return Forked(command, out, err, namespaces_of)
        return super()._spawn(command, out, err)

    def install_debian(self, release: int) -> None:
        super().install_debian(release)
        self.forks = False


class ForkingLoopback(Forking, Loopback):
    pass


class ForkingNamespaced(Forking, Namespaced):
    pass


def run_well(machine: Machine, command: Command, timeout_s: float = 20.0) -> None:
    """Run a helper command that must succeed."""
    done = machine.run(command, timeout_s)
    assert done.returncode == 0, (
        f"{' '.join(map(str, command))} on {machine.address}: exit {done.returncode}: {done.stderr or done.stdout}"
    )


@contextlib.contextmanager
def tmpfs(machine: Machine, directory: Path, options: str) -> Iterator[Path]:
    """Mount a small file system on the machine, and yield its path as the machine sees it."""
    directory.mkdir(parents=True, exist_ok=True)
    run_well(machine, ["mount", "-t", "tmpfs", "-o", options, "tmpfs", directory])
    try:
        yield directory
    finally:
        run_well(machine, ["umount", "-l", directory])


@contextlib.contextmanager
def loopback_machines(size: int, directory: Path) -> Iterator[list[Machine]]:
    with claimed_net() as net:
        yield [
            ForkingLoopback(f"{NETWORK}.{net}.{i}", directory / f"peer{i}")
            for i in range(1, size + 1)
        ]


@contextlib.contextmanager
def namespaced_machines(size: int, directory: Path) -> Iterator[list[Machine]]:
    try:
        with Rig(size, directory=directory) as rig:
            yield [ForkingNamespaced(host) for host in rig.hosts]
    except RigError as error:
        raise AssertionError(str(error)) from error


SETTINGS = {"loopback": loopback_machines, "namespaces": namespaced_machines}
USUAL = os.environ.get("GD2_E2E_SETTING", "loopback")
"""The default setting.

`GD2_E2E_SETTING=namespaces ./dev test tests/e2e` gives every peer of every test its own network.
"""
assert USUAL in SETTINGS, f"GD2_E2E_SETTING is {USUAL!r}, possible: {', '.join(SETTINGS)}"
