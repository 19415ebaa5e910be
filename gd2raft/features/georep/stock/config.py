"""`gluster volume geo-replication VOLUME SECONDARY config [[!]NAME [VALUE]]`."""

import asyncio
import fnmatch
from pathlib import Path

from gd2raft.commands import lookup
from gd2raft.features.georep import tools
from gd2raft.features.georep.commands import settings
from gd2raft.features.georep.commands.common import SESSION_PATH
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.records import Session
from gd2raft.features.georep.stock.names import session_of
from gd2raft.gluster_cli.call import GlusterCall
from gd2raft.gluster_cli.wire import Values
from gd2raft.process import installed

PRINT_TEXT = "0"
"""The type of answer whose text `gluster` prints itself."""


async def config(call: GlusterCall) -> Values:
    session, operation = session_of(call), call.text("subop")
    if operation.startswith("get"):
        return await _get(call, session, call.values.get("op_name", ""))
    name = call.text("op_name")
    body: dict[str, object]
    if operation == "del-glob":
        body = {"reset": fnmatch.filter(settings.SETTINGS, name.replace("_", "-")) or [name]}
    elif operation == "del":
        body = {"reset": [name]}
    else:
        body = {"options": {name: call.values.get("op_value", "")}}
    await call.change("POST", f"{SESSION_PATH}/settings", body, secondary=session.secondary_id)
    return {}


async def _get(call: GlusterCall, session: Session, name: str) -> Values:
    """Name a file from which `gluster` prints the settings by running GlusterFS's gsyncd.

    We print them ourselves if gsyncd cannot: it does not know the daemon's settings, and it does not
    start on Python 3.12 or later.
    """
    monitor = Monitor(call.context, lookup.volume(call.view(), session.volume), session)
    path = await asyncio.to_thread(_write_copy, monitor)
    words = ("config-get", session.volume, session.secondary, "-c", str(path))
    only = [f"--name={name}"] if name else []
    if (await tools.run(installed.libexec() / "gsyncd", *words, *only)).code == 0:
        return {"conf_path": str(path)}
    if name:
        text = settings.value(session, settings.known_name(name))
    else:
        pairs = ((each, settings.value(session, each)) for each in sorted(settings.SETTINGS))
        text = "\n".join(f"{each.replace('-', '_')}:{value}" for each, value in pairs)
    return {"type": PRINT_TEXT, "gsync-status": text}


def _write_copy(monitor: Monitor) -> Path:
    """Write the session's configuration, which a peer without bricks does not have otherwise."""
    of_volume = monitor.context.mounts.rundir / "vols" / monitor.volume.name  # Deleted with it.
    path = of_volume / f"georep-{monitor.session.id}.conf"
    for directory in (path.parent, monitor.logs):
        directory.mkdir(parents=True, exist_ok=True)
    tools.keep_file(path, monitor.files()[monitor.conf])
    return path
