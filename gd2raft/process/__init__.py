"""glusterfsd and glusterfs: spawn, adopt, watch, restart with back-off, ports.

Entry point: `ProcessManager.follow(bricks, services)`. What should run is handed in as data; this
package knows nothing of volumes' records, the store or the wire. The processes outlive the daemon.
"""

from gd2raft.process.manager import ProcessManager
from gd2raft.process.specs import (
    BrickSpec,
    Problem,
    ProcessStatus,
    ProgramSpec,
    ServiceSpec,
    Timing,
)

__all__ = [
    "BrickSpec",
    "Problem",
    "ProcessManager",
    "ProcessStatus",
    "ProgramSpec",
    "ServiceSpec",
    "Timing",
]
