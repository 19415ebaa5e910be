"""Warns before an archive loses bricks, whichever command takes them, and declares notes."""

from gd2raft.core import model
from gd2raft.core.guards.effects import BricksGivenUp
from gd2raft.core.guards.harms import Harm
from gd2raft.core.guards.holdings import Holding, HoldingSource
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext


async def warn(context: FeatureContext, effect: BricksGivenUp, caller: Caller) -> list[Harm]:
    is_archive = effect.volume.metadata.get("use") == "archive"
    return [Harm(f"volume {effect.volume.name} is an archive")] if is_archive else []


def find_notes(view: model.View, volume: model.Volume, brick: model.Brick) -> list[Holding]:
    has_notes = "notes" in volume.metadata
    return [Holding("notes", is_last_copy=False, directory=".glusterfs/notes")] if has_notes else []


NOTES = HoldingSource(on_brick=find_notes)
ARCHIVES = Rule(effect=BricksGivenUp, summary="An archive keeps its bricks.", check=warn)
