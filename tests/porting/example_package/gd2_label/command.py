"""The command that labels every brick of a volume. This module performs no I/O."""

from collections.abc import Iterator

from msgspec.structs import replace

from gd2_label import records
from gd2raft.commands import lookup
from gd2raft.commands.volume_create import VolumeCreate
from gd2raft.commands.volume_delete import VolumeDelete
from gd2raft.core import plan
from gd2raft.core.plan import Arguments, Command, Ids, Plan, Refused, Request, Route, StepKind, View
from gd2raft.core.security.inputs import VolumeText

LABEL_BYTES_MAX = 200


class VolumeLabel(Request, frozen=True, kw_only=True):
    volume: str
    label: VolumeText
    passphrase: VolumeText = ""


class LabelBrick(Arguments, frozen=True, kw_only=True):
    volume_id: str
    path: str
    label: str


LABEL_BRICK = StepKind("label.brick", LabelBrick, undoable=True, left="{path} keeps the new label")


def plan_label(view: View, request: VolumeLabel, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    if not 0 < len(request.label.encode()) <= LABEL_BYTES_MAX:
        raise Refused(f"a label must have 1 to {LABEL_BYTES_MAX} bytes", code="bad-label")
    old = records.find(view, volume.name)
    if old and old.passphrase not in ("", request.passphrase):
        raise Refused("the label is protected", hint="give its passphrase", code="protected")
    bricks = list(volume.bricks())
    steps = tuple(
        LABEL_BRICK.at(b.peer_id, LabelBrick(volume_id=volume.id, path=b.path, label=request.label))
        for b in bricks
    )
    label = records.Label(
        volume=volume.name,
        text=request.label,
        bricks=tuple(brick.id for brick in bricks),
        passphrase=request.passphrase,
    )
    return Plan(
        locks=(f"volume/{volume.name}",),
        before=(steps,),
        changes=(plan.put(view, records.LABELS.prefix + volume.name, label),),
        result={"volume": volume.name},
    )


COMMAND = Command(
    name="volume-label",
    request=VolumeLabel,
    plan=plan_label,
    route=Route("POST", "/v1/volumes/{volume}/label", 200, "label"),
    role="operator",
    event="VOLUME_LABELLED",
    audited=("label",),
    summary="Write a label on every brick of a volume.",
)


def delete_label(view: View, request: VolumeDelete, planned: Plan) -> Plan:
    name = lookup.volume(view, request.volume).name  # A request can also name a volume's id.
    if records.find(view, name) is None:
        return planned
    deletion = plan.delete(records.LABELS.prefix + name)
    return replace(planned, changes=(*planned.changes, deletion))


def label_from_metadata(view: View, request: VolumeCreate) -> Iterator[VolumeLabel]:
    if text := request.metadata.get("label"):
        yield VolumeLabel(volume=request.name, label=text)
