"""Lists what the handling of kept copies adds to the daemon."""

from gd2raft.core.amend import on_departure
from gd2raft.extension.feature import Feature
from gd2raft.features.kept import (
    admission,
    commands,
    health,
    queries,
    records,
    rest,
    restorer,
    upkeep,
)

FEATURE = Feature(
    name="kept",
    requires=("check",),
    records=records.KEY_SPACES,
    commands=(commands.RESTORE,),
    holdings=(admission.HOLDINGS,),
    amend={"volume-delete": commands.delete_volume, **on_departure(commands.follow_departure)},
    health=health.CHECKS,
    admission=admission.ENTRIES,
    routes=rest.ROUTES,
    replies=rest.REPLIES,
    queries=queries.ALL,
    controllers=(upkeep.CONTROLLER, restorer.CONTROLLER),
)
