"""Operations that add, remove and exchange a volume's bricks."""

from __future__ import annotations

import xml.etree.ElementTree as ET

from bench.integrity import limits
from bench.integrity.cell import SETTLE_S, Cell, Refused
from bench.integrity.changes import Effect
from bench.rig.sides import NotDone, wait_for

COMMIT_ATTEMPTS = 4


def grow(cell: Cell) -> None:
    add_set(cell)
    cell.judge()


def shrink(cell: Cell) -> None:
    remove_set(cell, cell.pool.bricks_of(cell.volume)[-cell.kind.width :])
    cell.judge()


def add_set(cell: Cell) -> None:
    first = cell.kind.width * cell.kind.sets
    added = cell.pool.new_bricks(cell.volume, range(first, first + cell.kind.width))
    cell.workload.run()
    cell.attempt("volume", "add-brick", cell.volume, *added, "force")
    _move_files(cell, "volume", "rebalance", cell.volume)
    cell.workload.work(10)


def remove_set(cell: Cell, leaving: list[str], busy_attempts: int = COMMIT_ATTEMPTS) -> None:
    """Remove a set. If files remain, follow the manual and move the files again.

    The workload pauses for the attempts after the first `busy_attempts`.
    """
    command = ("volume", "remove-brick", cell.volume, *leaving)
    cell.workload.run()
    for attempts_left in reversed(range(COMMIT_ATTEMPTS)):
        _move_files(cell, *command, busy=COMMIT_ATTEMPTS - attempts_left <= busy_attempts)
        try:
            cell.attempt(*command, "commit")
            break
        except (Refused, NotDone):  # The commit's search for remaining files is not in a dry run.
            cell.pool.gd2(*command, "stop")
            if not attempts_left:
                raise
    cell.workload.work(10)


def _move_files(cell: Cell, *command: str, busy: bool = True) -> None:
    """Run a rebalance to its end. It may skip files that the workload renames at that moment."""

    def completed() -> bool:
        status = ET.fromstring(cell.pool.gluster("--xml", *command, "status").stdout)
        states = {node.findtext("statusStr") for node in status.iter("node")}
        if busy:
            cell.workload.run()  # Keep the full pace until the files move.
        if "failed" in states:
            raise NotDone(f"`{' '.join(command)}` has the status failed")
        return states == {"completed"}

    if not busy:
        cell.workload.pause()
    with (
        cell.at_risk(limits.REBALANCE, Effect.NAMES, Effect.OTHER),
        cell.at_risk(limits.REPEATED_APPEND, Effect.APPEND, only=limits.is_too_long),
    ):
        cell.attempt(*command, "start")
        wait_for("the files have been moved", completed, SETTLE_S, every=1.0)


def replace_brick(cell: Cell) -> None:
    old = cell.pool.bricks_of(cell.volume)[cell.victim]
    (new,) = cell.pool.new_bricks(cell.volume, range(cell.victim, cell.victim + 1), "-new")
    cell.workload.run()
    cell.attempt("volume", "replace-brick", cell.volume, old, new, "commit", "force")
    cell.workload.work(25)
    cell.judge()


def reset_brick(cell: Cell) -> None:
    """Bring the brick back empty, or with its data if the volume has no other copy."""
    brick = cell.pool.bricks_of(cell.volume)[cell.victim]
    at, path = cell.pool.locate(brick)
    cell.workload.run()
    cell.attempt("volume", "reset-brick", cell.volume, brick, "start")
    if cell.kind.redundant:
        cell.workload.work(25)
        cell.pool.run("mv", path, f"{path}.old", at=at)
    cell.pool.gd2("volume", "reset-brick", cell.volume, brick, brick, "commit", "force")
    cell.workload.work(25)
    cell.judge()
