"""The fragments of a dispersed volume survive a power cut, and renames during a second outage."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from kit import stale_copies as copies
from kit.backups import findings, power_off, set_option
from kit.pool import MakePool
from kit.waiting import until

from bench.integrity import disks, limits, outages
from bench.integrity.cell import DAMAGED, Cell, Rendezvous
from bench.integrity.pool import PEERS, pools
from bench.integrity.volume_types import TYPES
from gd2raft.brick.tree import gfid_of
from gd2raft.core.copies.entries import RANGE_BYTES
from gd2raft.core.volumes.brick_layout import HELD, INDEX, handle_of, is_entry
from gd2raft.daemon.controllers.fragments import NOT_DURABLE, OPTION

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]


def notices(cell: Cell) -> int:
    found = until(lambda: cell.pool.rest("GET", "/v1/health"), "health answers")["findings"]
    return sum(each["code"] == NOT_DURABLE for each in found)


def test_files_that_are_older_than_the_protection_survive_a_power_cut(tmp_path: Path) -> None:
    with pools(tmp_path, [PEERS], disks.XFS) as (pool,):
        cell = Cell(TYPES["disperse21"], [pool], Rendezvous(1), victim=0)
        cell.set_up("1", sets=1)
        cell.expect_outage()
        pool.stop_spinning(cell.volume)
        pool.gluster("volume", "set", cell.volume, OPTION, "off")
        until(lambda: notices(cell) == PEERS, "health names the risk")
        cell.workload.add_late_files()
        pool.gluster("volume", "reset", cell.volume, OPTION)
        until(lambda: not notices(cell), "the bricks have been converted")

        outages.outage_with_reader(cell, changes=1)

        cell.judge()
        assert limits.ADVISED_REPAIR not in cell.limits_met


def test_the_stale_fragments_of_an_unprotected_brick_are_found_and_repaired_without_a_source(
    tmp_path: Path,
) -> None:
    sizes = [600] * 4 + [3 * RANGE_BYTES]
    wanted = {f"f{number}": os.urandom(size) for number, size in enumerate(sizes)}
    with pools(tmp_path, [PEERS], disks.XFS) as (pool,):
        pool.create(kind := TYPES["disperse21"], sets=1)
        cell = Cell(kind, [pool], Rendezvous(1), victim=0)
        pool.stop_spinning(cell.volume)
        pool.gluster("volume", "set", cell.volume, OPTION, "off")
        until(lambda: notices(cell) == PEERS, "health names the risk")
        pool.clients.until_connected(mount := pool.fresh_mount(cell.volume))
        root = pool.client.path(mount)
        brick = pool.hosts[0].path(pool.locate(pool.bricks_of(cell.volume)[0])[1])
        for name, content in wanted.items():
            (root / name).write_bytes(os.urandom(len(content)))
        pool.write_back([0], disks.BRICKS)
        for name, content in wanted.items():
            with (root / name).open("r+b") as file:
                file.write(content)
        until(lambda: not any(map(is_entry, os.listdir(brick / INDEX))), "no mark is left")
        fragments = {name: (brick / name).read_bytes() for name in wanted}
        pool.clients.unmount(mount)
        pool.cut_power([0])
        pool.reset_connections(0)
        pool.brick_disks[0].remount()
        lost = [name for name in wanted if (brick / name).read_bytes() != fragments[name]]
        assert lost == list(wanted)

        pool.boot([0])
        assert DAMAGED in {finding.code for finding in cell.settle(until=DAMAGED)}
        until(lambda: len(pool.problems(cell.volume)) == 1, "the check has ended", 90)
        pool.gd2("volume", "repair", cell.volume, "--wait")
        cell.settle()

        assert [name for name in lost if (brick / name).read_bytes() != fragments[name]] == []
        root = pool.client.path(pool.fresh_mount(cell.volume))
        assert [name for name in wanted if (root / name).read_bytes() != wanted[name]] == []


def test_unhealed_files_that_are_renamed_during_a_second_outage_keep_their_bytes(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    no_heal = {"cluster.disperse-self-heal-daemon": "disable", "disperse.background-heals": "0"}
    root = copies.filled(pool, "v", no_heal, disperse=3)
    first, second, directory = pool[1], pool[2], root / "dir"
    states = list(root.glob(".meta/graphs/active/v-client-*/private"))
    wanted = {f"f{number}": os.urandom(5000) for number in range(12)}

    def connected() -> int:
        return sum("connected = 1" in state.read_text() for state in states)

    (root / "new").mkdir()
    power_off(first)
    until(lambda: connected() == 2, "the client has lost the first brick")
    for name, content in {**wanted, "gone": b"x"}.items():
        (directory / name).write_bytes(content)
    first.start().ready()
    until(lambda: connected() == 3, "the first brick has returned")
    os.getxattr(directory, "trusted.ec.heal")
    assert (first.brick_directory("v") / "dir/f0").stat().st_size == 0

    power_off(second)
    until(lambda: connected() == 2, "the client has lost the second brick")
    brick = second.brick_directory("v")
    gone = brick / handle_of(gfid_of(os.fsencode(brick / "dir/gone")))
    for name in wanted:
        (directory / name).rename(root / "new" / name)
    (directory / "gone").unlink()
    second.start().ready()
    until(lambda: connected() == 3, "the second brick has returned")
    os.getxattr(directory, "trusted.ec.heal")
    assert not (brick / "dir/f0").exists()
    set_option(pool[0], "v", "cluster.disperse-self-heal-daemon", "enable")

    until(lambda: not any((brick / HELD).glob("*")), "the holds have been released", 120)
    until(lambda: all(f["severity"] == "info" for f in findings(pool[0]).values()), "healthy", 120)
    fresh = pool.mount("v").path / "new"
    assert {name: (fresh / name).read_bytes() for name in wanted} == wanted
    assert {file.stat().st_nlink for file in (brick / "new").iterdir()} == {2}
    assert not gone.exists()
