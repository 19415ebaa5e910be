"""The routes that list and purge kept copies, and that show a restore.

A purge is not a command, because it must work when a full disk prevents every commit.
"""

import asyncio
import time
from collections.abc import Sequence
from datetime import datetime
from typing import Annotated, NamedTuple

from msgspec import Meta

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import NotFound, Refused, Request
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.storage.placement import shown
from gd2raft.core.transactions.plan_preview import Preview
from gd2raft.core.volumes.brick_layout import KEPT_DAYS
from gd2raft.core.wording import counted, listed
from gd2raft.features.kept import catalog, items, queries, records
from gd2raft.features.kept.commands import PATH
from gd2raft.features.kept.items import Item
from gd2raft.observe.events import journal
from gd2raft.rest.backend import Done
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import Gone, ReplyKind
from gd2raft.rest.dry_run import DRY_RUN, is_dry_run
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Parameter, Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1.check_schemas import moment

ROUTES = Routes(errors=(404,))
LIMIT_MAX = 10_000
OFFSET_MAX = 100_000_000
NAMED_MAX = 20
PURGE_IDS_MAX = 50_000
"""gd2 purges by id even for --all, and sends this many ids in one request."""
PURGE_S = 25.0
PAGING = (
    Parameter("offset", "Skip this many items.", "integer", {"minimum": 0, "maximum": OFFSET_MAX}),
    Parameter(
        "limit",
        "Return at most this many items. The default is 1000.",
        "integer",
        {"minimum": 1, "maximum": LIMIT_MAX},
    ),
)


class KeptItem(Shape, frozen=True, kw_only=True):
    """Everything that one repair has kept of one file.

    `size` is the space on all `bricks` together. A `last` copy may exist nowhere else, and never
    expires. `obstacle` says why the item cannot be restored, and is otherwise empty. `in-use` means
    that a running repair or restore protects it from a purge.
    """

    id: str
    path: str
    what: str
    detail: str
    bricks: list[str]
    size: int
    kept: datetime | None
    expires: datetime | None
    last: bool
    obstacle: str
    in_use: bool


class KeptRestoreInfo(Shape, frozen=True, kw_only=True):
    """A volume's latest restore. `state` is running, done or failed.

    `restored` is the path that the item has received. `notes` say how the result may differ from
    what the repair replaced. `done` and `size` estimate the progress in bytes.
    """

    id: str
    item: str
    path: str
    state: str
    started: datetime | None
    ended: datetime | None
    done: int
    size: int
    waiting: str
    restored: str
    notes: list[str]
    error: str


class KeptList(Shape, frozen=True, kw_only=True):
    """A page of a volume's kept copies, with the newest repair first.

    The totals cover all pages. `last-paths` names the first of the last copies. `incomplete` has
    the reason for each brick that could not be read. With `busy`, such a brick is still being
    read or purged, so ask again.
    """

    volume: str
    count: int
    size: int
    last_count: int
    last_paths: list[str]
    kept_days: int
    incomplete: list[str]
    busy: bool
    restore: KeptRestoreInfo | None
    items: list[KeptItem]


class KeptPurge(Request, frozen=True, kw_only=True):
    """Deletes the items with these `ids`, or `all` items. `keep-last` spares the last copies."""

    volume: str
    ids: Annotated[tuple[VolumeText, ...], Meta(max_length=PURGE_IDS_MAX)] = ()
    all: bool = False
    keep_last: bool = False


class KeptPurged(Shape, frozen=True, kw_only=True):
    """The number of deleted items and the freed bytes.

    `incomplete` says what is left, and why. With `busy`, a brick is still deleting.
    """

    volume: str
    count: int
    size: int
    incomplete: list[str]
    busy: bool


class _Outcome(NamedTuple):
    """The bytes that one brick has freed, the ids of the items that are left, and the reason."""

    size: int = 0
    left: Sequence[str] = ()
    why: str = ""
    busy: bool = False


def restore_info(call: Call, view: model.View, volume: str) -> KeptRestoreInfo | None:
    if (restore := records.restore_of(view, volume)) is None:
        return None
    waits = not restore.ended and restore.peer_id not in call.api.online()
    return KeptRestoreInfo(
        id=restore.id,
        item=restore.item,
        path=restore.path,
        state="failed" if restore.error else "done" if restore.ended else "running",
        started=moment(restore.started),
        ended=moment(restore.ended),
        done=restore.done,
        size=restore.size,
        waiting=f"peer {view.host(restore.peer_id)}, which is offline" if waits else "",
        restored=restore.restored,
        notes=list(restore.notes),
        error=restore.error,
    )


def _in_use(view: model.View, volume: str, found: list[Item]) -> set[str]:
    repair = records.running_repair(view, volume)
    restored = records.item_being_restored(view, volume)
    return {item.id for item in found if item.pieces[0].run == repair or item.id == restored}


def _described(view: model.View, volume: model.Volume, page: list[Item]) -> list[KeptItem]:
    names = {brick.id: brick_name(view, brick) for brick in volume.bricks()}
    used = _in_use(view, volume.name, page)
    return [
        KeptItem(
            id=item.id,
            path=item.path,
            what=item.what,
            detail=item.detail,
            bricks=sorted({names[piece.brick] for piece in item.pieces}),
            size=item.size,
            kept=moment(item.at),
            expires=moment(item.expires),
            last=item.last,
            obstacle=items.obstacle(volume, item.pieces),
            in_use=item.id in used,
        )
        for item in page
    ]


@ROUTES.read(f"GET {PATH}", "kept-list", KeptList, parameters=(*READ, *PAGING))
async def list_kept(call: Call) -> Reply:
    """List what repairs have kept on the bricks of a volume."""
    volume = lookup.volume(call.view(), call.fields["volume"])
    offset = call.number("offset", call.query.get("offset", "0"), 0, OFFSET_MAX)
    limit = call.number("limit", call.query.get("limit", "1000"), 1, LIMIT_MAX)
    found = await catalog.gather(call, volume)
    view = call.view()
    everything = list(found.items.values())
    last = [item for item in everything if item.last]
    body = KeptList(
        volume=volume.name,
        count=len(everything),
        size=sum(item.size for item in everything),
        last_count=len(last),
        last_paths=[item.path for item in last[:NAMED_MAX]],
        kept_days=KEPT_DAYS,
        incomplete=found.gaps(view, volume),
        busy=found.busy,
        restore=restore_info(call, view, volume.name),
        items=_described(view, volume, everything[offset : offset + limit]),
    )
    return Reply(body=body)


@ROUTES.read(f"GET {PATH}/restore", "kept-restore-get", KeptRestoreInfo, parameters=READ)
async def get_restore(call: Call) -> Reply:
    """Show the progress or the result of a volume's latest restore of a kept copy."""
    name = lookup.volume(view := call.view(), call.fields["volume"]).name
    if (info := restore_info(call, view, name)) is None:
        raise NotFound(
            f"no kept copy of volume {name} has been restored",
            hint=f"`gd2 volume kept {name} list` shows what can be restored",
            code="kept-not-found",
        )
    return Reply(body=info)


@ROUTES.change(
    f"POST {PATH}/purge",
    "kept-purge",
    KeptPurged,
    role="admin",
    request=KeptPurge,
    not_in_body=("volume",),
    parameters=(DRY_RUN,),
    errors=(400, 404),
)
async def purge(call: Call) -> Reply:
    """Delete copies that repairs have kept, and free their space."""
    request = await call.parsed(KeptPurge)
    previews = is_dry_run(call)
    volume = lookup.volume(call.view(), request.volume)
    if request.all == bool(request.ids):
        raise Refused("a purge needs either `ids` or `all`, and not both", code="bad-parameter")
    found = await catalog.gather(call, volume)
    view = call.view()
    ids = dict.fromkeys(request.ids or found.items)
    wanted = [found.find(view, volume, each) for each in ids]
    wanted = [item for item in wanted if not (item.last and request.keep_last)]
    gaps = found.gaps(view, volume)
    used = _in_use(view, volume.name, wanted)
    if used:
        gaps.append(f"a repair or a restore that is running uses {counted(len(used), 'item')}")
    doomed = [item for item in wanted if item.id not in used]
    if previews:
        return Reply(body=Preview(command="kept-purge", effects=_effects(doomed)), warnings=gaps)
    outcomes = await asyncio.gather(
        *(_purge_brick(call, volume, b, doomed) for b in volume.bricks())
    )
    left = {item for outcome in outcomes for item in outcome.left}
    body = KeptPurged(
        volume=volume.name,
        count=len(doomed) - len(left),
        size=sum(outcome.size for outcome in outcomes),
        incomplete=[*gaps, *(outcome.why for outcome in outcomes if outcome.why)],
        busy=any(outcome.busy for outcome in outcomes),
    )
    return Reply(body=body, warnings=await _record(call, body, doomed) if doomed else ())


def _effects(doomed: list[Item]) -> list[str]:
    total = f"deletes {counted(len(doomed), 'item')} of {shown(sum(item.size for item in doomed))}"
    return [total, *(f"gives up the last copy of {item.path}" for item in doomed if item.last)]


async def _purge_brick(
    call: Call, volume: model.Volume, brick: model.Brick, doomed: list[Item]
) -> _Outcome:
    own = [item.id for item in doomed if any(piece.brick == brick.id for piece in item.pieces)]
    if not own:
        return _Outcome()
    name = brick_name(call.view(), brick)
    wanted = queries.Purging(brick.id, own)
    replies = await queries.PURGE.send(
        call, volume, wanted, peers=[brick.peer_id], timeout_s=PURGE_S
    )
    if (reply := replies.values.get(brick.peer_id)) is None:
        return _Outcome(0, own, f"brick {name}: {replies.failures[brick.peer_id].error}")
    if (removed := reply.removed) is None:
        return _Outcome(0, own, f"brick {name} is still deleting in the background", busy=True)
    causes = listed(sorted(set(removed.errors.values())), 3)
    why = f"brick {name} could not delete {counted(len(removed.errors), 'item')}: {causes}"
    return _Outcome(removed.size, list(removed.errors), why if removed.errors else "")


async def _record(call: Call, purged: KeptPurged, doomed: list[Item]) -> list[str]:
    """Record the event of a purge, and return a warning if that fails."""
    data = {
        "volume": purged.volume,
        "items": counted(len(doomed), "item"),
        "size": shown(sum(item.size for item in doomed)),
    }
    data["incomplete"] = listed(purged.incomplete, 3, "; ")
    data["last-copies"] = listed([item.path[:150] for item in doomed if item.last], 5)
    event = journal.Event(
        name="KEPT_PURGED",
        at=time.time(),
        peer_id=call.api.peer_id,
        volume=purged.volume,
        user=call.user,
        address=call.address,
        request_id=call.request_id,
        data=data,
    )
    replies = await queries.RECORD.send(call, None, event, peers=[call.api.peer_id])
    stored = replies.merged().get("stored")
    return [] if stored else ["the purge is recorded only in this peer's log, and not as an event"]


def _restore_reply(call: Call, view: model.View, done: Done) -> tuple[KeptRestoreInfo, str, int]:
    if (info := restore_info(call, view, done.result["volume"])) is None:
        raise Gone("the command succeeded, but another request has since deleted the volume")
    return info, "", 0


REPLIES = {"kept-restore": ReplyKind(KeptRestoreInfo, _restore_reply)}
