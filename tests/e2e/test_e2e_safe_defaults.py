"""A volume that was created without options gives right results, and an older one can be upgraded."""

import itertools
import json
import os
import subprocess
import sys
import time

import pytest

from bench.rig.pool import GD2RAFT, GLUSTERD, pools
from bench.rig.waiting import until

pytestmark = pytest.mark.real

FILES, SIZE = 10, 16384
RECORDS, RECORD = 300, 100
CACHES_EXPIRE_S = 2.5
GFAPI = """
import ctypes, os, sys
api = ctypes.CDLL("libgfapi.so.0")
api.glfs_new.restype = api.glfs_creat.restype = ctypes.c_void_p
volume = ctypes.c_void_p(api.glfs_new(b"api"))
api.glfs_set_volfile_server(volume, b"tcp", sys.argv[1].encode(), 24007)
assert api.glfs_init(volume) == 0
file = ctypes.c_void_p(api.glfs_creat(volume, b"file", os.O_RDWR, 0o644))
assert all(api.glfs_write(file, b"g" * 4096, 4096, 0) == 4096 for _ in range(300))
api.glfs_lseek(file, ctypes.c_long(0), os.SEEK_SET)
assert api.glfs_read(file, found := ctypes.create_string_buffer(4096), 4096, 0) == 4096
assert found.raw == b"g" * 4096 and api.glfs_close(file) == 0
os._exit(0)
"""


@pytest.fixture(scope="module")
def site():
    with pools(GD2RAFT) as (made,):
        yield made


def create(site, name, *shape):
    bricks = (site.brick(f"{name}{number}") for number in range(3))
    site.gluster("volume", "create", name, *shape, *bricks, "force")


def plain_mount(site, name, point):
    source = f"{site.hosts[0].name}:/{name}"
    site.client.run(["mount", "--mkdir", "-t", "glusterfs", source, point])
    return site.client.path(point)


def stale_files(writer, other, prefix):
    """Count the files that a mount still reads as it wrote them, after another overwrote them."""
    names = [f"{prefix}{number}" for number in range(FILES)]
    for name in names:
        with open(writer / name, "wb", buffering=0) as file:
            file.write(b"a" * SIZE)
    until(lambda: all((other / name).stat().st_size == SIZE for name in names), "they are written")
    for name in names:
        with open(other / name, "r+b", buffering=0) as file:
            file.write(b"b" * SIZE)
            os.fsync(file.fileno())
    time.sleep(CACHES_EXPIRE_S)  # Looking earlier would refresh the caches that are under test.
    for name in names:
        (writer / name).stat()
    return lambda: sum((writer / name).read_bytes() != b"b" * SIZE for name in names)


@pytest.mark.parametrize("shape", [("replica", "3"), ()], ids=["replicated", "distributed"])
def test_a_plain_mount_sees_that_its_file_was_overwritten(site, shape):
    name = f"v{len(shape)}"
    create(site, name, *shape)
    site.gd2("volume", "start", name)
    writer, other = (plain_mount(site, name, f"/run/{name}{each}") for each in "ab")
    stale = stale_files(writer, other, "on")
    until(lambda: stale() == 0, "the writer reads the new bytes", 5)

    site.gd2("volume", "set", name, "user.detect-overwrites", "off")
    # A mount does not show when it has received an option, so this tries with new files.
    prefixes = (f"off{attempt}-" for attempt in itertools.count())
    until(lambda: stale_files(writer, other, next(prefixes))(), "the fault of GlusterFS shows", 20)


def test_a_listing_loses_no_record_of_a_dispersed_file_with_the_printed_line(site):
    create(site, "ec", "disperse", "3")
    printed = site.gd2("volume", "start", "ec").stdout.partition("mount it: ")[2].splitlines()[0]
    assert printed in site.gd2("volume", "mount-line", "ec").stdout
    site.client.run(["sh", "-c", printed.replace("/mnt/ec", "/run/ec")])
    mount = site.client.path("/run/ec")
    assert not (mount / ".meta").exists()
    assert os.statvfs(mount).f_flag & os.ST_NOSUID

    loop = ["sh", "-c", 'while ls -l "$0"; do :; done', mount]
    with subprocess.Popen(loop, stdout=subprocess.DEVNULL) as lister:
        try:
            with open(mount / "log", "wb", buffering=0) as file:
                for _ in range(RECORDS):
                    file.seek(0, os.SEEK_END)
                    file.write(b"r" * RECORD)
                    os.fsync(file.fileno())
        finally:
            lister.kill()
    assert (plain_mount(site, "ec", "/run/judge") / "log").read_bytes() == b"r" * RECORD * RECORDS


def test_libgfapi_reads_back_what_it_wrote(site):
    create(site, "api", "replica", "3")
    site.gd2("volume", "start", "api")
    site.run(sys.executable, "-c", GFAPI, site.hosts[0].name)
    assert (plain_mount(site, "api", "/run/api") / "file").read_bytes() == b"g" * 4096 * 300


@pytest.mark.long
def test_a_volume_of_glusterd_changes_only_when_it_is_upgraded_and_can_return():
    with pools(GLUSTERD) as (site,):
        create(site, "old", "replica", "3")
        site.gluster("volume", "start", "old")
        mount = plain_mount(site, "old", "/run/old")

        def is_protected():
            os.statvfs(mount)  # An idle mount does not switch to its new graph.
            return "old-lower-md-cache" in os.listdir(mount / ".meta/graphs/active")

        def health():
            return site.gd2("--json", "health", check=False).stdout

        site.take_over()
        until(lambda: "OLD_DEFAULTS" in health(), "health names the volume")
        assert json.loads(site.gd2("--json", "volume", "mount-line", "old").stdout)["options"] == []
        assert "current-reads (old)" in site.gd2("volume", "upgrade", "all", "--dry-run").stderr
        assert not is_protected()

        with open(mount / "database", "w+b", buffering=0) as file:
            file.write(b"rows")
            os.fsync(file.fileno())
            assert "accept-open-files" in site.gd2("volume", "upgrade", "old", check=False).stderr
        site.gd2("volume", "upgrade", "all")
        until(is_protected, "the mount has the new graph")
        assert "OLD_DEFAULTS" not in health()
        assert "nothing to upgrade" in site.gd2("volume", "upgrade", "old").stdout

        site.gd2("takeover", "undo")
        until(lambda: not is_protected(), "the mount has glusterd's graph")
        assert (plain_mount(site, "old", "/run/new") / "database").read_bytes() == b"rows"
