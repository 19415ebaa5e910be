"""bitrot enable: start detecting silent data corruption on a volume.

Files are signed some time after their last write. The scrubber later rereads them and compares them
with their signatures.
"""

from gd2raft.commands import lookup, refusals
from gd2raft.commands.volume_change import change_volume
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.features.bitrot import history
from gd2raft.features.bitrot.commands import common as bitrot


class BitrotEnable(Request, frozen=True, kw_only=True):
    volume: str


def plan_enable(view: View, request: BitrotEnable, ids: Ids) -> Plan:
    volume = lookup.started_volume(view, request.volume)
    if bitrot.is_on(volume):
        raise refusals.already_so(f"bitrot detection is already enabled on volume {volume.name}")
    planned = change_volume(
        view,
        volume,
        options={**volume.options, bitrot.ON: "on", bitrot.SCRUB: bitrot.ACTIVE},
        wait=True,
    )
    return history.with_enabling(view, volume, planned)


COMMAND = Command(
    name="bitrot-enable",
    request=BitrotEnable,
    role="operator",
    plan=plan_enable,
    route=Route("POST", "/v1/volumes/{volume}/bitrot/enable", 200, "volume"),
    summary="Enable bitrot detection, which signs files and periodically verifies their "
    "signatures.",
)
