"""`volume check` and `volume repair` on a volume that is in use."""

import json
import os
import uuid
from pathlib import Path

from bench.integrity.cell import Cell
from bench.rig.waiting import NotDone

CHECKS = 10
DAMAGED_OFFSET = 1000
"""The workload writes `large` all the time, but never here."""


def check(cell: Cell) -> None:
    """Expect no false alarm from any deep check."""
    cell.workload.run()
    for _ in range(CHECKS):
        cell.pool.gd2("volume", "check", cell.volume, "--deep", "--wait")
    cell.judge()


def repair(cell: Cell) -> None:
    """Damage single copies. The check must find them, and the repair must lose no write."""
    _remove(*_copies(cell, "mixed/untouched")[cell.victim][1:])
    expected = {"/mixed/untouched"}
    large = _copies(cell, "mixed/large")
    # With a redundancy of 1, nobody can tell which fragment is wrong.
    if cell.kind.width - cell.kind.data_bricks > 1:
        _overwrite(large[cell.victim][2])
        expected.add("/mixed/large")
    cell.workload.run()
    cell.pool.gd2("volume", "check", cell.volume, "--deep", "--wait", check=False)
    status = cell.pool.gd2("--json", "volume", "check", cell.volume, "status", check=False)
    problems = json.loads(status.stdout)["problems"]
    if {problem["path"] for problem in problems} != expected:
        raise NotDone(f"{sorted(expected)} are damaged, but the check reports {problems}")
    for problem in problems:
        good = _copies(cell, problem["path"][1:])[cell.partner][0]
        source = [] if problem["repairable"] else ["--source", good]
        cell.attempt("volume", "repair", cell.volume, problem["path"], *source, "--wait")
    cell.workload.work(10)
    cell.judge()


def _copies(cell: Cell, path: str) -> list[tuple[str, Path, Path]]:
    """Return the name, the root and the copy of each brick in the set that holds a file."""
    found = []
    for brick in cell.pool.bricks_of(cell.volume):
        at, directory = cell.pool.locate(brick)
        root = cell.pool.hosts[at].path(directory)
        found.append((brick, root, root / path))
    sets = [found[at : at + cell.kind.width] for at in range(0, len(found), cell.kind.width)]
    return next(members for members in sets if any(copy.exists() for _, _, copy in members))


def _remove(root: Path, copy: Path) -> None:
    gfid = str(uuid.UUID(bytes=os.getxattr(copy, "trusted.gfid")))
    (root / ".glusterfs" / gfid[:2] / gfid[2:4] / gfid).unlink()
    copy.unlink()


def _overwrite(copy: Path) -> None:
    with copy.open("r+b") as file:
        old = os.pread(file.fileno(), 4, DAMAGED_OFFSET)
        os.pwrite(file.fileno(), bytes(byte ^ 0xFF for byte in old), DAMAGED_OFFSET)
