"""The package builds for arm64, and its interpreter and compiled libraries work under emulation.

No daemon runs here, because QEMU does not emulate the kernel's socket diagnostics. The tests need the
Debian mirror, PyPI and conda-forge.
"""

import json
import platform
import subprocess
from pathlib import Path

import pytest
from kit import arm64

from bench.debian import CHECKOUT
from gd2raft.brick import name_hash

pytestmark = [
    pytest.mark.real,
    pytest.mark.busy,
    pytest.mark.long,
    pytest.mark.timeout(1800),
    pytest.mark.xdist_group("arm64"),
    pytest.mark.skipif(platform.machine() != "x86_64", reason="they compare ARM with x86-64"),
]

ELF_AARCH64 = (183).to_bytes(2, "little")
NAMES = [f"{'x' * number}-é".encode() for number in range(40)]
HASHES = f"""
import ctypes, json
from gd2raft.brick import name_hash
theirs = ctypes.CDLL("libglusterfs.so.0").gf_dm_hashfn
theirs.restype = ctypes.c_uint32
names = {NAMES!a}
print(json.dumps({{
    "theirs": [theirs(name, len(name)) for name in names],
    "ours": [name_hash.plain_hash(name) for name in names],
    "other": [name_hash.hash_of(name, other_char=True) for name in names],
}}))
"""
IMPORT_EVERYTHING = """
import importlib, pathlib, platform, sys
import gd2raft.daemon.daemon, gd2raft.daemon.registry
from gd2raft.migration import gfapi
gfapi._library()
for directory in map(pathlib.Path, sys.path[-2:]):  # lib-dynload and site-packages
    for file in directory.rglob("*.so"):
        name = ".".join(file.relative_to(directory).with_name(file.name.split(".")[0]).parts)
        print(importlib.import_module(name).__name__)
print(platform.machine())
"""


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The unpacked /usr/lib/gd2raft of a package that this machine has built for arm64."""
    directory = tmp_path_factory.mktemp("arm64")
    package = directory / "arm64.deb"
    build = [CHECKOUT / "dev", "package", "--machine", "aarch64", package]
    subprocess.run(["env", "DPKG_DEB_COMPRESSOR_TYPE=none", *build], check=True)
    assert subprocess.check_output(["dpkg-deb", "--field", package, "Architecture"]) == b"arm64\n"
    subprocess.run(["dpkg-deb", "--extract", package, directory], check=True)
    return directory / "usr/lib/gd2raft"


def test_all_native_code_is_for_arm64(home: Path) -> None:
    headers = (file.read_bytes()[:20] for file in home.rglob("*") if file.is_file())
    assert {header[18:] for header in headers if header.startswith(b"\x7fELF")} == {ELF_AARCH64}


@pytest.mark.parametrize("release", [12, 13])
def test_the_daemon_and_every_compiled_module_can_be_imported(home: Path, release: int) -> None:
    *modules, machine = arm64.python_output(home, release, "-c", IMPORT_EVERYTHING).split()
    assert machine == "aarch64"
    assert {"_ssl", "_sqlite3", "uvloop.loop", "msgspec._core"} <= set(modules)
    assert "create" in arm64.python_output(home, release, home / "bin/gd2", "volume", "--help")


@pytest.mark.parametrize(("release", "is_as_on_x86"), [(12, False), (13, True)])
def test_names_are_hashed_as_by_the_installed_glusterfs(
    home: Path, release: int, is_as_on_x86: bool
) -> None:
    found = json.loads(arm64.python_output(home, release, "-c", HASHES))
    on_x86 = [name_hash.plain_hash(name) for name in NAMES]
    assert found["ours"] == found["theirs"]
    assert (found["theirs"] == on_x86) == is_as_on_x86
    assert (found["other"] == on_x86) != is_as_on_x86
