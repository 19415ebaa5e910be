"""volume edit: change the user-defined metadata of a volume."""

from typing import Annotated

from gd2raft.commands import lookup
from gd2raft.commands.volume_change import change_volume
from gd2raft.commands.volume_create import check_metadata
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.core.security.inputs import reaches


class VolumeEdit(Request, frozen=True, kw_only=True):
    """`metadata` is merged with the existing metadata, or removed by key with `delete_metadata`."""

    volume: str
    metadata: Annotated[dict[str, str], reaches("volume")]
    delete_metadata: bool = False


def plan_edit(view: View, request: VolumeEdit, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    metadata = (
        {k: v for k, v in volume.metadata.items() if k not in request.metadata}
        if request.delete_metadata
        else {**volume.metadata, **request.metadata}
    )
    check_metadata({**request.metadata, **metadata})
    return change_volume(view, volume, metadata=metadata)


COMMAND = Command(
    name="volume-edit",
    request=VolumeEdit,
    role="operator",
    plan=plan_edit,
    route=Route("POST", "/v1/volumes/{volume}/edit", 200, "volume"),
    summary="Change the metadata of a volume.",
    audited=("metadata", "delete_metadata"),
)
