"""What clients see of labels, over REST and through the `gluster` command."""

import msgspec

from gd2_label import records
from gd2_label.command import VolumeLabel
from gd2_label.step import read_label
from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import Query, QueryFailed
from gd2raft.gluster_cli.call import Call as GlusterCall
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.rest.backend import Done
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import ReplyKind
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Routes


async def duplicates(context: FeatureContext, request: VolumeLabel) -> list[str]:
    same = (each for each in records.all_labels(context.view()) if each.text == request.label)
    return [
        f"volume {one.volume} has the same label" for one in same if one.volume != request.volume
    ]


WARN_OF_DUPLICATES = Admission(requests=(VolumeLabel,), warnings=duplicates)


class LabelInfo(msgspec.Struct):
    volume: str
    label: str


def label_info(call: Call, view: model.View, done: Done) -> tuple[LabelInfo, str, int]:
    label = records.find(view, done.result["volume"])
    return LabelInfo(done.result["volume"], label.text if label else ""), "", 0


REPLY = ReplyKind(LabelInfo, label_info)


class BrickLabels(msgspec.Struct):
    by_path: dict[str, str] = {}
    error: str = ""


async def read_bricks(context: FeatureContext, volume: model.Volume, _: object) -> BrickLabels:
    paths = [brick.path for brick in context.bricks(volume)]
    try:
        return BrickLabels(
            {path: await context.disks.run(path, read_label, path, timeout_s=4) for path in paths}
        )
    except OSError as error:
        raise QueryFailed(f"cannot read {error.filename}: {error.strerror}") from error


READ_BRICKS = Query("label-read", read_bricks)
ROUTES = Routes()


@ROUTES.read(
    "GET /v1/volumes/{volume}/label", "volume-label-get", dict[str, BrickLabels], errors=(404,)
)
async def get_labels(call: Call) -> Reply:
    """Show the labels that the bricks of a volume carry, by peer id."""
    volume = lookup.volume(call.view(), call.fields["volume"])
    replies = await READ_BRICKS.send(call, volume, {})
    failed = {peer: BrickLabels(error=error) for peer, error in replies.errors.items()}
    return Reply(body=replies.values | failed)


async def list_labels(call: GlusterCall) -> dict[str, str]:
    """Answer `gluster system:: execute labels`."""
    lines = [f"{label.volume}: {label.text}" for label in records.all_labels(call.view())]
    numbered = {f"output_{number}": line for number, line in enumerate(lines, 1)}
    return {"output_count": str(len(lines)), **numbered}


LIST_LABELS = Procedure(list_labels)
