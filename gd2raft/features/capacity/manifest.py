"""Lists what capacity reporting adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.capacity import disks, file_systems, metrics, rest

FEATURE = Feature(
    name="capacity",
    routes=rest.ROUTES,
    queries=(disks.QUERY,),
    metrics=(metrics.collect,),
    controllers=(file_systems.CONTROLLER,),
)
