"""Operations that change which processes manage and serve the bricks."""

from bench.integrity.cell import Cell
from bench.integrity.pool import Pool
from bench.rig import machine
from bench.rig.pool import GD2RAFT
from bench.rig.waiting import NotDone


def takeover(cell: Cell) -> None:
    """Replace glusterd with gd2raft on every peer, and then undo that."""
    cell.run_with_the_others()
    cell.together(cell.pool.take_over)
    assert cell.pool.daemon == GD2RAFT
    cell.workload.work(25)
    cell.judge("the volume after the takeover")
    cell.run_with_the_others()
    cell.together(cell.pool.go_back)
    cell.workload.work(25)
    cell.judge("the volume after the undo")


def enable_multiplexing(pool: Pool) -> None:
    pool.gluster("volume", "set", "all", "cluster.brick-multiplex", "on")


def multiplex(cell: Cell) -> None:
    """Detach a brick from a shared process and attach it again. Then let those processes crash."""
    brick = cell.pool.bricks_of(cell.volume)[cell.victim]
    cell.workload.run()
    cell.attempt("volume", "reset-brick", cell.volume, brick, "start")
    if cell.kind.redundant:
        cell.workload.work(10)
    cell.pool.gd2("volume", "reset-brick", cell.volume, brick, brick, "commit", "force")
    cell.judge("the volume after a brick was attached again")
    cell.run_with_the_others()
    cell.together(lambda: _kill_bricks(cell.pool, cell.victim))
    cell.workload.work(25)
    cell.judge("the volume after the crash")


def _kill_bricks(pool: Pool, at: int) -> None:
    host = pool.hosts[at]
    pids = [pid for pid, argv in host.processes().items() if "--brick-mux" in argv]
    if not pids:
        raise NotDone(f"no brick process on {host.name} is multiplexed")
    machine.kill(host, pids)
