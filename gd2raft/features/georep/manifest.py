"""Lists what geo-replication adds to the daemon."""

from __future__ import annotations

from gd2raft.extension.feature import Feature
from gd2raft.features.georep import (
    accounts,
    admission,
    check_routes,
    failover,
    flush,
    health,
    host_keys,
    monitors,
    mountbroker,
    primary_leader,
    primary_peer,
    promotion,
    records,
    resend,
    rest,
    site_check,
    ssh_key_routes,
    unsent,
    workers,
)
from gd2raft.features.georep.commands import (
    amendments,
    checks,
    create,
    going_back,
    invite,
    lifecycle,
)
from gd2raft.features.georep.commands import failover as failover_commands
from gd2raft.features.georep.stock import procedure as stock

FEATURE = Feature(
    name="georep",
    records=records.KEY_SPACES,
    commands=(
        create.CREATE,
        create.ACCEPT,
        invite.INVITE,
        invite.REVOKE,
        *lifecycle.COMMANDS,
        *checks.COMMANDS,
        *failover_commands.COMMANDS,
    ),
    rules=(admission.RULE,),
    amend={**amendments.AMEND, "takeover-back": going_back.refuse_going_back},
    health=health.CHECKS,
    admission=admission.ADMISSION,
    routes=(*rest.ROUTES, *check_routes.ROUTES, *ssh_key_routes.ROUTES),
    replies=rest.REPLIES | check_routes.REPLIES,
    gluster_cli={**mountbroker.PROCEDURES, stock.NUMBER: stock.PROCEDURE},
    queries=(
        accounts.SYNC,
        flush.QUERY,
        host_keys.OWN_HOST,
        primary_peer.READY,
        primary_peer.SETTLE,
        promotion.JOURNALS,
        resend.QUERY,
        ssh_key_routes.READ_KEYS,
        unsent.QUERY,
        workers.STATUS,
    ),
    metrics=(primary_peer.metrics,),
    services=(monitors.SERVICE,),
    controllers=(
        accounts.CONTROLLER,
        failover.CONTROLLER,
        mountbroker.CLEAN_UP,
        primary_leader.HEALTH,
        primary_leader.HEARTBEAT,
        primary_peer.CHANGELOGS,
        primary_peer.FILES,
        primary_peer.WATCH,
        promotion.CONTROLLER,
        site_check.CONTROLLER,
        site_check.SCHEDULER,
    ),
)
