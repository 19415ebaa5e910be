"""Lists what the care of mounted subdirectories adds to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.subdirectories import new_bricks, records, rules, sharded

FEATURE = Feature(
    name="subdirectories",
    admission=(new_bricks.ADMISSION,),
    queries=(new_bricks.QUERY, rules.QUERY),
    rules=rules.RULES,
    records=records.KEY_SPACES,
    amend={"volume-delete": records.delete_volume},
    health=records.CHECKS,
    controllers=(new_bricks.CONTROLLER, sharded.CONTROLLER),
)
