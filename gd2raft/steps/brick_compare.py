"""brick.compare: refuse a brick that enters a set with stale files.

The step compares the bricks page by page (core/volumes/copy_comparison.py) to their last file. If
that takes longer than the step may, the command fails, so no brick is accepted on a partial look.

The volume check cannot do this. It needs the bricks' processes for its locks, and these directories
have none, because they are not bricks yet.
"""

from __future__ import annotations

import asyncio
import contextlib
import posixpath
import uuid
from collections.abc import Awaitable, Callable, Collection, Iterable
from functools import partial
from typing import Any

from gd2raft.commands.step_kinds import COMPARE_BRICKS, CompareBricks
from gd2raft.core.volumes import copy_comparison
from gd2raft.core.volumes.copy_comparison import Difference, Listing, Listings, Member
from gd2raft.gluster.evidence import brick_listing
from gd2raft.healing.marking import REPLICA_ROOT, Marking
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed

CONFIRM_PATHS_MAX = 100

Read = Callable[..., Awaitable[Listings]]
"""Lists the bricks of a set. It takes the arguments of the query brick-listing."""


async def do(context: StepContext, arguments: CompareBricks) -> Facts:
    pages = await _read(context, arguments.members)
    blank = [member for member, page in pages.items() if page.blank and member.returning]
    filled = {member: page for member, page in pages.items() if not page.blank}
    if all(member.arbiter for member in filled):  # An arbiter cannot fill the other bricks.
        blank, filled = [], pages
    if (difference := await _first_difference(context, filled)) is not None:
        raise _refusal(arguments, difference)
    if blank and arguments.fill_blank:
        for source in filled:
            await _mark(context, source, blank)
    return {}


async def undo(context: StepContext, arguments: CompareBricks) -> Facts:
    if arguments.fill_blank and context.view().volume(arguments.volume) is None:
        with contextlib.suppress(StepFailed):  # Marks against a blank brick endanger no data.
            pages = await _read(context, arguments.members, all_needed=False)
            blank = [m for m in arguments.members if m not in pages or pages[m].blank]
            for source in (member for member in pages if member not in blank):
                await _mark(context, source, blank, remove=True)
    return {}


async def _first_difference(
    context: StepContext, pages: dict[Member, Listing]
) -> Difference | None:
    walk = uuid.uuid4().hex
    while len(pages) > 1 and any(member.returning for member in pages):
        read = partial(_read, context, pages)
        if (difference := await difference_in(read, pages)) is not None:
            return difference
        end = copy_comparison.common_end(pages)
        if end is None:
            return None
        pages = await read(after=end, walk=walk)
    return None


async def difference_in(read: Read, pages: Listings) -> Difference | None:
    """Return the first confirmed difference among the paths that all pages cover."""
    suspects = copy_comparison.suspects(pages)
    for start in range(0, len(suspects), CONFIRM_PATHS_MAX):
        difference = await confirm(read, suspects[start : start + CONFIRM_PATHS_MAX])
        if difference is not None:
            return difference
    return None


async def confirm(read: Read, paths: list[str]) -> Difference | None:
    """Return an unexplained difference that two readings agree on, since clients may be writing."""
    if not (differences := await _unexplained(read, paths)):
        return None
    lasting = await _unexplained(read, paths)
    return next((difference for difference in differences if difference in lasting), None)


async def _unexplained(read: Read, paths: list[str]) -> list[Difference]:
    """Compare by path, and then by gfid. Self-heal repeats a rename without looking inside."""
    wanted = copy_comparison.with_parents(paths)
    found = await read(paths=wanted)
    differences, parents = (
        copy_comparison.unexplained(found, paths),
        set(map(posixpath.dirname, paths)),
    )
    for gfids in _misplaced(found, parents):
        inside = [path for path in paths if posixpath.dirname(path) in gfids]
        # A directory is looked up by name as a child, and by gfid as a parent.
        for depth in {path.count("/") for path in inside}:
            some = [path for path in inside if path.count("/") == depth]
            above = {parent: gfids[parent] for parent in map(posixpath.dirname, some)}
            differences += copy_comparison.unexplained(
                await read(paths=[*some, *above], gfids=above), some
            )
    for gfids in _misplaced(found, paths):
        differences += copy_comparison.with_other_data(
            await read(paths=list(gfids), gfids=gfids), gfids
        )
    return differences


def _misplaced(found: Listings, paths: Collection[str]) -> list[dict[str, str]]:
    views = [copy_comparison.misplaced(found, member, paths) for member in found]
    return [gfids for number, gfids in enumerate(views) if gfids and gfids not in views[:number]]


async def _read(
    context: StepContext,
    members: Iterable[Member],
    *,
    all_needed: bool = True,
    **wanted: Any,
) -> dict[Member, Listing]:
    """List the bricks. A brick that is already in the set is left out if it cannot be read."""
    found = {}

    async def one(member: Member) -> None:
        request, peer = brick_listing.Wanted(brick=member.path, **wanted), member.peer_id
        replies = await brick_listing.LIST.send(context, None, request, peers=[peer])
        if peer in replies.values:
            found[member] = replies.values[peer]
        elif member.returning and all_needed:
            raise StepFailed(
                f"cannot compare brick {member.name} with the other copies: {replies.errors[peer]}",
                hint="check its peer and its disk, then repeat the command",
            )

    members = list(members)
    await asyncio.gather(*map(one, members))
    return {member: found[member] for member in members if member in found}


async def _mark(
    context: StepContext,
    source: Member,
    blank: list[Member],
    *,
    remove: bool = False,
) -> None:
    clients = [member.client for member in blank]
    marking = Marking(brick=source.path, clients=clients, remove=remove)
    replies = await REPLICA_ROOT.send(context, None, marking, peers=[source.peer_id])
    for error in replies.errors.values():
        raise StepFailed(error)


def _refusal(arguments: CompareBricks, difference: Difference) -> StepFailed:
    path = difference.path.encode("latin-1").decode(errors="replace")
    one, other = difference.returning.name, difference.other.name
    stale = f"one of {one} and {other}" if difference.other.returning else f"brick {one}"
    return StepFailed(
        f"{stale} holds a stale copy of volume {arguments.volume}: {path!r} differs between {one} "
        f"and {other}, and self-heal has no record of that, so clients would read old data",
        hint=f"{arguments.remedy}; force does not skip this check",
    )


STEP = StepCode(COMPARE_BRICKS, do, undo)
