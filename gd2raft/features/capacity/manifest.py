"""Lists what capacity reporting adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.capacity import disks, file_systems, metrics, rest, sampling, usage

FEATURE = Feature(
    name="capacity",
    requires=("check", "quota", "snapshot"),
    routes=(*rest.ROUTES, *usage.ROUTES),
    queries=(disks.QUERY,),
    metrics=(metrics.collect,),
    controllers=(file_systems.CONTROLLER, sampling.CONTROLLER),
)
