"""One check or repair of a secondary, which tells differences from changes that are on their way.

A first pass over all files yields suspects. A suspect is a difference only if it has not changed on
the primary from before the session caught up until it was compared again. This needs no agreement
between the clocks of the two sites.
"""

import asyncio
import contextlib
import os
import stat
import time
from collections.abc import Collection
from pathlib import Path

from msgspec.structs import replace

from gd2raft.core.copies.check_results import CheckProgress
from gd2raft.features.georep import comparison, differences, records, resend, status
from gd2raft.features.georep.commands import settings
from gd2raft.features.georep.differences import EXTRA, Item
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.programs.attributes import FILE_SIZE
from gd2raft.features.georep.programs.brick_files import gfid_of
from gd2raft.features.georep.programs.mount_options import GSYNCD_PID
from gd2raft.features.georep.programs.shards import last_shard_at, shard_path
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.process.disk_calls import DISKS

ROUNDS, POLL_S, IDLE_MAX_S = 3, 1.0, 60.0
SELECTED_MAX = 2000
"""With more suspects, another pass over all files is cheaper than rsync's list of rules."""
SUSPECTS_MAX = 200_000

Found = dict[str, Item]


class Run:
    """`progress` is current at all times. `changing` counts the suspects that never held still."""

    def __init__(self, monitor: Monitor, known: records.SiteCheck, progress: CheckProgress) -> None:
        self._monitor, self._deletes = monitor, known.deletes
        self._keeps_copies, self._not_kept = not known.no_copies, dict[str, str]()
        self._precedes_failover = bool(known.failover)
        self._ignores_extra = settings.value(monitor.session, "ignore-deletes") == "true"
        self.progress = CheckProgress(
            action=progress.action, deep=progress.deep, started=progress.started
        )
        if known.needs_deep and not progress.deep:
            self.progress = self.progress.with_gap(
                f"only a deep check or a repair can clear the earlier finding {known.differences}"
            )
        self.changing = 0
        self._root = Path()

    async def perform(self) -> None:
        found: Found = {}
        try:
            await self._catch_up(0)
            if self._precedes_failover:
                await resend.send_hidden_changes(self._monitor)
            async with comparison.mounted(self._monitor, GSYNCD_PID) as self._root:
                found, changing = await self._confirm(await self._compare(None))
                if self.progress.action == "repair":
                    found = await self._repair(found, changing)
                else:
                    self.changing = len(changing)
                await self._catch_up(0)  # A set that is offline hides its files from the listing.
        except QueryFailed as error:
            self.progress = self.progress.with_gap(str(error))
        name, action = self._monitor.volume.name, self.progress.action
        problems = (
            differences.problem(found[path], name, action, self._not_kept.get(path, ""))
            for path in sorted(found)
        )
        self.progress = replace(
            self.progress.with_problems(problems), ended=time.time(), waiting=""
        )

    async def _compare(self, suspects: Found | None) -> Found:
        """Compare the suspects, or else all files. Return those that differ."""
        found: Found = {}

        def report(item: Item) -> None:
            if suspects is None:
                size = self.progress.size
                if self.progress.deep:
                    size += item.size
                self.progress = replace(self.progress, files=self.progress.files + 1, size=size)
            elif item.path not in suspects:
                return
            if len(found) == SUSPECTS_MAX:
                reason = (
                    f"more than {SUSPECTS_MAX} files differ; repair the secondary and check again"
                )
                self.progress = self.progress.with_gap(reason)
            elif item.kind and not (item.kind == EXTRA and self._ignores_extra):
                found.setdefault(item.path, item)

        paths = None
        if suspects is not None and len(suspects) <= SELECTED_MAX:
            paths = {*suspects, *(item.linked_to for item in suspects.values())}
        # Each pass has new mounts, because a client keeps the times of a sharded file in its cache.
        async with comparison.connected(self._monitor) as sites:
            if suspects is None and sites.connection.as_client:
                await sites.expire_kept(self._monitor)
            for reason in await sites.compare(paths, self.progress.deep, report):
                self.progress = self.progress.with_gap(reason)
        return found

    async def _confirm(self, suspects: Found) -> tuple[Found, Found]:
        """Return the suspects that really differ, and those that kept changing."""
        confirmed: Found = {}
        for _ in range(ROUNDS):
            if not suspects:
                break
            before = await DISKS.run(self._root, self._versions, suspects)
            await self._catch_up(time.time())
            suspects = await self._compare(suspects)
            after = await DISKS.run(self._root, self._versions, suspects)
            confirmed |= {p: suspects.pop(p) for p in after if after[p] == before[p]}
        return confirmed, suspects

    async def _repair(self, found: Found, changing: Found) -> Found:
        """Send the files again, also those that could not be compared. Return what still differs."""
        doomed = {p: item for p, item in found.items() if item.kind != EXTRA or self._deletes}
        await self._keep(doomed)
        # Deleting or replacing a directory would also remove a file below it that has no copy.
        spared = {str(each) for path in self._not_kept for each in (path, *Path(path).parents)}
        every = [item for path, item in (doomed | changing).items() if path not in spared]
        wanted = [item for item in every if item.kind != EXTRA]
        present = {path for item in wanted for path in (item.path, item.linked_to) if path} - spared
        extra = [item.path for item in every if item.kind == EXTRA and item.path in found]
        self.progress = replace(self.progress, waiting="the workers to send the files again")
        await resend.send(self._monitor, [*sorted(present), *sorted(extra)])
        left, _ = await self._confirm(found)
        self.progress = replace(self.progress, repaired=len(found) - len(left), waiting="")
        return left

    async def _keep(self, doomed: Found) -> None:
        """Have a secondary from a token keep its version of these files."""
        if not (doomed and self._keeps_copies and self._monitor.session.invited):
            return
        self.progress = replace(self.progress, waiting="the secondary to keep copies of its files")
        files = [(path, self._may_lose_contents(doomed[path])) for path in sorted(doomed)]
        async with comparison.connected(self._monitor) as sites:
            self._not_kept = await sites.keep(files)

    def _may_lose_contents(self, item: Item) -> bool:
        """Only a deep run knows that a file whose attributes differ has the right contents."""
        return item.kind != "metadata" or (item.size > 0 and not self.progress.deep)

    async def _catch_up(self, moment: float) -> None:
        """Wait until every set has sent its changes up to this time, and is sending."""
        context, session = self._monitor.context, self._monitor.session
        deadline = time.monotonic() + IDLE_MAX_S
        while True:
            found = await status.gather(context, context.view(), session)
            if not (idle := found.not_sending()):
                deadline = time.monotonic() + IDLE_MAX_S
                if found.complete_until > moment:
                    self.progress = replace(self.progress, waiting="")
                    return
            if time.monotonic() > deadline:
                raise QueryFailed(idle)
            self.progress = replace(self.progress, waiting="the session to send its changes")
            await asyncio.sleep(POLL_S)

    def _versions(self, paths: Collection[str]) -> dict[str, object]:
        return {path: self._version(path) for path in paths}

    def _version(self, path: str) -> object:
        """Return a value that changes whenever the file does. This blocks."""
        try:
            found = os.lstat(self._root / path)
            if stat.S_ISDIR(found.st_mode):  # Its times change with every name in it.
                return found.st_ino, found.st_mode, found.st_uid, found.st_gid
            is_sharded = stat.S_ISREG(found.st_mode) and records.is_on(
                self._monitor.volume, records.SHARD
            )
            return _stamp(found), hash(_shard_versions(self._root, path) if is_sharded else ())
        except OSError as error:
            return error.errno


def _stamp(found: os.stat_result) -> tuple[int, ...]:
    return found.st_ino, found.st_size, found.st_mtime_ns, found.st_ctime_ns


def _shard_versions(root: Path, path: str) -> tuple[object, ...]:
    """Describe a file's shards, because a write to one of them need not change the file's times."""
    file, stamps = str(root / path), []
    gfid = gfid_of(file)
    for number in range(1, last_shard_at(file) + 1):
        with contextlib.suppress(FileNotFoundError):
            if (
                found := os.lstat(root / shard_path(gfid, number))
            ).st_size:  # Reading adds empty ones.
                stamps.append(_stamp(found))
    return (*stamps, os.getxattr(file, FILE_SIZE)[:8]) if last_shard_at(file) else ()
