"""The built-in queries. Features add theirs through `Feature.queries`."""

from __future__ import annotations

from gd2raft.gluster import brick_drain
from gd2raft.gluster.diagnostics import (
    brick_listing,
    brick_reports,
    bricks,
    clear_locks,
    glfsheal,
    heal_marks,
    modified,
    rotate_logs,
    self_heal,
    services,
    statedump,
    xlators,
)
from gd2raft.gluster.diagnostics.query import DiskQuery, Query

QUERIES = (
    brick_reports.BRICK_COPIES,
    Query("brick-status", bricks.status),
    Query("profile", bricks.profile),
    Query("top", bricks.top),
    Query("heal-count", self_heal.count),
    Query("heal-marks", heal_marks.read),
    Query("heal-launch", self_heal.launch, members_only=True),
    Query("heal-statistics", self_heal.statistics),
    Query("heal-info", glfsheal.info),
    Query("heal-settle", glfsheal.settle, members_only=True),
    Query("modified", modified.times),
    Query("services", services.status),
    Query("statedump", statedump.dump, members_only=True),
    Query("clear-locks", clear_locks.clear, members_only=True),
    Query("rotate-logs", rotate_logs.rotate, members_only=True),
    Query("missing-xlators", xlators.missing, members_only=True),
    brick_drain.QUERY,
)
DISK_QUERIES = (
    DiskQuery("brick-listing", brick_listing.read, brick_listing.Wanted),
    DiskQuery("brick-mark", brick_listing.mark, brick_listing.Marking),
)
