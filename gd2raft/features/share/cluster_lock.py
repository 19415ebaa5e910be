"""Makes CTDB take its cluster lock again when GlusterFS may have dropped it.

A brick forgets its locks when it restarts, and a mount that gets a new graph can lose them. CTDB's
leader notices neither. It holds the lock through a helper process, and calls an election if that
process exits. Clients stay connected during the election.
"""

import contextlib
import os
import signal
import sys

from gd2raft.core.volumes import shared_storage
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.share import files, programs, records
from gd2raft.features.share.commands.step_kinds import serving_peers
from gd2raft.gluster import client_graph

CHECK_EVERY_S = 5.0
_HELPER = f"^[^ ]*/ctdb_mutex_fcntl_helper {files.LOCK_FILE}"
_TRY_LOCK = (
    "import fcntl, sys; fcntl.lockf(open(sys.argv[1], 'r+'), fcntl.LOCK_EX | fcntl.LOCK_NB, 1)"
)


class Keeper:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._helpers: set[int] = set()
        self._topology: int | None = None
        self._outdated: set[int] = set()
        """The helpers that ran at the last change of the graph."""

    async def reconcile(self) -> float | None:
        context, view = self._context, self._context.view()
        if context.peer_id not in serving_peers(view) or not context.has_glusterd_socket:
            return None
        running = await _helpers()
        # A helper that does not get the lock exits at once. Trying the lock could disturb its election.
        holders, self._helpers = running & self._helpers, running
        if holders and (holders & self._outdated or await _is_free()):
            for pid in holders & await _helpers():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        volume = view.volume(shared_storage.NAME)
        topology = client_graph.topology(view, volume) if volume else None
        if self._topology not in (None, topology):
            self._outdated = running  # By the next check, the mount has switched.
        self._topology = topology
        return CHECK_EVERY_S


async def _helpers() -> set[int]:
    found = await programs.attempt("pgrep", "--uid=0", "--full", _HELPER)
    return {*map(int, (found or "").split())}


async def _is_free() -> bool:
    """Try the lock in another process, because the mount can hang."""
    return await programs.attempt(sys.executable, "-ISc", _TRY_LOCK, files.LOCK_FILE) is not None


CONTROLLER = Controller(
    name="cluster lock of CTDB",
    reconcile=lambda context: context.instance(Keeper).reconcile(),
    watches=(records.SETUP,),
    needs_current_state=False,
)
