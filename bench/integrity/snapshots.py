"""Operations that copy a volume at one instant, while a write is always in flight."""

from __future__ import annotations

from bench.integrity.cell import Cell

SNAPSHOTS = 3


def snapshot(cell: Cell) -> None:
    taken = dict(_take(cell, number) for number in range(SNAPSHOTS))
    cell.workload.pause()
    for name, recording in taken.items():
        cell.pool.gluster("snapshot", "activate", name)
        cell.judge_mount(f"snapshot {name}", f"/snaps/{name}/{cell.volume}", recording)
        cell.pool.gluster("snapshot", "deactivate", name)
    cell.judge()


def clone(cell: Cell) -> None:
    name, recording = _take(cell)
    copy = f"{cell.volume}-clone"
    cell.attempt("snapshot", "clone", copy, name)
    cell.pool.gluster("volume", "start", copy)
    cell.workload.work(10)
    cell.judge("the clone", copy, recording)
    cell.judge()


def restore(cell: Cell) -> None:
    name, recording = _take(cell)
    cell.workload.work(25)
    cell.workload.pause()
    cell.pool.clients.unmount(cell.mount)
    cell.pool.gluster("volume", "stop", cell.volume)
    cell.attempt("snapshot", "restore", name)
    cell.pool.gluster("volume", "start", cell.volume)
    cell.judge("the restored volume", recording=recording)


def _take(cell: Cell, number: int = 0) -> tuple[str, int]:
    """Return the name of a new snapshot, and the recording of the states that it may hold."""
    name = f"{cell.volume}-{number}"
    # One volume at a time is written flat out, so that the cells do not slow each other down.
    with cell.pool.one_at_a_time:
        cell.workload.run(flat_out=True)
        cell.workload.start_recording()
        try:
            cell.attempt("snapshot", "create", name, cell.volume, "no-timestamp")
        finally:
            recording = cell.workload.stop_recording()
            cell.workload.pause()
    return name, recording
