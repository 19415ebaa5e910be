"""The Debian package is the same wherever it is built, and works on each release."""

import hashlib
import shutil
from pathlib import Path

import pytest
from deploy_machines import ROOT
from package_kit import machine_with, main_job, run
from systemd_machine import why_not

from bench import debian

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(1800)]

RELEASES = (12, 13)
OUTCOMES = ROOT / "bench/results/long-tests.jsonl"
BIND_AND_RUN = 'mount --bind "$0" "$1" && shift && exec "$@"'


@pytest.fixture(scope="module")
def packages(tmp_path_factory: pytest.TempPathFactory) -> dict[int, Path]:
    """Build a package on each release. Each is also unpacked, at its path without the suffix."""
    # The package's manual contains the outcomes, to which this run keeps appending.
    frozen = shutil.copy(OUTCOMES, tmp_path_factory.mktemp("outcomes"))
    with_frozen_outcomes = ("unshare", "--mount", "sh", "-c", BIND_AND_RUN, frozen, OUTCOMES)
    built = {}
    for release in RELEASES:
        file = tmp_path_factory.mktemp("package") / f"from{release}.deb"
        build = ["env", "DPKG_DEB_COMPRESSOR_TYPE=none", str(ROOT / "dev"), "package", str(file)]
        if release != debian.running():
            build = debian.command(release, build, debian.tools())
        run(*with_frozen_outcomes, *build)
        run("dpkg-deb", "--raw-extract", file, file.with_suffix(""))
        built[release] = file
    return built


def contents(tree: Path) -> dict[str, str]:
    files = (file for file in tree.rglob("*") if file.is_file() and not file.is_symlink())
    return {str(f.relative_to(tree)): hashlib.sha256(f.read_bytes()).hexdigest() for f in files}


def test_both_releases_build_the_same_files(packages: dict[int, Path]) -> None:
    old, new = (contents(packages[release].with_suffix("")) for release in RELEASES)
    assert sorted(name for name in old | new if old.get(name) != new.get(name)) == []


@pytest.mark.parametrize("server", RELEASES)
def test_one_package_runs_the_main_job_on_both_releases(
    packages: dict[int, Path], server: int
) -> None:
    if why := why_not():
        pytest.skip(why)
    system = None if server == debian.running() else debian.root_with(server, debian.tools())
    with machine_with(packages[12], system) as machine:
        assert machine.done("cat /etc/debian_version").startswith(f"{server}.")
        main_job(machine, "dpkg --install ./now.deb")
