"""Geo-replication to a second pool, with a planned failover and a failback."""

from __future__ import annotations

import json

from bench.georep import machine
from bench.integrity.cell import SETTLE_S, Cell
from bench.integrity.pool import Pool
from bench.rig.sides import wait_for


def start_sshd(pool: Pool) -> None:
    for host in pool.hosts:
        machine.start_sshd(host)


def georep(cell: Cell) -> None:
    """Judge each site whenever gd2raft says that it has all the changes of the other."""
    first, second = cell.pools
    second.create(cell.kind, cell.kind.sets)
    cell.workload.run()
    invitation = cell.attempt("--json", "georep", "invite", cell.volume, pool=second)
    cell.attempt("georep", "create", cell.volume, json.loads(invitation)["token"])
    cell.workload.work(25)
    _catch_up(cell, first)
    cell.workload.work(25)  # These change files that have already arrived.
    _catch_up(cell, first)
    cell.judge("the secondary at a checkpoint", pool=second)
    cell.workload.work(10)
    cell.attempt("georep", "failover", cell.volume)
    cell.judge("the second site after the failover", pool=second)
    cell.remount(pool=second)
    cell.workload.work(25)
    cell.attempt("georep", "failback", cell.volume)
    cell.judge("the first site after the failback")


def _catch_up(cell: Cell, primary: Pool) -> None:
    def reached() -> bool:
        session = primary.rest("GET", f"/v1/geo-replication/{cell.volume}/-") or {"workers": []}
        active = [worker for worker in session["workers"] if worker["worker_status"] == "Active"]
        done = [worker for worker in active if worker["checkpoint_completed"] == "Yes"]
        return len(done) == len(active) >= cell.kind.sets

    cell.workload.pause()
    primary.gd2("georep", "config", cell.volume, "checkpoint=now")
    wait_for("the session reaches a checkpoint", reached, SETTLE_S, every=0.5)
