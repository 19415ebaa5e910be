"""Grows a volume, shrinks it and replaces a brick while the daemons are killed again and again.

Bricks keep running, so no call of a client may fail. The commands go through REST, because only an
Idempotency-Key makes it safe to repeat a command whose daemon has died.
"""

import contextlib
import functools
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Self

from bench.common.killer import Killer
from bench.common.orders import Answered, Orders
from bench.integrity import disks
from bench.integrity.cell import SETTLE_S, Cell, Refused
from bench.integrity.pool import Pool
from bench.integrity.reshaping import COMMIT_ATTEMPTS
from bench.rig.daemon import PROGRAMS
from bench.rig.namespaces import Host
from bench.rig.ours import Peer
from bench.rig.pool import GD2RAFT
from bench.rig.waiting import NotDone, wait_for

KILL_EVERY_S = 15.0
"""A rebalance starts again after a daemon dies, so it needs some time between two kills."""
FILES_LEFT = "still holds files|failed to move"
_log = functools.partial(print, file=sys.stderr, flush=True)


class _Daemon(Peer):
    """A daemon with the default paths, like all those of this benchmark."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self.state = Path(disks.STATE)

    def start(self) -> Self:
        self.launch([PROGRAMS / GD2RAFT])
        return self


@functools.cache
def _killer_of(pool: Pool) -> Killer:
    """Restart the daemons, because a killer must be their parent. All cells share it."""
    daemons = [_Daemon(host) for host in pool.hosts]
    for at, daemon in enumerate(daemons):
        pool.kill_daemon(at)
        daemon.start()
        pool.until_answers(at)
    pool.until_connected()
    return Killer(daemons, str(pool.rig.directory), KILL_EVERY_S, _log)


def reshape(cell: Cell) -> None:
    kind, pool = cell.kind, cell.pool
    first = kind.width * kind.sets
    added = pool.new_bricks(cell.volume, range(first, first + kind.width))
    old = pool.bricks_of(cell.volume)[cell.victim]
    (new,) = pool.new_bricks(cell.volume, range(cell.victim, cell.victim + 1), "-new")
    volume = f"/v1/volumes/{cell.volume}"
    with _kills(cell) as orders:
        cell.workload.run()
        orders.give(f"{volume}/expand", {"bricks": added, "force": True})
        _move_files(cell, orders, f"{volume}/rebalance")
        _remove_bricks(cell, orders, f"{volume}/remove-brick", added)
        if kind.redundant:
            peer = next(p["id"] for p in orders.read("/v1/peers") if old.startswith(p["name"]))
            places = {"src-brickpath": pool.locate(old)[1], "dst-brickpath": pool.locate(new)[1]}
            peers = {"src-peerid": peer, "dst-peerid": peer}
            orders.give(f"{volume}/replacebrick", {**places, **peers, "force": True})
        cell.workload.work(25)
        cell.workload.pause()
    cell.close_files()
    cell.judge()


@contextlib.contextmanager
def _kills(cell: Cell) -> Iterator[Orders]:
    cell.together(lambda: _killer_of(cell.pool).start())
    killer = _killer_of(cell.pool)
    try:
        with contextlib.closing(Orders(killer.peers, cell.volume, _log)) as orders:
            yield orders
    finally:
        cell.together(killer.end)
    if killer.violations or not killer.kills:
        raise NotDone("; ".join(killer.violations) or "no daemon was killed")


def _move_files(cell: Cell, orders: Orders, job: str, body: object = None) -> None:
    """Start a job once. It must complete by itself, whichever daemons die."""

    def has_ended() -> bool:
        return orders.read(job)["status"] in ("completed", "failed", "stopped")

    with cell.moving_files():
        orders.give(f"{job}/start", body)
        wait_for(f"{job} ends", has_ended, 2 * SETTLE_S, every=1.0)
    if (found := orders.read(job))["status"] != "completed":
        raise NotDone(f"{job} has not completed: {found}")


def _remove_bricks(cell: Cell, orders: Orders, job: str, leaving: list[str]) -> None:
    """If files remain, follow the manual and move them again, now without the workload."""
    for attempt in range(COMMIT_ATTEMPTS):
        _move_files(cell, orders, job, {"bricks": leaving})
        try:
            orders.give(f"{job}/commit", {"bricks": leaving}, final=FILES_LEFT)
        except Answered as error:
            refusal = str(error)
            cell.workload.pause()
            if attempt:  # Even without the workload, a file has not moved.
                cell.workload.separate_symlinks()
            orders.give(f"{job}/stop")
        else:
            cell.workload.run()
            return
    raise Refused(refusal)
