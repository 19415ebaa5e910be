"""Reports this peer's state disk to `gd2 health` while its flushes are slow or one does not finish."""

from gd2raft.core import model
from gd2raft.core.monitoring.pool.codes import STATE_DISK_SLOW
from gd2raft.rpc import methods
from gd2raft.store.raft.pace import Pace

WAITING_S = 3.0
"""A write that is still running after this time is reported, unless the disk is always that slow."""


def notices(pace: Pace | None, peer_id: str, view: model.View) -> list[methods.Notice]:
    if pace is None:
        return []
    if pace.waiting_s > max(WAITING_S, 2 * pace.slow_flush_s):
        problem = f"hangs: a write has been waiting for {pace.waiting_s:.0f} s"
    elif pace.slow_flush_s:
        problem = f"is slow: a flush takes {pace.slow_flush_s:.1f} s"
    else:
        return []
    what = f"the state disk of peer {view.host(peer_id)} {problem}"
    return [methods.Notice(STATE_DISK_SLOW.name, peer_id, what)]
