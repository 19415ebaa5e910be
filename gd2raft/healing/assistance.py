"""Records each change that the daemon makes on a brick to help self-heal."""

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.observe.events import journal


def record(context: FeatureContext, volume: model.Volume, brick: model.Brick, change: str) -> None:
    journal.record_soon(context, "HEAL_ASSISTED", volume.name, brick=brick.path, change=change)
