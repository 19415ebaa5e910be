"""volume barrier: make bricks hold back acknowledgements, as for a snapshot, or release them."""

from gd2raft.commands import lookup, refusals
from gd2raft.commands.volume_change import change_volume
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View

OPTION = "features.barrier"


class VolumeBarrier(Request, frozen=True, kw_only=True):
    """The bricks release the barrier automatically after features.barrier-timeout."""

    volume: str
    enable: bool


def plan_barrier(view: View, request: VolumeBarrier, ids: Ids) -> Plan:
    volume = lookup.started_volume(view, request.volume)
    word = "enable" if request.enable else "disable"
    if volume.options.get(OPTION, "disable") == word:
        raise refusals.already_so(f"barrier of volume {volume.name} is already {word}d")
    return change_volume(view, volume, options={**volume.options, OPTION: word}, wait=True)


COMMAND = Command(
    name="volume-barrier",
    request=VolumeBarrier,
    role="operator",
    plan=plan_barrier,
    route=Route("POST", "/v1/volumes/{volume}/barrier", 200, "volume"),
    summary="Enable or disable a volume's barrier, which makes its bricks delay their replies to "
    "operations such as fsync and unlink.",
)
