"""Lists what the isolation of dead peers adds to the daemon."""

from __future__ import annotations

from gd2raft.extension.feature import Feature
from gd2raft.features.dead_peers import admission, local_clients, watch, witness

FEATURE = Feature(
    name="dead-peers",
    admission=(admission.ADMISSION,),
    queries=(local_clients.QUERY, witness.QUERY),
    controllers=watch.CONTROLLERS,
)
