"""Lists what SMB shares add to the daemon."""

from gd2raft.extension.feature import Feature
from gd2raft.features.share import (
    checks,
    cluster_lock,
    health,
    permissions,
    pool_file,
    records,
    report,
    rest,
    server,
)
from gd2raft.features.share.commands import groups, guards, setup, shares, users

FEATURE = Feature(
    name="share",
    records=records.KEY_SPACES,
    commands=(setup.SETUP, setup.TEARDOWN, *users.COMMANDS, *groups.COMMANDS, *shares.COMMANDS),
    amend=guards.AMENDMENTS,
    follow_ups={
        "share-setup": setup.prepare_lock_volume,
        "volume-create": setup.protect_lock_volume,
        "share-add": shares.prepare_volume,
        "share-set": shares.prepare_volume,
    },
    health=health.CHECKS,
    duties=(guards.last_server,),
    pool_file=(pool_file.SECTION,),
    admission=(permissions.ADMISSION,),
    routes=rest.ROUTES,
    replies=rest.REPLIES,
    steps=(*checks.STEPS, *report.STEPS),
    queries=(report.QUERY, report.SESSIONS),
    controllers=(server.CONTROLLER, health.CONTROLLER, cluster_lock.CONTROLLER),
)
