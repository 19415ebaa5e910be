"""What the feature adds to an operator's tools: a key in the pool file, and a metric."""

from collections.abc import Iterable, Iterator

from gd2_label import records
from gd2_label.command import VolumeLabel
from gd2raft.core import model
from gd2raft.core.monitoring.exposition import Families
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, VolumeSection
from gd2raft.feature_context import FeatureContext


def export(view: View, volume: model.Volume) -> str:
    label = records.find(view, volume.name)
    return label.text if label else ""


def actions(view: View, volume: model.Volume, wanted: str) -> Iterator[Action]:
    if wanted != export(view, volume):
        request = VolumeLabel(volume=volume.name, label=wanted)
        yield Action(request, ("volume", "label", volume.name, wanted))


SECTION = VolumeSection(key="label", type=str, summary="A label.", export=export, actions=actions)


async def collect(context: FeatureContext) -> Iterable[str]:
    found = Families("gd2_label_", {"info": "Always 1. The labels name a volume and its label."})
    for volume in context.started_volumes():
        if label := records.find(context.view(), volume.name):
            found.add("info", 1, volume=volume.name, text=label.text)
    return found.lines()
