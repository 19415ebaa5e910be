"""Lists what the list of background tasks adds to the daemon."""

from __future__ import annotations

from gd2raft.extension.feature import Feature
from gd2raft.features.workers import queries, rest

FEATURE = Feature(name="workers", routes=rest.ROUTES, queries=(queries.WORKERS,))
