"""Lists what drains and the moves of volumes add to the daemon."""

from gd2raft.core.keyspace import KeySpace
from gd2raft.core.storage import devices, drains, volume_moves
from gd2raft.extension.feature import Feature
from gd2raft.features.drain import commands, health, rest, rules, zone_detach

FEATURE = Feature(
    name="drain",
    requires=("snapshot",),
    commands=(commands.DRAIN, commands.CANCEL),
    records=(
        KeySpace(drains.HOLDS, devices.Hold),
        KeySpace(volume_moves.ORDERS, volume_moves.MoveOrder),
    ),
    rules=rules.RULES,
    health=health.CHECKS,
    routes=(*rest.ROUTES, *zone_detach.ROUTES),
)
