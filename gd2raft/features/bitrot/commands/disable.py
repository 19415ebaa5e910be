"""bitrot disable: stop signing and scrubbing the files of a volume.

Existing signatures stay on the bricks, and the settings are kept for the next enable.
"""

from gd2raft.commands.volume_change import change_volume
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.features.bitrot.commands import common as bitrot


class BitrotDisable(Request, frozen=True, kw_only=True):
    volume: str


def plan_disable(view: View, request: BitrotDisable, ids: Ids) -> Plan:
    volume = bitrot.bitrot_volume(view, request.volume)
    return change_volume(
        view,
        volume,
        options={**volume.options, bitrot.ON: "off", bitrot.SCRUB: bitrot.INACTIVE},
        wait=True,
    )


COMMAND = Command(
    name="bitrot-disable",
    request=BitrotDisable,
    role="operator",
    plan=plan_disable,
    route=Route("POST", "/v1/volumes/{volume}/bitrot/disable", 200, "volume"),
    summary="Stop signing and scrubbing the files of a volume.",
)
