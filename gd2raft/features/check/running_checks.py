"""Warns that a migration ends a running check, whose findings would otherwise have refused it."""

from gd2raft.core.guards.effects import FilesMigrated
from gd2raft.core.guards.harms import Harm
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import records


async def _check(context: FeatureContext, effect: FilesMigrated, _: Caller) -> list[Harm]:
    name = effect.volume.name
    run = records.run_of(context.view(), name)
    if run is None or not run.is_running:
        return []
    text = (
        f"this ends the running {run.progress.action} of volume {name}, and damage that it has not "
        "found yet can replace the good copies"
    )
    return [Harm(text, f"`gd2 volume check {name} status --wait` waits for a run")]


RULE = Rule(effect=FilesMigrated, summary="Ending a running check is a harm.", check=_check)
