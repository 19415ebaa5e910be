"""Lists what the monitoring of disks adds to the daemon."""

from gd2raft.core.amend import on_departure
from gd2raft.extension.feature import Feature
from gd2raft.features.smart import health, listing, records, watch

FEATURE = Feature(
    name="smart",
    records=records.KEY_SPACES,
    amend=on_departure(records.follow_departure),
    routes=listing.ROUTES,
    queries=(listing.QUERY,),
    health=(health.CHECK,),
    controllers=(watch.CONTROLLER,),
)
