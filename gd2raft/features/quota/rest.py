"""The route that lists directory quotas and their usage. It does not change the pool's state."""

import asyncio

from gd2raft.core import model
from gd2raft.core.plan import View
from gd2raft.features.quota import queries
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.admission import no_directory
from gd2raft.features.quota.commands import common as quota
from gd2raft.features.quota.records import Bound, QuotaLimit
from gd2raft.rest import schemas
from gd2raft.rest.call import Call
from gd2raft.rest.pages import paged
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import PAGED, Parameter, Routes

ASK_S, COUNTING_S = 25.0, 3.0
SHOWN_MAX = 3
PATH = Parameter(
    "path", "Return only this directory, whether or not it has a limit.", reach="volume"
)
ROUTES = Routes()


class LimitInfo(schemas.Shape, frozen=True, kw_only=True):
    """A limit in bytes, or in number of files and directories.

    `soft` is `soft-percent` percent of `hard`. The fields that depend on usage are null while the
    usage is unknown.
    """

    hard: int
    soft: int
    soft_percent: float
    available: int | None = None
    soft_exceeded: bool | None = None
    hard_exceeded: bool | None = None


class QuotaInfo(schemas.Shape, frozen=True, kw_only=True):
    """The limits and usage of a directory.

    `usage` is the limit in bytes and `objects` is the limit on the number of files and directories.
    Each is null if it is not set.

    `used-bytes`, `files` and `directories` are null while they are unknown, and `error` then gives
    the reason. `directories` includes the directory itself.
    """

    path: str
    gfid: str
    used_bytes: int | None = None
    files: int | None = None
    directories: int | None = None
    usage: LimitInfo | None = None
    objects: LimitInfo | None = None
    error: str = ""


@ROUTES.read(
    "GET /v1/quota/{volume}/limit",
    "quota-list",
    list[QuotaInfo],
    parameters=(*PAGED, PATH),
    errors=(400, 404, 500),
)
async def get_limits(call: Call) -> Reply:
    """List the directories that have limits, with their usage."""
    view = call.view()
    volume = quota.quota_volume(View(view.reader), call.fields["volume"])
    limits = {limit.id: limit for limit in quotas.limits(view, volume.name)}
    path = quota.check_path(call.query["path"]) if "path" in call.query else ""
    page, headers = paged(call, [] if path else sorted(limits), str)
    if not page and not path:
        return Reply(body=[])
    which = queries.Which(path, tuple(page))
    used, warnings = await asyncio.gather(
        queries.USED.send(call, volume, which, peers=[call.api.peer_id], timeout_s=ASK_S),
        not_counted(call, volume),
    )
    found = used.only(volume, "not-mounted").directories
    if path and not found:
        raise no_directory(volume.name, path)
    infos = [info_of(volume, each, limits.get(each.gfid)) for each in found]
    return Reply(body=sorted(infos, key=lambda info: info.path), warnings=warnings, headers=headers)


async def not_counted(call: Call, volume: model.Volume) -> list[str]:
    """Return a warning that names the bricks whose files are not all counted yet, if any."""
    hosts = schemas.hosts_of_volume(call.view(), volume)
    replies = await queries.COUNTING.send(call, volume, {}, timeout_s=COUNTING_S)
    left = [
        f"{hosts.get(peer_id, peer_id)}:{path}"
        for peer_id, counting in replies.values.items()
        for path in counting.left
    ]
    what = f"{', '.join(left[:SHOWN_MAX])}{' and others' if len(left) > SHOWN_MAX else ''}"
    return (
        [f"usage may be higher than shown, because not all files are counted yet on: {what}"]
        if left
        else []
    )


def info_of(volume: model.Volume, found: queries.Directory, limit: QuotaLimit | None) -> QuotaInfo:
    """Describe a directory under its current path, or under its last known path if it is gone."""
    used = found.used
    size, objects = (used.bytes, used.files + used.directories) if used else (None, None)
    return QuotaInfo(
        path=found.path or (limit.path if limit else ""),
        gfid=found.gfid,
        used_bytes=size,
        files=used.files if used else None,
        directories=used.directories if used else None,
        usage=limit_info(volume, limit.usage, size) if limit and limit.usage else None,
        objects=limit_info(volume, limit.objects, objects) if limit and limit.objects else None,
        error=found.error,
    )


def limit_info(volume: model.Volume, bound: Bound, used: int | None) -> LimitInfo:
    """Describe a limit. As in `gluster`, a limit is reported as exceeded once it is reached."""
    percent = (
        quota.default_soft_limit(volume) if bound.soft == quotas.SOFT_DEFAULT else float(bound.soft)
    )
    soft = int(bound.hard * percent / 100)
    if used is None:
        return LimitInfo(hard=bound.hard, soft=soft, soft_percent=percent)
    return LimitInfo(
        hard=bound.hard,
        soft=soft,
        soft_percent=percent,
        available=max(0, bound.hard - used),
        soft_exceeded=used >= soft,
        hard_exceeded=used >= bound.hard,
    )
