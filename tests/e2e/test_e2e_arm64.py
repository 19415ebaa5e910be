"""The package builds for arm64, and its daemon works beside x86 peers and clients, under emulation.

The package is built from the last commit. The tests need the Debian mirror, PyPI and Linux 6.7.
"""

import functools
import json
import os
import platform
import subprocess
from pathlib import Path

import pytest
from kit import arm64, checks
from kit.pool import NO_SPINNING, MakePool, Pool
from kit.rebalance import data_files, job_of, over
from kit.waiting import until

from gd2raft.brick import name_hash
from gd2raft.migration import layouts

pytestmark = [
    pytest.mark.real,
    pytest.mark.long,
    pytest.mark.timeout(2 * arm64.BUILD_S),
    pytest.mark.skipif(platform.machine() != "x86_64", reason="they compare ARM with x86-64"),
]

NAMES = [f"{'x' * number}-é" for number in range(40)]
START_S = 240.0
SLOW = {"timeoutmultiplier": 5}
HASHES = f"""
import ctypes, json, runpy
ours = runpy.run_path({name_hash.__file__!a})
theirs = ctypes.CDLL("libglusterfs.so.0").gf_dm_hashfn
theirs.restype = ctypes.c_uint32
names = {[name.encode() for name in NAMES]!a}
print(json.dumps({{
    "theirs": [theirs(name, len(name)) for name in names],
    "ours": [ours["plain_hash"](name) for name in names],
    "other": [ours["hash_of"](name, other_char=True) for name in names],
}}))
"""


@functools.cache
def hashes_on_arm(release: int) -> dict[str, list[int]]:
    return json.loads(arm64.python_output(release, HASHES))


@pytest.mark.parametrize(("release", "is_as_on_x86"), [(12, False), (13, True)])
def test_names_are_hashed_as_by_the_installed_glusterfs(release: int, is_as_on_x86: bool) -> None:
    found = hashes_on_arm(release)
    on_x86 = [name_hash.plain_hash(name.encode()) for name in NAMES]
    assert found["ours"] == found["theirs"]
    assert (found["theirs"] == on_x86) == is_as_on_x86
    assert (found["other"] == on_x86) != is_as_on_x86


def test_the_package_builds_with_libraries_for_every_python() -> None:
    package = arm64.package()
    assert subprocess.check_output(["dpkg-deb", "--field", package, "Architecture"]) == b"arm64\n"
    files = subprocess.check_output(["dpkg-deb", "--contents", package], text=True)
    assert "x86_64" not in files
    for python in ("311", "312", "313", "314"):
        assert f"msgspec/_core.cpython-{python}-aarch64-linux-gnu.so" in files


def test_the_daemon_serves_checks_and_moves_files(make_pool: MakePool) -> None:
    package = arm64.package()
    pool = make_pool(2, "namespaces")
    arm, x86 = pool.peers
    arm64.install(package, arm)
    arm.configure(glusterdsocket="", **SLOW)  # QEMU cannot rename the process to glusterd.
    x86.configure(**SLOW)
    x86.start().ready()
    until(arm.start().answers, "the emulated daemon answers", START_S, every=1)
    assert b"aarch64" in Path(f"/proc/{arm.pid}/maps").read_bytes()
    x86.gd2_done("peer", "probe", arm.address)
    pool.whole()

    serves_a_replica(pool)
    bricks = [arm.brick(f"v-{number}") for number in range(4)]
    pool.made("v", bricks=bricks, replica=2, options=NO_SPINNING)
    pool.online("v")
    directory = pool.mount("v", 1).path / "d"  # For the root, clients search all sets anyway.
    directory.mkdir()
    for name in NAMES:
        (directory / name).write_text(name)
        os.chown(directory / name, 12, 34)
        os.chmod(directory / name, 0o640)
        os.utime(directory / name, (1e9, 1e9))
    pool.mounts[-1].detach()
    names_the_processor_as_the_cause(pool)
    moves_files_as_its_own_glusterfs_would(pool)


def serves_a_replica(pool: Pool) -> None:
    arm = pool[0]
    pool.made("r", replica=2)
    pool.online("r")
    (pool.mount("r").path / "file").write_text("text")
    assert [(peer.brick_directory("r") / "file").read_text() for peer in pool.peers] == ["text"] * 2
    login = ["--endpoints", arm.address, "--secret-file", arm.state / "auth"]
    shown = arm.machine.run([arm64.HOME / "bin/gd2", *login, "volume", "list"], START_S)
    assert shown.stdout.split() == ["r"], shown.stderr


def misplaced_for_arm(pool: Pool) -> set[str]:
    """Return the files of volume v that are outside the range of ARM's GlusterFS 10.3."""
    hashes = dict(zip(NAMES, hashes_on_arm(12)["theirs"], strict=True))
    found = set()
    for directory in pool[0].bricks.glob("v-*/d"):
        own = layouts.decode(os.getxattr(directory, layouts.ATTRIBUTE))
        found |= {name for name in data_files(directory) if hashes[name] not in own}
    return found


def names_the_processor_as_the_cause(pool: Pool) -> None:
    problems = checks.run(pool, "check", "v")["problems"]
    assert {Path(problem["path"]).name for problem in problems} == misplaced_for_arm(pool) != set()
    assert all("on ARM than on x86" in problem["detail"] for problem in problems)
    pool[1].gd2_done("volume", "set", "v", "cluster.lookup-optimize", "off")
    assert checks.run(pool, "check", "v")["result"] == "consistent"


def moves_files_as_its_own_glusterfs_would(pool: Pool) -> None:
    arm, x86 = pool.peers
    x86.gd2_done("volume", "set", "v", "user.careful-migration", "on")
    x86.gd2_done("volume", "add-brick", "v", arm.brick("v-4"), arm.brick("v-5"), "force")
    x86.gd2_done("volume", "rebalance", "v", "start", "force")
    until(lambda: job_of(x86, "v")["status"] != "in progress", "the job ends", START_S, every=2)
    over(x86, "v")
    assert data_files(arm.brick_directory("v-4")) and not misplaced_for_arm(pool)
    directory = pool.mount("v", 1).path / "d"
    for name in NAMES:
        status = (directory / name).stat()
        assert (directory / name).read_text() == name
        assert (status.st_uid, status.st_gid, status.st_mode) == (12, 34, 0o100640)
        assert status.st_mtime == 1e9
