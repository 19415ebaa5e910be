"""Holds the clients' own locks while one file moves, and notices a client that waits for them."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Sequence

from gd2raft.migration.connection import Postponed, SetLock, VolumeConnection
from gd2raft.migration.copies import Copies, Name
from gd2raft.migration.volfiles import OWN
from gd2raft.sunrpc.brick_access import Lock

LOCK_S = 0.5
QUEUE_S = 3.0
CLIENTS_WAIT_S = 5.0
"""Even a move that insists gives up when a client has waited this long."""
MIGRATION_DOMAIN = "dht.file.migrate"


class MoveLocks:
    """The locks last until `scope` ends. To insist is to move a file although it is in use."""

    def __init__(
        self, volume: VolumeConnection, source: Copies, target: Copies, scope: contextlib.ExitStack
    ) -> None:
        self._volume = volume
        self._source = source
        self._target = target
        self._scope = scope
        self._awaited_since: float | None = None
        self.insists = False
        self.source_is_retired = False

    def lock_file(self, *sides: Copies) -> None:
        """Take every kind of lock that clients use, as a brick deletes no file while they hold one."""
        self._volume.forget_notices()
        locks: list[SetLock] = []
        for side in sides:
            # A rename takes this lock, and so does GlusterFS's own mover.
            locks.append((side.set, Lock(MIGRATION_DOMAIN, side.gfid)))
            # A client takes these while it deletes a sharded file or renames another over it.
            locks += [(side.set, Lock(shard, side.gfid)) for shard in self._volume.volfile.shards]
            # Writes and truncations need the data lock. chmod, chown and setxattr need the other.
            locks += side.file_locks()
        if self.insists:
            for side in sides:
                data_lock = side.data_lock()
                self._scope.enter_context(self._volume.queued_for(*data_lock, QUEUE_S))
                locks = [lock for lock in locks if lock != data_lock]
        self._scope.enter_context(self._volume.locked(locks, LOCK_S))
        self._scope.callback(self._finish_file_changes, sides)

    def lock_names(self, names: Sequence[Name]) -> None:
        """Keep clients from deleting these names on either set, and from renaming a file over them."""
        if self._source.set.is_dispersed:
            # One lock covers the directory. The movers of other peers take turns here, because
            # they would otherwise take each other for waiting clients.
            turn = self._name_locks(names, f"{OWN}:turn")
            self._scope.enter_context(self._volume.locked(turn, QUEUE_S))
        self._scope.enter_context(self._volume.locked(self._name_locks(names), LOCK_S))
        self._scope.callback(self._finish_changes, self._name_locks(names, OWN))

    def yield_to_clients(self, names: Sequence[Name]) -> None:
        """Raise Postponed if a client waits for the file or its names, and should wait no longer."""
        gfids = [self._source.gfid, *(name.parent for name in names)]
        if not self._volume.is_awaited(gfids):
            return
        if self._awaited_since is None:
            self._awaited_since = time.monotonic()
        has_waited_too_long = time.monotonic() > self._awaited_since + CLIENTS_WAIT_S
        if not self.insists or has_waited_too_long:
            raise Postponed("a client is changing it")

    def _name_locks(self, names: Sequence[Name], suffix: str = "") -> list[SetLock]:
        locks = []
        for side in (self._source, self._target):
            locks += [side.set.name_lock(*name, suffix) for name in names]
        return locks

    def _finish_file_changes(self, sides: Sequence[Copies]) -> None:
        if self.source_is_retired:
            self._finish_changes([self._target.metadata_lock(OWN)])
        else:
            self._finish_changes([lock for side in sides for lock in side.file_locks(OWN)])

    def _finish_changes(self, own_locks: list[SetLock]) -> None:
        """Wait for our graphs before clients get the locks, or both would update the same marks."""
        with contextlib.suppress(OSError):
            self._volume.wait_until_free(own_locks)
