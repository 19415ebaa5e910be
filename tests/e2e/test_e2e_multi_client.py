"""Programs that lock their files can share them through several mounts."""

import contextlib
import fcntl
import os
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest
from kit.pool import MakePool

from bench.common.browser import open_page
from bench.integrity.volume_types import TYPES
from bench.rig.namespaces import RigError
from bench.rig.pool import GD2RAFT, Pool, pools
from bench.rig.waiting import until

pytestmark = pytest.mark.real

OTHERS = [pytest.param(n, marks=pytest.mark.long) for n in ("arbiter", "disperse21", "sharded")]
ROWS = 8
SQL = """
import sqlite3, sys
*paths, statements = sys.argv[1:]
connections = [sqlite3.connect(path, isolation_level=None, timeout=200) for path in paths]
for statement in statements.split(";"):
    for connection in connections:
        print(*connection.execute(statement).fetchone() or ())
"""
INSERTS = "insert into t values (randomblob(700));" * ROWS
VERIFY = "select count(*) from t; pragma integrity_check"


class Mounts(NamedTuple):
    site: Pool
    volume: str
    points: list[str]

    def files(self, name: str) -> list[Path]:
        return [self.site.client.path(f"{point}/{name}") for point in self.points]

    def sql(self, name: str, statements: str, *at: int) -> list[str]:
        """Run each statement through these mounts in turn, in one process on the client."""
        paths = (f"{self.points[each]}/{name}" for each in at)
        command = [sys.executable, "-c", SQL, *paths, statements]
        return self.site.client.run(command, timeout_s=250).stdout.split()


@pytest.fixture(scope="module")
def site() -> Iterator[Pool]:
    with pools(GD2RAFT) as (made,):
        yield made


@pytest.fixture(scope="module", params=["replica3", *OTHERS])
def mounts(site: Pool, request: pytest.FixtureRequest) -> Mounts:
    """Mount a volume twice, with the options that `gd2` prints."""
    kind = TYPES[request.param]
    bricks = (site.brick(f"{kind.name}{number}") for number in range(kind.width))
    site.gd2("volume", "create", kind.name, *kind.arguments.split(), *bricks, "force")
    if kind.sharded:
        site.gd2("volume", "set", kind.name, "features.shard", "on", "shard-block-size", "4MB")
    options = site.gd2("volume", "set", kind.name, "group", "multi-client-locking").stdout.split()[
        -1
    ]
    assert f"Mount options: {options}\n" in site.gd2("volume", "info", kind.name).stdout
    site.gd2("volume", "start", kind.name)
    source, points = f"{site.hosts[0].name}:/{kind.name}", [f"/run/{kind.name}{n}" for n in "ab"]
    for point in points:
        site.client.run(["mount", "--mkdir", "-t", "glusterfs", "-o", options, source, point])
    return Mounts(site, kind.name, points)


def test_sqlite_keeps_the_rows_of_writers_that_take_turns_whatever_their_clocks(
    mounts: Mounts,
) -> None:
    mounts.sql("turns", "create table t (x)", 0)
    # After a write by a host whose clock is ahead, the others' writes do not change the time.
    os.utime(mounts.files("turns")[0], (time.time() + 3600,) * 2)
    mounts.sql("turns", INSERTS, 0, 1)
    assert mounts.sql("turns", VERIFY, 0) == [str(2 * ROWS), "ok"]


def test_sqlite_keeps_the_rows_of_concurrent_writers(mounts: Mounts) -> None:
    mounts.sql("race", "create table t (x)", 0)
    with ThreadPoolExecutor() as threads:
        list(threads.map(lambda at: mounts.sql("race", INSERTS, at), [0, 1, 0, 1]))
    assert mounts.sql("race", VERIFY, 0) == [str(4 * ROWS), "ok"]


def test_a_locked_counter_and_a_growing_end_are_current_beyond_the_first_shard(
    mounts: Mounts,
) -> None:
    first, second = mounts.files("counter")
    offset = (8 << 20) - 10
    with first.open("w+b", buffering=0) as one, second.open("r+b", buffering=0) as other:
        one.truncate(offset + 1)
        for file in [one.fileno(), other.fileno()] * 10:
            fcntl.lockf(file, fcntl.LOCK_EX)
            size = os.fstat(
                file
            ).st_size  # This also refreshes the shard xlator's idea of the size.
            os.pwrite(file, bytes([os.pread(file, 1, offset)[0] + 1]), offset)
            os.pwrite(file, b"x", size)
            fcntl.lockf(file, fcntl.LOCK_UN)
    assert first.read_bytes()[offset:] == bytes([20]) + b"x" * 20


@pytest.mark.long
def test_a_database_grows_across_shards_through_both_mounts(mounts: Mounts) -> None:
    mounts.sql("large", "pragma page_size=65536; create table t (x)", 0)
    mounts.sql("large", "insert into t values (randomblob(1500000));" * 3 + INSERTS, 0, 1)
    assert mounts.sql("large", VERIFY, 0) == [str(6 + 2 * ROWS), "ok"]


def test_wal_mode_fails_instead_of_losing_rows(mounts: Mounts) -> None:
    with pytest.raises(RigError, match="disk I/O error"):
        mounts.sql("wal", "pragma journal_mode=wal; create table t (x)", 0)


@pytest.mark.long
def test_a_program_that_has_lost_its_lock_cannot_write(mounts: Mounts) -> None:
    first, second = mounts.files("lost")
    with first.open("wb", buffering=0) as holder:
        fcntl.lockf(holder, fcntl.LOCK_EX)
        for action in ("stop", "start"):
            mounts.site.gd2("volume", action, mounts.volume)
        until(lambda: first.with_name("other").write_bytes(b"x"), "the first mount works again")
        until(lambda: second.write_bytes(b"new"), "the second mount works again")
        with pytest.raises(OSError):
            holder.write(b"old")
        with contextlib.suppress(OSError):
            holder.close()
    assert second.read_bytes() == b"new"


@pytest.mark.long
def test_the_dashboard_shows_the_mount_options(make_pool: MakePool) -> None:
    pool = make_pool(1).start()
    pool.made("db")
    options = (
        pool[0].gd2_done("volume", "set", "db", "group", "multi-client-locking").out.split()[-1]
    )
    with open_page() as page:
        page.log_in(pool[0].address, (pool[0].state / "auth").read_text().strip())
        page.open(pool[0].address, "volumes/db")
        page.find(".command", f",{options} ")
