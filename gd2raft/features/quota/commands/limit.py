"""quota limit-usage and limit-objects: limit the size or file count of a directory tree.

The initiator mounts the volume, resolves the path and passes the directory's `gfid` to the plan.
The limit is also set through a mount, so that every brick has it before it is committed.
"""

from typing import Annotated

import msgspec

from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.transactions.requests import ADDED
from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.commands import common as quota
from gd2raft.features.quota.commands import reserved
from gd2raft.features.quota.commands.step_kinds import SET_LIMIT, SetLimit
from gd2raft.features.quota.records import Bound, QuotaLimit


class QuotaSetLimit(Request, frozen=True, kw_only=True):
    """Exactly one of `size` and `objects` must be set.

    `size` is a text such as "10GB", or a number of bytes. `objects` is a number of files and
    directories, including the directory itself. `soft_percent` is the soft limit as a percentage.
    Without it, an existing limit keeps its percentage, and a new one follows `default-soft-limit`.
    `create_directory` first creates the directory and its parents if they are missing. The
    initiator fills in `gfid`.
    """

    volume: str
    path: VolumeText
    size: VolumeText = ""
    objects: int = 0
    soft_percent: int = quotas.SOFT_DEFAULT
    gfid: str = ""
    create_directory: Annotated[bool, ADDED] = False

    def check_body(self) -> None:
        quota.check_path(self.path)
        self.bound()

    def bound(self) -> tuple[str, Bound]:
        """Return the attribute name and the value of the requested limit, or raise Refused."""
        if bool(self.size) == bool(self.objects):
            raise Refused(
                "specify either a size or a number of objects (files and directories) as the "
                "quota limit",
                hint='{"path": "/dir", "size": "10GB"}',
                code="bad-request",
            )
        if self.size:
            return quota.USAGE, quota.bound(quota.bytes_of(self.size), self.soft_percent)
        return quota.OBJECTS, quota.bound(self.objects, self.soft_percent)


def plan_limit(view: View, request: QuotaSetLimit, ids: Ids) -> Plan:
    volume = quota.quota_volume(view, request.volume)
    path = quota.check_path(request.path)
    name, value = request.bound()
    assert request.gfid, (
        "internal error: the directory was not looked up before the quota command was planned"
    )
    old = quotas.find(view, volume.name, request.gfid)
    check_count(view, volume.name, request.gfid, old)
    limit = msgspec.structs.replace(old or QuotaLimit(id=request.gfid, path=path), path=path)
    field = "usage" if name == quota.USAGE else "objects"
    if (before := getattr(limit, field)) and value.soft == quotas.SOFT_DEFAULT:
        value = msgspec.structs.replace(value, soft=before.soft)
    limit = msgspec.structs.replace(limit, **{field: value})
    remark = quota.defeated_by_sharding(volume, [path] if limit.usage else [])
    step = SetLimit(
        volume=volume.name, gfid=request.gfid, path=path, name=name, value=quota.encoded(value)
    )
    return Plan(
        locks=(f"volume/{volume.name}",),
        before=((SET_LIMIT.at(view.initiator, step),),),
        changes=(quotas.changed(view, volume.name, limit),),
        concerns=(remark,) if remark else (),
        event=quota.replacing(old, objects=name == quota.OBJECTS),
        result={"volume": volume.name},
    )


def check_count(view: View, volume: str, gfid: str, old: QuotaLimit | None) -> None:
    if old is None and len(bucket := quotas.bucket(view, volume, gfid)) >= quotas.BUCKET_MAX:
        raise Refused(
            f"cannot store this quota limit, because volume {volume} has too many directories "
            "with limits",
            hint="remove a limit that is stored in the same record, such as the one on "
            f"{bucket[0].path}, or set a limit on a parent directory, which also covers its "
            "subdirectories",
            code="too-many-limits",
        )


COMMAND = Command(
    name="quota-limit",
    request=QuotaSetLimit,
    role="operator",
    reserved=reserved.raising,
    plan=plan_limit,
    route=Route("POST", "/v1/quota/{volume}/limit", 200, "volume", internal=("gfid",)),
    summary="Limit the size or the number of files of a directory tree.",
    event="QUOTA_SET_USAGE_LIMIT",
    audited=("path", "size", "objects", "soft_percent"),
)
