"""The records with which a pool is created, which close it to other machines.

Only the creation of a pool stores them. A pool that was upgraded, taken over from glusterd or
restored from an older export lacks them, and so cuts off none of its clients and programs.
"""

from gd2raft.core import model
from gd2raft.core.pool import feature_levels
from gd2raft.core.security import rest_options


def records(pool_id: str, op_version: int) -> dict[str, model.Record]:
    """Return the records of a new pool by their keys, apart from those of its first peer."""
    cluster = model.Cluster(
        id=pool_id,
        op_version=op_version,
        feature_level=feature_levels.FEATURE_LEVEL,
        defaults=dict(rest_options.CLOSED),
        closed=True,
    )
    return {model.CLUSTER: cluster}
