"""volume move cancel: withdraw the order to move a volume. Its tags and its bricks stay as they are."""

from gd2raft.commands import lookup
from gd2raft.core import plan
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.storage import volume_moves


class VolumeMoveCancel(Request, frozen=True, kw_only=True):
    volume: str


def plan_cancel(view: View, request: VolumeMoveCancel, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    if volume_moves.order_of(view, volume) is None:
        raise Refused(
            f"volume {volume.name} is not being moved",
            hint=f"`gd2 volume move {volume.name} status` shows where its bricks are",
            code="not-moving",
        )
    return Plan(changes=(plan.delete(volume_moves.key_of(volume)),), result={"volume": volume.name})


COMMAND = Command(
    name="volume-move-cancel",
    request=VolumeMoveCancel,
    role="operator",
    scope="pool",
    plan=plan_cancel,
    route=Route("DELETE", "/v1/volumes/{volume}/move", 200, "volume"),
    summary="Stop moving a volume's bricks. It keeps its new tags, and no brick moves back.",
)
