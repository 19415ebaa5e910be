"""Corrects what gsyncd's worker asks of the secondary, and keeps one file from stopping the rest."""

from __future__ import annotations

import contextlib
import errno
import os
import re
import stat
import time
from collections.abc import Iterable, Iterator
from functools import partial
from typing import Any, NamedTuple

from . import attributes
from .brick_files import BY_GFID, GFID, ROOT, SHARDS, Brick, gfid_of
from .session_files import Notes, printable
from .shards import DIRECTORY
from .transfers import GONE, OF_VOLUME, Transfers, skipping_file_errors

BATCH_MAX = 500
LOOKUP_ATTEMPTS, LOOKUP_PAUSE_S = 10, 0.25
IN_SHARDS = f"{BY_GFID}{SHARDS}/"

Entry = dict[str, Any]
"""An operation of gsyncd's `entry_ops` or `meta_ops`."""


class Found(NamedTuple):
    """A name that the secondary has. `gfid` is "" if the name is unreadable."""

    name: str
    gfid: str
    is_directory: bool = False


class Delivery:
    def __init__(self, brick: Brick, notes: Notes, invited: bool) -> None:
        self._brick, self._notes = brick, notes
        self.transfers = Transfers(notes, lambda: self.has_receiver)
        self.has_receiver = invited
        """Whether the secondary runs receiver.py, and not only GlusterFS's gsyncd."""
        self.server: Any = None
        self._can_flush = True

    def may_have_name(self, gfid: str, name: str) -> bool:
        """Return whether a file has this name on the primary. A damaged name is reported and kept.

        A rename during a rebalance can leave a name whose lookup fails until the volume is repaired.
        """
        for attempts_left in reversed(range(LOOKUP_ATTEMPTS)):
            try:
                return gfid_of(name) == gfid
            except OSError as error:
                if error.errno not in (errno.ESTALE, errno.EIO):
                    raise
                time.sleep(LOOKUP_PAUSE_S if attempts_left else 0)
        self.skip(name, "the primary cannot look it up; check and repair that volume first")
        return True

    def connect(self, server: Any) -> None:
        if self.server is None:  # gsyncd creates three crawlers.
            self.server = server
            self.flush()  # From now on, the secondary notices if one of its peers reboots.
        try:
            if self.has_receiver:
                self.server.set_attributes([])
        except AttributeError:  # The secondary runs a release before 0.9.0.
            self.has_receiver = False
        self.server.meta_ops = partial(self._call, "meta_ops")

    def change_names(self, entries: list[Entry]) -> tuple[list[Entry], list[Any]]:
        """Apply operations. Return those that were tried, except on shards, and the failures."""
        # GlusterFS also records an UNLINK when it removes one brick's pointer to another brick.
        wanted = [
            e
            for e in entries
            if e["op"] != "UNLINK" or not self.may_have_name(e["gfid"], e["entry"])
        ]
        for entry in wanted:
            is_device = stat.S_IFMT(entry.get("mode", 0)) in (stat.S_IFCHR, stat.S_IFBLK)
            if is_device and (status := self._brick.status(entry["gfid"])):
                entry["device"] = status.st_rdev
        if self.has_receiver:
            wanted = self._apply_to_shards(wanted)
        return wanted, self._call("entry_ops", wanted)

    def flush(self, gfids: Iterable[str] = ()) -> None:
        """Make the changes durable on the secondary, or raise so that the batch is repeated.

        receiver.py flushes the whole volume, whereas root_gate.py can flush only the given files.
        """
        if not self._can_flush:
            return
        try:
            for name, number in self.server.flush(sorted(gfids)) or ():
                if number in OF_VOLUME:
                    raise OSError(number, os.strerror(number))
                if number not in GONE:
                    self.skip(name, os.strerror(number))
        except AttributeError:  # The secondary runs GlusterFS's own gsyncd, or an older gd2raft.
            self._can_flush = False
        except OSError as error:
            reason = printable(error.strerror or str(error))
            self._notes.explain(f"the secondary cannot write the changes to disk: {reason}")
            raise

    def files_named(self, names: list[str]) -> dict[str, str]:
        """Return the secondary's gfid, or "", for each readable name that is not a directory."""
        found = dict.fromkeys(names, "")
        for name, gfid, is_directory in self.look_up(names):
            if gfid and not is_directory:
                found[name] = gfid
            else:
                del found[name]
        return found

    def look_up(self, names: list[str]) -> Iterator[Found]:
        """Yield those of the names that the secondary has.

        gsyncd has no query for that, but reports the gfid when it refuses to delete the wrong file.
        """
        probes = [{"op": "UNLINK", "gfid": ROOT, "entry": n, "skip_entry": False} for n in names]
        for start in range(0, len(probes), BATCH_MAX):
            for probe, _, facts in self._call("entry_ops", probes[start : start + BATCH_MAX]):
                gfid = facts.get("secondary_gfid") or ""
                yield Found(probe["entry"], gfid, bool(facts.get("secondary_isdir")))

    def _apply_to_shards(self, entries: list[Entry]) -> list[Entry]:
        """Create and delete shards by name (see shards.py). Return the other operations."""
        new, gone, others = [], [], []
        for entry in entries:
            name = entry["entry"].removeprefix(IN_SHARDS)
            if not re.fullmatch(rf"{GFID}\.\d+", name):
                others.append(entry)
            elif gfid_of(entry["entry"]):
                new += [] if entry["op"] == "UNLINK" else [entry]
            elif entry["op"] == "UNLINK":
                gone.append(name)
        if new:  # Another set's worker may not have sent the directory yet.
            entry = new[0] | {"op": "MKDIR", "gfid": SHARDS, "mode": stat.S_IFDIR | 0o755}
            new.insert(0, entry | {"entry": f"{BY_GFID}{ROOT}/{DIRECTORY}", "uid": 0, "gid": 0})
        for entry, number, *_ in self._call("entry_ops", new):
            if number != errno.EEXIST and gfid_of(entry["entry"]):
                self.skip(entry["entry"], os.strerror(number))
        self._call("drop_shards", gone)
        return others

    def _call(self, method: str, items: list[Any]) -> list[Any]:
        """Apply operations on the secondary, and skip each one that fails with an exception."""
        try:
            return list(self.server(method, items)) if items else []
        except OSError as error:
            if error.errno in OF_VOLUME:
                raise
            if len(items) > 1:
                return [failure for item in items for failure in self._call(method, [item])]
            if method == "entry_ops":  # batch.py tries again.
                facts = {"gfid_mismatch": False, "name_mismatch": False, "dst": False}
                return [(items[0], error.errno, facts)]
            is_written = subject(items[0]).removeprefix(BY_GFID) in self.transfers.written
            if method == "meta_ops" and error.errno == errno.EIO and is_written:
                return []  # rsync sets the same attributes, or reports the file.
            # The worker of another brick may not have created the file yet, and then sends it all.
            may_lack = error.errno in GONE and method == "set_attributes"
            if not may_lack and (error.errno not in GONE or gfid_of(subject(items[0]))):
                self.skip(subject(items[0]), error.strerror or str(error))
            return []

    def remove(self, names: list[Found]) -> None:
        """Remove these names from the secondary, whether or not the primary has them."""
        operations = [
            {"op": "RMDIR" if is_dir else "UNLINK", "gfid": gfid, "entry": n, "skip_entry": False}
            for n, gfid, is_dir in names
        ]
        for start in range(0, len(operations), BATCH_MAX):
            self._call("entry_ops", operations[start : start + BATCH_MAX])

    def purge(self, path: str) -> None:
        """Delete a path with everything below it, whatever its gfid is."""
        with skipping_file_errors():
            self.server.purge(path)

    def skip(self, name: str, reason: str) -> None:
        self._notes.skip(self._brick.with_paths(name), reason)

    def finish(self, crawler: Any, done: bool | None) -> bool:
        """Send the remaining attributes after the data, because a write removes some of them."""
        sent = {name.removeprefix(BY_GFID) for name in crawler.datas_in_batch}
        gfids = sorted(sent - set(self.transfers.failed)) if self.has_receiver else []
        path_of = self.transfers.path_for_rsync
        gfids = [gfid for gfid in gfids if not path_of(gfid).startswith(f"{DIRECTORY}/")]
        for start in range(0, len(gfids), BATCH_MAX):
            self._send_times(gfids[start : start + BATCH_MAX])
            self._send_attributes(gfids[start : start + BATCH_MAX])
        self.flush(sent - set(self.transfers.failed))  # gsyncd moves its progress mark next.
        if done:
            self.transfers.finish_batch(sent)
        return bool(done)

    def _send_times(self, gfids: Iterable[str]) -> None:
        """Send the brick's times of sharded files, because a mount may report a later, cached time."""
        operations = []
        for gfid in gfids:
            if not self._brick.attribute(gfid, attributes.SHARD_SIZE):
                continue
            with contextlib.suppress(OSError):
                seen, stored = os.lstat(BY_GFID + gfid), os.lstat(self._brick.place(gfid))
                times = self._brick.client_times(gfid) or (stored.st_atime, stored.st_mtime)
                rights = {"uid": seen.st_uid, "gid": seen.st_gid, "mode": seen.st_mode}
                values = {**rights, "atime": times[0], "mtime": times[1]}
                operations.append({"op": "META", "go": BY_GFID + gfid, "stat": values})
        self._call("meta_ops", operations)

    def _send_attributes(self, gfids: Iterable[str]) -> None:
        files = []
        for gfid in gfids:
            try:
                files.append({"gfid": gfid, "attributes": attributes.read(self._brick, gfid)})
            except OSError as error:
                if error.errno in OF_VOLUME:
                    raise
                if error.errno not in GONE:
                    self.skip(BY_GFID + gfid, error.strerror or str(error))
        self._call("set_attributes", files)


def subject(operation: Entry | str) -> str:
    """Return the path in gsyncd's mount that an operation, or the name of a shard, is about."""
    if isinstance(operation, str):
        return IN_SHARDS + operation
    named = operation.get("entry1") or operation.get("entry") or operation.get("go")
    return str(named or BY_GFID + operation["gfid"])
