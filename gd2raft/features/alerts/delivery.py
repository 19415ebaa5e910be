"""Runs worker.py, so that the daemon never loads Apprise and a receiver cannot block it.

Each function returns the reason for a failure, or "" on success.
"""

import re
import sys
from pathlib import Path

import msgspec

from gd2raft import subprocesses
from gd2raft.features.alerts import urls
from gd2raft.features.alerts.records import Message

WORKER_S = 45.0
RECEIPT = re.compile(r"^accepted (\w+)$", re.MULTILINE)
WORKER = Path(__file__).with_name("worker.py")


async def validate(url: str) -> str:
    """Let Apprise parse the URL without sending anything."""
    return urls.misspelling(url) or await _run("validate", urls.corrected(url))


async def notify(url: str, message: Message, receipts: set[str] | None = None) -> str:
    """Send what the message has no receipt for yet, and add the new receipts to `receipts`."""
    content = {"title": message.title, "body": message.body, "kind": message.kind}
    return await _run("notify", urls.corrected(url), receipts, **content, known=message.receipts)


async def request(url: str) -> str:
    return await _run("request", url)


async def _run(action: str, url: str, receipts: set[str] | None = None, **arguments: object) -> str:
    if not url:
        return "the URL is missing, because the pool was restored from an export without secrets"
    try:
        process = await subprocesses.start((sys.executable, "-P", WORKER, action), has_input=True)
    except OSError as error:
        return f"cannot start the sending process: {error.strerror}"
    feed = msgspec.json.encode({"url": url, **arguments})  # Other users can read a command line.
    outcome = await subprocesses.finish(process, WORKER_S, feed=feed)
    if receipts is not None:
        receipts.update(RECEIPT.findall(outcome.output))
    if outcome.code is None:
        return f"no response within {WORKER_S:g} s"
    if outcome.code:
        reason = RECEIPT.sub("", outcome.output).strip()
        return reason or f"the sending process exited with status {outcome.code}"
    return ""
