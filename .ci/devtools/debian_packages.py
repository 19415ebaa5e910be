"""Installs Debian packages without starting or enabling their services."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from devtools.base import (
    ROOT,
    Stop,
    environment,
    run,
    say,
)
from devtools.needs import (
    Needs,
)

POLICY = Path("/usr/sbin/policy-rc.d")  # Decides whether a Debian package may start its service.
ETC, SYSTEMD_RUNNING = Path("/etc"), Path("/run/systemd/system")
UNIT_DIRECTORIES = tuple(
    Path(f"{prefix}/systemd/{kind}")
    for prefix in ("/lib", "/usr/lib")
    for kind in ("system", "user")
)
APT_WAIT_S = 300  # for another apt-get on the same machine
DPKG = Path("/var/lib/dpkg/info")


def missing_packages(needs: Needs) -> list[str]:
    path = environment()["PATH"]
    missing = {name for file, name in needs.programs.items() if not shutil.which(file, path=path)}
    if DPKG.exists():
        missing.update(name for name in needs.packages if not any(DPKG.glob(f"{name}[.:]*list")))
    return sorted(missing)


def may_install() -> bool:
    return os.geteuid() == 0 and shutil.which("apt-get") is not None


def apt_install(packages: list[str]) -> None:
    """Install packages, but neither start their services nor enable them for the next boot."""
    say(f"installing Debian packages and their dependencies: {' '.join(packages)}")
    env = {**environment(), "DEBIAN_FRONTEND": "noninteractive"}
    apt = ["apt-get", "-q", "-o", f"DPkg::Lock::Timeout={APT_WAIT_S}", "-o", "Acquire::Retries=3"]
    apt += ["-o", "APT::Keep-Downloaded-Packages=false"]
    with no_services_started(), new_services_disabled():
        # Ignore a failed update. The unreachable repository may not hold any of these packages.
        run(*apt, "update", env=env)
        if run(*apt, "install", "-y", "--no-install-recommends", *packages, env=env):
            raise Stop(
                f"apt-get could not install {' '.join(packages)}. Fix the error shown above, and run this command again."
            )


@contextmanager
def no_services_started() -> Iterator[None]:
    """Prevent packages from starting services, with a policy-rc.d that exits with 101.

    A policy-rc.d that the administrator wrote is not changed.
    """
    ours = f"#!/bin/sh\n# Written by {ROOT}/dev while it installs packages, and removed by it.\nexit 101\n"
    if POLICY.exists() and POLICY.read_text() != ours:
        yield
        return
    try:
        POLICY.write_text(ours)
        POLICY.chmod(0o755)
        yield
    finally:
        POLICY.unlink(missing_ok=True)


def installed_services() -> set[str]:
    """Return the names of all systemd units and init scripts."""
    return {file.name for place in (*UNIT_DIRECTORIES, ETC / "init.d") for file in place.glob("*")}


@contextmanager
def new_services_disabled() -> Iterator[None]:
    """Disable the services that packages add meanwhile, even if the installation is interrupted."""
    before = installed_services()
    try:
        yield
    finally:
        disable_services(installed_services() - before)


def disable_services(names: set[str]) -> None:
    """Do what `systemctl disable --now` and `update-rc.d disable` do, also without systemd."""
    units = set()
    for link in list(ETC.glob("systemd/**/*")):
        if link.is_symlink() and (unit := link.readlink().name) in names:
            link.unlink()
            units.add(unit)
    for link in list(ETC.glob("rc?.d/S[0-9][0-9]*")):
        if link.name[3:] in names:
            link.rename(link.with_name(f"K01{link.name[3:]}"))
    if units:
        say(f"disabled the services of the new packages: {' '.join(sorted(units))}")
    if units and SYSTEMD_RUNNING.exists():
        run("systemctl", "daemon-reload")
        # The administrator's own policy-rc.d may have let them start.
        subprocess.run(["systemctl", "stop", *units], capture_output=True)
