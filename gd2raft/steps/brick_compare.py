"""brick.compare: refuse a brick that enters a set with stale files.

The step compares the bricks page by page (core/volumes/copy_comparison.py) to their last file. It is
a walk (walking.py). Every brick that could be read at the start must be read to the end, so that no
brick is accepted on a partial look.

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

import msgspec
from msgspec.structs import replace

from gd2raft.commands.step_kinds import COMPARE_BRICKS, CompareBricks
from gd2raft.core.volumes import copy_comparison
from gd2raft.core.volumes.copy_comparison import Difference, Listing, Listings, Member
from gd2raft.gluster.evidence import brick_listing
from gd2raft.healing.marking import REPLICA_ROOT, Marking
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed, StepRefused
from gd2raft.steps.walking import Pieces, Progress, Walker

CONFIRM_PATHS_MAX = 100

Read = Callable[..., Awaitable[Listings]]
"""Lists the bricks of a set. It takes the arguments of the query brick-listing."""


class _Unreadable(StepFailed):
    """A brick's peer or disk does not answer at the moment."""


class Position(msgspec.Struct, frozen=True):
    """`bricks` holds the compared bricks with their identities. `after` is None at the end."""

    bricks: list[tuple[Member, str]]
    blank: list[Member] = []
    after: str | None = "/"

    @property
    def text(self) -> str:
        return msgspec.json.encode(self).decode()


async def compare(context: StepContext, arguments: CompareBricks, position: str) -> Pieces:
    walk, waiting, ended = uuid.uuid4().hex, "", False
    if position:
        at, first = msgspec.json.decode(position, type=Position), None
    else:
        first = await _first_pages(context, arguments.members, walk)
        at = Position([(member, _identity(member, page)) for member, page in first.items()])
    read = partial(_read_all, context, dict(at.bricks), walk=walk)
    while not ended:
        pages, first = first, None
        try:
            if waiting:  # Spare the other disks until all bricks answer again.
                await read(paths=["/"])
            (at, entries), waiting = await _next_page(read, arguments, at, pages), ""
        except _Unreadable as error:
            waiting = str(error)
            yield Progress(at.text, waiting=waiting)
            continue
        unfilled = [member for member in at.blank if member.returning]
        if (ended := at.after is None) and unfilled and arguments.fill_blank:
            for source in (member for member, _ in at.bricks if member not in at.blank):
                await _mark(context, source, unfilled)
        yield Progress(at.text, entries, ended=ended)


async def undo(context: StepContext, arguments: CompareBricks) -> Facts:
    if arguments.fill_blank and context.view().volume(arguments.volume) is None:
        with contextlib.suppress(StepFailed):  # Marks against a blank brick endanger no data.
            pages, _ = await _read(context, arguments.members)
            blank = [m for m in arguments.members if m not in pages or pages[m].blank]
            for source in (member for member in pages if member not in blank):
                await _mark(context, source, blank, remove=True)
    return {}


async def _first_pages(context: StepContext, members: list[Member], walk: str) -> Listings:
    """Choose the bricks. One that is already in the set is left out if it cannot be read now."""
    found, errors = await _read(context, members, walk=walk)
    for member, error in errors.items():
        if member.returning:
            raise error
    return found


def _identity(member: Member, listing: Listing) -> str:
    return listing.identity + (listing.generation if member.returning else "")


async def _next_page(
    read: Read, arguments: CompareBricks, at: Position, pages: Listings | None
) -> tuple[Position, int]:
    """Compare one page, and return the new position and the number of entries."""
    if at.after is None:  # This confirms that the bricks are still those that were compared.
        await read(paths=["/"])
        return at, 0
    pages = pages or await read(after=at.after)
    # An arbiter cannot fill the other bricks.
    if at.after == "/" and not all(m.arbiter or page.blank for m, page in pages.items()):
        at = replace(at, blank=[member for member, page in pages.items() if page.blank])
    pages = {member: page for member, page in pages.items() if member not in at.blank}
    if len(pages) < 2 or not any(member.returning for member in pages):
        return replace(at, after=None), 0
    if (difference := await difference_in(partial(read, only=pages), pages)) is not None:
        raise _refusal(arguments, difference)
    end = copy_comparison.common_end(pages)
    covered = (p for p in pages.values() if end is None or next(reversed(p.entries), "") == end)
    return replace(at, after=end), max(len(page.entries) for page in covered)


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


async def _read_all(
    context: StepContext,
    identities: dict[Member, str],
    *,
    only: Iterable[Member] = (),
    **wanted: Any,
) -> Listings:
    """List the compared bricks, or raise StepFailed if any is unreadable or has been exchanged."""
    found, errors = await _read(context, only or identities, **wanted)
    for error in errors.values():
        raise error
    for member, listing in found.items():
        if _identity(member, listing) != identities[member]:
            raise StepFailed(
                f"the directory of brick {member.name} was exchanged or restored during the "
                "comparison",
                hint="check that the right disk is mounted, then repeat the command",
            )
    return found


async def _read(
    context: StepContext, members: Iterable[Member], **wanted: Any
) -> tuple[Listings, dict[Member, StepFailed]]:
    """Return the listings of the bricks that can be read, and the errors of the others."""
    found, errors = {}, {}

    async def one(member: Member) -> None:
        request, peer = brick_listing.ListingQuery(brick=member.path, **wanted), member.peer_id
        replies = await brick_listing.LIST.send(context, None, request, peers=[peer])
        if (listing := replies.values.get(peer)) and not listing.fault:
            found[member] = listing
            return
        failure, why = (
            (StepFailed, listing.fault) if listing else (_Unreadable, replies.errors[peer])
        )
        errors[member] = failure(
            f"cannot compare brick {member.name} with the other copies: {why}",
            hint="check its peer and its disk, then repeat the command",
        )

    members = list(members)
    await asyncio.gather(*map(one, members))
    return {member: found[member] for member in members if member in found}, errors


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
    return StepRefused(
        f"{stale} holds a stale copy of volume {arguments.volume}: {path!r} differs between {one} "
        f"and {other}, and self-heal has no record of that, so clients would read old data",
        hint=f"{arguments.remedy}; force does not skip this check",
    )


do = Walker(COMPARE_BRICKS, "comparison", compare)
STEP = StepCode(COMPARE_BRICKS, do, undo)
