"""GlusterFS's rebalance process: its command line, its commands, and what it counts.

It must not know when one runs, or what becomes of its results (rebalance.py).
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from gd2raft.core import model
from gd2raft.core.volumes.jobs import Job, Progress, Status
from gd2raft.gluster import rebalance_log
from gd2raft.process import ServiceSpec, procfs
from gd2raft.sunrpc.brickop import BrickOp, BrickOpClient, BrickOpFailed

ASK_S = 3.0
STATUSES = {
    1: Status.RUNNING, 2: Status.STOPPED, 3: Status.COMPLETED, 4: Status.FAILED,
    5: Status.RUNNING, 6: Status.STOPPED, 7: Status.COMPLETED, 8: Status.FAILED,
}  # fmt: skip
"""From 5 on: of a fix-layout."""


class Run(msgspec.Struct):
    """The process of a volume that runs, or ran last. `commit_hash`: of its command line, by which
    an event tells whose end it is; `log_bytes`: how long its log was when it was seen first;
    `judged`: it is known to list directories where all of them are."""

    pid: int
    commit_hash: str
    log: str
    log_bytes: int
    judged: bool = False


def spec_of(job: Job, peer_id: str, commit_hash: int, host: str, port: int) -> ServiceSpec:
    # With lookup-optimize a process marks each directory as settled when it has found what to
    # move there, before it is moved. And one that comes upon a directory of which another has
    # marked its own half writes a layout of its own, by what it finds there (not that of the
    # other, which has moved its files): then clients miss files for good. glusterd leaves it
    # on.
    options = (
        "use-readdirp=no",
        "lookup-unhashed=yes",
        "assert-no-child-down=yes",
        "readdir-optimize=on",
        "lookup-optimize=off",
    )
    own = (
        f"rebalance-cmd={job.how.value}",
        f"node-uuid={peer_id}",
        f"commit-hash={commit_hash}",
    )
    return ServiceSpec(
        name=key_of(job.volume),
        process_name="rebalance",
        host=host,
        port_of_daemon=port,
        log_file=f"{job.volume}-rebalance.log",
        # Its log tells where it looks for directories, whatever clients are to log.
        xlator_options=(
            *(f"*dht.{option}" for option in (*options, *own)),
            f"{job.volume}.log-level=INFO",
        ),
        once=True,
    )


async def command(socket: str, volume: str, what: str) -> Mapping[str, str]:
    """The counters that the process answers with. Raises BrickOpFailed."""
    client = BrickOpClient(socket, timeout_s=ASK_S)
    reply = await client.call(BrickOp.XLATOR_DEFRAG, f"{volume}-dht", {"rebalance-command": what})
    if reply.op_ret:
        raise BrickOpFailed(socket, BrickOp.XLATOR_DEFRAG, reply.error or f"error {reply.op_errno}")
    return reply.output


def key_of(volume: str) -> str:
    return f"rebalance/{volume}"


def sets_of(volume: model.Volume) -> list[list[int]]:
    """What distribute spreads files over, in its order: each by the indexes of its bricks."""
    sets: list[list[int]] = []
    for subvol in volume.subvols:
        indexes = [brick.index for brick in subvol.bricks]
        spread = subvol.type is model.SubvolumeType.DISTRIBUTE
        sets += [[index] for index in indexes] if spread else [indexes]
    return sets


def volume_of(key: str) -> str:
    """The volume of a rebalance process's key; "" for any other process.

    >>> volume_of("rebalance/v1"), volume_of("/bricks/b1")
    ('v1', '')
    """
    kind, _, volume = key.partition("/")
    return volume if kind == "rebalance" else ""


def lists_well(run: Run, volume: model.Volume) -> bool | None:
    """Whether the process lists directories where all of them are (rebalance_log).

    None: its log doesn't say.
    """
    return rebalance_log.lists_the_first_set(
        rebalance_log.part_of(run.log, run.log_bytes), run.pid, sets_of(volume)
    )


def words_of(pid: int) -> tuple[str, ...]:
    line = procfs.command_line_of(pid)
    return line.words if line is not None else ()


def commit_hash_of(pid: int) -> str:
    found = (w.partition("commit-hash=")[2] for w in words_of(pid) if "dht.commit-hash=" in w)
    return next(found, "")


def progress_of(counters: Mapping[str, str]) -> Progress | None:
    """What glusterfs counts, as Progress; None when it makes no sense.

    >>> progress_of({"status": "3", "files": "2", "size": "10", "lookups": "5", "failures": "0", "skipped": "0", "run-time": "1.5"}).files
    2
    """
    try:
        status = STATUSES[int(counters.get("status", ""))]
        files, size, lookups, failures, skipped, run_time, time_left = (
            max(0, int(float(counters.get(key) or 0)))
            for key in ("files", "size", "lookups", "failures", "skipped", "run-time", "time-left")
        )
    except (ValueError, KeyError, OverflowError):
        return None
    return Progress(
        status=status,
        files=files,
        size=size,
        lookups=lookups,
        failures=failures,
        skipped=skipped,
        run_time_s=run_time,
        time_left_s=time_left,
    )
