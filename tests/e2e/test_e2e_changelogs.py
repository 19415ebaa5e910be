"""Geo-replication decodes a real brick's changelogs as GlusterFS's libgfchangelog does."""

import os
import re
import time
from pathlib import Path

import pytest

from bench.rig import machine
from bench.rig.pool import GD2RAFT, pools
from bench.rig.waiting import wait_for
from gd2raft.features.georep.programs.changelog_files import CHANGELOGS, Index, decode, index_paths

pytestmark = [pytest.mark.real, pytest.mark.timeout(180)]

WITH_THE_LIBRARY = """
import ctypes, os, sys
brick, work = map(os.fsencode, sys.argv[1:3])
start, end = (ctypes.c_ulong(int(text)) for text in sys.argv[3:])
library = ctypes.CDLL("libgfchangelog.so.0", mode=ctypes.RTLD_GLOBAL)
assert library.gf_changelog_init(None) == 0
assert library.gf_changelog_register(brick, work, work + b".log", 7, 5) == 0
directory, reached = brick + b"/.glusterfs/changelogs", ctypes.c_ulong()
if library.gf_history_changelog(directory, start, end, 1, ctypes.byref(reached)):
    sys.exit(open(work + b".log").read())
name = ctypes.create_string_buffer(4096)
while library.gf_history_changelog_scan() > 0:
    while library.gf_history_changelog_next_change(name, len(name)) > 0:
        library.gf_history_changelog_done(name.value)
os._exit(0)
"""
"""Leaves the decoded changelogs in WORK/.history/.processed."""
DELETED_PATH = re.compile(rb"^(E [^ ]+ (?:UNLINK|RMDIR) [^ \n]+) .*", re.MULTILINE)
"""The library appends the whole path of a deleted file. gsyncd ignores it, so the reader drops it."""


def make_every_kind_of_change(top: Path) -> None:
    for name in ("plain", "a b%20\nc", os.fsdecode(b"caf\xe9"), "tab\t", "wide\u3000"):
        directory = top / name
        directory.mkdir()
        (directory / name).write_text("text")
        os.chmod(directory / name, 0o600)
        os.link(directory / name, directory / "hard")
        (directory / "soft").symlink_to(name)
        os.mkfifo(directory / "pipe")
        os.setxattr(directory, "user.colour", b"red")
        (directory / name).rename(top / f"{name} moved")
        for each in directory.iterdir():
            each.unlink()
        directory.rmdir()


@pytest.mark.parametrize("deleted_paths", ["off", "on"])
def test_the_reader_yields_the_same_lines_as_the_library(deleted_paths) -> None:
    with pools(GD2RAFT) as (site,):
        site.volume("v")
        # With 1 s, a brick closes several changelogs per second, and the library's search fails.
        options = {"rollover-time": "3", "capture-del-path": deleted_paths, "changelog": "on"}
        for name, value in options.items():
            site.gluster("volume", "set", "v", f"changelog.{name}", value)
        brick, work = (f"{machine.BRICKS}/{name}" for name in ("v", "work"))
        seen = site.hosts[0].path(brick)

        def next_rollover() -> int:
            after = int(time.time())

            def latest() -> int:
                return max((Index(path).latest() for path in index_paths(str(seen))), default=0)

            wait_for("the brick closes a changelog", lambda: latest() > after, 30)
            return latest()

        start = next_rollover()
        make_every_kind_of_change(site.mount("v"))
        end = next_rollover()
        site.run("/usr/bin/python3", "-c", WITH_THE_LIBRARY, brick, work, str(start), str(end))

        decoded = site.hosts[0].path(work).glob(".history/.processed/CHANGELOG.*")
        theirs = {path.name: DELETED_PATH.sub(rb"\1", path.read_bytes()) for path in decoded}
        raw = (seen / CHANGELOGS).glob("*/*/*/CHANGELOG.*")
        ours = {
            path.name: b"".join(decode(path.read_bytes()))
            for path in raw
            if start <= int(path.suffix[1:]) <= end
        }
    assert ours == theirs
    lines = b"".join(ours.values()).split(b"\n")
    operations = {line.split(b" ")[2].decode() for line in lines if line.startswith(b"E")}
    assert operations == {
        *["CREATE", "LINK", "MKDIR", "MKNOD", "RENAME", "RMDIR", "SYMLINK", "UNLINK"]
    }
