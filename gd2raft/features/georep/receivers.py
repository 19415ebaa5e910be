"""Starts programs/receiver.py for each connection that a primary opens to a secondary volume."""

import asyncio
import secrets
import socket
import subprocess
import threading
from pathlib import Path

import msgspec

from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import records, tools

READY_S = 45.0
ISOLATE = ("unshare", "--mount", "--propagation=slave", "--pid", "--fork", "--kill-child")
SOCKETS, JAIL = "receivers", "jail"
"""Directories in the account's home. Each receiver mounts its own tree on the second."""
CONTROL = "control.sock"


async def start(context: FeatureContext, home: Path) -> str:
    """Return the number that names a new receiver of the account, or else why there is none."""
    found = (each for each in records.secondaries(context.view()) if each.user == home.name)
    if (secondary := next(found, None)) is None or not secondary.receives:
        return "the volume no longer accepts this primary"
    name, mounts = str(1 + secrets.randbelow(10**9)), context.mounts
    log_file = mounts.logdir / f"{secondary.volume}-receiver.log"
    settings = {
        "name": name,
        "user": secondary.user,
        "place": str(home / JAIL),
        "socket": str(home / SOCKETS / name),
        "control": str(home / CONTROL),
        "syncdaemon": str(tools.syncdaemon()),
        "client": mounts.command(secondary.volume, log_file),
    }
    answer = await asyncio.to_thread(_spawn, msgspec.json.encode(settings).decode())
    return name if answer == "ready" else f"cannot start a receiver: {answer}"


def _spawn(settings: str) -> str:
    """Start a receiver that outlives the daemon, and return its first line. This blocks."""
    ours, theirs = socket.socketpair()
    program = (tools.PYTHON, "-sB", "-m", "programs.receiver", settings)
    with ours:
        try:
            with theirs:
                process = subprocess.Popen(
                    [*ISOLATE, "--mount-proc", *program],
                    stdin=subprocess.DEVNULL,
                    stdout=theirs.fileno(),
                    stderr=theirs.fileno(),
                    cwd=tools.PROGRAMS.parent,
                    env={"PATH": tools.PATH},
                    start_new_session=True,
                )
            threading.Thread(target=process.wait, daemon=True).start()
            ours.settimeout(READY_S)
            with ours.makefile(errors="replace") as lines:
                return lines.readline().strip() or "it exited"
        except OSError as error:
            return error.strerror or str(error)
