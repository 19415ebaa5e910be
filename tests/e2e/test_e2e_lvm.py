"""Runs the tests in lvm_in_guest.py with the real LVM. They share one boot of a guest kernel."""

import os
import sys
from pathlib import Path

import pytest

from bench.rig.guest import missing_packages, run_in_guest

LONG = os.environ.get("GD2_LONG", "")
GUEST_S = 3600 if LONG else 860

pytestmark = [pytest.mark.real, pytest.mark.busy, pytest.mark.timeout(GUEST_S + 40)]

CASES = Path(__file__).with_name("lvm_in_guest.py")
TAKEOVER = CASES.with_name("takeover_in_guest.py")


@pytest.fixture(autouse=True)
def guest_is_installed() -> None:
    if missing := missing_packages():
        reason = f"the guest kernel needs: apt-get install {' '.join(missing)}"
        if os.environ.get("CI", "").lower() in ("true", "1"):
            pytest.fail(f"{reason} (CI may not skip it)", pytrace=False)
        pytest.skip(reason)


def run_cases(
    tmp_path: Path, cases: Path, chosen: str = "", disks: int = 0, release: int | None = None
) -> None:
    without_plugins = ["PYTEST_DISABLE_PLUGIN_AUTOLOAD=1", sys.executable, "-m", "pytest"]
    options = ["--noconftest", "-pno:cacheprovider", "--basetemp=/tmp/lvm", "--tb=short", "-vv"]
    options += ["--durations=0", "-rP"]
    command = [f"GD2_LONG={LONG}", *without_plugins, *options, "-k", chosen, cases]
    done = run_in_guest(
        tmp_path, command, disks=disks, timeout_s=GUEST_S, pinned=True, release=release
    )
    print(done.stdout)
    assert done.returncode == 0, "tests failed in the guest: see the captured output"


def test_devices_work_with_the_real_lvm(tmp_path: Path) -> None:
    run_cases(tmp_path, CASES, os.environ.get("GD2_LVM_TESTS", ""))


@pytest.mark.long
@pytest.mark.parametrize("how", ["die", "fail"])
def test_an_interruption_at_any_point_leaves_nothing_behind(tmp_path: Path, how: str) -> None:
    run_cases(tmp_path, CASES.with_name("interruptions_in_guest.py"), how)


@pytest.mark.long
@pytest.mark.parametrize("boots", ["snapshot_factor", "kill", "first_boot second_boot"])
def test_volumes_are_resized_despite_a_killed_daemon_or_a_power_cut(
    tmp_path: Path, boots: str
) -> None:
    for chosen in boots.split():
        run_cases(tmp_path, CASES.with_name("resize_in_guest.py"), chosen, disks=7)


@pytest.mark.long
@pytest.mark.parametrize("release", [12, 13])
@pytest.mark.parametrize("case", ["handed_back", "same_files", "second_site"])
def test_snapshots_are_taken_over_from_glusterd_and_handed_back(
    tmp_path: Path, case: str, release: int
) -> None:
    run_cases(tmp_path, TAKEOVER, case, disks=2, release=release)


@pytest.mark.long
def test_an_upgrade_finds_the_copies_of_glusterd_11_that_were_left_out(tmp_path: Path) -> None:
    run_cases(tmp_path, TAKEOVER, "earlier_release", disks=1, release=13)


@pytest.mark.long
def test_the_pool_of_the_install_page_outlives_its_hardware(tmp_path: Path) -> None:
    run_cases(tmp_path, CASES.with_name("replace_in_guest.py"), disks=4)


@pytest.mark.long
def test_a_guest_keeps_its_files_and_disks_over_a_reboot_and_changes_nothing_outside(
    tmp_path: Path,
) -> None:
    write = "echo file > /etc/gd2-guest && echo disk > /dev/ubdb && sync && exit 3"
    assert run_in_guest(tmp_path, ["sh", "-c", write], disks=1).returncode == 3
    read = "cat /etc/gd2-guest && head -n 1 /dev/ubdb"
    assert run_in_guest(tmp_path, ["sh", "-c", read], disks=1).stdout == "file\ndisk\n"
    assert not Path("/etc/gd2-guest").exists()
