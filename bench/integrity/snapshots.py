"""Operations that copy a volume at one instant, while a write is always in flight."""

from bench.integrity import limits
from bench.integrity.cell import Cell
from bench.integrity.volume_types import VolumeType

SNAPSHOTS, DISPERSED_SNAPSHOTS = 2, 4
"""Only some snapshots catch a write between two fragments, so dispersed volumes get more."""


def snapshot(cell: Cell) -> None:
    count = DISPERSED_SNAPSHOTS if cell.kind.data_bricks else SNAPSHOTS
    taken = dict(_take(cell, number) for number in range(count))
    cell.workload.pause()
    for name, recording in taken.items():
        cell.pool.gluster("snapshot", "activate", name)
        for options in _ways_to_read(cell.kind):
            path = f"/snaps/{name}/{cell.volume}"
            cell.judge_mount(
                " ".join(["snapshot", name, *options]), path, recording, options=options
            )
        cell.pool.gluster("snapshot", "deactivate", name)
    cell.judge()


def clone(cell: Cell) -> None:
    name, recording = _take(cell)
    copy = f"{cell.volume}-clone"
    cell.attempt("snapshot", "clone", copy, name)
    cell.pool.gluster("volume", "start", copy)
    cell.workload.work(10)
    cell.limits.append(limits.IN_FLIGHT)
    cell.judge("the clone", copy, recording)
    cell.limits.remove(limits.IN_FLIGHT)
    cell.judge()


def restore(cell: Cell) -> None:
    name, recording = _take(cell)
    cell.workload.work(25)
    cell.workload.pause()
    cell.pool.clients.unmount(cell.mount)
    cell.pool.gluster("volume", "stop", cell.volume)
    cell.attempt("snapshot", "restore", name)
    cell.pool.gluster("volume", "start", cell.volume)
    cell.limits.append(limits.IN_FLIGHT)
    cell.judge("the restored volume", recording=recording)


def _ways_to_read(kind: VolumeType) -> list[list[str]]:
    """Return options for enough mounts to read every fragment of a dispersed volume."""
    if not kind.data_bricks:
        return [[]]
    bricks = [str(number) for number in range(kind.width)]
    masks = (bricks[: kind.data_bricks], bricks[-kind.data_bricks :])
    return [[f"--xlator-option=*-disperse-*.ec-read-mask={':'.join(mask)}"] for mask in masks]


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
