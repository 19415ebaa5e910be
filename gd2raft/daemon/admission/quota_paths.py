"""Looks up the directory that a quota command names."""

from __future__ import annotations

import msgspec

from gd2raft.commands import quota
from gd2raft.commands.quota_limit import QuotaSetLimit
from gd2raft.commands.quota_remove import QuotaRemove
from gd2raft.core.plan import Failed, NotFound, Request, View
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext

QUERY_S = 30.0


async def _find_gfid(context: FeatureContext, request: QuotaSetLimit | QuotaRemove) -> str:
    """Return the gfid of the request's directory, or "" if the directory does not exist."""
    volume = quota.quota_volume(View(context.view().reader), request.volume)
    arguments, me = {"path": quota.check_path(request.path)}, context.peer_id
    answers = await context.query_peers(
        volume, "quota-resolve", arguments, peers=[me], timeout_s=QUERY_S
    )
    if (answered := answers[me]).error:
        raise Failed(answered.error, hint=answered.hint(volume.name), code="not-mounted")
    return str(answered.value["gfid"])


async def _prepare_limit(context: FeatureContext, request: QuotaSetLimit) -> Request:
    if not (gfid := await _find_gfid(context, request)):
        raise NotFound(
            f"there is no directory {quota.check_path(request.path)} in volume {request.volume}",
            hint="give the path inside the volume, not the path on a mount",
            code="no-directory",
        )
    return msgspec.structs.replace(request, gfid=gfid)


async def _prepare_removal(context: FeatureContext, request: QuotaRemove) -> Request:
    return msgspec.structs.replace(request, gfid=await _find_gfid(context, request))


ENTRIES = (
    Admission(requests=(QuotaSetLimit,), prepare=_prepare_limit),
    Admission(requests=(QuotaRemove,), prepare=_prepare_removal),
)
