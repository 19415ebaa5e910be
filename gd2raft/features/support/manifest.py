"""Lists what the support feature adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.support import queries, rest

FEATURE = Feature(name="support", routes=rest.ROUTES, queries=(queries.SYSTEM, queries.LOG))
