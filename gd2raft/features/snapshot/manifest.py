"""Lists what volume snapshots add to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.snapshot import (
    admission,
    bricks,
    dispersed,
    gluster_cli,
    guards,
    health,
    pool_file,
    records,
    reserve,
    rest,
    scheduler,
    snapd,
    succession,
    volfiles,
)
from gd2raft.features.snapshot.commands import (
    activation,
    amendments,
    clone,
    config,
    create,
    delete,
    restore,
    schedule,
)

FEATURE = Feature(
    name="snapshot",
    records=records.KEY_SPACES,
    commands=(
        *(create.COMMAND, activation.ACTIVATE, activation.DEACTIVATE, delete.COMMAND),
        *(clone.COMMAND, restore.COMMAND, config.COMMAND, schedule.SET, schedule.REMOVE),
    ),
    amend={
        "volume-delete": amendments.delete_volume,
        "volume-rekey": amendments.rekey_volume,
        "peer-replace": succession.replace_peer,
        "takeover-back": amendments.return_to_glusterd,
    },
    follow_ups={"volume-create": schedule.of_new_volume},
    holdings=(guards.HOLDINGS,),
    rules=(*guards.RULES, *dispersed.RULES),
    health=health.CHECKS,
    pool_file=pool_file.SECTIONS,
    admission=admission.ENTRIES,
    routes=rest.ROUTES,
    replies=rest.REPLIES,
    gluster_cli={gluster_cli.NUMBER: gluster_cli.PROCEDURE},
    steps=(bricks.STEP,),
    queries=(
        *(admission.UNSUITABLE_BRICKS, guards.UNSUITABLE_PATHS),
        *(bricks.REPORT, reserve.QUERY),
    ),
    services=(bricks.SERVICE, snapd.SERVICE),
    volfiles=(volfiles.VOLFILES, snapd.VOLFILES),
    controllers=(
        *(bricks.CONTROLLER, scheduler.CONTROLLER, snapd.CONTROLLER),
        succession.CONTROLLER,
    ),
)
