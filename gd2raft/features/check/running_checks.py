"""Warns that a migration ends a running check, whose findings would otherwise have refused it."""

from gd2raft.core.guards.effects import FilesMigrated
from gd2raft.core.guards.harms import Concern, Harm
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import records


async def _check(context: FeatureContext, effect: FilesMigrated, _: Caller) -> list[Concern]:
    name = effect.volume.name
    run = records.run_of(context.view(), name)
    if run is None or not run.is_running:
        return []
    text = (
        f"this ends the running {run.progress.action} of volume {name}, and damage that it has not "
        "found yet can replace the good copies"
    )
    advice = f"`gd2 volume check {name} status --wait` waits for a run"
    # Only a run that has found something is evidence against this volume.
    has_found = sum(run.progress.counts.values()) > run.progress.repaired
    return [Harm(text, advice) if has_found else f"{text}; {advice}"]


RULE = Rule(
    effect=FilesMigrated,
    summary="Ending a check that has found problems is the harm `loss`.",
    check=_check,
)
