"""The Debian package is the same wherever it is built, and works with each Python that it declares."""

import hashlib
import subprocess
import sys
from pathlib import Path

import pytest
from deploy_machines import ROOT
from package_kit import machine_with, main_job, run
from systemd_machine import why_not

from bench import debian
from devtools.python_packages import find_python

sys.path.insert(0, str(ROOT / "docs/deploy/package"))
from bundle import PYTHONS

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(1800)]

RELEASES = (12, 13)
IMPORT_EVERYTHING = """
import importlib, pkgutil, sys, sysconfig
home = sys.argv[1]
sys.path += [f"{home}/lib/python{sysconfig.get_python_version()}/site-packages", f"{home}/shared"]
import apprise, gd2raft.main, gd2cli.main, gd2raft.features
for package in (gd2cli, gd2raft.features):
    for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
        if not module.name.endswith("__main__") and ".programs." not in module.name:
            importlib.import_module(module.name)
import gd2raft.daemon.parts, uvloop
sys.argv = ["gd2", "volume", "--help"]
sys.exit(gd2cli.main.main())
"""


@pytest.fixture(scope="module")
def packages(tmp_path_factory: pytest.TempPathFactory) -> dict[int, Path]:
    """Build a package on each release. Each is also unpacked, at its path without the suffix."""
    built = {}
    for release in RELEASES:
        file = tmp_path_factory.mktemp("package") / f"from{release}.deb"
        build = ["env", "DPKG_DEB_COMPRESSOR_TYPE=none", str(ROOT / "dev"), "package", str(file)]
        if release != debian.running():
            build = debian.command(release, build, debian.tools())
        run(*build)
        run("dpkg-deb", "--raw-extract", file, file.with_suffix(""))
        built[release] = file
    return built


def contents(tree: Path) -> dict[str, str]:
    files = (file for file in tree.rglob("*") if file.is_file() and not file.is_symlink())
    return {str(f.relative_to(tree)): hashlib.sha256(f.read_bytes()).hexdigest() for f in files}


def test_both_releases_build_the_same_files(packages: dict[int, Path]) -> None:
    old, new = (contents(packages[release].with_suffix("")) for release in RELEASES)
    assert sorted(name for name in old | new if old.get(name) != new.get(name)) == []


@pytest.mark.parametrize("version", [f"{major}.{minor}" for major, minor in PYTHONS])
def test_each_python_finds_what_the_daemon_and_gd2_import(
    packages: dict[int, Path], version: str
) -> None:
    home = packages[13].with_suffix("") / "usr/lib/gd2raft"
    command = [find_python(version), "-I", "-S", "-B", "-c", IMPORT_EVERYTHING, home]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0 and "create" in done.stdout, done.stderr


@pytest.mark.parametrize("server", RELEASES)
@pytest.mark.parametrize("builder", RELEASES)
def test_a_package_from_either_release_runs_the_main_job_on_both(
    packages: dict[int, Path], builder: int, server: int
) -> None:
    if why := why_not():
        pytest.skip(why)
    system = None if server == debian.running() else debian.root_with(server, debian.tools())
    with machine_with(packages[builder], system) as machine:
        assert machine.done("cat /etc/debian_version").startswith(f"{server}.")
        main_job(machine, "dpkg --install ./now.deb")
