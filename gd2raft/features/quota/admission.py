"""Looks up the directory that a limit is about, because a plan cannot mount the volume."""

import uuid

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.plan import NotFound, Request, View
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.quota import queries
from gd2raft.features.quota.commands import common as quota
from gd2raft.features.quota.commands.limit import QuotaSetLimit
from gd2raft.features.quota.commands.remove import QuotaRemove

RESOLVE_S = 25.0


async def resolve_path(context: FeatureContext, request: QuotaSetLimit | QuotaRemove) -> Request:
    """Return the request with the gfid of its path. A limit may be removed from a missing path."""
    volume = quota.quota_volume(View(context.view().reader), request.volume)
    path, me = quota.check_path(request.path), context.peer_id
    query = queries.RESOLVE
    if isinstance(request, QuotaSetLimit) and request.create_directory:
        request = replace(request, create_directory=False)
        query = queries.CREATE
    replies = await query.send(
        context, volume, queries.Which(path), peers=[me], timeout_s=RESOLVE_S
    )
    gfid = replies.only(volume, "not-mounted").gfid
    if not gfid and isinstance(request, QuotaSetLimit):
        raise no_directory(volume.name, path)
    return replace(request, gfid=gfid)


async def preview_path(context: FeatureContext, request: QuotaSetLimit | QuotaRemove) -> Request:
    """Look up the directory if that is possible without creating it or starting the volume."""
    running = model.View(context.store).volume(request.volume)
    creates = isinstance(request, QuotaSetLimit) and request.create_directory
    if not creates and running and running.state is model.VolumeState.STARTED:
        return await resolve_path(context, request)
    return replace(request, gfid=str(uuid.uuid4()))


def no_directory(volume: str, path: str) -> NotFound:
    return NotFound(
        f"there is no directory {path} in volume {volume}",
        hint="give the path from the root of the volume, without the mount point",
        code="no-directory",
    )


RESOLVE_PATH = Admission(
    requests=(QuotaSetLimit, QuotaRemove), prepare=resolve_path, preview=preview_path
)
