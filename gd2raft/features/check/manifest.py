"""Lists what volume checks and repairs add to the daemon."""

from gd2raft.commands.volume_set import VolumeSet
from gd2raft.core import model
from gd2raft.core.amend import combined
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.volumes import new_copies
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.wording import misspellings
from gd2raft.extension.admission import Admission
from gd2raft.extension.feature import Feature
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
    inherited,
    local_bricks,
    monitoring,
    new_brick_comparison,
    pending_files,
    pool_file,
    problem_lists,
    records,
    refill_room,
    rest,
    runner,
    running_checks,
    top_directories,
    upkeep,
)


def _misspelled_switch(view: model.View, request: VolumeSet) -> list[str]:
    effects = {
        due_checks.AUTOMATIC_REPAIR: "turns automatic repairs off",
        new_copies.AWAIT_COMPARISON: "counts as on",
    }
    warnings = []
    for option, effect in effects.items():
        if truth(request.options.get(option, "on")) is None:
            warnings.append(f"{option} should be on or off, and any other value {effect}")
        warnings += misspellings(request.options, option)
    return warnings


FEATURE = Feature(
    name="check",
    requires=("bitrot",),
    records=(*records.KEY_SPACES, KeySpace(records.UPGRADE, records.UpgradeChecks)),
    commands=commands.COMMANDS,
    amend=combined(
        {"volume-delete": commands.delete_volume},
        first_heals.AMENDMENTS,
        former_bricks.AMENDMENTS,
        departures.AMENDMENTS,
    ),
    follow_ups=commands.FOLLOW_UPS,
    admission=(
        Admission(requests=(VolumeSet,), cautions=_misspelled_switch),
        top_directories.ADMISSION,
    ),
    health=(*monitoring.CHECKS, refill_room.CHECK, former_bricks.CHECK),
    damage=(damaged_bricks.SOURCE, inherited.SOURCE),
    rules=(*inherited.RULES, running_checks.RULE),
    pool_file=(pool_file.SECTION,),
    routes=rest.ROUTES,
    replies=rest.REPLIES,
    queries=(local_bricks.QUERY, problem_lists.QUERY, *former_bricks.QUERIES),
    controllers=(
        runner.CONTROLLER,
        upkeep.CHECKS.controller(),
        upkeep.EXPIRY,
        after_crash.CONTROLLER,
        automatic.CONTROLLER,
        pending_files.CONTROLLER,
        first_heals.CONTROLLER,
        new_brick_comparison.CONTROLLER,
        first_start.CONTROLLER,
        former_bricks.CONTROLLER,
        top_directories.CONTROLLER,
    ),
    metrics=(monitoring.collect,),
)
