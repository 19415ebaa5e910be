"""Spawns, adopts, watches and restarts glusterfsd and glusterfs, and allocates their ports.

The entry point is `ProcessManager.follow(bricks, services)`. The desired processes are passed in as
data, and this package knows nothing about volume records, the store or the wire protocols. The
processes outlive the daemon.
"""

from gd2raft.process.manager import ProcessManager
from gd2raft.process.specs import (
    BrickSpec,
    Problem,
    ProcessStatus,
    ProgramSpec,
    ServiceSpec,
    Sharing,
    Timing,
)

__all__ = [
    "BrickSpec",
    "Problem",
    "ProcessManager",
    "ProcessStatus",
    "ProgramSpec",
    "ServiceSpec",
    "Sharing",
    "Timing",
]
