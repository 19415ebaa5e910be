"""Runs gsyncd's rsync so that it compares contents, and keeps one file from stopping the rest."""

from __future__ import annotations

import contextlib
import errno
import os
import re
import threading
from collections.abc import Callable, Collection, Iterator
from functools import partial
from typing import Any

from .brick_files import BY_GFID, GFID, ROOT, SHARDS
from .session_files import Notes, printable
from .shards import DIRECTORY

OF_VOLUME = (
    *(errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.ENOMEM, errno.EPIPE),
    *(errno.ENOTCONN, errno.ECONNABORTED),
)
"""The errors that are not one file's fault. The worker exits, and repeats its batch later."""
NO_ROOM = (errno.ENOSPC, errno.EDQUOT)
FAILED_WRITE = (*NO_ROOM, errno.EIO)
GONE = (errno.ENOENT, errno.ESTALE)
RSYNC_COST_BYTES, FILE_COST_BYTES = 4 << 20, 128 << 10
RSYNC_FATAL, RSYNC_PARTIAL = 11, 23
RSYNC_ERROR = re.compile(r'"(.+)".*: (.+) \((\d+)\)$', re.MULTILINE)
RSYNC_WRITE = re.compile(r"(?:write|close) failed on .*")
NO_QUORUM = ", which means that bricks of the secondary are offline or have no room"
"""Replicas that store different parts of a write lose their quorum, and the client gets ENOTCONN."""
OTHERS_S = 10.0
"""How long a worker that must exit waits for its other transfers to report their failed writes."""


@contextlib.contextmanager
def skipping_file_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno in OF_VOLUME:
            raise


class Transfers:
    """The note `rewrite` lists the files to send whole, because a write to them has failed.

    Such a write can reach only some of the secondary's replicas or fragments. rsync would read one
    of them, and would not write the ranges that look right there. rsync may not name every file that
    a full disk has cut short, so the whole batch is listed then.
    """

    def __init__(self, notes: Notes, has_receiver: Callable[[], bool]) -> None:
        self._brick, self._notes, self._has_receiver = notes.brick, notes, has_receiver
        self.written: set[str] = set()
        """The gfids in the current batch whose contents must be compared."""
        self.failed: dict[str, int] = {}
        """The gfids that rsync could not copy in the current try, each with its error number."""
        self._rsync = threading.local()
        self._state, self._running = threading.Condition(), 0

    def finish_batch(self, sent: Collection[str]) -> None:
        self.written.clear()
        if listed := self._notes.state.rewrite:
            unsent = [gfid for gfid in listed if gfid not in sent and self._brick.status(gfid)]
            self._notes.update(rewrite=unsent)

    def start_program(self, start: Any, program: Any, argv: list[str], **named: object) -> None:
        if (options := getattr(self._rsync, "options", None)) is not None:
            argv = [argv[0], *options, *argv[1:]] if "--files-from=-" in argv else argv
            communicate = program.communicate

            def keep_errors() -> tuple[Any, Any]:
                output, self._rsync.errors = communicate()
                return output, self._rsync.errors

            program.communicate = keep_errors
        text = {"errors": "surrogateescape"} if named.get("universal_newlines") else {}
        start(program, argv, **named | text)

    def transfer(self, rsync: Any, remote: Any, files: list[str], last_try: bool = False) -> Any:
        """Run rsync so that it compares contents, and does not trust a file's size and time."""
        gfids = dict.fromkeys(name.removeprefix(BY_GFID) for name in files)
        # Files without a data record get a second rsync if that is cheaper than reading them.
        unwritten = {gfid: self._brick.status(gfid) for gfid in gfids if gfid not in self.written}
        cost = sum(FILE_COST_BYTES + (each.st_size if each else 0) for each in unwritten.values())
        groups: dict[str, dict[str, str]] = {}
        whole = set(self._notes.state.rewrite)
        for gfid in gfids:
            trusted = gfid in unwritten and cost > RSYNC_COST_BYTES
            name, option = self.path_for_rsync(gfid), "" if trusted else "--ignore-times"
            if gfid in whole:
                option = "--ignore-times --whole-file"
            if gfid == ROOT:
                name, option = ".", "--exclude=/*"
            groups.setdefault(option, {})[name] = gfid
        with self._state:
            self._running += 1
        runs = [self._run(partial(rsync, remote), n, o, last_try) for o, n in groups.items()]
        worst = max(runs, key=lambda run: (run.returncode not in (0, 23, 24), run.returncode != 0))
        with self._state:
            self._running -= 1
            self._state.notify_all()
            if worst.returncode == RSYNC_FATAL:
                self._state.wait_for(lambda: not self._running, OTHERS_S)
        return worst

    def path_for_rsync(self, gfid: str) -> str:
        """Name a directory or a shard by its path, and any other file by its gfid.

        rsync 3.5 opens a directory to set its attributes and ACLs, and silently skips them if it
        cannot. A directory cannot be opened by its gfid.
        """
        for entry in self._entries(gfid) if self._has_receiver() else ():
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
        run = rsync(list(gfids), log_err=last_try)
        output = (self._rsync.errors or "") if run.returncode else ""
        errors, writes = _errors(output), _errors("\n".join(RSYNC_WRITE.findall(output)))
        torn = {gfids.get(each[0]) for each in errors if each[2] in FAILED_WRITE or each in writes}
        if any(number in NO_ROOM for _, _, number in errors):
            files = (gfid for gfid in gfids.values() if not self._brick.directory(gfid))
            torn.update(self.written, files)
        with self._state:
            self._notes.add_unfinished("rewrite", filter(None, torn))
            for name, reason, _ in (each for each in errors if each[2] in OF_VOLUME):
                run.returncode, path = RSYNC_FATAL, printable(self._brick.with_paths(name))
                hint = NO_QUORUM if (name, reason, errno.ENOTCONN) in writes else ""
                self._notes.explain(f"cannot copy {path}: {reason}{hint}")
                return run, gfids
        others = dict(gfids)
        for name, reason, number in errors:
            if gfid := others.pop(name, ""):
                self.failed[gfid] = number
            if last_try:
                self._notes.skip(self._brick.with_paths(name), reason)
        return run, others


def _errors(output: str) -> list[tuple[str, str, int]]:
    """Return the name, the reason and the number of each error about a file that still exists."""
    return [
        (re.sub(rf"^.*((\.gfid|\.shard)/{GFID})", r"\1", path), reason, int(number))
        for path, reason, number in RSYNC_ERROR.findall(output)
        if int(number) not in GONE
    ]
