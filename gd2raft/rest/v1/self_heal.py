"""Routes that list the entries awaiting self-heal and start a heal.

These routes do not change the pool's state.
"""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Literal

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.copies import heal_blockers, new_copies
from gd2raft.core.copies.heal_blockers import SELF_HEAL_OPTIONS, HealBlocker
from gd2raft.core.plan import Failed, Refused
from gd2raft.queries import built_in
from gd2raft.queries.built_in import PendingOnBrick
from gd2raft.queries.kind import QueryKind
from gd2raft.rest import long_requests, schemas
from gd2raft.rest.call import Call
from gd2raft.rest.pages import paged_in_groups
from gd2raft.rest.peer_queries import by_brick, of_brick
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import PAGED, READ, TIMEOUT, Parameter, Routes

ASK_S = 20.0
LAUNCH_RETRY_S, LAUNCH_ATTEMPTS = 0.5, 12
TOOL_S = 24.0
COUNT_S = 3.0
"""Timeout for counting the bricks' pending entries after glfsheal has timed out.

It is short because the client waits for both.
"""
INFO_OPS = {
    "": "",
    "info": "",
    "info-summary": "info-summary",
    "split-brain-info": "split-brain-info",
}
TYPE = Parameter(
    "type",
    "`index` (the default) heals the entries that are marked as pending. `full` checks every file.",
    bounds={"enum": ["index", "full"]},
)

ROUTES = Routes()


class HealEntry(schemas.Shape, frozen=True, kw_only=True):
    """An entry that needs healing. `path` is the file's path, or `<gfid:...>` if that is unknown."""

    path: str
    state: Literal["heal-pending", "split-brain", "possibly-healing"]


class BrickHealInfo(schemas.Shape, frozen=True, kw_only=True):
    """The heal status of a brick.

    A count is null if the brick is not connected or if the requested report does not include it.
    `scanned` is false if the listing ended before it had finished this brick. Its counts are then
    null, `entries` has only what was found until then, and `connected` is false although the brick
    may be running.
    """

    name: str
    host_id: str
    connected: bool
    status: str
    total_entries: int | None = None
    heal_pending: int | None = None
    split_brain: int | None = None
    possibly_healing: int | None = None
    entries: list[HealEntry] = []
    scanned: bool = True


class HealCount(schemas.Shape, frozen=True, kw_only=True):
    """The number of entries that a brick has marked as possibly missing from the other copies.

    `entries` is null if the brick could not be queried, and `error` then gives the reason. A new
    brick is `uncompared` until it has been found to lack nothing that the rest of its set has.
    """

    info: schemas.BrickInfo
    entries: int | None = None
    error: str = ""
    uncompared: bool = False


class Crawl(schemas.Shape, frozen=True, kw_only=True):
    """One crawl of a brick by the self-heal daemon.

    `type` is INDEX or FULL. The times are strings that follow the peer's clock.
    """

    type: str
    healed: int
    split_brain: int
    failed: int
    began: str
    ended: str
    in_progress: bool


class HealStatistics(schemas.Shape, frozen=True, kw_only=True):
    """The latest crawls of a brick, oldest first. `error` explains why they are unavailable."""

    info: schemas.BrickInfo
    crawls: list[Crawl] = []
    error: str = ""


class HealBegun(schemas.Shape, frozen=True, kw_only=True):
    """The result of starting a heal.

    `begun` lists the ids of the peers whose self-heal daemon started healing. `problems` gives the
    reason for each peer that did not.
    """

    begun: list[str]
    problems: dict[str, str] = {}


async def glfsheal[A, R](
    call: Call, volume: model.Volume, kind: QueryKind[A, R], arguments: A
) -> R:
    """Run a query that this peer answers with GlusterFS's glfsheal tool. Raises Failed."""
    replies = await kind.send(call, volume, arguments, peers=[call.api.peer_id], timeout_s=TOOL_S)
    return replies.only(volume, "heal-tool")


def healable(call: Call) -> model.Volume:
    """Return the requested volume if it is started and of a type that supports self-heal."""
    volume = lookup.started_volume(call.view(), call.fields["volume"])
    if volume.kind == "distribute":
        raise Refused(
            f"volume {volume.name} does not support self-heal because it has only one copy of "
            "each file",
            hint="self-heal applies only to replicate and disperse volumes",
            code="not-redundant",
        )
    return volume


@ROUTES.read(
    "GET /v1/volumes/{volume}/{what}/heal-info",
    "heal-info-of",
    list[BrickHealInfo],
    path_values={"what": tuple(filter(None, INFO_OPS))},
    parameters=(*PAGED, long_requests.RUN),
    statuses=(202,),
    errors=(400, 404, 500),
)
@ROUTES.read(
    "GET /v1/volumes/{volume}/heal-info",
    "heal-info",
    list[BrickHealInfo],
    parameters=(*PAGED, long_requests.RUN),
    statuses=(202,),
    errors=(400, 404, 500),
)
async def get_info(call: Call) -> Reply:
    """List the entries that need healing on each brick."""
    volume = healable(call)
    wanted = call.fields.get("what", "")
    if wanted not in INFO_OPS:
        raise Refused(
            f"unknown kind of heal info {wanted[:60]!r}",
            hint="use info, info-summary or split-brain-info",
            code="bad-parameter",
        )
    return await long_requests.answer(call, lambda: _listing(call, volume, INFO_OPS[wanted]), [])


async def _listing(call: Call, volume: model.Volume, of: str) -> Reply:
    wanted = built_in.ListingWanted(of=of)
    if long_requests.is_long(call):
        wanted["to_end"] = True
    found = await glfsheal(call, volume, built_in.HEAL_INFO, wanted)
    if not found.get("late"):
        return page_of_entries(call, volume, found["bricks"])
    bricks, silent = await completed(call, volume, {b["brick"]: b for b in found["bricks"]})
    return page_of_entries(call, volume, bricks, silent)


def page_of_entries(
    call: Call, volume: model.Volume, bricks: list[PendingOnBrick], unscanned: Sequence[str] = ()
) -> Reply:
    """Return one page of entries. Every page includes all bricks and their counts."""
    entries = [(number, entry) for number, b in enumerate(bricks) for entry in b["entries"]]
    page, headers = paged_in_groups(call, entries, lambda each: (each[0], each[1]["path"]))
    shown: list[PendingOnBrick] = [{**brick, "entries": []} for brick in bricks]
    for number, entry in page:
        shown[number]["entries"].append(entry)
    hosts = schemas.hosts_of_volume(call.view(), volume)
    owners = {f"{hosts.get(b.id, '')}:{b.path}": b.peer_id for b in volume.bricks()}
    body = [brick_info(brick, owners, brick["brick"] not in unscanned) for brick in shown]
    warning = f"these bricks could not be scanned in time: {', '.join(unscanned)}; their counts are unknown"
    return Reply(body=body, headers=headers, warnings=(warning,) if unscanned else ())


async def completed(
    call: Call, volume: model.Volume, listed: Mapping[str, PendingOnBrick]
) -> tuple[list[PendingOnBrick], list[str]]:
    """Add the bricks that glfsheal did not finish, with the size of their index in the status.

    Returns all bricks and the names of those that were added.
    """
    counts = await built_in.HEAL_COUNT.send(call, volume, {}, timeout_s=COUNT_S)
    hosts = schemas.hosts_of_volume(call.view(), volume)
    stuck = next((name for name, brick in listed.items() if not brick["status"]), "")
    bricks: list[PendingOnBrick] = []
    silent = []
    for brick in volume.bricks():
        name = f"{hosts.get(brick.id, '')}:{brick.path}"
        if name in listed and listed[name]["status"]:
            bricks.append(listed[name])
            continue
        known = of_brick(counts, brick)
        why = "the scan timed out" if name == stuck else "not scanned before the timeout"
        detail = known.get("error") or f"entries in its heal index: {known.get('entries')}"
        entries = listed[name]["entries"] if name in listed else []
        bricks.append(
            {
                "brick": name,
                "connected": False,
                "status": f"{why} ({detail})",
                "total-entries": None,
                "entries": entries,
            }
        )
        silent.append(name)
    return bricks, silent


def brick_info(found: PendingOnBrick, owners: Mapping[str, str], scanned: bool) -> BrickHealInfo:
    return BrickHealInfo(
        name=found["brick"],
        host_id=owners.get(found["brick"], ""),
        connected=found["connected"],
        status=found["status"],
        total_entries=found.get("total-entries"),
        heal_pending=found.get("heal-pending"),
        split_brain=found.get("split-brain"),
        possibly_healing=found.get("possibly-healing"),
        entries=msgspec.convert(found["entries"], list[HealEntry]),
        scanned=scanned,
    )


@ROUTES.read(
    "GET /v1/volumes/{volume}/heal-count",
    "heal-count",
    list[HealCount],
    parameters=READ,
    errors=(400, 404),
)
async def get_count(call: Call) -> Reply:
    """Show how many entries each brick has marked as needing heal."""
    volume = healable(call)
    found = await built_in.HEAL_COUNT.send(call, volume, {}, timeout_s=ASK_S)
    uncompared = {brick.id for brick in new_copies.uncompared(call.view(), volume)}
    return Reply(
        body=[
            HealCount(
                info=info,
                entries=known.get("entries"),
                error=known.get("error", ""),
                uncompared=info.id in uncompared,
            )
            for info, known in by_brick(call, volume, found, volume.bricks())
        ]
    )


@ROUTES.read(
    "GET /v1/volumes/{volume}/heal-blockers",
    "heal-blockers",
    list[HealBlocker],
    parameters=READ,
    errors=(404,),
)
async def get_blockers(call: Call) -> Reply:
    """List the known reasons why self-heal cannot finish without an administrator."""
    view = call.view()
    volume = lookup.volume(view, call.fields["volume"])
    absences = heal_blockers.of_absent_bricks(view, volume)
    return Reply(body=[*heal_blockers.of_volume(view, volume), *absences])


@ROUTES.read(
    "GET /v1/volumes/{volume}/heal-statistics",
    "heal-statistics",
    list[HealStatistics],
    parameters=READ,
    errors=(400, 404),
)
async def get_statistics(call: Call) -> Reply:
    """Show the recent crawls of the self-heal daemons for each brick."""
    volume = healable(call)
    found = await built_in.HEAL_STATISTICS.send(call, volume, {}, timeout_s=ASK_S)
    return Reply(
        body=[
            HealStatistics(
                info=info,
                crawls=msgspec.convert(known.get("crawls", []), list[Crawl], strict=False),
                error=known.get("error", ""),
            )
            for info, known in by_brick(call, volume, found, volume.bricks())
        ]
    )


@ROUTES.change(
    "POST /v1/volumes/{volume}/heal",
    "heal",
    HealBegun,
    role="operator",
    parameters=(TYPE, TIMEOUT),
    errors=(400, 404, 500),
)
async def launch(call: Call) -> Reply:
    """Start healing a volume."""
    await call.body()
    volume = healable(call)
    kind = call.query.get("type", "index")
    if kind not in ("index", "full"):
        raise Refused(
            f"unknown heal type {kind[:40]!r}", hint="use index or full", code="bad-parameter"
        )
    option = SELF_HEAL_OPTIONS[volume.kind]
    if volume.options.get(option, "on").lower() in ("off", "disable", "no", "false", "0"):
        raise Refused(
            f"the self-heal daemon of volume {volume.name} is disabled",
            hint=f"gd2 volume heal {volume.name} enable",
            code="shd-off",
        )
    sets = sets_of(volume, kind, call.api.online())
    for attempts_left in reversed(range(LAUNCH_ATTEMPTS)):
        found = await built_in.HEAL_LAUNCH.send(
            call, volume, {"type": kind, "sets": sets}, peers=sorted(sets), timeout_s=ASK_S
        )
        if found.values or not attempts_left or not await _are_bricks_online(call, volume):
            break
        await asyncio.sleep(LAUNCH_RETRY_S)
    begun, problems = sorted(found.values), found.errors
    if not begun:
        raise Failed(
            f"could not start healing volume {volume.name}: "
            f"{next(iter(problems.values()), 'no peer with bricks is online')}",
            hint=f"gd2 volume status {volume.name}",
            code="not-begun",
        )
    return Reply(body=HealBegun(begun=begun, problems=problems))


async def _are_bricks_online(call: Call, volume: model.Volume) -> bool:
    """Self-heal daemons refuse to heal until they have connected to a brick that has returned."""
    facts = await call.api.brick_facts(volume)
    return all(brick.id in facts and facts[brick.id].online for brick in volume.bricks())


def sets_of(volume: model.Volume, kind: str, online: Mapping[str, int]) -> dict[str, list[int]]:
    """Map each peer id to the indexes of the subvolumes that its daemon should heal.

    An index heal involves every peer, because each knows only its own bricks' pending entries. A
    full crawl needs one peer per subvolume.
    """
    found: dict[str, list[int]] = {}
    for number, subvol in enumerate(volume.subvols):
        peers = list(dict.fromkeys(b.peer_id for b in subvol.bricks))
        if kind == "full":
            peers = [p for p in peers if p in online][:1]
        for peer_id in peers:
            found.setdefault(peer_id, []).append(number)
    return found
