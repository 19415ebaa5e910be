"""Runs worker.py, so that the daemon never loads Apprise and a receiver cannot block it.

Each function returns the reason for a failure, or "" on success.
"""

from __future__ import annotations

import sys
from pathlib import Path

import msgspec

from gd2raft import subprocesses
from gd2raft.features.alerts.records import Message

WORKER_S = 45.0
WORKER = Path(__file__).with_name("worker.py")


async def validate(url: str) -> str:
    """Let Apprise parse the URL without sending anything."""
    return await _run("validate", url)


async def notify(url: str, message: Message) -> str:
    return await _run("notify", url, title=message.title, body=message.body, kind=message.kind)


async def request(url: str) -> str:
    return await _run("request", url)


async def _run(action: str, url: str, **arguments: str) -> str:
    if not url:
        return "the URL is missing, because the pool was restored from an export without secrets"
    try:
        process = await subprocesses.start((sys.executable, "-P", WORKER, action), has_input=True)
    except OSError as error:
        return f"cannot start the sending process: {error.strerror}"
    feed = msgspec.json.encode({"url": url, **arguments})  # Other users can read a command line.
    outcome = await subprocesses.finish(process, WORKER_S, feed=feed)
    if outcome.code is None:
        return f"no response within {WORKER_S:g} s"
    if outcome.code:
        return outcome.output.strip() or f"the sending process exited with status {outcome.code}"
    return ""
