"""The command line, commands and counters of GlusterFS's rebalance process.

This module must not depend on when the process runs or on what happens to its results
(process_runs.py).
"""

from collections.abc import Mapping

import msgspec

from gd2raft.core import model
from gd2raft.core.volumes.jobs import Job, Progress, Status
from gd2raft.gluster.rebalance import process_log
from gd2raft.process import ServiceSpec, procfs
from gd2raft.sunrpc.brickop import BrickOp, BrickOpClient, BrickOpFailed

ASK_S = 3.0
STATUSES = {
    1: Status.RUNNING, 2: Status.STOPPED, 3: Status.COMPLETED, 4: Status.FAILED,
    5: Status.RUNNING, 6: Status.STOPPED, 7: Status.COMPLETED, 8: Status.FAILED,
}  # fmt: skip
"""GlusterFS's status numbers. Those from 5 upwards belong to fix-layout."""


class Run(msgspec.Struct):
    """The current or most recent rebalance process of a volume.

    `commit_hash` comes from its command line and shows which job an event belongs to. `log_bytes`
    is the size of its log when it was first seen. `judged` is true once it is known to list
    directories on a complete subvolume.
    """

    pid: int
    commit_hash: str
    log: str
    log_bytes: int
    judged: bool = False
    killed: bool = False


def replica_with_more_data(volume: model.Volume, exhausted: set[int]) -> int | None:
    """Return the position of the replica that keeps a process seeking. See stall.py."""
    sets = (s.bricks for s in volume.subvols if any(b.index in exhausted for b in s.bricks))
    return next(
        (at for each in sets for at, b in enumerate(each) if b.index not in exhausted), None
    )


def reading_options(volume: model.Volume, replica: int | None) -> tuple[str, ...]:
    """Return the options that make a process prefer one replica of each set."""
    if replica is None or volume.kind != "replicate":
        return ()
    options = ("choose-local=off", f"read-subvolume-index={replica}")
    return tuple(f"{volume.name}-replicate-*.{option}" for option in options)


def spec_of(
    job: Job, peer_id: str, commit_hash: int, host: str, port: int, reading: tuple[str, ...]
) -> ServiceSpec:
    # With lookup-optimize, a process marks each directory as settled once it has found the files to
    # move, but before it has moved them. A process that finds a directory half marked by another
    # one then writes its own layout, which differs from the one that the other used to move its
    # files. Clients then permanently miss those files. glusterd leaves the option on.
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
        # Log at INFO whatever the client log level is, because the log shows where directories are
        # listed.
        xlator_options=(
            *(f"*dht.{option}" for option in (*options, *own)),
            f"{job.volume}.log-level=INFO",
            *reading,
        ),
        once=True,
    )


async def command(socket: str, volume: str, what: str) -> Mapping[str, str]:
    """Send a command to the process and return its counters. Raises BrickOpFailed."""
    client = BrickOpClient(socket, timeout_s=ASK_S)
    reply = await client.call(BrickOp.XLATOR_DEFRAG, f"{volume}-dht", {"rebalance-command": what})
    if reply.op_ret:
        raise BrickOpFailed(
            socket,
            BrickOp.XLATOR_DEFRAG,
            reply.error
            or (
                f"the rebalance process returned error number {reply.op_errno}; see the volume's "
                "rebalance log"
            ),
        )
    return reply.output


def key_of(volume: str) -> str:
    return f"rebalance/{volume}"


def sets_of(volume: model.Volume) -> list[list[int]]:
    """Return the brick indexes of each DHT subvolume, in DHT's order."""
    sets: list[list[int]] = []
    for subvol in volume.subvols:
        indexes = [brick.index for brick in subvol.bricks]
        spread = subvol.type is model.SubvolumeType.DISTRIBUTE
        sets += [[index] for index in indexes] if spread else [indexes]
    return sets


def volume_of(key: str) -> str:
    """Return the volume for the key of a rebalance process, or "" for any other process.

    >>> volume_of("rebalance/v1"), volume_of("/bricks/b1")
    ('v1', '')
    """
    kind, _, volume = key.partition("/")
    return volume if kind == "rebalance" else ""


def lists_well(run: Run, volume: model.Volume) -> bool | None:
    """Return whether the process lists directories on a complete subvolume (rebalance_log).

    Return None if its log does not say.
    """
    return process_log.lists_the_first_set(
        process_log.part_of(run.log, run.log_bytes), run.pid, sets_of(volume)
    )


def words_of(pid: int) -> tuple[str, ...]:
    line = procfs.command_line_of(pid)
    return line.words if line is not None else ()


def commit_hash_of(pid: int) -> str:
    found = (w.partition("commit-hash=")[2] for w in words_of(pid) if "dht.commit-hash=" in w)
    return next(found, "")


def progress_of(counters: Mapping[str, str]) -> Progress | None:
    """Convert GlusterFS's counters to a Progress, or return None if they are invalid.

    >>> progress_of({"status": "3", "files": "2", "size": "10", "lookups": "5", "failures": "0", "skipped": "0", "run-time": "1.5"}).files
    2
    """
    try:
        status = STATUSES[int(counters.get("status", ""))]
        files, size, lookups, failures, skipped, run_time, time_left = (
            max(0, int(float(counters.get(key) or 0)))
            for key in ("files", "size", "lookups", "failures", "skipped", "run-time", "time-left")
        )
    except ValueError, KeyError, OverflowError:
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
