"""All asks by name. A peer that is asked for one that it doesn't have says so."""

from __future__ import annotations

from gd2raft.gluster.diagnostics import (
    bitrot,
    bricks,
    clear_locks,
    glfsheal,
    heal_marks,
    modified,
    quota,
    rotate_logs,
    self_heal,
    services,
    statedump,
    xlators,
)
from gd2raft.gluster.diagnostics.query import Ask

ACTS = frozenset(
    (
        "heal-launch",
        "heal-settle",
        "statedump",
        "scrub-ondemand",
        "clear-locks",
        "rotate-logs",
        "missing-xlators",
        "be-reached",
        "reach",
    )
)
"""Those that do something: only for members of the pool."""
ASKS: dict[str, Ask] = {
    "brick-status": bricks.status,
    "profile": bricks.profile,
    "top": bricks.top,
    "heal-count": self_heal.count,
    "heal-marks": heal_marks.read,
    "heal-launch": self_heal.launch,
    "heal-statistics": self_heal.statistics,
    "heal-info": glfsheal.info,
    "heal-settle": glfsheal.settle,
    "modified": modified.times,
    "services": services.status,
    "statedump": statedump.dump,
    "scrub-status": bitrot.status,
    "scrub-ondemand": bitrot.ondemand,
    "clear-locks": clear_locks.clear,
    "rotate-logs": rotate_logs.rotate,
    "quota-resolve": quota.resolve,
    "quota-counting": quota.counting,
    "quota-used": quota.used,
    "missing-xlators": xlators.missing,
}
