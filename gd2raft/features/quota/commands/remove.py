"""quota remove and remove-objects: remove a limit from a directory.

The initiator resolves the path, as it does when a limit is set. The limit of a deleted directory is
found by the path that the directory had when the limit was set.
"""

import msgspec

from gd2raft.core.plan import Command, Ids, NotFound, Plan, Request, Route, View
from gd2raft.core.security.inputs import VolumeText
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.commands import common as quota
from gd2raft.features.quota.commands import reserved
from gd2raft.features.quota.commands.step_kinds import SET_LIMIT, SetLimit


class QuotaRemove(Request, frozen=True, kw_only=True):
    """`objects` selects the limit on files and directories instead of the limit on bytes.

    The initiator fills in `gfid`, which is "" if the directory does not exist.
    """

    volume: str
    path: VolumeText
    objects: bool = False
    gfid: str = ""


def plan_remove(view: View, request: QuotaRemove, ids: Ids) -> Plan:
    volume = quota.quota_volume(view, request.volume)
    path = quota.check_path(request.path)
    limit = quotas.find(view, volume.name, request.gfid) if request.gfid else None
    limit = limit or next(
        (known for known in quotas.limits(view, volume.name) if known.path == path), None
    )
    field = "objects" if request.objects else "usage"
    if limit is None or getattr(limit, field) is None:
        what = "on objects " if request.objects else ""
        raise NotFound(
            f"{path} has no limit {what}in volume {volume.name}",
            hint=f"gd2 volume quota {volume.name} list" + ("-objects" if request.objects else ""),
            code="no-limit",
        )
    step = SetLimit(
        volume=volume.name,
        gfid=limit.id,
        path=path,
        name=quota.OBJECTS if request.objects else quota.USAGE,
        gone=limit.id != request.gfid,
    )
    return Plan(
        locks=(f"volume/{volume.name}",),
        before=((SET_LIMIT.at(view.initiator, step),),),
        changes=(
            quotas.changed(view, volume.name, msgspec.structs.replace(limit, **{field: None})),
        ),
        result={"volume": volume.name},
        event=quota.replacing(limit, objects=request.objects),
    )


COMMAND = Command(
    name="quota-remove",
    request=QuotaRemove,
    role="operator",
    reserved=reserved.removing,
    plan=plan_remove,
    route=Route("DELETE", "/v1/quota/{volume}/limit", 200, "volume", internal=("gfid",)),
    summary="Remove a quota limit from a directory.",
    event="QUOTA_REMOVE_USAGE_LIMIT",
    audited=("path", "objects"),
)
