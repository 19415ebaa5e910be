"""Lists what the list of background tasks adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.task_list import queries, rest

FEATURE = Feature(name="task_list", routes=rest.ROUTES, queries=(queries.WORKERS,))
