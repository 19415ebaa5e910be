"""The built-in queries. Features add theirs through `Feature.queries`."""

from gd2raft.gluster import brick_quiescing
from gd2raft.gluster.diagnostics import (
    bricks,
    clear_locks,
    glfsheal,
    modified,
    rotate_logs,
    self_heal,
    services,
    statedump,
)
from gd2raft.gluster.diagnostics.query import AnyQuery, Query, VolumeAction
from gd2raft.gluster.evidence import (
    brick_ports,
    brick_reports,
    heal_marks,
    open_files,
    xlators,
    zone_reports,
)
from gd2raft.queries import built_in

QUERIES: tuple[AnyQuery, ...] = (
    brick_reports.BRICK_COPIES,
    zone_reports.ZONE_COPIES,
    brick_ports.QUERY,
    Query.of(built_in.BRICK_STATUS, bricks.status),
    Query.of(built_in.PROCESS_SHARING, bricks.sharing),
    Query.of(built_in.PROFILE, bricks.profile),
    Query.of(built_in.TOP, bricks.top),
    Query.of(built_in.HEAL_COUNT, self_heal.count, relayed=True),
    Query.of(built_in.HEAL_MARKS, heal_marks.read),
    VolumeAction.of(built_in.HEAL_LAUNCH, self_heal.launch),
    Query.of(built_in.HEAL_STATISTICS, self_heal.statistics),
    Query.of(built_in.HEAL_INFO, glfsheal.info),
    VolumeAction.of(built_in.HEAL_SETTLE, glfsheal.settle),
    Query.of(built_in.MODIFIED, modified.times),
    Query.of(built_in.SERVICES, services.status),
    VolumeAction.of(built_in.STATEDUMP, statedump.dump),
    VolumeAction.of(built_in.CLEAR_LOCKS, clear_locks.clear),
    VolumeAction.of(built_in.ROTATE_LOGS, rotate_logs.rotate),
    open_files.QUERY,
    xlators.MISSING,
    brick_quiescing.QUERY,
)
