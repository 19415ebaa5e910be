"""The index of a running brick's changelogs loses its expired entries, and its readers keep working."""

import os
import time
from pathlib import Path

import pytest
from kit.georep import PRE_S, glusterfind_changes, gsyncd_pids, until

from bench.georep import sessions, trees
from bench.rig import machine
from bench.rig.pool import GD2RAFT, Pool, pools
from gd2raft.features.georep.programs.changelog_files import CHANGELOGS, index_paths

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(900)]

DAY_S, WIDTH, PER_BLOCK = 86400, 128, 32
BRICK = f"{machine.BRICKS}/".ljust(
    WIDTH - len(f"/{CHANGELOGS}/2000/01/01/changelog.1000000000\0"), "v"
)
"""With this path, the entries of one minute fill a block."""


def entries(start: int, count: int) -> bytes:
    """Return the entries of an idle brick."""
    days = {
        n: time.strftime("%Y/%m/%d", time.gmtime(n)) for n in range(start, start + 3 * count, 3)
    }
    return "".join(
        f"{BRICK}/{CHANGELOGS}/{day}/changelog.{n}\0" for n, day in days.items()
    ).encode()


def times(index: Path) -> list[int]:
    """Return the time of every entry. This fails if the index has a hole."""
    return [int(entry[-10:]) for entry in index.read_bytes().split(b"\0")[:-1]]


def expire(site: Pool, index: Path) -> None:
    """Restart the daemon, which cleans up at once if the other peer confirms its clock."""
    first = times(index)[0]

    def has_expired() -> bool:
        site.kill_daemon(0)
        site.start_daemon(0)
        site.until_connected()
        return times(index)[0] != first

    until("the index is shortened", has_expired)


def assert_listed(site: Pool, *lines: str) -> None:
    until("glusterfind lists them", lambda: set(lines) <= glusterfind_changes(site, "backup", "v"))


@pytest.mark.parametrize("mkfs", ["mkfs.xfs -q -l size=64m", "mkfs.ext4 -q -b 4096"])
def test_sessions_and_glusterfind_continue_across_the_expiry_of_the_index(mkfs: str) -> None:
    with pools(GD2RAFT, GD2RAFT, peers=(2, 1)) as (primary, secondary):
        host = primary.hosts[0]
        disk = f'truncate -s 2G "$0"; {mkfs} "$0"; mount -o loop "$0" {machine.BRICKS}'
        primary.run("sh", "-ec", disk, host.directory / "disk")
        primary.gluster("volume", "create", "v", f"{host.name}:{BRICK}", "force")
        primary.gluster("volume", "start", "v")
        primary.gluster("volume", "set", "v", "changelog.rollover-time", "2")
        secondary.volume("w")
        here, there = primary.mount("v"), secondary.mount("w")
        (here / "a").write_text("text")
        sessions.with_token(primary, secondary, "v", "w")
        (index,) = index_paths(str(host.path(BRICK)))

        def assert_equal() -> None:
            sessions.catch_up(primary, "v", 150)
            assert trees.differences(here, there) == []

        # The brick has created this index, so it writes at its own offset.
        until("the entries fill a block", lambda: len(times(index)) > PER_BLOCK + 1)
        primary.run("glusterfind", "create", "backup", "v")
        begins = int(host.path("/var/lib/glusterd/glusterfind/backup/v/status").read_text())
        until("glusterfind's session has begun", lambda: times(index)[-1] > begins)
        (here / "a").rename(here / "b")
        assert_equal()
        old, workers = begins - 100 * DAY_S, gsyncd_pids(primary, "worker")
        with index.open("r+b") as file:
            file.write(entries(old, PER_BLOCK + 1))
        kept = times(index)[PER_BLOCK:]
        expire(primary, index)
        (here / "c").touch()
        assert_equal()
        assert times(index)[: len(kept)] == kept and times(index)[-1] > kept[-1]
        assert workers and gsyncd_pids(primary, "worker") == workers
        assert_listed(primary, "RENAME a b", "NEW c")
        assert f"the first {PER_BLOCK} entries of" in primary.gd2("--json", "events").stdout

        # The session stops with unsent changes, and the brick restarts with many old entries.
        primary.gd2("georep", "stop", "v")
        (here / "b").rename(here / "d")
        listed = len(times(index))  # GlusterFS never lists the changelog that is open at a stop.
        until("the rename is in the index", lambda: len(times(index)) > listed + 1)
        primary.gd2("volume", "stop", "v", "force")
        recent = index.read_bytes()[WIDTH:]
        index.write_bytes(entries(old, 200_000) + entries(begins - 29 * DAY_S, 1000) + recent)
        index = index.rename(index.with_name(f"HTIME.{old}"))
        os.setxattr(index.parent, "trusted.glusterfs.current_htime", index.name.encode())
        (former := index.with_name(f"HTIME.{old - DAY_S}")).write_bytes(entries(old - DAY_S, 9))
        primary.gd2("volume", "start", "v")
        expire(primary, index)
        assert times(index)[PER_BLOCK] == begins - 29 * DAY_S and not former.exists()
        primary.gd2("georep", "delete", "v")
        token = secondary.gd2("georep", "invite", "w", "force").stdout.strip()
        primary.gd2("georep", "create", "v", token)
        assert_equal()  # A full copy would leave the old name.
        assert_listed(primary, "RENAME a d", "NEW c")
        query = ("glusterfind", "query", "v", "/run/old", "--since-time")
        refused = primary.run("timeout", str(PRE_S), *query, str(old + DAY_S), check=False)
        assert "Error during Changelog Crawl" in refused.stdout + refused.stderr  # It exits with 0.
