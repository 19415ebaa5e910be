"""Lists what maintenance adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.maintenance import (
    admission,
    commands,
    healing,
    health,
    hung_bricks,
    isolation,
    rest,
    zone_commands,
)

FEATURE = Feature(
    name="maintenance",
    commands=(
        commands.ENTER,
        commands.EXIT,
        zone_commands.ENTER,
        zone_commands.EXIT,
        isolation.COMMAND,
    ),
    rules=(admission.RULE,),
    amend=dict.fromkeys(commands.NEED_BRICKS, commands.check_peers_in_service),
    health=(health.CHECK,),
    admission=(*admission.ENTRIES, zone_commands.ADMISSION),
    routes=rest.ROUTES,
    steps=(isolation.STEP,),
    controllers=(healing.CONTROLLER, hung_bricks.CONTROLLER),
)
