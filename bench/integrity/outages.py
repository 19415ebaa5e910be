"""Operations in which peers go offline, lose power or come back from the past."""

import contextlib
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from bench.integrity import disks, limits, reshaping
from bench.integrity.cell import Cell
from bench.integrity.disks import Disk
from bench.integrity.pool import PEERS, POLL_S

STALE = "BRICK_STALE"
BACKUP_AGE_S = 3.0
"""The manual says that a backup from the last two seconds can go unnoticed."""
CHANGES = 25
"""More than the workload has kinds of changes, so that each phase has all of them."""
FILES_TO_MOVE = 200
"""With fewer files, a fast machine finishes a rebalance before its power can be cut."""
UNSYNCED_S = 3.0
"""A client has cleared its marks by then, and the kernel has not begun to write the data back."""
HEAL_S = 25.0
"""A slower heal is cut off, because the kernel writes its first files back after 30 seconds."""
SERIES = 5


def maintenance(cell: Cell) -> None:
    _enter_maintenance(cell, cell.victim)
    _work_while_down(cell)
    _exit_maintenance(cell, cell.victim)
    cell.workload.work(10)
    cell.judge()


def power_cut_one(cell: Cell) -> None:
    """Cut a peer's power, and cut it again as soon as its bricks have been healed."""
    _write_back(cell, [cell.victim])
    outage_with_reader(cell, CHANGES, waits_for_timeout=True)
    outage_with_reader(cell, changes=3)
    _judge_unattended(cell)


def power_cut_series(cell: Cell) -> None:
    """Make such a pair of power cuts several times, on two peers in turn."""
    for _ in range(SERIES):
        _write_back(cell, [cell.victim])
        outage_with_reader(cell, changes=3)
        outage_with_reader(cell, changes=3)
        cell.judge()
        cell.victim, cell.partner = cell.partner, cell.victim


def power_cut_all(cell: Cell) -> None:
    _write_back(cell, range(PEERS))
    _cut_power(cell, range(PEERS))
    cell.workload.sync_late()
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
    with cell.job(*command):
        reshaping.until_moving(cell)
        cell.pool.cut_power([cell.victim])
        _work_while_down(cell)
        cell.pool.boot([cell.victim])
        reshaping.until_moved(cell, *command)
    cell.limits.append(limits.CUT_OFF_MOVE)
    _judge_unattended(cell)


def life_of_a_database(cell: Cell) -> None:
    """Replace a brick, grow the volume, and then cut the power of one peer."""
    if cell.kind.data_bricks:
        cell.remount("--use-readdirp=no")  # As `gd2 volume mount-line` says.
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


def outage_with_reader(cell: Cell, changes: int, *, waits_for_timeout: bool = False) -> None:
    """Cut the victim's power, sync and change files without it, and read them as it returns."""
    reader = cell.pool.fresh_mount(cell.volume)
    _cut_power(cell, [cell.victim])
    if not waits_for_timeout:
        cell.together(lambda: cell.pool.reset_connections(cell.victim))
    cell.workload.sync_late()
    if cell.kind.redundant:
        cell.workload.write_for_heal()
        cell.workload.work(changes)
    with _reading(cell, reader):
        cell.together(lambda: cell.pool.boot([cell.victim]))
        cell.workload.pause()
        for mount in (reader, cell.mount):
            cell.pool.clients.until_connected(mount)
        _wait_for_heal(cell)
    cell.pool.clients.unmount(reader)


@contextlib.contextmanager
def _reading(cell: Cell, mount: str) -> Iterator[None]:
    """Compare the late files with the model throughout the block, and once more at its end."""
    ended = threading.Event()

    def read() -> list[str]:
        faults = []
        while not ended.wait(POLL_S):
            faults += cell.workload.read_late(mount)
        return sorted({*faults, *cell.workload.read_late(mount)})

    with ThreadPoolExecutor(1) as thread:
        result = thread.submit(read)
        try:
            yield
        finally:
            ended.set()
    cell.require_none("a client that read while the peer returned", result.result())


def _wait_for_heal(cell: Cell) -> None:
    """Read the heal indices directly, because health also waits for the automatic check."""
    places = map(cell.pool.locate, cell.pool.bricks_of(cell.volume))
    indices = [cell.pool.hosts[at].path(f"{path}/.glusterfs/indices") for at, path in places]
    deadline = time.monotonic() + HEAL_S
    while time.monotonic() < deadline and any(any(i.glob("xattrop/[!x]*")) for i in indices):
        time.sleep(POLL_S / 2)


def _write_back(cell: Cell, peers: Sequence[int]) -> None:
    cell.workload.pause()
    cell.workload.add_late_files()
    cell.together(lambda: cell.pool.write_back(peers, disks.BRICKS))


def _cut_power(cell: Cell, peers: Sequence[int]) -> None:
    """Cut the power after unsynced writes, and after other changes have committed the disk's log."""
    cell.together(lambda: None)
    cell.workload.write_unsynced()
    time.sleep(UNSYNCED_S)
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
