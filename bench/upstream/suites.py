"""Sorts GlusterFS's tests into the suites whose results are reported separately."""

import hashlib
import re
from collections.abc import Iterable
from pathlib import Path

from bench.upstream import sandbox

GENERAL, GEO_REPLICATION, SNAPSHOTS, COMPILED = NAMES = ("general", "georep", "snapshots", "c")
GENERAL_LIST = Path(__file__).with_name("tests.txt")
GEO_REPLICATION_DIRECTORY = "tests/00-geo-rep/"
COMPILES = r"^[^#\n]*(build_tester|\$CC |gcc )"
LEFT_OUT = {
    "marked bad upstream": r"^#G_TESTDEF_TEST_STATUS_CENTOS6=\S*(BAD_TEST|KNOWN_ISSUE)",
    "needs LVM itself": r"^[^#\n]*(_u?mount_lv|lvcreate)",
    "needs gNFS": r"^#G_TESTDEF\S*=NFS_TEST|^[^#\n]*(mount_nfs|is_nfs_export_available|nfs_up_status)",
    "needs loop devices": r"^[^#\n]*(SETUP_LOOP|MOUNT_LOOP|losetup|mkfs|-o loop)",
}
"""The reasons to skip a test, each with the pattern of a line that reveals it."""


def script_of(source: Path, test: str) -> str:
    return (source / test).read_text(errors="replace")


def why_left_out(script: str, daemon: str = "gd2raft") -> str:
    for reason, sign in LEFT_OUT.items():
        if re.search(sign, script, re.MULTILINE):
            return reason
    if daemon == "glusterd" and sandbox.needs_snapshots(script):
        return "glusterd cannot take snapshots on btrfs"
    return ""


def suite_of(source: Path, test: str) -> str:
    if test.startswith(GEO_REPLICATION_DIRECTORY):
        return GEO_REPLICATION
    if sandbox.needs_snapshots(script := script_of(source, test)):
        return SNAPSHOTS
    return COMPILED if re.search(COMPILES, script, re.MULTILINE) else GENERAL


def members(source: Path, suite: str) -> list[str]:
    """Return the tests of a suite that can run. The general suite is a fixed selection."""
    if suite == GENERAL:
        return read_list(GENERAL_LIST)
    tests = sorted(str(path.relative_to(source)) for path in (source / "tests").rglob("*.t"))
    return [
        test
        for test in tests
        if suite_of(source, test) == suite and not why_left_out(script_of(source, test))
    ]


def sample(tests: Iterable[str], size: int | None) -> list[str]:
    """Choose tests by a hash of their names, so that a sample is unbiased and repeatable."""
    return sorted(tests, key=lambda test: hashlib.sha256(test.encode()).digest())[:size]


def read_list(file: Path | None) -> list[str]:
    return re.findall(r"^[^#\s]+", file.read_text(), re.MULTILINE) if file else []


def find_tests(source: Path, names: Iterable[str]) -> list[str]:
    """Return the tests' paths relative to the source. Raises ValueError."""
    source, found = source.resolve(), list[Path]()
    for name in names:
        path = (source / name).resolve()
        is_test = path.is_dir() or (path.is_file() and path.suffix == ".t")
        if not is_test or not path.is_relative_to(source):
            raise ValueError(f"{name} is not a test or a directory of tests in {source}")
        found += sorted(path.rglob("*.t")) if path.is_dir() else [path]
    return list(dict.fromkeys(str(path.relative_to(source)) for path in found))
