"""Geo-replication to a second pool: a change of roles, and what can disturb a session."""

import json
import shutil
from dataclasses import replace

from bench.integrity import bricks, disks, model, reshaping
from bench.integrity.cell import SETTLE_S, Cell, Refused, WrongBytes
from bench.integrity.outages import CHANGES
from bench.integrity.pool import PEERS, Pool
from bench.integrity.tree import Tree
from bench.integrity.volume_types import VolumeType
from bench.rig import machine
from bench.rig.waiting import NotDone, wait_for

FILLER = f"{disks.BRICKS}/filler"
ROOM_BYTES = 256 << 10
"""What a full secondary has left, so that files are created and then cannot be written whole."""


def start_sshd(pool: Pool) -> None:
    """Allow the workers of a whole row to log in at once, as the manual advises."""
    for host in pool.hosts:
        machine.start_sshd(host, options=["-oMaxStartups=100"])


def georep(cell: Cell) -> None:
    """Judge each site whenever gd2raft says that it has all the changes of the other."""
    second = cell.pools[1]
    connect(cell)
    cell.workload.work(CHANGES)  # These change files that have already arrived.
    _catch_up(cell)
    cell.judge("the secondary at a checkpoint", pool=second)
    cell.workload.work(10)
    cell.attempt("georep", "failover", cell.volume)
    cell.judge("the second site after the failover", pool=second)
    cell.remount(pool=second)
    cell.workload.work(CHANGES)
    cell.attempt("georep", "failback", cell.volume)
    cell.judge("the first site after the failback")


def reshape(cell: Cell) -> None:
    """Add a set to the primary, move files to it, and remove the second set."""
    connect(cell)
    reshaping.add_set(cell)
    if not _judge_after_moves(cell, "the primary has grown"):
        return
    leaving = cell.pool.bricks_of(cell.volume)[cell.kind.width : 2 * cell.kind.width]
    try:
        reshaping.remove_set(cell, leaving, busy_attempts=1)
    except Refused:
        _judge_after_moves(cell, "the primary could not shrink")
        raise
    _judge_after_moves(cell, "the primary has shrunk")


def _judge_after_moves(cell: Cell, when: str) -> bool:
    """Judge the secondary. Return False if the rebalance has damaged a name on the primary itself.

    No copy can equal a name that stands for two files or cannot be looked up. That damage must be
    within the limit of a rebalance, and both sites must still match the model in all other files.
    """
    _catch_up(cell)
    doubled = bricks.doubled_names(cell.kind, cell.pool.read_bricks(cell.volume))
    damage = [fault for fault in _faults(cell, 0) if "cannot be read" in fault]
    if not (damage := damage + [f"{path!r} stands for two files" for path in doubled]):
        judge_secondary(cell, when)
        return True
    cell.require_none(f"the primary after {when}", damage)
    cell.judge_mount(f"the primary after {when}")
    cell.judge(f"the secondary after {when}", pool=cell.pools[1])
    return False


def outages(cell: Cell) -> None:
    """Reboot the peer whose bricks are sending, then all peers, and then fill the secondary."""
    connect(cell)
    for peers, what in (([0], "a peer has healed"), (range(PEERS), "the primary has rebooted")):
        cell.run_with_the_others()
        cell.workload.pause()
        cell.together(lambda peers=peers: cell.pool.shut_down(peers))  # type: ignore[misc]
        if cell.kind.redundant and len(peers) == 1:
            cell.workload.work(CHANGES)
        cell.together(lambda peers=peers: cell.pool.boot(peers))  # type: ignore[misc]
        cell.workload.work(10)
        judge_secondary(cell, what)
    _fill_secondary(cell)
    judge_secondary(cell, "it was full")


def power_cut(cell: Cell) -> None:
    """Cut the power of the whole secondary as soon as the lag is 0. No limit excuses a loss."""
    connect(cell)
    _cut_secondary(cell, "the first copy")
    cell.attempt("georep", "resume", cell.volume)
    _catch_up(cell)
    cell.run_with_the_others()
    cell.workload.work(CHANGES)
    _catch_up(cell)
    _cut_secondary(cell, "further changes")


def _cut_secondary(cell: Cell, after: str) -> None:
    """Judge the secondary with the session paused, because a new worker resends recent files."""
    second = cell.pools[1]
    peers = range(len(second.hosts))
    cell.together(lambda: second.cut_power(peers))
    cell.attempt("georep", "pause", cell.volume)
    cell.together(lambda: second.boot(peers))
    cell.together(lambda: start_sshd(second))
    cell.judge(f"the secondary that lost power after {after}", pool=second)


def _fill_secondary(cell: Cell) -> None:
    """Make changes while the secondary's disk is full, until health says so. Then make room."""
    second = cell.pools[1]

    def fill() -> None:
        free = shutil.disk_usage(second.hosts[0].path(disks.BRICKS)).free
        second.run("fallocate", "--length", str(free - ROOM_BYTES), FILLER)

    def is_reported() -> bool:
        return any("No space left" in found.what for found in cell.pool.problems(cell.volume))

    cell.together(fill)
    cell.workload.add_file(8 * ROOM_BYTES)
    cell.workload.work(CHANGES)
    try:
        wait_for("health reports the full secondary", is_reported, SETTLE_S, every=1.0)
    finally:
        cell.together(lambda: second.run("rm", FILLER))


def connect(cell: Cell) -> None:
    """Create a session while the workload runs, and wait for its first copy."""
    second = cell.pools[1]
    second.create(cell.kind, cell.kind.sets)
    # gd2raft keeps the single thread only on secondaries and on volumes without redundancy.
    for pool in cell.pools if cell.kind.width == 1 else (second,):
        pool.stop_spinning(cell.volume)
    cell.workload.run()
    invitation = cell.attempt("--json", "georep", "invite", cell.volume, pool=second)
    cell.attempt("georep", "create", cell.volume, json.loads(invitation)["token"])
    cell.workload.work(CHANGES)
    _catch_up(cell)


def judge_secondary(cell: Cell, when: str) -> None:
    """Compare the secondary with the model and with the primary."""
    _catch_up(cell)
    cell.settle()
    copy = cell.judge(f"the secondary after {when}", pool=cell.pools[1])
    original = cell.judge_mount(f"the primary after {when}")
    if site_differences(original, copy, [], []):
        left = cell.workload.interrupted_paths() & original.keys() - copy.keys()
        of_primary = _faults(cell, 0) + [f"{path!r} remains from a failed call" for path in left]
        cell.require_none(f"the primary after {when}", of_primary)
        if faults := site_differences(original, copy, of_primary, _faults(cell, 1)):
            raise WrongBytes(f"the secondary after {when}, compared with the primary", faults)


def site_differences(
    original: Tree, copy: Tree, of_primary: list[str], of_secondary: list[str]
) -> list[str]:
    """Compare two sites, given the differences between each one and the model.

    A limit never excuses the secondary here. However, it need not copy damage of the primary.
    """

    def counts(path: str) -> bool:
        name = repr(path)
        return any(name in f for f in of_secondary) or not any(name in f for f in of_primary)

    # The model has judged the times that were set. No other time is promised.
    wanted = {path: e._replace(mtime_s=None) for path, e in original.items() if counts(path)}
    return model.differences({path: e for path, e in copy.items() if counts(path)}, [wanted])


def _faults(cell: Cell, site: int) -> list[str]:
    """Return all differences between a fresh mount and the model, including those of limits."""
    mount = cell.pools[site].fresh_mount(cell.volume)
    try:
        return cell.workload.inspect(mount)[1]
    finally:
        cell.pool.clients.unmount(mount)


def _catch_up(cell: Cell) -> None:
    cell.workload.pause()
    reach_checkpoint(cell.pool, replace(cell.kind, name=cell.volume))


def reach_checkpoint(pool: Pool, kind: VolumeType) -> None:
    workers: list[dict[str, str]] = []

    def reached() -> bool:
        session = pool.rest("GET", f"/v1/geo-replication/{kind.name}/-") or {"workers": []}
        workers[:] = session["workers"]
        active = [worker for worker in workers if worker["worker_status"] == "Active"]
        done = [worker for worker in active if worker["checkpoint_completed"] == "Yes"]
        return len(done) == len(active) >= max(1, len(workers) // kind.width)

    pool.gd2("georep", "config", kind.name, "checkpoint=now")
    try:
        wait_for("the session reaches a checkpoint", reached, SETTLE_S, every=1.0)
    except NotDone as error:
        raise NotDone(f"{error}: {json.dumps(workers)}") from error
