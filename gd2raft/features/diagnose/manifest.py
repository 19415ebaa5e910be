"""Lists what the diagnosis of slow volumes adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.diagnose import health, measure, records, rest, watch

FEATURE = Feature(
    name="diagnose",
    requires=("check", "share"),
    records=records.KEY_SPACES,
    amend={"volume-delete": records.delete_volume},
    routes=rest.ROUTES,
    queries=(measure.QUERY,),
    health=health.CHECKS,
    controllers=(watch.CONTROLLER,),
)
