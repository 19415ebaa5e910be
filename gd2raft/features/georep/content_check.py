"""Proves that file contents reach the secondary, after every start of a session and once a day.

gsyncd can report success while every file arrives empty. One peer therefore writes a small file of
random bytes to the root of the primary, reads it back from the secondary, and deletes it.
"""

from __future__ import annotations

import asyncio
import hashlib
import secrets
import time
from pathlib import Path

from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import changes, records, status, tools
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.workers import GSYNCD_PID
from gd2raft.gluster.diagnostics.client_mount import through_mount
from gd2raft.gluster.diagnostics.query import QueryFailed

NAME_PREFIX = ".gd2-georep-check-"
REPEAT_S, READ_BACK_S = 86400.0, 90.0
RETRY_FIRST_S, RETRY_MAX_S = 1.0, 60.0
FILE_BYTES = 8192


def is_due(monitor: Monitor) -> bool:
    """Return whether this peer should check the session now."""
    session, context = monitor.session, monitor.context
    online = [peer for peer in monitor.volume.peer_ids() if peer in context.online()]
    old = session.check != "failed" and time.time() > session.checked + REPEAT_S
    wanted = session.check == "pending" or (old and session.switch is None)
    return wanted and monitor.should_run and online[:1] == [context.peer_id]


async def run(monitor: Monitor) -> None:
    """Check the session and store the result. This takes as long as the session is behind."""
    context, session = monitor.context, monitor.session
    content, prefix = secrets.token_bytes(FILE_BYTES), f"{NAME_PREFIX}{session.id[:8]}-"
    name = prefix + secrets.token_hex(4)

    def remove(root: Path) -> None:
        for path in root.glob(f"{prefix}*"):
            path.unlink(missing_ok=True)

    def write(root: Path) -> None:
        remove(root)  # An interrupted check may have left its file.
        (root / name).write_bytes(content)

    try:
        await through_mount(context, monitor.volume, GSYNCD_PID, write)
        error = await _verdict(monitor, name, content)
        await through_mount(context, monitor.volume, GSYNCD_PID, remove)
    except QueryFailed:
        return  # The volume is not available. The next round tries again.
    await _store(context, session, error)


async def _verdict(monitor: Monitor, name: str, content: bytes) -> str:
    """Wait until the file has arrived or should have. Return what is wrong with it, if anything."""
    context, pause_s = monitor.context, RETRY_FIRST_S
    due, sent = time.time() + 2 * records.rollover_s(monitor.volume), False
    while (found := await _read_back(monitor, name)) != hashlib.sha256(content).hexdigest():
        if found and sent:
            arrived = {"missing": "did not arrive", "size 0": "arrived empty"}
            return f"a test file {arrived.get(found, 'arrived damaged')}, although gsyncd reported success"
        progress = await status.gather(context.query_peers, context.view(), monitor.session)
        sent = progress.complete_until > due
        await asyncio.sleep(pause_s)
        pause_s = min(2 * pause_s, RETRY_MAX_S)
    return ""


async def _read_back(monitor: Monitor, name: str) -> str:
    """Return the file's digest on the secondary, "missing" or "size N", or "" if it is unreachable."""
    host = secrets.choice([host.name for host in monitor.hosts()] or [monitor.session.host])
    ran = await tools.run(
        *monitor.command("check", name, str(FILE_BYTES)),
        *("--local-path", "/content-check", "--local-node", "primary"),
        *("--resource-remote", f"{monitor.session.user}@{host}", "--resource-remote-id", "check"),
        timeout_s=READ_BACK_S,
    )
    return ran.output.partition("sha256=")[2].strip()


async def _store(context: FeatureContext, checked: records.Session, error: str) -> None:
    name = "GEOREP_CHECK_FAILED" if error else "GEOREP_CHECK_PASSED"
    event = changes.event(context, name, checked.volume, secondary=checked.target)
    while True:
        session = records.session(context.view(), checked.volume, checked.secondary_id)
        if session is None or session.started != checked.started:
            return
        result = {"check": "failed" if error else "passed", "check_error": error}
        if await changes.update(context, session, event, checked=time.time(), **result):
            return
        await asyncio.sleep(RETRY_FIRST_S)
