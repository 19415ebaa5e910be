"""The operations, which are the rows of the table."""

import functools
from collections.abc import Callable
from dataclasses import dataclass

from bench.integrity import (
    checks,
    daemon_kills,
    disks,
    managers,
    outages,
    reshaping,
    second_site,
    snapshots,
)
from bench.integrity.cell import Cell
from bench.integrity.pool import PEERS, Pool
from bench.integrity.volume_types import ALL_TYPES, TYPES, VolumeType
from bench.rig.pool import GD2RAFT, GLUSTERD


@dataclass(frozen=True)
class Operation:
    name: str
    run: Callable[[Cell], None]
    needs_redundancy: bool = False
    """Without a second copy, the operation loses data by its nature, so it has no such cell."""
    has_outage: bool = False
    """Bricks go offline. In any other row, a failed call of the client fails the cell."""
    adds_bricks: bool = False
    """An empty brick or set arrives. The volume's top is crowded, and every type also has shards."""
    applications: tuple[str, ...] = ("sqlite", "git")
    least_sets: int = 1
    file_system: str = disks.XFS
    pool_sizes: tuple[int, ...] = (PEERS,)
    daemon: str = GD2RAFT
    prepare: Callable[[Pool], None] = lambda pool: None
    """It is called for each pool before any volume exists."""
    cells_per_pool: int = len(TYPES)

    @property
    def types(self) -> list[VolumeType]:
        kinds = ALL_TYPES if self.adds_bricks else TYPES
        return [kind for kind in kinds.values() if kind.redundant or not self.needs_redundancy]


def steady(cell: Cell) -> None:
    """Run the workload alone. A failure here is the fault of the judge or of GlusterFS."""
    cell.workload.work(75)
    cell.judge()


def _with_second_site(
    name: str, run: Callable[[Cell], None], has_outage: bool = False, cells_per_pool: int = 4
) -> Operation:
    return Operation(
        name,
        run,
        has_outage=has_outage,
        pool_sizes=(PEERS, 1),
        prepare=second_site.start_sshd,
        cells_per_pool=cells_per_pool,
    )


_outage = functools.partial(Operation, has_outage=True)

OPERATIONS = {
    operation.name: operation
    for operation in (
        Operation("steady", steady),
        Operation("snapshot", snapshots.snapshot, file_system=disks.BTRFS),
        Operation("clone", snapshots.clone, file_system=disks.BTRFS),
        Operation("restore-snapshot", snapshots.restore, file_system=disks.BTRFS),
        Operation("grow", reshaping.grow, adds_bricks=True),
        Operation("shrink", reshaping.shrink, least_sets=2),
        Operation(
            "replace-brick", reshaping.replace_brick, needs_redundancy=True, adds_bricks=True
        ),
        Operation("kill-daemons", daemon_kills.reshape, applications=(), cells_per_pool=4),
        _outage("reset-brick", reshaping.reset_brick, adds_bricks=True),
        _outage("maintenance", outages.maintenance),
        _outage("power-cut-one", outages.power_cut_one),
        _outage(
            "power-cut-series",
            outages.power_cut_series,
            needs_redundancy=True,
            applications=(),
            cells_per_pool=4,
        ),
        _outage("power-cut-all", outages.power_cut_all),
        _outage("power-cut-rebalance", outages.power_cut_in_rebalance, cells_per_pool=1),
        Operation(
            "postgres",
            outages.life_of_a_database,
            needs_redundancy=True,
            applications=("postgres",),
            cells_per_pool=4,
        ),
        _outage("restore-peer", outages.restore_peer, needs_redundancy=True),
        _outage("restore-peer-marks", outages.restore_peer_with_marks, needs_redundancy=True),
        _outage("restore-disk", outages.restore_disk, needs_redundancy=True),
        Operation("check", checks.check),
        Operation("repair", checks.repair, needs_redundancy=True),
        Operation("takeover", managers.takeover, daemon=GLUSTERD),
        _outage("multiplex", managers.multiplex, prepare=managers.enable_multiplexing),
        _with_second_site("georep", second_site.georep),
        _with_second_site("georep-reshape", second_site.reshape, cells_per_pool=2),
        _with_second_site("georep-outages", second_site.outages, has_outage=True),
        Operation(
            "georep-power-cut",
            second_site.power_cut,
            pool_sizes=(PEERS, PEERS),
            prepare=second_site.start_sshd,
            cells_per_pool=4,
        ),
    )
}
