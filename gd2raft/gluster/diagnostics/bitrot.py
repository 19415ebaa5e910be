"""Bitrot queries: the results of this peer's scrub daemon, and starting a scrub on demand."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from gd2raft.core import model
from gd2raft.gluster.diagnostics.profile import whole
from gd2raft.gluster.diagnostics.query import Answer, AskFailed, QueryContext
from gd2raft.gluster.node_services import SCRUB
from gd2raft.sunrpc.messages import BrickOpReply

TIMEOUT_S = 10.0
BAD_MAX = 10_000
"""Maximum number of bad files that are listed. `bad-count` counts all of them."""


async def status(here: QueryContext, volume: model.Volume, arguments: Mapping[str, Any]) -> Answer:
    reply = await _ask(here, volume, "status")
    if reply.op_ret != 0:
        raise AskFailed(reply.error or "the scrub daemon refused the request")
    return status_of(reply.output)


async def ondemand(
    here: QueryContext, volume: model.Volume, arguments: Mapping[str, Any]
) -> Answer:
    """Start a scrub. `refused` is why the scrub daemon declined, or "" if it started."""
    reply = await _ask(here, volume, "ondemand")
    return {
        "refused": "" if reply.op_ret == 0 else reply.error or "it is paused or already scrubbing"
    }


async def _ask(here: QueryContext, volume: model.Volume, value: str) -> BrickOpReply:
    """Send a request to the scrub daemon. Raises AskFailed if it does not answer."""
    return await here.operate(
        SCRUB,
        lambda client: client.scrub(volume.name, value),
        TIMEOUT_S,
        down="the scrub daemon is not running",
    )


def status_of(output: Mapping[str, str]) -> Answer:
    """Parse the scrub daemon's status output.

    It reports a bad file as "GFID ==> BRICK: path", followed by its path in the volume if known.

    >>> status_of({"scrub-running": "0", "scrubbed-files": "2", "total-count": "0", "last-scrub-time": ""})["scrubbed-files"]
    2
    """
    bad = [parts for n in range(BAD_MAX) if (parts := _bad_file(output.get(f"quarantine-{n}", "")))]
    return {
        "running": output.get("scrub-running", "0") == "1",
        "scrubbed-files": whole(output.get("scrubbed-files", "")),
        "skipped-files": whole(output.get("unsigned-files", "")),
        "last-scrub": output.get("last-scrub-time", ""),
        "duration-s": whole(output.get("scrub-duration", "")),
        "bad-count": max(whole(output.get("total-count", "")), len(bad)),
        "bad": bad,
    }


def _bad_file(text: str) -> dict[str, str]:
    """
    >>> _bad_file("ca3f9100 ==> BRICK: /b1\\n path: /d/g")
    {'gfid': 'ca3f9100', 'brick': '/b1', 'path': '/d/g'}
    """
    gfid, arrow, rest = text.partition(" ==> BRICK: ")
    brick, _, path = rest.partition("\n path: ")
    return (
        {"gfid": gfid.strip(), "brick": brick.strip(), "path": path.strip("\n")}
        if arrow or gfid
        else {}
    )
