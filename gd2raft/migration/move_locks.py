"""Holds the clients' own locks while one file moves, and notices a client that waits for them."""

import contextlib
from collections.abc import Sequence

from gd2raft.migration.connection import InUse, SetLock, VolumeConnection
from gd2raft.migration.copies import Copies, Name
from gd2raft.migration.volfiles import OWN
from gd2raft.migration.waiting_clients import WaitingClients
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
        self._clients = WaitingClients(volume)
        self._directory_locks: list[Lock] = []
        self.insists = False
        self.source_is_retired = False

    def lock_file(self, *sides: Copies) -> None:
        """Take every kind of lock that clients use, as a brick deletes no file while they hold one."""
        self._scope.enter_context(self._clients.limited())
        # Clients use only the source so far. On the target, self-heal asks for the locks, because
        # our writes mark the file as dirty. It can wait.
        self._clients.watch(self._source.set, self._source.gfid)
        locks: list[SetLock] = []
        for side in sides:
            # A rename takes this lock, and so does GlusterFS's own mover.
            locks.append((side.set, Lock(MIGRATION_DOMAIN, side.gfid)))
            # A client takes these while it deletes a sharded file or renames another over it.
            locks += [(side.set, Lock(shard, side.gfid)) for shard in self._volume.volfile.shards]
            # Writes and truncations need the data lock. chmod, chown and setxattr need the other.
            locks += side.file_locks()
        if self._target in sides:
            # With this lock taken, self-heal skips the target's data and continues with other files.
            self_heal = Lock(f"{self._target.set.name}:self-heal", self._target.gfid)
            locks.append((self._target.set, self_heal))
        if self.insists:
            for side in sides:
                data_lock = side.data_lock()
                self._scope.enter_context(self._volume.queued_for(*data_lock, QUEUE_S))
                locks = [lock for lock in locks if lock != data_lock]
        self._scope.enter_context(self._volume.locked(locks, LOCK_S))
        self._scope.callback(self._finish_file_changes, sides)

    def lock_names(self, names: Sequence[Name]) -> None:
        """Keep clients from deleting these names on either set, and from renaming a file over them."""
        for name in names:
            self._clients.watch(self._source.set, name.parent)
            self._clients.watch(self._target.set, name.parent)
        if self._source.set.is_dispersed:
            # One lock covers the directory. The movers of other peers take turns here, because
            # they would otherwise take each other for waiting clients.
            turn = self._name_locks(names, f"{OWN}:turn")
            self._scope.enter_context(self._volume.locked(turn, QUEUE_S))
            self._directory_locks += [lock for _, lock in self._name_locks(names)]
        self._scope.enter_context(self._volume.locked(self._name_locks(names), LOCK_S))
        self._scope.callback(self._finish_changes, self._name_locks(names, OWN))

    def expect_clients_on_target(self) -> None:
        """Call this before the target is published. Earlier requests came from self-heal."""
        for brick_set, lock in self._target.file_locks():
            self._clients.forget(brick_set, lock)
        self._clients.watch(self._target.set, self._target.gfid)

    def yield_to_clients(self) -> None:
        """Raise InUse if a client waits for the file or its names, and should wait no longer."""
        waited_s = self._clients.waited_s()
        if waited_s is None:
            return
        # Clients of a dispersed set lock a directory whenever they use it. If we gave way to them,
        # no file would leave a busy directory.
        may_wait = self.insists or self._clients.want_only(*self._directory_locks)
        if not may_wait or waited_s > CLIENTS_WAIT_S:
            raise InUse("a client is changing it")

    def let_readers_pass(self) -> bool:
        """Lend the source's lock to the clients that wait for it, and return whether any did.

        Clients of a dispersed set take that lock for reading too. They may also write, so the caller
        must check afterwards that the file has not changed.
        """
        brick_set, lock = self._source.data_lock()
        if not brick_set.is_dispersed or not self._clients.want_only(lock):
            return False
        self._volume.unlock({brick: [lock] for brick in brick_set.bricks})
        self._clients.forget(brick_set, lock)
        self._volume.wait_in_line(brick_set, lock, QUEUE_S)
        return True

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
        if self.source_is_retired:  # A move that was given up may have lost a brick, so it waits.
            own_locks = with_late_marks(own_locks)
        with contextlib.suppress(OSError):
            self._volume.wait_until_free(own_locks)


def with_late_marks(own_locks: Sequence[SetLock]) -> list[SetLock]:
    """Return those locks of metadata or names under which a graph updates marks after a call.

    That is always so on a dispersed set. On a replica set, AFR has three cases (afr-transaction.c):

    * All bricks make the change. No mark is written, because volfiles.py sets optimistic-change-log.
    * A brick fails the change. The call returns only after the marks have been written.
    * The graph cannot lock a brick. The others are marked as dirty before the change, and a late
      update replaces that mark with an accusation in one step. `verify` and `publish` see either
      mark on the file, or a missing name, and postpone the move. No later step reads the marks, and
      self-heal brings the remaining changes to that brick.
    """
    return [(brick_set, lock) for brick_set, lock in own_locks if brick_set.is_dispersed]
