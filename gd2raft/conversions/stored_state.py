"""Plans the commits that convert a pool's records and raise it to the oldest supported level."""

import itertools

from msgspec.structs import replace

from gd2raft.conversions import clone_steps, conditions
from gd2raft.core import kv, model, plan
from gd2raft.core.pool.feature_levels import OLDEST_LEVEL

RECORDS_AT_ONCE = kv.COMMIT_BYTES_MAX // kv.VALUE_BYTES_MAX - 1
"""So many records of the largest size fit into one commit, together with the pool's record."""


def next_commit(reader: model.Reader) -> kv.Commit | None:
    """Return the next commit, or None if the state is up to date. The last one raises the level.

    A pool that 1.4 has raised can still have old records, such as a stuck transaction.
    """
    view = model.View(reader)
    converted = itertools.chain(clone_steps.converted(view), conditions.converted(view))
    records = dict(itertools.islice(converted, RECORDS_AT_ONCE))
    cluster = view.cluster()
    if len(records) < RECORDS_AT_ONCE and cluster and cluster.feature_level < OLDEST_LEVEL:
        raised_from = cluster.raised_from or cluster.feature_level
        records[model.CLUSTER] = replace(
            cluster,
            feature_level=OLDEST_LEVEL,
            raised_from=raised_from,
            upgrade="hold" if cluster.upgrade == "hold" else "auto",
        )
    if not records:
        return None
    guarded = plan.View(reader)
    changes = tuple(plan.put(guarded, key, record) for key, record in records.items())
    return plan.make_commit(reader, guarded.expectations, changes)
