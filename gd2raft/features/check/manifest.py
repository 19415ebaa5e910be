"""Lists what volume checks and repairs add to the daemon."""

from __future__ import annotations

from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.amend import combined
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.wording import misspellings
from gd2raft.extension.admission import Admission
from gd2raft.extension.feature import Feature
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import (
    after_crash,
    automatic,
    commands,
    damaged_bricks,
    departures,
    due_checks,
    first_heals,
    first_start,
    former_bricks,
    local_bricks,
    lookups,
    monitoring,
    pending_files,
    pool_file,
    problem_lists,
    records,
    refill_room,
    rest,
    runner,
    upkeep,
)


async def _refuse_older_peers(context: FeatureContext, request: commands.VolumeRepair) -> None:
    """Refuse on the receiving peer too, because an older leader's plan would accept the repair."""
    if volume := (view := context.view()).volume(request.volume):
        commands.require_planning_peers(view, volume)


def _misspelled_switch(view: model.View, request: VolumeSet) -> list[str]:
    option = due_checks.AUTOMATIC_REPAIR
    if truth(request.options.get(option, "on")) is None:
        return [f"{option} should be on or off, and any other value turns automatic repairs off"]
    return misspellings(request.options, option)


FEATURE = Feature(
    name="check",
    requires=("bitrot",),
    records=records.KEY_SPACES,
    commands=commands.COMMANDS,
    amend=combined(
        {"volume-delete": commands.delete_volume},
        first_heals.AMENDMENTS,
        former_bricks.AMENDMENTS,
        departures.AMENDMENTS,
    ),
    follow_ups=commands.FOLLOW_UPS,
    admission=(
        Admission(requests=(commands.VolumeRepair,), prepare=_refuse_older_peers),
        Admission(requests=(VolumeSet,), cautions=_misspelled_switch),
    ),
    health=(*monitoring.CHECKS, refill_room.CHECK, former_bricks.CHECK),
    damage=(damaged_bricks.SOURCE,),
    pool_file=(pool_file.SECTION,),
    routes=rest.ROUTES,
    replies=rest.REPLIES,
    queries=(local_bricks.QUERY, problem_lists.QUERY, former_bricks.CLIENTS),
    volfiles=(lookups.VOLFILES,),
    controllers=(
        runner.CONTROLLER,
        upkeep.CHECKS.controller(),
        upkeep.EXPIRY,
        after_crash.CONTROLLER,
        automatic.CONTROLLER,
        pending_files.CONTROLLER,
        first_heals.CONTROLLER,
        first_start.CONTROLLER,
        former_bricks.CONTROLLER,
    ),
    metrics=(monitoring.collect,),
)
