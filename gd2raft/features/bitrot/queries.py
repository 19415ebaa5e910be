"""Queries to this peer's scrub daemon: report its findings for a volume, or start a scrub now."""

from collections.abc import Mapping

import msgspec

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.features.bitrot.services import SCRUBBER
from gd2raft.gluster.diagnostics.profile import whole
from gd2raft.gluster.diagnostics.query import Query, QueryFailed, VolumeAction
from gd2raft.sunrpc.brickop import BrickOp
from gd2raft.sunrpc.messages import BrickOpReply

TIMEOUT_S = 10.0
BAD_MAX = 10_000
"""The maximum number of corrupted files that are listed. `bad_count` includes all of them."""


class Corrupted(msgspec.Struct, frozen=True):
    gfid: str
    brick: str
    path: str


class Scrubbed(msgspec.Struct, frozen=True, rename="kebab"):
    running: bool
    scrubbed_files: int
    skipped_files: int
    last_scrub: str
    duration_s: int
    bad_count: int
    bad: list[Corrupted]


class Started(msgspec.Struct, frozen=True):
    refused: str = ""
    """Why a working scrub daemon did not start a scrub, or "" if it did."""


async def status(context: FeatureContext, volume: model.Volume, arguments: object) -> Scrubbed:
    reply = await _send(context, volume, "status")
    if reply.op_ret != 0:
        raise QueryFailed(
            reply.error
            or "the scrub daemon refused the request; see the scrubber's log on that peer"
        )
    return status_of(reply.output)


async def ondemand(context: FeatureContext, volume: model.Volume, arguments: object) -> Started:
    reply = await _send(context, volume, "ondemand")
    if reply.op_ret == 0:
        return Started()
    return Started(reply.error or "the scrub daemon is paused or already scrubbing")


async def _send(context: FeatureContext, volume: model.Volume, value: str) -> BrickOpReply:
    values = {"volname": volume.name, "scrub-value": value}
    return await context.operate(
        SCRUBBER.key,
        lambda client: client.call(BrickOp.NODE_BITROT, volume.name, values),
        TIMEOUT_S,
        down="the scrub daemon is not running",
    )


def status_of(output: Mapping[str, str]) -> Scrubbed:
    """Parse the scrub daemon's status reply.

    >>> status_of({"scrub-running": "0", "scrubbed-files": "2"}).scrubbed_files
    2
    """
    bad = [_corrupted(text) for n in range(BAD_MAX) if (text := output.get(f"quarantine-{n}"))]
    return Scrubbed(
        running=output.get("scrub-running", "0") == "1",
        scrubbed_files=whole(output.get("scrubbed-files", "")),
        skipped_files=whole(output.get("unsigned-files", "")),
        last_scrub=output.get("last-scrub-time", ""),
        duration_s=whole(output.get("scrub-duration", "")),
        bad_count=max(whole(output.get("total-count", "")), len(bad)),
        bad=bad,
    )


def _corrupted(text: str) -> Corrupted:
    """Parse one entry of the quarantine list. The path within the volume is optional.

    >>> _corrupted("ca3f9100 ==> BRICK: /b1\\n path: /d/g")
    Corrupted(gfid='ca3f9100', brick='/b1', path='/d/g')
    """
    gfid, _, rest = text.partition(" ==> BRICK: ")
    brick, _, path = rest.partition("\n path: ")
    return Corrupted(gfid.strip(), brick.strip(), path.strip("\n"))


SCRUB_STATUS = Query("scrub-status", status)
SCRUB_NOW = VolumeAction("scrub-ondemand", ondemand)
