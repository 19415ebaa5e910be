"""Operations that add, remove and exchange a volume's bricks."""

import xml.etree.ElementTree as ET

from bench.integrity import disks
from bench.integrity.cell import SETTLE_S, Cell, Refused
from bench.rig.waiting import NotDone, wait_for

COMMIT_ATTEMPTS = 4


def grow(cell: Cell) -> None:
    add_bricks(cell)
    cell.judge_top("the volume before its rebalance")
    _rebalance(cell)
    cell.judge()


def shrink(cell: Cell) -> None:
    remove_set(cell, cell.pool.bricks_of(cell.volume)[-cell.kind.width :])
    cell.judge()


def add_set(cell: Cell) -> None:
    add_bricks(cell)
    _rebalance(cell)


def _rebalance(cell: Cell) -> None:
    _move_files(cell, "volume", "rebalance", cell.volume)
    cell.workload.work(10)


def add_bricks(cell: Cell) -> None:
    first = cell.kind.width * cell.kind.sets
    added = cell.pool.new_bricks(cell.volume, range(first, first + cell.kind.width))
    cell.change_bricks("volume", "add-brick", cell.volume, *added, "force")


def remove_set(cell: Cell, leaving: list[str], busy_attempts: int = 1) -> None:
    """Remove a set. If files remain, follow the manual and move the files again.

    The workload pauses for the attempts after the first `busy_attempts`, because a database that is
    being written never moves.
    """
    command = ("volume", "remove-brick", cell.volume, *leaving)
    cell.workload.run()
    for attempts_left in reversed(range(COMMIT_ATTEMPTS)):
        busy = COMMIT_ATTEMPTS - attempts_left <= busy_attempts
        _move_files(cell, *command, busy=busy)
        try:
            cell.change_bricks(*command, "commit")
            break
        except Refused, NotDone:  # The commit's search for remaining files is not in a dry run.
            if not busy:
                cell.workload.separate_symlinks()
            cell.pool.gd2(*command, "stop")
            if not attempts_left:
                raise
    cell.workload.work(10)


def _move_files(cell: Cell, *command: str, busy: bool = True) -> None:
    """Run a rebalance to its end. It may skip files that the workload renames at that moment."""
    if not busy:
        cell.workload.pause()
    with cell.job(*command):
        until_moved(cell, *command, busy=busy)


def until_moving(cell: Cell) -> None:
    """Read the peers' files, because the status can lag until a short rebalance has ended."""

    def has_begun() -> bool:
        for host in cell.pool.hosts:
            careful_journals = host.path(disks.STATE).glob("moves/*/*")
            if any(careful_journals):
                return True
        name = f"log/*/{cell.volume}-rebalance.log"
        logs = [log.read_bytes() for host in cell.pool.hosts for log in host.directory.glob(name)]
        moving = [log for log in logs if b"attempting to move" in log]
        if moving and all(b"Rebalance is completed" in log for log in logs):
            raise NotDone("the rebalance ended before it could be interrupted")
        return bool(moving)

    wait_for("the rebalance has reached the first files", has_begun, SETTLE_S, every=0.02)


def until_moved(cell: Cell, *command: str, busy: bool = True) -> None:
    def completed() -> bool:
        if busy:
            cell.workload.run()  # Keep the full pace until the files move.
        return {node.findtext("statusStr") for node in _progress(cell, *command)} == {"completed"}

    wait_for("the files have been moved", completed, 2 * SETTLE_S, every=1.0)


def _progress(cell: Cell, *command: str) -> list[ET.Element]:
    nodes = list(ET.fromstring(cell.pool.gluster("--xml", *command, "status").stdout).iter("node"))
    if any(node.findtext("statusStr") == "failed" for node in nodes):
        raise NotDone(f"`{' '.join(command)}` has the status failed")
    return nodes


def replace_brick(cell: Cell) -> None:
    _replace(cell)
    cell.save_from_new_mount()
    cell.workload.work(25)
    cell.judge()


def exchange_brick(cell: Cell) -> None:
    _replace(cell)
    cell.workload.work(25)


def _replace(cell: Cell) -> None:
    old = cell.pool.bricks_of(cell.volume)[cell.victim]
    # On another peer, the brick gives the workload a new graph, whose first write can race self-heal.
    has_free_peer = cell.kind.sharded and cell.kind.width < len(cell.pool.hosts)
    place = cell.kind.width if has_free_peer else cell.victim
    (new,) = cell.pool.new_bricks(cell.volume, range(place, place + 1), "-new")
    cell.change_bricks("volume", "replace-brick", cell.volume, old, new, "commit", "force")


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
    cell.save_from_new_mount()
    cell.workload.work(25)
    cell.judge()
