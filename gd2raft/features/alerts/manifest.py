"""Lists what alerts add to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.alerts import (
    commands,
    health,
    heartbeat,
    pool_file,
    records,
    rest,
    stand_in,
    watch,
)

FEATURE = Feature(
    name="alerts",
    records=records.KEY_SPACES,
    commands=commands.ALL,
    health=health.CHECKS,
    pool_file=pool_file.SECTIONS,
    admission=(rest.ADMISSION,),
    routes=rest.ROUTES,
    replies=rest.REPLIES,
    queries=(stand_in.QUERY,),
    controllers=(watch.CONTROLLER, heartbeat.CONTROLLER),
)
