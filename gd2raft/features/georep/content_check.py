"""Proves that file contents reach the secondary, after every start of a session and once a day.

gsyncd can report success while every file arrives empty. One peer therefore writes a file of random
bytes to the root of the primary, compares it at both sites as their clients see it, and deletes it.
"""

import asyncio
import os
import secrets
import time
from pathlib import Path

from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import changes, comparison, records, status
from gd2raft.features.georep.differences import TEST_FILE, Item
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.programs.attributes import SHARD_SIZE
from gd2raft.features.georep.programs.mount_options import GSYNCD_PID
from gd2raft.gluster.diagnostics.client_mount import through_mount
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.process.disk_calls import DISKS

REPEAT_S = 86400.0
RETRY_FIRST_S, RETRY_MAX_S = 0.2, 30.0
FILE_BYTES, SHARD_BYTES_MAX = 8192, 256 << 20
FAULTS = {
    "missing": "did not arrive",
    "size": "arrived empty or cut off",
    "contents": "arrived damaged",
}


def is_due(monitor: Monitor) -> bool:
    """Return whether this peer should check the session now."""
    session = monitor.session
    old = session.check != "failed" and time.time() > session.checked + REPEAT_S
    wanted = session.check == "pending" or (old and session.switch is None)
    return wanted and monitor.should_run and monitor.runs_checks


async def run(monitor: Monitor) -> None:
    """Check the session and store the result. This takes as long as the session is behind."""
    prefix = f"{TEST_FILE}{monitor.session.id[:8]}-"
    name = prefix + secrets.token_hex(4)
    try:
        async with comparison.connected(monitor) as sites:
            await DISKS.run(
                sites.root, _remove, sites.root, prefix
            )  # An interrupted check leaves one.
            await _write(monitor, sites, name)
            error = await _verdict(monitor, sites, name)
            await DISKS.run(sites.root, _remove, sites.root, prefix)
    except QueryFailed:
        return  # A volume is not available. The next round tries again.
    await _store(monitor.context, monitor.session, error)


def _remove(root: Path, prefix: str) -> None:
    for path in root.glob(f"{prefix}*"):
        path.unlink(missing_ok=True)


async def _write(monitor: Monitor, sites: comparison.Sites, name: str) -> None:
    """Write the test file. In a sharded volume, it continues in a second shard."""

    def write_at(offset: int) -> None:
        with (sites.root / name).open("r+b" if offset else "wb") as file:
            file.seek(offset)
            file.write(secrets.token_bytes(FILE_BYTES))

    await DISKS.run(sites.root, write_at, 0)
    if sites.connection.as_client and records.is_on(monitor.volume, records.SHARD):
        size = await through_mount(
            monitor.context,
            monitor.volume,
            GSYNCD_PID,
            lambda root: os.getxattr(root / name, SHARD_SIZE),
        )
        if (offset := int.from_bytes(size, "big")) <= SHARD_BYTES_MAX:
            await DISKS.run(sites.root, write_at, offset)


async def _verdict(monitor: Monitor, sites: comparison.Sites, name: str) -> str:
    """Wait until the file has arrived or should have. Return what is wrong with it, if anything."""
    context, pause_s = monitor.context, RETRY_FIRST_S
    due, sent = time.time() + 2 * records.rollover_s(monitor.volume), 0
    while fault := await _fault(sites, name):
        if sent > 1:  # The second look is past the secondary's cache.
            return f"a test file {fault}, although gsyncd reported success"
        progress = await status.gather(context, context.view(), monitor.session)
        sent += progress.complete_until > due
        await asyncio.sleep(max(pause_s, sent))
        pause_s = min(1.2 * pause_s, RETRY_MAX_S)
    return ""


async def _fault(sites: comparison.Sites, name: str) -> str:
    for deep in (False, True):
        items: list[Item] = []
        await sites.compare([name], deep, items.append)
        if not (kinds := [item.kind for item in items if item.path == name]):
            raise QueryFailed("the test file was deleted")
        if kinds[0] in FAULTS:
            return FAULTS[kinds[0]]
    return ""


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
