"""Compares the two volumes of a session with a dry run of rsync, over the session's own login.

The primary is read through a mount like an ordinary client's. So is a secondary from a token. Any
other secondary offers only gsyncd's mount, which looks the same unless the volume is sharded.
"""

import asyncio
import contextlib
import errno
import json
import os
import re
import secrets
import signal
import time
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec

from gd2raft.extension import expiry
from gd2raft.features.georep import differences, tools
from gd2raft.features.georep.differences import Item
from gd2raft.features.georep.monitors import UNPRIVILEGED_RSYNC, Monitor
from gd2raft.features.georep.programs.gate import VIEW_FILTERS
from gd2raft.features.georep.programs.mount_options import CLIENT_PID, FRESH
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.process.mount import MountFailed

CONNECT_S, MOUNT_S = 90.0, 20.0
KEEP_BATCH_MAX, LINE_BYTES_MAX = 100, 4 << 20
RSYNC = (
    *("nice", "ionice", "--class=2", "--classdata=7", "rsync", "--dry-run", "--archive", "--super"),
    *("--hard-links", "--acls", "--xattrs", "--numeric-ids", "--delete", "--force"),
    *("--ignore-errors", "--omit-dir-times", "--omit-link-times", "-ii", "--outbuf=L"),
    *(f"--out-format={differences.FORMAT}", "--from0", "--filter=merge -"),
)
PARTIAL = (23, 24)
VANISHED = re.compile(
    rf"file has vanished|directory has vanished|^rsync (error|warning): some files"
    rf"|\(({errno.ENOENT}|{errno.ESTALE}|{errno.ENODATA})\)$"
)
"""rsync's messages about files that were deleted or changed while it ran."""


class Connection(msgspec.Struct, frozen=True):
    """What programs/as_connection.py prints. `as_client` is false for gsyncd's own mount."""

    shell: str
    url: str
    as_client: bool


class Sites(NamedTuple):
    root: Path
    connection: Connection
    login: asyncio.subprocess.Process

    async def keep(self, files: Sequence[tuple[str, bool]]) -> dict[str, str]:
        """Have the secondary copy these files, as programs/kept.py does. Return those that failed."""
        failed: dict[str, str] = {}
        for start in range(0, len(files), KEEP_BATCH_MAX):
            failed |= await self._call("keep", files[start : start + KEEP_BATCH_MAX])
        return failed

    async def expire_kept(self, monitor: Monitor) -> None:
        if not (theirs := (await self._call("expire_kept")).get("time")):
            return  # An older secondary has applied its own clock.
        clock = monitor.context.instance(expiry.Clock)
        if (now := await clock.trusted_now(float(theirs) - time.time())) is not None:
            deleted = sorted(await self._call("expire_kept", now))
            kind = f"kept copies on {monitor.session.target}"
            await expiry.record(monitor.context, kind, deleted, monitor.volume.name)

    async def _call(self, *request: object) -> dict[str, str]:
        """Wait for as long as the login lasts. ssh ends it if the secondary stops answering."""
        assert self.login.stdin and self.login.stdout
        self.login.stdin.write(json.dumps(request).encode() + b"\n")
        if not (line := await self.login.stdout.readline()):
            raise QueryFailed("the connection to the secondary was lost")
        return dict(json.loads(line))

    async def compare(
        self, paths: Iterable[str] | None, deep: bool, report: Callable[[Item], None]
    ) -> list[str]:
        """Report each of these paths, or of all. Return the reasons why some were not compared."""
        filters = VIEW_FILTERS if self.connection.as_client else UNPRIVILEGED_RSYNC.split()
        options = (*filters, *(["--checksum"] if deep else []), "-e", self.connection.shell)
        async with _started(*RSYNC, *options, f"{self.root}/", self.connection.url) as rsync:
            assert rsync.stdin and rsync.stdout and rsync.stderr
            rsync.stdin.write(differences.rules(paths))
            rsync.stdin.close()
            errors, _ = await asyncio.gather(_errors(rsync.stderr), _items(rsync.stdout, report))
            if (code := await rsync.wait()) not in (0, *PARTIAL):
                raise QueryFailed(f"rsync failed with code {code}: {'; '.join(errors[:2])}")
        return [line.replace(str(self.root), "") for line in errors] if code else []


async def _items(output: asyncio.StreamReader, report: Callable[[Item], None]) -> None:
    async for line in output:
        if item := differences.parse(line):
            report(item)


async def _errors(output: asyncio.StreamReader) -> list[str]:
    lines: list[str] = []
    async for line in output:
        text = line.decode(errors="replace").strip()
        if text and len(lines) < 10 and not VANISHED.search(text):
            lines.append(text)
    return lines


@contextlib.asynccontextmanager
async def _started(*command: str) -> AsyncIterator[asyncio.subprocess.Process]:
    pipe, environment = asyncio.subprocess.PIPE, {"PATH": tools.PATH, "LC_ALL": "C"}
    process = await asyncio.create_subprocess_exec(
        *command,
        stdin=pipe,
        stdout=pipe,
        stderr=pipe,
        env=environment,
        start_new_session=True,
        limit=LINE_BYTES_MAX,
    )
    try:
        yield process
    finally:
        if process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        await process.communicate()


@contextlib.asynccontextmanager
async def mounted(monitor: Monitor, client_pid: int) -> AsyncIterator[Path]:
    """Mount the primary. A failure to mount or to use it raises QueryFailed."""
    options, name = [f"--{each}" for each in (*FRESH, "acl", "capability")], monitor.volume.name
    try:
        async with monitor.context.mounts.mounted(
            name, client_pid=client_pid, timeout_s=MOUNT_S, options=options
        ) as root:
            yield root
    except (MountFailed, OSError) as error:
        raise QueryFailed(f"cannot read volume {name}: {error}") from error


@contextlib.asynccontextmanager
async def connected(monitor: Monitor) -> AsyncIterator[Sites]:
    """Mount the primary and log in to the secondary. Any failure of either raises QueryFailed."""
    session = monitor.session
    host = secrets.choice([host.name for host in monitor.hosts()] or [session.host])
    command = (
        *(*monitor.command("connection"), "--local-path", "/comparison", "--local-node", "primary"),
        *("--resource-remote", f"{session.user}@{host}", "--resource-remote-id", "check"),
    )
    async with _started(*command) as login, mounted(monitor, CLIENT_PID) as root:
        assert login.stdout
        line = b""
        with contextlib.suppress(TimeoutError):
            line = await asyncio.wait_for(login.stdout.readline(), CONNECT_S)
        if not line:
            raise QueryFailed(f"cannot connect to {host}; see {monitor.logs}/gsyncd.log")
        yield Sites(root, msgspec.json.decode(line, type=Connection), login)
