"""Corrects what gsyncd's worker asks of the secondary, and keeps one file from stopping the rest."""

from __future__ import annotations

import contextlib
import errno
import os
import re
import stat
import threading
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from . import attributes, patches
from .brick_files import BY_GFID, GFID, ROOT, SHARDS, Brick, gfid_of
from .session_files import Notes, printable
from .shards import DIRECTORY

OF_VOLUME = (
    *(errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.ENOMEM, errno.EPIPE),
    *(errno.ENOTCONN, errno.ECONNABORTED),
)
"""The errors that are not one file's fault. The worker exits, and repeats its batch later."""
GONE = (errno.ENOENT, errno.ESTALE)
RSYNC_COST_BYTES, FILE_COST_BYTES, BATCH_MAX = 4 << 20, 128 << 10, 500
RSYNC_FATAL, RSYNC_PARTIAL = 11, 23
RSYNC_ERROR = re.compile(r'"(.+)".*: (.+) \((\d+)\)$', re.MULTILINE)
IN_SHARDS = f"{BY_GFID}{SHARDS}/"

Entry = dict[str, Any]
"""An operation of gsyncd's `entry_ops` or `meta_ops`."""


class Delivery:
    def __init__(self, brick: Brick, notes: Notes, invited: bool) -> None:
        self._brick, self._notes = brick, notes
        self.written: set[str] = set()
        """The gfids in the current batch whose contents must be compared."""
        self.failed: dict[str, int] = {}
        """The gfids that rsync could not copy in the current try, each with its error number."""
        self.has_receiver = invited
        """Whether the secondary runs receiver.py, and not only GlusterFS's gsyncd."""
        self.applied: list[Entry] = []
        """The latest operations on names, without those on shards."""
        self._server: Any = None
        self._rsync = threading.local()

    def install(self) -> None:
        patches.wrap("primary.GPrimaryCommon.__init__", self._connect)
        patches.wrap("primary.RsyncEngine.syncdata_wait", self._finish_batch)
        patches.wrap("resource.SSH.rsync", self._transfer)
        patches.wrap("syncdutils.Popen.__init__", self._start_program)

    def _connect(self, init: Callable[..., None], crawler: Any, primary: Any, remote: Any) -> None:
        self._server = remote.server
        try:
            if self.has_receiver:
                self._server.set_attributes([])
        except AttributeError:  # The secondary runs a release before 0.9.0.
            self.has_receiver = False
        self._server.entry_ops = self._entry_ops
        self._server.meta_ops = partial(self._call, "meta_ops")
        init(crawler, primary, remote)

    def _entry_ops(self, entries: list[Entry]) -> list[Any]:
        # GlusterFS also records an UNLINK when it removes one brick's pointer to another brick.
        wanted = [e for e in entries if e["op"] != "UNLINK" or gfid_of(e["entry"]) != e["gfid"]]
        for entry in wanted:
            is_device = stat.S_IFMT(entry.get("mode", 0)) in (stat.S_IFCHR, stat.S_IFBLK)
            if is_device and (status := self._brick.status(entry["gfid"])):
                entry["device"] = status.st_rdev
        if self.has_receiver:
            wanted = self._apply_to_shards(wanted)
        self.applied = wanted
        return self._call("entry_ops", wanted)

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
            return list(self._server(method, items)) if items else []
        except OSError as error:
            if error.errno in OF_VOLUME:
                raise
            if len(items) > 1:
                return [failure for item in items for failure in self._call(method, [item])]
            if method == "entry_ops":  # names.py tries again.
                return [
                    (
                        items[0],
                        error.errno,
                        {"gfid_mismatch": False, "name_mismatch": False, "dst": False},
                    )
                ]
            is_written = subject(items[0]).removeprefix(BY_GFID) in self.written
            if method == "meta_ops" and error.errno == errno.EIO and is_written:
                return []  # rsync sets the same attributes, or reports the file.
            # The worker of another brick may not have created the file yet, and then sends it all.
            may_lack = error.errno in GONE and method == "set_attributes"
            if not may_lack and (error.errno not in GONE or gfid_of(subject(items[0]))):
                self.skip(subject(items[0]), error.strerror or str(error))
            return []

    def remove(self, gfid: str, entries: list[str]) -> None:
        """Remove these names of a file from the secondary, although the primary has them."""
        unlink = {"op": "UNLINK", "gfid": gfid, "skip_entry": False}
        self._call("entry_ops", [unlink | {"entry": BY_GFID + entry} for entry in entries])

    def skip(self, name: str, reason: str) -> None:
        self._notes.skip(self._brick.with_paths(name), reason)

    def _start_program(self, start: Any, program: Any, argv: list[str], **named: object) -> None:
        if (options := getattr(self._rsync, "options", None)) is not None:
            argv = [argv[0], *options, *argv[1:]] if "--files-from=-" in argv else argv
            communicate = program.communicate

            def keep_errors() -> tuple[Any, Any]:
                output, self._rsync.errors = communicate()
                return output, self._rsync.errors

            program.communicate = keep_errors
        text = {"errors": "surrogateescape"} if named.get("universal_newlines") else {}
        start(program, argv, **named | text)

    def _transfer(self, rsync: Any, remote: Any, files: list[str], last_try: bool = False) -> Any:
        """Run rsync so that it compares contents, and does not trust a file's size and time."""
        gfids = dict.fromkeys(name.removeprefix(BY_GFID) for name in files)
        # Files without a data record get a second rsync if that is cheaper than reading them.
        unwritten = {gfid: self._brick.status(gfid) for gfid in gfids if gfid not in self.written}
        cost = sum(FILE_COST_BYTES + (each.st_size if each else 0) for each in unwritten.values())
        groups: dict[str, dict[str, str]] = {}
        for gfid in gfids:
            trusted = gfid in unwritten and cost > RSYNC_COST_BYTES
            name, option = self._path_for_rsync(gfid), "" if trusted else "--ignore-times"
            if gfid == ROOT:
                name, option = ".", "--exclude=/*"
            groups.setdefault(option, {})[name] = gfid
        runs = [self._run(partial(rsync, remote), n, o, last_try) for o, n in groups.items()]
        return max(runs, key=lambda run: (run.returncode not in (0, 23, 24), run.returncode != 0))

    def _path_for_rsync(self, gfid: str) -> str:
        """Name a directory or a shard by its path, and any other file by its gfid.

        rsync 3.5 opens a directory to set its attributes and ACLs, and silently skips them if it
        cannot. A directory cannot be opened by its gfid.
        """
        for entry in self._entries(gfid) if self.has_receiver else ():
            if entry.startswith(SHARDS):
                return DIRECTORY + entry.removeprefix(SHARDS)
        return self._brick.directory(gfid).removeprefix("/") or BY_GFID + gfid

    def _entries(self, gfid: str) -> list[str]:
        """Return a file's names. If a rebalance has moved it, ask the mount whether it is a shard."""
        if self._brick.status(gfid):
            return self._brick.entries(gfid)
        with contextlib.suppress(OSError):
            path = os.fsdecode(os.getxattr(BY_GFID + gfid, "glusterfs.gfid2path")).rstrip("\0")
            return [path.replace(f"/{DIRECTORY}", SHARDS, 1)]
        return []

    def _run(
        self, rsync: Callable[..., Any], gfids: dict[str, str], option: str, last_try: bool
    ) -> Any:
        """Copy the files, given by their names for rsync. Continue after one that stops rsync."""
        run, others = self._run_once(rsync, gfids, option, last_try)
        has_failed = False
        while run.returncode == RSYNC_FATAL and len(others) < len(gfids):
            gfids, has_failed, run.returncode = others, True, RSYNC_PARTIAL
            if gfids:
                run, others = self._run_once(rsync, gfids, option, last_try)
        if has_failed:
            run.returncode = run.returncode or RSYNC_PARTIAL
        return run

    def _run_once(
        self, rsync: Callable[..., Any], gfids: dict[str, str], option: str, last_try: bool
    ) -> tuple[Any, dict[str, str]]:
        """Return the finished rsync, and the files that had no error of their own."""
        self._rsync.options, self._rsync.errors = option.split(), ""
        run, others = rsync(list(gfids), log_err=last_try), dict(gfids)
        found = RSYNC_ERROR.findall(self._rsync.errors or "") if run.returncode else []
        for path, reason, number in found:
            name = re.sub(rf"^.*((\.gfid|\.shard)/{GFID})", r"\1", path)
            if int(number) in OF_VOLUME:
                run.returncode = RSYNC_FATAL
                self._notes.update(cause=f"cannot copy {self._printable(name)}: {reason}")
                return run, gfids
            if int(number) in GONE:
                continue
            if gfid := others.pop(name, ""):
                self.failed[gfid] = int(number)
            if last_try:
                self.skip(name, reason)
        return run, others

    def _printable(self, name: str) -> str:
        return printable(self._brick.with_paths(name))

    def _finish_batch(self, wait: Callable[[Any], Any], crawler: Any) -> Any:
        """Send the remaining attributes after the data, because a write removes some of them."""
        done = wait(crawler)
        names = crawler.datas_in_batch if self.has_receiver else ()
        gfids = sorted({name.removeprefix(BY_GFID) for name in names} - set(self.failed))
        gfids = [
            gfid for gfid in gfids if not self._path_for_rsync(gfid).startswith(f"{DIRECTORY}/")
        ]
        for start in range(0, len(gfids), BATCH_MAX):
            self._send_times(gfids[start : start + BATCH_MAX])
            self._send_attributes(gfids[start : start + BATCH_MAX])
        if done:
            self.written.clear()
        return done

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
