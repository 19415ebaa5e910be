"""Lists the changes that a primary has not sent, by reading the changelogs of its bricks."""

import asyncio
import os
import re
from collections.abc import Iterator
from itertools import islice
from typing import Literal

import msgspec

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import progress
from gd2raft.features.georep.commands.common import UUID
from gd2raft.features.georep.differences import TEST_FILE
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.programs.brick_files import ROOT, Brick
from gd2raft.features.georep.records import Session
from gd2raft.features.georep.status import Which
from gd2raft.features.georep.workers import monitor_of, observe
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.queries.kind import Sender

LISTED_MAX, QUERY_S = 1000, 20.0
TOO_MANY = f"at most {LISTED_MAX} changes are listed"
RECORD = re.compile(rf"([DME])({UUID.pattern})")
ENTRY = re.compile(rf"(?P<parent>{UUID.pattern})/(?P<name>.+)", re.DOTALL)
UNLINK, RMDIR, RENAME = "5", "6", "8"
"""GlusterFS's numbers of the operations that remove a name."""

Kind = Literal["created", "changed", "renamed", "deleted"]


class UnsentChange(msgspec.Struct, frozen=True, order=True):
    path: str
    change: Kind


class Unsent(msgspec.Struct, frozen=True, kw_only=True):
    """The changes that have not reached the secondary. `incomplete` says why there may be more."""

    changes: list[UnsentChange] = []
    incomplete: list[str] = []


def parse(changelog: bytes) -> Iterator[tuple[Kind, str, str]]:
    r"""Yield each change as its kind, a gfid, and a name if that gfid is the parent directory."""
    fields = changelog.partition(b"\n")[2].decode(errors="replace").split("\0")
    operation = ""
    for field, following in zip(fields, [*fields[1:], ""], strict=True):
        if record := RECORD.fullmatch(field):
            operation = following
            if record[1] != "E" and record[2] != ROOT:
                yield "changed", record[2], ""
        elif entry := ENTRY.fullmatch(field):
            kinds: dict[str, Kind] = {UNLINK: "deleted", RMDIR: "deleted", RENAME: "renamed"}
            yield kinds.get(operation, "created"), entry["parent"], entry["name"]


def _changes(brick: str, since: int) -> Iterator[UnsentChange]:
    seen = set()
    for _, changelog in progress.unsent(brick, since):
        for change in parse(changelog.read_bytes()):
            if change not in seen:
                seen.add(change)
                kind, gfid, name = change
                path = os.fsencode(Brick(brick).path_of(gfid)).decode(errors="replace")
                path = f"{(path or '(deleted directory)').rstrip('/')}/{name}" if name else path
                if path and not path.startswith(f"/{TEST_FILE}"):
                    yield UnsentChange(path, kind)


def _of_brick(monitor: Monitor, brick: str) -> Unsent:
    seen = observe(monitor, monitor.launch(), brick)
    if not seen.synced:
        return Unsent(incomplete=[f"the first copy of {brick} was not finished"])
    changes = list(islice(_changes(brick, seen.oldest - 2), LISTED_MAX + 1)) if seen.oldest else []
    return Unsent(changes=changes, incomplete=[TOO_MANY] if len(changes) > LISTED_MAX else [])


async def _answer(context: FeatureContext, volume: model.Volume, which: Which) -> Unsent:
    monitor = monitor_of(context, volume, which)

    async def read(brick: str) -> Unsent:
        try:
            return await context.disks.run(brick, _of_brick, monitor, brick, timeout_s=QUERY_S - 1)
        except OSError as error:
            return Unsent(incomplete=[f"cannot read {error.filename}: {error.strerror}"])

    found = await asyncio.gather(*(read(brick.path) for brick in monitor.bricks))
    return Unsent(
        changes=[change for each in found for change in each.changes],
        incomplete=[reason for each in found for reason in each.incomplete],
    )


async def gather(
    sender: Sender, view: model.View, volume: model.Volume, session: Session
) -> Unsent:
    replies = await QUERY.send(sender, volume, Which(session.secondary_id), timeout_s=QUERY_S)
    found = replies.values.values()
    changes = {change for each in found for change in each.changes}
    named = {each.path for each in changes if each.change != "changed"}
    listed = sorted(c for c in changes if c.change != "changed" or c.path not in named)
    incomplete = [f"peer {view.host(peer)} did not answer" for peer in replies.failures]
    incomplete += [reason for each in found for reason in each.incomplete]
    if len(changes) > LISTED_MAX:
        incomplete.append(TOO_MANY)
    return Unsent(changes=listed[:LISTED_MAX], incomplete=list(dict.fromkeys(incomplete)))


QUERY = Query("georep-unsent", _answer, arguments=Which)
