"""Finds the FUSE mounts of a volume and the files that are open on its bricks."""

import asyncio
import contextlib
import itertools
from collections.abc import Container, Iterable, Mapping
from typing import NamedTuple, Protocol

import msgspec

from gd2raft.core import model
from gd2raft.core.addresses import canonical
from gd2raft.core.copies.availability import usable
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.unknown import Incomplete, at_least
from gd2raft.core.volumes.open_files import (
    FILES_MAX,
    NAMED_MAX,
    OpenFile,
    OpenFiles,
    locked_again,
    merged,
    unnamed,
)
from gd2raft.core.volumes.volume_services import is_service
from gd2raft.core.wording import listed
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import descriptors
from gd2raft.gluster.descriptors import Descriptors
from gd2raft.gluster.diagnostics.query import Query, QueryFailed
from gd2raft.gluster.evidence import lasting_files
from gd2raft.gluster.evidence.lasting_files import Lasting
from gd2raft.process.disk_calls import DISKS
from gd2raft.queries.kind import Sender
from gd2raft.sunrpc.brickop import StatusOf

BRICK_S, SURVEY_S = 2.0, 5.0
ALL_FILES_S = 30.0
"""The deadline for a look at all open files of a brick. No command waits for that."""
WITHOUT_KERNEL = ("gfapi", "gd2raft")
"""Clients with these name prefixes have no page cache. A mount can have any other name."""


class BrickUse(NamedTuple):
    """One look at a running brick. `connections` holds the ADDRESS:PORT of each FUSE client."""

    path: str
    pid: int
    descriptors: Descriptors
    connections: frozenset[str]

    def links(self, gfids: Iterable[str]) -> dict[str, str]:
        """Return a path in /proc for each of these files that is open."""
        held = (gfid for gfid in gfids if gfid in self.descriptors)
        return {gfid: descriptors.link(self.pid, min(self.descriptors[gfid])) for gfid in held}

    def only(self, gfids: set[str]) -> BrickUse:
        return self._replace(descriptors={g: n for g, n in self.descriptors.items() if g in gfids})


class OpenFilesQuery(msgspec.Struct, frozen=True):
    """`among` limits the answer to these GFIDs, and leaves out their paths.

    `lasting` selects the files that the narrow rule finds (lasting_files.py).
    """

    among: list[str] | None = None
    lasting: bool = False


class Found(msgspec.Struct, frozen=True):
    """`bricks` holds the paths of the bricks that were examined, and `late` those that run but were not.

    `images` holds, by the path of a brick, the GFIDs of the disk images whose locks it knows.
    `awaited` holds the GFIDs of the files with a lock for which a program waits.
    `write_only` holds those of files that were seen open only for writing (lasting_files.py).
    """

    open: OpenFiles
    bricks: list[str]
    late: list[str] = []
    images: dict[str, list[str]] = {}
    awaited: list[str] = []
    write_only: list[str] = []


class Late(Incomplete[OpenFiles]):
    """A survey that has missed a brick which may be serving clients, and not only offline ones."""


Survey = OpenFiles | Incomplete[OpenFiles]
"""It is complete if enough bricks of every set were examined to have seen each file."""


class Inquirer(Sender, Protocol):
    """A daemon's FeatureContext, or a REST call."""

    def view(self) -> model.View: ...


async def survey(
    context: Inquirer,
    volume: model.Volume,
    among: list[str] | None = None,
    *,
    lasting: bool = False,
    leaving: Container[str] = (),
) -> Survey:
    """Query all peers of the volume. The bricks with the ids `leaving` will forget their locks."""
    timeout_s = SURVEY_S + ALL_FILES_S if among else SURVEY_S
    if lasting:
        timeout_s += lasting_files.DEADLINE_S
    answers = await QUERY.send(context, volume, OpenFilesQuery(among, lasting), timeout_s=timeout_s)
    replies = answers.values
    seen = {(peer, path) for peer, found in replies.items() for path in found.bricks}
    silent = [brick for brick in volume.bricks() if (brick.peer_id, brick.path) not in seen]
    ours = locked_again(context.view(), volume) if lasting else ()
    files = merged(_without_harmless(volume, replies, leaving, ours), len(among or ()) or FILES_MAX)
    if usable(volume, {brick.id for brick in silent}):
        return files
    names = listed([brick_name(context.view(), brick) for brick in silent], NAMED_MAX)
    lost = conditions.lost_bricks(context.view(), silent)
    slow = {peer for peer, failure in answers.failures.items() if not failure.disconnected}
    late = {(peer, path) for peer, found in replies.items() for path in found.late}
    is_late = any(
        brick.id not in lost and (brick.peer_id in slow or (brick.peer_id, brick.path) in late)
        for brick in silent
    )
    why = f"these bricks are offline or did not list them in time: {names}"
    return Late(files, why) if is_late else Incomplete(files, why)


def _without_harmless(
    volume: model.Volume,
    replies: Mapping[str, Found],
    leaving: Container[str],
    ours: Container[str],
) -> list[OpenFiles]:
    """Leave out the files that a new graph does not harm.

    These are write-only files, images whose lock a brick that stays can hand over, and the paths
    in `ours`, which the daemons lock again.
    """
    safe = {gfid for found in replies.values() for gfid in found.write_only}
    for found in replies.values():
        safe.update(gfid for gfid, file in found.open.files.items() if file.path in ours)
    for brick in volume.bricks():
        if brick.id not in leaving and (reply := replies.get(brick.peer_id)):
            safe.update(reply.images.get(brick.path, ()))
    safe.difference_update(*(found.awaited for found in replies.values()))
    parts = []
    for found in replies.values():
        is_cut_short = len(found.open.files) >= FILES_MAX  # The files beyond may be databases.
        parts.append(found.open if is_cut_short else found.open.without(safe))
    return parts


async def look(
    context: FeatureContext, volume: model.Volume, files_max: int | None = None
) -> list[BrickUse] | Incomplete[list[BrickUse]]:
    """Examine the volume's bricks on this peer, including those that were just removed from it."""
    paths = context.view().brick_index(context.peer_id).by_volume.get(volume.name, ())
    online = {path for path in paths if context.processes.status(path).online}
    looks = await asyncio.gather(*(_look_at(context, volume, path, files_max) for path in paths))
    uses = [use for use in looks if use is not None]
    for path in online - {use.path for use in uses}:
        if context.processes.status(path).online:
            return Incomplete(uses, f"brick {path} did not list its open files in time")
    return uses


async def _look_at(
    context: FeatureContext, volume: model.Volume, path: str, files_max: int | None
) -> BrickUse | None:
    """Read the descriptors first, so that a disconnect which has closed one is always seen."""
    pid, claim = (
        context.processes.status(path).pid,
        context.view().brick_claims(context.peer_id).get(path),
    )
    if not pid or claim is None:
        return None
    timeout_s = ALL_FILES_S if files_max is None else BRICK_S
    try:
        found = await DISKS.run(
            path, descriptors.of_brick, pid, path, files_max, timeout_s=timeout_s
        )
        reply = await context.operate(
            path,
            lambda client: client.status(volume.name, claim.alias or path, StatusOf.CLIENTS),
            timeout_s,
            down="the brick is not online",
        )
    except QueryFailed, TimeoutError:
        return None
    ends = {key: end for key, end in reply.output.items() if key.endswith(".hostname")}
    names = {
        end: reply.output.get(key.replace("hostname", "name"), "") for key, end in ends.items()
    }
    mounts = frozenset(end for end, name in names.items() if _is_mount(context, name))
    return None if reply.op_ret else BrickUse(path, pid, found, mounts)


def _is_mount(context: FeatureContext, name: str) -> bool:
    return not name.startswith(WITHOUT_KERNEL) and not is_service(name, context.services)


async def named(context: FeatureContext, volume: model.Volume, uses: list[BrickUse]) -> OpenFiles:
    """Name the files of the bricks that have a FUSE client, and the programs that use them."""
    paths: dict[str, str] = {}
    programs: dict[str, set[str]] = {}
    waiting = {
        use.path: use.links(itertools.islice(use.descriptors, FILES_MAX))
        for use in uses
        if use.connections and use.descriptors
    }
    with contextlib.suppress(TimeoutError, OSError):
        async with asyncio.timeout(BRICK_S):
            for brick, links in list(waiting.items()):
                paths |= await DISKS.run(brick, descriptors.paths_of, brick, links)
                del waiting[brick]
            if paths:
                wanted = set(paths.values())
                programs = await DISKS.run("/proc", descriptors.programs_using, volume.name, wanted)
    # A file is at risk even if a slow disk has not yielded its name.
    paths = {gfid: unnamed(gfid) for links in waiting.values() for gfid in links} | paths
    host = context.view().host(context.peer_id)
    files = {
        gfid: OpenFile(
            descriptors.printable(path),
            tuple(f"{name} on {host}" for name in programs.get(path, ())),
        )
        for gfid, path in paths.items()
    }
    return merged([OpenFiles(files=files, mounts=_addresses(uses))])


def _addresses(uses: Iterable[BrickUse]) -> tuple[str, ...]:
    return tuple({canonical(end.rpartition(":")[0]) for use in uses for end in use.connections})


async def _answer(context: FeatureContext, volume: model.Volume, wanted: OpenFilesQuery) -> Found:
    """A brick that is left out of the answer makes the sender's survey incomplete."""
    images: dict[str, list[str]] = {}
    awaited: list[str] = []
    write_only: list[str] = []
    if wanted.among is None:
        uses = at_least(await look(context, volume, 0 if wanted.lasting else FILES_MAX))
        if wanted.lasting:
            looks = await asyncio.gather(*(_lasting(context, volume, use) for use in uses))
            seen = [(use, each) for use, each in zip(uses, looks, strict=True) if each is not None]
            uses = [use._replace(descriptors=each.files) for use, each in seen]
            images = {use.path: sorted(each.images) for use, each in seen}
            awaited = sorted({gfid for _, each in seen for gfid in each.awaited})
            write_only = sorted({gfid for _, each in seen for gfid in each.write_only})[:FILES_MAX]
        complete = [use for use in uses if not use.connections or len(use.descriptors) < FILES_MAX]
        if not (found := await named(context, volume, uses)).files:  # The first may all be shards.
            uses = complete
    else:
        uses = at_least(await look(context, volume, None if wanted.among else 0))
        held = {gfid for use in uses if use.connections for gfid in use.descriptors}
        files = dict.fromkeys(held.intersection(wanted.among), OpenFile(""))
        found = OpenFiles(files=files, mounts=_addresses(uses))
    examined = [use.path for use in uses]
    running = (b.path for b in context.bricks(volume) if context.processes.status(b.path).online)
    late = [path for path in running if path not in examined]
    return Found(found, examined, late, images, awaited, write_only)


async def _lasting(context: FeatureContext, volume: model.Volume, use: BrickUse) -> Lasting | None:
    if not use.connections:
        return Lasting({})
    try:
        return await lasting_files.examine(context, volume, use.path, use.pid)
    except OSError:
        return None


QUERY = Query("open-files", _answer, OpenFilesQuery, members_only=True)
