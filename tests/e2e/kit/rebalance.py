"""Waits for jobs that move files between bricks, and checks where the files are."""

import re
from pathlib import Path
from typing import Any

from searches import LONG

from bench.rig.waiting import until

from .peer import Peer
from .pool import Pool

FILES = 100 if LONG else 40
REPLICATED_FILES = 60 if LONG else 20
"""Moving or healing a replicated file costs bricks many times what a single copy does."""
JOB_S = 120.0
GLUSTERFS_MOVES = {"user.careful-migration": "off"}
HALF_MADE = re.compile(
    r"gf_defrag_fix_layout\] .*lookup failed for:/\S+ \[No data available\]"
    r"|gf_defrag_migrate_single_file\] .*migrate-data failed for /live\S+ \[No such file or directory\]"
)
NOT_DATA = {".glusterfs", ".trashcan"}


def data_files(directory: Path) -> list[str]:
    """List the files on a brick, without DHT's link files."""
    found = []
    for path in directory.rglob("*"):
        inside = path.relative_to(directory)
        if (
            inside.parts[0] not in NOT_DATA
            and path.is_file()
            and path.lstat().st_mode & 0o7777 != 0o1000
        ):
            found.append(str(inside))
    return found


def job_of(peer: Peer, volume: str, what: str = "rebalance") -> dict[str, Any]:
    found: dict[str, Any] = peer.get(f"/v1/volumes/{volume}/{what}")
    return found


def over(
    peer: Peer, volume: str, what: str = "rebalance", *, writer_on: Pool | None = None
) -> dict[str, Any]:
    """Wait until the volume's job has completed without failures.

    While a client creates entries on `writer_on`, GlusterFS counts a half-created entry as a
    failure: a directory between its mkdir and its gfid, or a file that its other brick does not
    show yet (4 of several hundred runs). Only these failures, which the rebalance log identifies,
    are tolerated. All callers check afterwards that no file is lost.
    """
    found = until(
        lambda: (j := job_of(peer, volume, what))["status"] != "in progress" and j,
        f"the {what} of {volume} ends",
        JOB_S,
        every=0.5,  # Each poll queries all peers and their processes.
    )
    errors = [
        line
        for one in (writer_on.peers if writer_on else [peer])
        for line in rebalance_errors(one, volume)
    ]
    met = sum(HALF_MADE.search(line) is not None for line in errors) if writer_on else 0
    assert found["status"] == "completed" and found["failures"] <= met, (found, errors[-20:])
    return found


def rebalance_errors(peer: Peer, volume: str) -> list[str]:
    log = peer.directory / "log" / f"{volume}-rebalance.log"
    return (
        [line for line in log.read_text(errors="replace").splitlines() if "] E [" in line]
        if log.exists()
        else []
    )


def rebalance_pids(pool: Pool, volume: str) -> dict[Peer, int]:
    key = f"rebalance/{volume}"
    return {
        peer: pid
        for peer in pool.peers
        for pid, argv in peer.machine.gluster_processes().items()
        if key in argv
    }
