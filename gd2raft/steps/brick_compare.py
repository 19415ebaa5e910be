"""brick.compare: refuse a brick that enters a set with stale files.

The step compares the bricks page by page (core/copies/copy_comparison.py) to their last file. It is
a walk (walking.py). Every brick that could be read at the start must be read to the end, so that no
brick is accepted on a partial look.

The same walk decides whether a restored brick may start (daemon/controllers/restored_bricks).

The volume check cannot do this. It needs the bricks' processes for its locks, and these directories
have none.
"""

import asyncio
import contextlib
import posixpath
import time
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable
from functools import partial
from typing import Any

import msgspec
from msgspec.structs import replace

from gd2raft.commands.step_kinds import COMPARE_BRICKS, CompareBricks
from gd2raft.core.copies import content_comparison, copy_comparison
from gd2raft.core.copies.content_comparison import BY_TIMES, Depth, Readings, Span
from gd2raft.core.copies.copy_comparison import Difference, Listing, Listings, Member
from gd2raft.gluster.evidence import brick_listing
from gd2raft.healing.marking import REPLICA_ROOT, Marking
from gd2raft.queries.kind import Sender
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed, StepRefused
from gd2raft.steps.walking import Pieces, Progress, Walker

CONFIRM_PATHS_MAX = 100
PIECE_S = 1.0
"""The reading of contents reports its position this often."""

Read = Callable[..., Awaitable[Listings]]
"""Lists the bricks of a set. It takes the arguments of the query brick-listing."""


class _Unreadable(StepFailed):
    """A brick's peer or disk does not answer at the moment."""


class Differs(StepRefused):
    def __init__(self, message: str, hint: str, difference: Difference) -> None:
        super().__init__(message, hint=hint)
        self.difference = difference


class Position(msgspec.Struct, frozen=True):
    """`bricks` holds the compared bricks with their identities. `after` is None at the end.

    `reading` is the part of a file on the next page at which the reading of contents continues.
    """

    bricks: list[tuple[Member, str]]
    blank: list[Member] = []
    after: str | None = "/"
    reading: Span | None = None

    @property
    def text(self) -> str:
        return msgspec.json.encode(self).decode()


async def compare(
    context: Sender, arguments: CompareBricks, position: str, depth: Depth = BY_TIMES
) -> Pieces:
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
            waiting = ""
            entries = 0
            async for reached, compared in _next_page(read, arguments, depth, at, pages):
                at = reached
                entries += compared
                if at.reading is not None:
                    yield Progress(at.text)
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
            pages, _ = await listings(context, arguments.members)
            blank = [m for m in arguments.members if m not in pages or pages[m].blank]
            for source in (member for member in pages if member not in blank):
                await _mark(context, source, blank, remove=True)
    return {}


async def _first_pages(context: Sender, members: list[Member], walk: str) -> Listings:
    """Choose the bricks. One that is already in the set is left out if it cannot be read now."""
    found, errors = await listings(context, members, walk=walk)
    for member, error in errors.items():
        if member.returning:
            raise error
    return found


def _identity(member: Member, listing: Listing) -> str:
    return listing.identity + (listing.generation if member.returning else "")


async def _next_page(
    read: Read, arguments: CompareBricks, depth: Depth, at: Position, pages: Listings | None
) -> AsyncIterator[tuple[Position, int]]:
    """Compare one page. Yield the positions within it, and then its end and its number of entries."""
    if at.after is None:  # This confirms that the bricks are still those that were compared.
        await read(paths=["/"])
        return
    compared = [member for member, _ in at.bricks if copy_comparison.is_compared(member)]
    pages = pages or await read(after=at.after, only=compared)
    # An arbiter cannot fill the other bricks.
    if at.after == "/" and not all(m.arbiter or page.blank for m, page in pages.items()):
        at = replace(at, blank=[member for member, page in pages.items() if page.blank])
    pages = {member: pages[member] for member in compared if member not in at.blank}
    if len(pages) < 2 or not any(member.returning for member in pages):
        yield replace(at, after=None), 0
        return
    read_entries = partial(read, only=pages)
    difference = await difference_in(read_entries, pages)
    # A command that accepts a brick marks its root for self-heal. A rolled-back one merely starts.
    if difference is None and at.after == "/" and any(member.rolled_back for member in pages):
        difference = await confirm(read_entries, ["/"])
    if difference is not None:
        raise _refusal(arguments, difference)
    async for rest in _compare_contents(read, arguments, depth, at, pages):
        yield replace(at, reading=rest), 0
    end = copy_comparison.common_end(pages)
    covered = (p for p in pages.values() if end is None or next(reversed(p.entries), "") == end)
    yield replace(at, after=end, reading=None), max(len(page.entries) for page in covered)


async def _compare_contents(
    read: Read, arguments: CompareBricks, depth: Depth, at: Position, pages: Listings
) -> AsyncIterator[Span]:
    """Read the files of a page, and yield at intervals where to continue. Raises Differs."""
    files = content_comparison.files_to_read(pages, every_file=depth.every_file)
    if at.reading is not None:
        files = _files_from(at.reading, files)
    pairs = content_comparison.data_pairs(pages)
    helpers = [member for member, _ in at.bricks if not copy_comparison.is_compared(member)]
    # The arbiter has no data, but its marks count.
    members = [*pages, *helpers]
    due = time.monotonic() + PIECE_S

    async def read_spans(spans: list[Span]) -> list[Readings]:
        found = await read(only=members, spans=spans)
        return [{m: found[m].readings[number] for m in found} for number in range(len(spans))]

    def open_pairs(readings: Readings) -> list[tuple[Member, Member]]:
        return [pair for pair in pairs if not content_comparison.is_healed_anyway(readings, *pair)]

    def differing(readings: Readings) -> list[tuple[Member, Member]]:
        differ = partial(content_comparison.differ, readings, fragments=depth.fragments)
        return [pair for pair in open_pairs(readings) if differ(*pair)]

    while files:
        spans = content_comparison.next_spans(files)
        rests = []
        for file, span, readings in zip(files, spans, await read_spans(spans), strict=False):
            # Clients may be writing, so a difference counts only if a second reading has it too.
            if differing(readings) and (lasting := differing((await read_spans([span]))[0])):
                one, other = lasting[0]
                path = content_comparison.path_on(pages[other], span)
                raise _refusal(arguments, Difference(path, one, other))
            if open_pairs(readings) and (rest := content_comparison.rest_of(file, span, readings)):
                rests.append(rest)
        files = rests + files[len(spans) :]
        if files and time.monotonic() >= due:
            yield files[0]
            due = time.monotonic() + PIECE_S


def _files_from(first: Span, files: list[Span]) -> list[Span]:
    start = copy_comparison.position(first.path)
    later = [file for file in files if copy_comparison.position(file.path) > start]
    return [first, *later]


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
    context: Sender,
    identities: dict[Member, str],
    *,
    only: Iterable[Member] = (),
    **wanted: Any,
) -> Listings:
    """List the compared bricks, or raise StepFailed if any is unreadable or has been exchanged."""
    found, errors = await listings(context, only or identities, **wanted)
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


async def listings(
    context: Sender, members: Iterable[Member], **wanted: Any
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
    context: Sender,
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
    return Differs(
        f"{stale} holds a stale copy of volume {arguments.volume}: {path!r} differs between {one} "
        f"and {other}, and self-heal has no record of that, so clients would read old data",
        f"{arguments.remedy}; force does not skip this check",
        difference,
    )


do = Walker(COMPARE_BRICKS, "comparison", compare)
STEP = StepCode(COMPARE_BRICKS, do, undo)
