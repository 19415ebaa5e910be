"""volume rekey: a stopped volume gets a password and certificates that no former peer knows."""

from __future__ import annotations

import msgspec

from gd2raft.commands import lookup
from gd2raft.core import exposure, model, plan, secret_changes, volume_tls
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View


class VolumeRekey(Request, frozen=True, kw_only=True):
    volume: str


def plan_rekey(view: View, request: VolumeRekey, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    if volume.state is model.VolumeState.STARTED:
        raise Refused(
            f"volume {volume.name} is started, and GlusterFS takes new keys only when it starts",
            hint=f"stop it first (gd2 volume stop {volume.name}), then start it again",
            code="volume-started",
        )
    changed_at = secret_changes.changed_at(view.glance)
    authority = exposure.safe_authority(view, changed_at) if volume.tls else ""
    changes = []
    if volume.tls and not authority:  # the first volume brings it: a client machine has one for all
        authority = ids.uuid().replace("-", "")
        changes.append(plan.put(view, volume_tls.KEY, volume_tls.Authority(name=authority)))
    new = msgspec.structs.replace(
        volume, username=ids.uuid(), password=ids.uuid(), tls=authority, rekeyed=changed_at
    )
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(plan.put(view, model.volume_key(volume.name), new), *changes),
        result={"volume": volume.name},
    )


COMMAND = Command(
    name="volume-rekey",
    request=VolumeRekey,
    role="admin",
    scope="pool",
    plan=plan_rekey,
    route=Route("POST", "/v1/volumes/{volume}/rekey", 200, "volume"),
    summary="Give a stopped volume a password and certificates that no former peer knows.",
)
