"""The keys that daemons write on their own, without anyone asking for a change. Pure.

When two histories have forked, a side that only wrote these keys can be discarded without losing a
change (store/raft/history.py). A key that is missing here only makes that decision more cautious.
"""

from gd2raft.core import model
from gd2raft.core.copies import refills
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.restored_bricks import brick_lists, misplaced, restored_copies
from gd2raft.core.transactions import walks
from gd2raft.core.volumes import jobs

HOUSEKEEPING = (
    model.EVENTS,
    model.AUDIT,
    model.LOCKS,
    model.TRANSACTIONS,
    model.RESULTS,
    model.LEFTOVERS,
    walks.WALKS,
    conditions.FOUND,
    restored_copies.RESTORED_COPIES,
    misplaced.STRAYS,
    brick_lists.BRICK_LISTS,
    webhooks.REACHED,
    jobs.RESULTS,
    refills.PROGRESS,
    f"{model.FEATURES}alerts/status/",
    f"{model.FEATURES}bitrot/unsigned/",
    f"{model.FEATURES}check/due/",
    f"{model.FEATURES}check/filling/",
    f"{model.FEATURES}diagnose/",
    f"{model.FEATURES}kept/usage/",
    f"{model.FEATURES}open_files/",
    f"{model.FEATURES}smart/",
    f"{model.FEATURES}share/status",
    f"{model.FEATURES}subdirectories/",
)
"""Key prefixes."""


def is_housekeeping(key: str) -> bool:
    """A feature's guard key is written with each of its records, so those records decide."""
    return key.startswith(HOUSEKEEPING) or (key.startswith(model.FEATURES) and key.count("/") == 1)
