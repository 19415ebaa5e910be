"""What runs without a request: a supervised program, a volfile and a controller."""

from collections.abc import Iterator

from gd2_label import records
from gd2_label.command import COMMAND, VolumeLabel
from gd2_label.step import XATTR
from gd2raft.core import model
from gd2raft.core.plan import Failed, Refused
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.services import Service, Volfiles
from gd2raft.process import ProgramSpec

WATCH = f'while getfattr --absolute-names -n {XATTR} "$@" >/dev/null; do sleep 60; done; exit 1'


def watchers(context: FeatureContext) -> Iterator[ProgramSpec]:
    """Run a program for each labelled volume that fails if a brick here loses its label."""
    for volume in context.started_volumes():
        label = records.find(context.view(), volume.name)
        if paths := [b.path for b in context.bricks(volume) if label and b.id in label.bricks]:
            command = ("sh", "-c", WATCH, "label-watcher", *paths)
            yield ProgramSpec(name=WATCHER.key_for(volume), command=command, log_file="label.log")


WATCHER: Service = Service(
    "Label Watcher", "label/{volume}", processes=watchers, watches=(records.LABELS.prefix,)
)


def volfile_by_label(context: FeatureContext, key: str, is_local: bool) -> str | None:
    """Let clients mount a volume with `glusterfs --volfile-id by-label/TEXT`."""
    view = context.view()
    for label in records.all_labels(view):
        if key == f"by-label/{label.text}" and (volume := view.volume(label.volume)):
            return context.volfile(volume, trusted=is_local)
    return None


BY_LABEL = Volfiles(prefix="by-label/", render=volfile_by_label, remote=True)


async def label_new_bricks(context: FeatureContext) -> float | None:
    retry_s = None
    for label in list(records.incomplete(context.view())):
        request = VolumeLabel(volume=label.volume, label=label.text, passphrase=label.passphrase)
        try:
            await context.run_command(COMMAND.name, request, timeout_s=60)
        except Refused, Failed:  # For example, the volume is locked or a peer is offline.
            retry_s = 5.0
    return retry_s


LABEL_NEW_BRICKS = Controller(
    name="label new bricks", reconcile=label_new_bricks, watches=(model.VOLUMES,), leader_only=True
)
