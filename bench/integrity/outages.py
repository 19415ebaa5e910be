"""Operations in which peers go offline, lose power or come back from the past."""

from __future__ import annotations

import time
from collections.abc import Sequence

from bench.integrity import disks, limits, reshaping
from bench.integrity.cell import Cell
from bench.integrity.disks import Disk
from bench.integrity.pool import PEERS

STALE = "BRICK_STALE"
BACKUP_AGE_S = 3.0
"""The manual says that a backup from the last two seconds can go unnoticed."""
CHANGES = 25
"""More than the workload has kinds of changes, so that each phase has all of them."""
FILES_TO_MOVE = 200
"""With fewer files, a fast machine finishes a rebalance before its power can be cut."""


def maintenance(cell: Cell) -> None:
    _enter_maintenance(cell, cell.victim)
    _work_while_down(cell)
    _exit_maintenance(cell, cell.victim)
    cell.workload.work(10)
    cell.judge()


def power_cut_one(cell: Cell) -> None:
    _cut_power(cell, [cell.victim])
    _work_while_down(cell)
    cell.together(lambda: cell.pool.boot([cell.victim]))
    _judge_unattended(cell)


def power_cut_all(cell: Cell) -> None:
    _cut_power(cell, range(PEERS))
    if cell.kind.data_bricks:
        cell.limits.append(limits.WRITE_HOLE)
    cell.workload.pause()
    cell.together(lambda: cell.pool.boot(range(PEERS)))
    _judge_unattended(cell)


def power_cut_in_rebalance(cell: Cell) -> None:
    """Cut a peer's power as soon as files move. The rebalance must finish without a command."""
    command = ("volume", "rebalance", cell.volume)
    for _ in range(FILES_TO_MOVE):
        cell.workload.add_file(20_000)
    reshaping.add_bricks(cell)
    with cell.moving_files():
        cell.attempt(*command, "start")  # `gluster` can wait until a short rebalance has ended.
        reshaping.until_moving(cell)
        cell.pool.cut_power([cell.victim])
        _work_while_down(cell)
        cell.pool.boot([cell.victim])
        reshaping.until_moved(cell, *command)
    cell.limits.append(limits.CUT_OFF_MOVE)
    _judge_unattended(cell)


def life_of_a_database(cell: Cell) -> None:
    """Replace a brick, grow the volume, and then cut the power of one peer."""
    cell.pool.stop_spinning(cell.volume)
    cell.pool.gluster("volume", "set", cell.volume, "group", "db-workload")  # As the manual says.
    cell.remount()
    reshaping.exchange_brick(cell)
    cell.settle()
    reshaping.add_set(cell)
    cell.expect_outage()
    power_cut_one(cell)


def restore_peer(cell: Cell) -> None:
    both = _disks(cell)
    _back_up(cell, both)
    _roll_back(cell, both)


def restore_peer_with_marks(cell: Cell) -> None:
    """Restore a backup in which the peer's bricks accuse the partner of having missed writes."""
    both = _disks(cell)
    _enter_maintenance(cell, cell.partner)
    cell.workload.work(CHANGES)
    _back_up(cell, both)
    _exit_maintenance(cell, cell.partner)
    _roll_back(cell, both)


def restore_disk(cell: Cell) -> None:
    """Restore only the disk with the bricks. The peer's own state stays current."""
    brick_disk = [cell.pool.brick_disks[cell.victim]]
    _back_up(cell, brick_disk)
    _roll_back(cell, brick_disk)


def _disks(cell: Cell) -> list[Disk]:
    return [cell.pool.state_disks[cell.victim], cell.pool.brick_disks[cell.victim]]


def _back_up(cell: Cell, chosen: Sequence[Disk]) -> None:
    cell.run_with_the_others()
    cell.together(lambda: disks.back_up(chosen))
    cell.workload.pause()


def _roll_back(cell: Cell, chosen: Sequence[Disk]) -> None:
    """Judge what clients read from the restored pool, and judge again after the advised refill."""
    old_enough = time.monotonic() + BACKUP_AGE_S
    cell.workload.work(2 * CHANGES)
    cell.together(lambda: cell.pool.write_back([cell.victim], disks.STATE))
    cell.settle()
    cell.run_with_the_others()
    time.sleep(max(0.0, old_enough - time.monotonic()))
    cell.together(lambda: cell.pool.cut_power([cell.victim]))
    cell.together(lambda: cell.pool.boot([cell.victim], chosen))
    cell.workload.work(10)
    cell.workload.pause()
    refilled: set[str] = set()
    while found := cell.settle(until=STALE):
        if not refilled:
            cell.judge_mount("the volume before the refill")
        cell.workload.run()
        for brick in {finding.subject for finding in found if finding.code == STALE}:
            assert brick not in refilled, f"{brick} is still stale after its refill"
            cell.pool.gd2("volume", "reset-brick", cell.volume, brick, "refill")
            refilled.add(brick)
        cell.workload.work(10)
        cell.workload.pause()
    cell.judge()


def _cut_power(cell: Cell, peers: Sequence[int]) -> None:
    """Cut the power a few changes after the disks have last written everything back."""
    cell.workload.pause()
    cell.together(lambda: cell.pool.write_back(peers, disks.BRICKS))
    cell.workload.run(flat_out=True)
    cell.workload.work(5)
    cell.together(lambda: cell.pool.cut_power(peers))
    cell.workload.run()


def _work_while_down(cell: Cell) -> None:
    if cell.kind.redundant:
        cell.workload.work(CHANGES)


def _judge_unattended(cell: Cell) -> None:
    """Judge the volume without any repair, and again after it has proved to be writable."""
    cell.judge()
    cell.remount()
    cell.workload.work(10)
    cell.judge("the volume after further writes")


def _enter_maintenance(cell: Cell, at: int) -> None:
    def enter() -> None:
        volumes = cell.pool.gluster("volume", "list").stdout.split()
        accept = ["accept", "distribute"] if "distribute" in volumes else []
        cell.attempt("peer", "maintenance", cell.pool.hosts[at].name, "enter", "--wait", *accept)

    cell.run_with_the_others()
    cell.together(enter)


def _exit_maintenance(cell: Cell, at: int) -> None:
    peer = cell.pool.hosts[at].name
    cell.workload.run()
    cell.together(lambda: cell.pool.gd2("peer", "maintenance", peer, "exit", "--wait"))
